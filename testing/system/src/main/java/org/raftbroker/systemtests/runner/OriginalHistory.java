package org.raftbroker.systemtests.runner;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Records and checks the observations of one sequential client of the original API. A publish
 * without a response may take effect at any later time, so it is checked only for duplicates.
 * Thread-safe.
 */
final class OriginalHistory {
  private final Map<Integer, String> bodyById = new LinkedHashMap<>();
  private final List<List<String>> streams = new ArrayList<>();
  private final List<String> violations = new ArrayList<>();
  private int lastId;

  synchronized void acknowledged(int id, String body) {
    reserved(id);
    bodyById.put(id, body);
  }

  synchronized void reserved(int id) {
    if (id <= lastId) {
      violations.add("ID %s was assigned after ID %s".formatted(id, lastId));
    }
    lastId = id;
  }

  synchronized void fetched(int id, String body) {
    if (!body.equals(bodyById.get(id))) {
      violations.add("ID %s has \"%s\" instead of \"%s\"".formatted(id, body, bodyById.get(id)));
    }
  }

  /** Returns a callback that records the bodies received by a new subscription. */
  synchronized Consumer<String> newStream() {
    List<String> stream = Collections.synchronizedList(new ArrayList<>());
    streams.add(stream);
    return stream::add;
  }

  synchronized long deliveries() {
    return streams.stream().mapToLong(List::size).sum();
  }

  synchronized List<Integer> ids() {
    return List.copyOf(bodyById.keySet());
  }

  synchronized List<String> violations() {
    List<String> all = new ArrayList<>(violations);
    List<String> published = List.copyOf(bodyById.values());
    Set<String> acknowledged = Set.copyOf(published);
    for (List<String> live : streams) {
      List<String> stream = List.copyOf(live);
      if (Set.copyOf(stream).size() < stream.size()) {
        all.add("the subscription that began with \"%s\" has a duplicate".formatted(stream.get(0)));
      } else if (Collections.indexOfSubList(
              published, stream.stream().filter(acknowledged::contains).toList())
          < 0) {
        all.add(
            "the subscription that began with \"%s\" has a gap or is reordered"
                .formatted(stream.get(0)));
      }
    }
    return all;
  }
}
