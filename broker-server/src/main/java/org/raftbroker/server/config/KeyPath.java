package org.raftbroker.server.config;

import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * The path of a configuration value. It has a name in the file, such as {@code
 * cluster.members[0].id}, and an environment variable name, such as {@code
 * BROKER_CLUSTER_MEMBERS_0_ID}. The root path has no parent.
 */
record KeyPath(@Nullable KeyPath parent, String name, String text, String variable) {
  static final String VARIABLE_PREFIX = "BROKER_";

  static final KeyPath ROOT = new KeyPath(null, "", "", "BROKER");

  KeyPath key(String key) {
    return new KeyPath(
        this,
        key,
        text.isEmpty() ? key : text + "." + key,
        variable + "_" + key.toUpperCase(Locale.ROOT));
  }

  KeyPath item(int index) {
    return new KeyPath(this, "[" + index + "]", text + "[" + index + "]", variable + "_" + index);
  }

  /**
   * Returns whether the value is a secret, which must not appear in error messages or settings
   * listings.
   */
  boolean isSecret() {
    String lower = name.toLowerCase(Locale.ROOT);
    return lower.endsWith("secret")
        || lower.endsWith("password")
        || lower.endsWith("token")
        || lower.endsWith("authkey");
  }

  @Override
  public String toString() {
    return text;
  }
}
