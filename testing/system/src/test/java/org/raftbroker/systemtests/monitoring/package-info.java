/**
 * Reads {@code deploy/helm/prometheus} and {@code deploy/helm/grafana} for tests: rules,
 * dashboards, and the metrics that their expressions use. Depends on neither the broker nor
 * Prometheus.
 */
@NullMarked
package org.raftbroker.systemtests.monitoring;

import org.jspecify.annotations.NullMarked;
