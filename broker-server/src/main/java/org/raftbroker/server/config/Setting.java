package org.raftbroker.server.config;

/**
 * An effective setting, for display. The value is in file syntax, unless it is secret. The source
 * is a line in the file, an environment variable or "default".
 */
public record Setting(String key, String value, String source) {
  @Override
  public String toString() {
    return key + " = " + value + "  # " + source;
  }
}
