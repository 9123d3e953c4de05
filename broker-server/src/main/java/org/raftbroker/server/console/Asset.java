package org.raftbroker.server.console;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A static file of the console. The ETag changes with the content, so that a browser never shows an
 * outdated file.
 */
record Asset(String contentType, ByteString content, String tag) {
  private static final Map<String, String> TYPE_BY_ENDING =
      Map.of(
          "html", "text/html; charset=utf-8",
          "js", "text/javascript; charset=utf-8",
          "css", "text/css; charset=utf-8",
          "svg", "image/svg+xml");

  /** Reads a class path resource from this package; returns null if there is none. */
  static @Nullable Asset read(String name) {
    String type = TYPE_BY_ENDING.get(name.substring(name.lastIndexOf('.') + 1));
    if (type == null || !name.matches("[a-z]+\\.[a-z]+")) {
      return null; // only the console's assets are public, not arbitrary resources
    }
    try (InputStream file = Asset.class.getResourceAsStream(name)) {
      if (file == null) {
        return null;
      }
      byte[] content = file.readAllBytes();
      String tag = "\"" + UUID.nameUUIDFromBytes(content) + "\"";
      return new Asset(type, ByteString.copyFrom(content), tag);
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read console asset " + name, e);
    }
  }
}
