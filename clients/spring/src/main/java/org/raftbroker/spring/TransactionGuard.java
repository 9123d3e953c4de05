package org.raftbroker.spring;

import java.util.ArrayList;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.MessageHandler;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.transaction.ConfigurableTransactionManager;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;

/**
 * Rolls back the transactions of a listener that its worker has interrupted. Spring would commit
 * the partial work, because {@link InterruptedException} is a checked exception. Thread-safe.
 */
final class TransactionGuard implements HandlerDecorator, BeanPostProcessor {
  @SuppressWarnings("ThreadLocalUsage") // one per application context, and cleared after each use
  private final ThreadLocal<Delivery> current = new ThreadLocal<>();

  @Override
  public MessageHandler decorate(MessageHandler handler) {
    return delivery -> {
      current.set(delivery);
      try {
        handler.handle(delivery);
      } finally {
        current.remove();
      }
    };
  }

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    if (bean instanceof ConfigurableTransactionManager manager) {
      // The manager's own collection may be immutable.
      var listeners = new ArrayList<>(manager.getTransactionExecutionListeners());
      listeners.add(new Veto());
      manager.setTransactionExecutionListeners(listeners);
    }
    return bean;
  }

  private final class Veto implements TransactionExecutionListener {
    @Override
    public void beforeCommit(TransactionExecution transaction) {
      Delivery delivery = current.get();
      if (delivery != null && delivery.isLost()) {
        throw new IllegalStateException(
            "rolled back, because the listener timed out or lost its lease: " + delivery);
      }
    }
  }
}
