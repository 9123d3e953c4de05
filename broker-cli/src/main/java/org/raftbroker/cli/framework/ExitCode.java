package org.raftbroker.cli.framework;

/** The exit codes, for scripts. {@code brokerctl --help} lists them. */
public final class ExitCode {
  public static final int OK = 0;
  public static final int REJECTED = 1;
  public static final int USAGE = 2;
  public static final int UNAVAILABLE = 3;
  public static final int NOT_FOUND = 4;

  /** 128 + SIGINT, as in shells. */
  public static final int INTERRUPTED = 130;

  private ExitCode() {}
}
