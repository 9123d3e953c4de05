package org.raftbroker.server.config;

/**
 * A key that a configuration record has read. The description of the allowed values completes the
 * phrase "must be" in error messages. The default is in file syntax, and empty if there is none.
 */
record KnownKey(KeyPath path, YamlNode.Kind kind, String allowed, String ifAbsent) {
  /** Returns a hint that describes the valid values. */
  String wanted() {
    return "must be " + allowed + (ifAbsent.isEmpty() ? "" : " (default " + ifAbsent + ")");
  }
}
