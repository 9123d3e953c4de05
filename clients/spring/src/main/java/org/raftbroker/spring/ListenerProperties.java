package org.raftbroker.spring;

import java.time.Duration;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The {@code raftbroker.listener.*} configuration properties.
 *
 * @param timeout the maximum processing time per message
 * @param exitOnFailure whether the process exits with status 1 when a listener stops unexpectedly
 * @param autoStartup whether the listeners start with the application
 */
@ConfigurationProperties("raftbroker.listener")
record ListenerProperties(
    @DefaultValue("1h") Duration timeout,
    @DefaultValue("true") boolean exitOnFailure,
    @DefaultValue("true") boolean autoStartup) {}
