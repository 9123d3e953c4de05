package org.raftbroker.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a bean method as a message handler. The method must return {@code void}, and may accept the
 * body, the {@link org.raftbroker.proto.MessageResponse} and, in a group, the {@link
 * org.raftbroker.client.Delivery}.
 *
 * <p>With a {@link #group}, returning normally acknowledges the message, and throwing an exception
 * causes a retry. Without a group, the method subscribes: every running instance of the application
 * receives the new messages and broadcasts, and exceptions are only logged.
 *
 * <p>A {@code byte[]} or {@code String} parameter receives the raw body. Other types are
 * deserialized from protobuf or JSON; a group dead-letters a message that cannot be deserialized
 * immediately.
 *
 * <p>All attributes support property placeholders, such as <code>${billing.concurrency}</code>.
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface BrokerListener {
  /** The name of the consumer group. Omit it to subscribe. */
  String group() default "";

  /** The subjects or patterns. If specified, the group is created if it does not exist. */
  String[] subjects() default {};

  /** The maximum number of a group's messages processed concurrently, from 1 to 10,000. */
  String concurrency() default "1";

  /** Whether a missing group is created to process the messages of one subject concurrently. */
  String unordered() default "false";
}
