package org.raftbroker.cli;

import java.util.List;

/** The output format. */
enum Output {
  TEXT,
  JSON;

  static final class Names extends Choice<Output> {
    Names() {
      super(List.of(values()));
    }
  }
}
