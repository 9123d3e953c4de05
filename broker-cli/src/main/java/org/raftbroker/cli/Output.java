package org.raftbroker.cli;

import java.util.List;

/** The format of results. */
enum Output {
  TEXT,
  JSON;

  static final class Names extends Choice<Output> {
    Names() {
      super(List.of(values()));
    }
  }
}
