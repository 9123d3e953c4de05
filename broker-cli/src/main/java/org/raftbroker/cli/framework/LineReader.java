package org.raftbroker.cli.framework;

import com.google.protobuf.ByteString;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import org.jspecify.annotations.Nullable;

/** Reads lines as bytes, so that messages match the input exactly, regardless of its encoding. */
public final class LineReader {
  /**
   * The maximum line length. It exceeds the largest body that a node can be configured to accept.
   */
  static final int MAX_LINE_BYTES = 64 * 1024 * 1024;

  private static final int BUFFER_BYTES = 64 * 1024;

  private final BufferedInputStream in;

  public LineReader(InputStream in) {
    this.in = new BufferedInputStream(in, BUFFER_BYTES);
  }

  /** Returns the next line without its line feed, or null at the end. */
  public @Nullable ByteString next() throws IOException {
    ByteString.Output line = ByteString.newOutput();
    int next = in.read();
    if (next < 0) {
      return null;
    }
    while (next >= 0 && next != '\n') {
      if (line.size() == MAX_LINE_BYTES) {
        throw Failure.usage("a line of standard input exceeds " + MAX_LINE_BYTES + " bytes");
      }
      line.write(next);
      next = in.read();
    }
    return line.toByteString();
  }
}
