/**
 * Spring Boot integration: {@link org.raftbroker.spring.BrokerTemplate} publishes messages, and
 * methods annotated with {@link org.raftbroker.spring.BrokerListener} receive them.
 */
@NullMarked
package org.raftbroker.spring;

import org.jspecify.annotations.NullMarked;
