package org.raftbroker.server.grpc;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.RecordComponent;
import java.util.Arrays;
import java.util.Map;
import org.raftbroker.server.grpc.call.LimitsConfig;

/** Creates limits that a test can easily reach. */
public final class TestLimits {
  private TestLimits() {}

  /** Returns the default limits with the named values overridden. */
  public static LimitsConfig with(Map<String, ?> values) {
    RecordComponent[] limits = LimitsConfig.class.getRecordComponents();
    assertThat(limits).extracting(RecordComponent::getName).containsAll(values.keySet());
    Object[] arguments = new Object[limits.length];
    try {
      for (int i = 0; i < limits.length; i++) {
        Object given = values.get(limits[i].getName());
        arguments[i] = given == null ? limits[i].getAccessor().invoke(LimitsConfig.DEFAULT) : given;
      }
      Class<?>[] types =
          Arrays.stream(limits).map(RecordComponent::getType).toArray(Class<?>[]::new);
      return LimitsConfig.class.getDeclaredConstructor(types).newInstance(arguments);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }
}
