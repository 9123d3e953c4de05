package org.raftbroker.server.membership.serf;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.msgpack.value.Value;
import org.msgpack.value.ValueFactory;

/** An agent in the Serf cluster. Its status is alive, leaving, left or failed. */
record SerfMember(String name, String status, Map<String, String> tags) {
  SerfMember {
    tags = Map.copyOf(tags);
  }

  static List<SerfMember> listIn(Map<Value, Value> body) {
    List<SerfMember> members = new ArrayList<>();
    Value list = field(body, "Members");
    if (list != null && list.isArrayValue()) {
      for (Value each : list.asArrayValue()) {
        members.add(of(each.asMapValue().map()));
      }
    }
    return members;
  }

  private static SerfMember of(Map<Value, Value> fields) {
    Map<String, String> tags = new HashMap<>();
    Value given = field(fields, "Tags");
    if (given != null && given.isMapValue()) {
      given
          .asMapValue()
          .map()
          .forEach((key, value) -> tags.put(key.asRawValue().toString(), value.toString()));
    }
    return new SerfMember(text(fields, "Name"), text(fields, "Status"), tags);
  }

  static String text(Map<Value, Value> fields, String name) {
    Value value = field(fields, name);
    return value == null ? "" : value.toString();
  }

  private static @Nullable Value field(Map<Value, Value> fields, String name) {
    return fields.get(ValueFactory.newString(name));
  }
}
