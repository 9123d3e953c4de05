package org.raftbroker.server;

import com.google.common.io.MoreFiles;
import com.google.common.io.RecursiveDeleteOption;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A development node's temporary directory. The process holds a lock on a file in the directory. If
 * the process is killed, the next process finds the file unlocked and deletes the directory.
 */
record TemporaryDirectory(Path path, FileChannel lock) implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(TemporaryDirectory.class);

  private static final String PREFIX = "raftbroker-dev";
  private static final String LOCK = "owner.lock";

  static TemporaryDirectory createIn(Path parent) throws IOException {
    Path path = Files.createTempDirectory(parent.toAbsolutePath(), PREFIX);
    // Create the file under a temporary name, so that no other process sees it unlocked.
    Path draft = Files.createFile(path.resolve(LOCK + ".new"));
    FileChannel lock = FileChannel.open(draft, StandardOpenOption.WRITE);
    var _ = lock.lock();
    deleteAbandonedSiblings(path);
    Files.move(draft, path.resolve(LOCK));
    return new TemporaryDirectory(path, lock);
  }

  private static void deleteAbandonedSiblings(Path own) throws IOException {
    try (DirectoryStream<Path> all = Files.newDirectoryStream(own.resolve(".."), PREFIX + "*")) {
      for (Path other : all) {
        try (FileChannel lock = FileChannel.open(other.resolve(LOCK), StandardOpenOption.WRITE)) {
          boolean isOfThisUser =
              Files.getOwner(other, LinkOption.NOFOLLOW_LINKS).equals(Files.getOwner(own));
          if (isOfThisUser && lock.tryLock() != null) {
            delete(other);
          }
        } catch (IOException e) {
          // Skip the directory: it belongs to another user, or its node is starting or stopping.
          log.atDebug()
              .setCause(e)
              .addKeyValue("directory", other)
              .log("cannot delete temporary data");
        }
      }
    }
  }

  /** Deletes the directory. */
  @Override
  public void close() throws IOException {
    try (lock) {
      delete(path);
    }
  }

  private static void delete(Path directory) throws IOException {
    MoreFiles.deleteRecursively(directory, RecursiveDeleteOption.ALLOW_INSECURE);
  }
}
