package org.raftbroker.spring;

import com.google.protobuf.InvalidProtocolBufferException;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.ReceiverContext;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Type;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.Delivery;
import org.raftbroker.proto.MessageResponse;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.GenericTypeResolver;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.ReflectionUtils;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.exc.InvalidDefinitionException;

/** Invokes a method annotated with {@link BrokerListener} through its bean's proxy. */
final class ListenerMethod {
  private final Object bean;
  private final Method method;
  private final Type[] parameters;
  private final Bodies bodies;
  private final String group;
  private final ObservationRegistry observations;

  /** Throws {@link IllegalArgumentException} if the method is not a valid listener method. */
  ListenerMethod(
      Object bean, Method declared, String group, Bodies bodies, ObservationRegistry observations) {
    Class<?> type = AopUtils.getTargetClass(bean);
    if (declared.getReturnType() != void.class
        || AnnotatedElementUtils.hasAnnotation(declared, Async.class)
        || AnnotatedElementUtils.hasAnnotation(type, Async.class)) {
      throw new IllegalArgumentException(
          declared
              + " must return void and not be @Async, because returning acknowledges the"
              + " message");
    }
    if (Stream.of(declared.getParameterTypes())
            .filter(each -> each != Delivery.class && each != MessageResponse.class)
            .count()
        > 1) {
      throw new IllegalArgumentException(
          declared + " may take only the body, a MessageResponse and a Delivery as parameters");
    }
    this.bean = bean;
    this.method = AopUtils.selectInvocableMethod(declared, bean.getClass());
    this.parameters =
        Stream.of(declared.getGenericParameterTypes())
            .map(each -> GenericTypeResolver.resolveType(each, type))
            .toArray(Type[]::new);
    this.bodies = bodies;
    this.group = group;
    this.observations = observations;
    ReflectionUtils.makeAccessible(method);
  }

  /** Invokes the method within an observation. A subscription's messages have no delivery. */
  void handle(MessageResponse message, @Nullable Delivery delivery) throws Exception {
    var context =
        new ReceiverContext<MessageResponse>((from, name) -> from.getHeadersMap().get(name));
    context.setCarrier(message);
    Observation observation =
        Observation.createNotStarted("raftbroker.listener", () -> context, observations)
            .lowCardinalityKeyValue("group", group)
            .highCardinalityKeyValue("messaging.destination.name", message.getSubject());
    observation.observeChecked(() -> {
      observation.lowCardinalityKeyValue("outcome", "threw");
      invoke(message, delivery);
      observation.lowCardinalityKeyValue("outcome", "returned");
    });
  }

  private void invoke(MessageResponse message, @Nullable Delivery delivery) throws Exception {
    @Nullable Object[] arguments = new Object[parameters.length];
    try {
      for (int i = 0; i < parameters.length; i++) {
        if (parameters[i].equals(Delivery.class)) {
          arguments[i] = delivery;
        } else if (parameters[i].equals(MessageResponse.class)) {
          arguments[i] = message;
        } else {
          arguments[i] = bodies.read(message.getBody(), parameters[i]);
        }
      }
    } catch (InvalidDefinitionException e) {
      throw e; // a problem with the target class, not with the message
    } catch (JacksonException | InvalidProtocolBufferException e) {
      if (delivery != null) {
        String why =
            e instanceof JacksonException json ? json.getOriginalMessage() : e.getMessage();
        delivery.deadLetter("the body does not fit: " + why);
      }
      throw e; // so that it is logged
    }
    try {
      method.invoke(bean, arguments);
    } catch (InvocationTargetException e) {
      ReflectionUtils.rethrowException(e.getTargetException());
    }
  }
}
