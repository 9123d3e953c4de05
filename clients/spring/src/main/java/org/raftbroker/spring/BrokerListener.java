package org.raftbroker.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a bean method as the message handler for a consumer group. Returning normally acknowledges
 * the message, and throwing an exception causes a retry. The method must return {@code void} and
 * accept the body, a {@link org.raftbroker.client.Delivery}, or both.
 *
 * <p>A {@code byte[]} or {@code String} parameter receives the raw body. Other types are
 * deserialized from JSON; a message that cannot be deserialized is dead-lettered immediately.
 *
 * <p>All attributes support property placeholders, such as <code>${billing.concurrency}</code>.
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface BrokerListener {
  /** The name of the group. */
  String group();

  /** The group's subjects or patterns. If specified, the group is created if it does not exist. */
  String[] subjects() default {};

  /** The maximum number of subjects processed concurrently, from 1 to 10,000. */
  String concurrency() default "1";
}
