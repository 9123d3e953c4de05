package org.raftbroker.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Makes a method of a bean the handler of a group's messages. Returning acknowledges a message, and
 * an exception retries it. The method returns {@code void}, and takes the body, a {@link
 * org.raftbroker.client.Delivery}, or both.
 *
 * <p>A body of the type {@code byte[]} or {@code String} is passed as it is. Other types are read
 * from JSON; a body that does not fit becomes a dead letter at once.
 *
 * <p>All values may have placeholders, such as <code>${billing.concurrency}</code>.
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface BrokerListener {
  /** The name of the group. */
  String group();

  /** Subjects or patterns. If they are given, the group is created unless it exists. */
  String[] subjects() default {};

  /** For how many subjects the method may run at once: 1 to 10,000. */
  String concurrency() default "1";
}
