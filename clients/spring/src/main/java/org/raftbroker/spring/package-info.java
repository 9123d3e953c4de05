/**
 * RaftBroker in Spring Boot: {@link org.raftbroker.spring.BrokerTemplate} publishes, and methods
 * with {@link org.raftbroker.spring.BrokerListener} work for a group.
 */
@NullMarked
package org.raftbroker.spring;

import org.jspecify.annotations.NullMarked;
