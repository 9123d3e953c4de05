package org.apache.cassandra.security;

/**
 * Replaces Cassandra's class of the same name in the development server, so that it starts on every
 * supported JDK. The original installs a security manager, which Java 24 and later reject (<a
 * href="https://openjdk.org/jeps/486">JEP 486</a>). It only sandboxes user-defined functions, which
 * the development server disables.
 */
public final class ThreadAwareSecurityManager {
  private ThreadAwareSecurityManager() {}

  /** Does nothing. Cassandra calls this method at startup. */
  public static void install() {}

  /** Returns false, because no thread runs a user-defined function. */
  public static boolean isSecuredThread() {
    return false;
  }
}
