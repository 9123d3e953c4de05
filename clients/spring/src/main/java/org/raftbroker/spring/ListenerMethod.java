package org.raftbroker.spring;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Type;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.MessageHandler;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.GenericTypeResolver;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.ReflectionUtils;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.exc.InvalidDefinitionException;

/** Invokes a method annotated with {@link BrokerListener} through its bean's proxy. */
final class ListenerMethod implements MessageHandler {
  private final Object bean;
  private final Method method;
  private final Type[] parameters;
  private final Bodies bodies;

  /** Throws {@link IllegalArgumentException} if the method is not a valid listener method. */
  ListenerMethod(Object bean, Method declared, Bodies bodies) {
    Class<?> type = AopUtils.getTargetClass(bean);
    if (declared.getReturnType() != void.class
        || AnnotatedElementUtils.hasAnnotation(declared, Async.class)
        || AnnotatedElementUtils.hasAnnotation(type, Async.class)) {
      throw new IllegalArgumentException(
          declared
              + " must return void and not be @Async, because returning acknowledges the"
              + " message");
    }
    if (Stream.of(declared.getParameterTypes()).filter(each -> each != Delivery.class).count()
        > 1) {
      throw new IllegalArgumentException(
          declared + " may take only the body and a Delivery as parameters");
    }
    this.bean = bean;
    this.method = AopUtils.selectInvocableMethod(declared, bean.getClass());
    this.parameters =
        Stream.of(declared.getGenericParameterTypes())
            .map(each -> GenericTypeResolver.resolveType(each, type))
            .toArray(Type[]::new);
    this.bodies = bodies;
    ReflectionUtils.makeAccessible(method);
  }

  @Override
  public void handle(Delivery delivery) throws Exception {
    @Nullable Object[] arguments = new Object[parameters.length];
    try {
      for (int i = 0; i < parameters.length; i++) {
        arguments[i] =
            parameters[i].equals(Delivery.class)
                ? delivery
                : bodies.read(delivery.message().getBody(), parameters[i]);
      }
    } catch (InvalidDefinitionException e) {
      throw e; // a problem with the target class, not with the message
    } catch (JacksonException e) {
      delivery.deadLetter("the body does not fit: " + e.getOriginalMessage());
      throw e; // so that the worker logs it
    }
    try {
      method.invoke(bean, arguments);
    } catch (InvocationTargetException e) {
      ReflectionUtils.rethrowException(e.getTargetException());
    }
  }
}
