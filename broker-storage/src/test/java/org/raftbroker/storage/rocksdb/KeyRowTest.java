package org.raftbroker.storage.rocksdb;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.raftbroker.storage.KeyState;

final class KeyRowTest {
  @Test
  void matchesReferenceMapAcrossUpdatesExpiryAndEncoding() {
    long seed = new Random().nextLong();
    Random random = new Random(seed);
    Map<String, KeyState> model = new HashMap<>();
    KeyRow row = new KeyRow();

    for (int step = 0; step < 2_000; step++) {
      String key = "key-" + (char) random.nextInt(128);
      long millis = random.nextLong(Long.MAX_VALUE);
      assertThat(row.get(1, key)).as("seed %d", seed).isEqualTo(model.get(key));
      switch (random.nextInt(50)) {
        case 0 -> row = KeyRow.of(row.value());
        case 1 -> {
          row.forget(millis);
          model.values().removeIf(state -> state.forgottenAtMillis() <= millis);
        }
        default -> {
          KeyState state = new KeyState(random.nextLong(), random.nextLong(), millis);
          row.put(1, key, state);
          model.put(key, state);
        }
      }
      long last = model.values().stream().mapToLong(KeyState::forgottenAtMillis).max().orElse(0);
      assertThat(row.lastForgottenAtMillis()).as("seed %d", seed).isEqualTo(last);
      assertThat(row.size()).as("seed %d", seed).isEqualTo(model.size());
    }
  }

  @Test
  void lacksNoKeyOnceAKeyHasSpilled() {
    KeyRow row = new KeyRow();
    row.put(1, "key-a", new KeyState(1, 1, 10));
    assertThat(row.lacks("key-a")).isFalse();
    assertThat(row.lacks("key-b")).isTrue();

    row.spill(20);
    row.forget(10);

    assertThat(row.lacks("key-a")).isFalse();
  }

  @Test
  void decodesOnDiskFormat() {
    String a = "61" + "02" + "0e" + "0500000000000000" + "14";
    String b = "62" + "02" + "01" + "0600000000000000" + "02";

    KeyRow row = KeyRow.of(HexFormat.of().parseHex(a + b));

    assertThat(row.get(1, "key-a")).isEqualTo(new KeyState(7, 5, 10));
    assertThat(row.get(2, "key-b")).isEqualTo(new KeyState(6, 6, 11));
    assertThat(row.get(1, "key-b")).isNull();
  }
}
