package org.raftbroker.testservers;

import java.io.IOException;
import java.io.UncheckedIOException;

/** A process on this machine with all its descendants, which are paused and resumed together. */
record ProcessTree(long pid) {
  void pause() {
    signal("-STOP");
  }

  void resume() {
    signal("-CONT");
  }

  private void signal(String signal) {
    ProcessHandle root = ProcessHandle.of(pid).orElseThrow();
    // Signal the parent first, so that it starts no more children.
    send(signal, root);
    root.descendants().forEach(process -> send(signal, process));
  }

  private static void send(String signal, ProcessHandle process) {
    try {
      int status =
          new ProcessBuilder("kill", signal, Long.toString(process.pid()))
              .inheritIO()
              .start()
              .waitFor();
      if (status != 0 && process.isAlive()) {
        throw new IllegalStateException(
            "kill " + signal + " " + process.pid() + " exited with code " + status);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }
}
