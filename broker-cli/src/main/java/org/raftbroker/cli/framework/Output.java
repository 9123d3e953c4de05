package org.raftbroker.cli.framework;

import java.util.List;

/** The output format. */
public enum Output {
  TEXT,
  JSON;

  public static final class Names extends Choice<Output> {
    public Names() {
      super(List.of(values()));
    }
  }
}
