package org.raftbroker.bench;

import java.util.ArrayList;
import java.util.List;

/** Repeatedly reads whole subjects from the earliest message. */
final class ReplayLoad implements Load {
  private final List<Reader> readers = new ArrayList<>();

  ReplayLoad(Clients clients, boolean batches, int subscribers, Subjects subjects, Meter meter) {
    for (int i = 0; i < subscribers; i++) {
      int subject = i % subjects.count();
      long highest = subjects.highest(subject);
      readers.add(
          new Reader(
              clients.channel(i),
              subjects.name(subject),
              batches,
              meter,
              (reader, message) -> {
                meter.done();
                if (message.id() >= highest) {
                  reader.restart();
                }
              }));
    }
  }

  @Override
  public void start() {
    readers.forEach(Reader::open);
  }

  @Override
  public void stop() {
    readers.forEach(Reader::close);
  }
}
