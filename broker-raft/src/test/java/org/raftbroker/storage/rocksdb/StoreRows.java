package org.raftbroker.storage.rocksdb;

import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/** The rows of a store as text, for the golden data. */
public final class StoreRows {
  private static final HexFormat HEX = HexFormat.of();

  /** The kinds of rows that differ between replicas. */
  private static final Set<Byte> LOCAL =
      Set.of(Rows.COLLECTOR, Rows.DEAD_FRAME, Rows.DEFERRED, Rows.PERIOD, Rows.DEAD_RANGE);

  private StoreRows() {}

  /** Returns a line for each replicated row: its kind, the rest of its key, and its value. */
  public static List<String> of(RocksShardStore store) {
    List<String> lines = new ArrayList<>();
    Database db = store.db;
    for (var family :
        db.hasFrames()
            ? List.of(db.rows, db.messages, db.frames())
            : List.of(db.rows, db.messages)) {
      store.db.scan(
          family,
          new byte[] {0},
          new byte[] {Byte.MAX_VALUE},
          row -> {
            byte[] key = row.key();
            String rest = HEX.formatHex(key, 1, key.length);
            return LOCAL.contains(key[0])
                || lines.add(
                    ((char) key[0] + " " + rest + " = " + HEX.formatHex(row.value())).strip());
          });
    }
    return lines;
  }

  /** Returns whether the store's message log has a frame. */
  public static boolean usesMessageLog(RocksShardStore store) {
    return of(store).stream().anyMatch(row -> row.charAt(0) == Rows.FRAME);
  }

  /** Returns all kinds of replicated rows that {@link Rows} declares. */
  public static Set<Character> kinds() throws IllegalAccessException {
    Set<Character> kinds = new TreeSet<>();
    for (Field field : Rows.class.getDeclaredFields()) {
      if (field.getType() == byte.class && !LOCAL.contains(field.getByte(null))) {
        kinds.add((char) field.getByte(null));
      }
    }
    return kinds;
  }
}
