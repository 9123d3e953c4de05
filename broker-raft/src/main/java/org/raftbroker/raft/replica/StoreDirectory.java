package org.raftbroker.raft.replica;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * The directory of a replica's stores, which are numbered 1, 2, 3, …; the highest is current. A
 * snapshot is installed as the next store while readers are still using the previous store.
 */
public record StoreDirectory(Path root) {
  /** Returns the path of the current store, which may not exist yet. */
  public Path current() throws IOException {
    List<Integer> numbers = numbers();
    return root.resolve(Integer.toString(numbers.isEmpty() ? 1 : numbers.getLast()));
  }

  /** Returns the path of the next store, which becomes the current one as soon as it exists. */
  public Path next() throws IOException {
    List<Integer> numbers = numbers();
    return root.resolve(Integer.toString(numbers.isEmpty() ? 1 : numbers.getLast() + 1));
  }

  /** Deletes every store except the current one; none of them may be open. */
  public void dropOld() throws IOException {
    Path current = current();
    for (int number : numbers()) {
      Path directory = root.resolve(Integer.toString(number));
      if (!directory.equals(current)) {
        DurableFiles.deleteTree(directory);
      }
    }
  }

  private List<Integer> numbers() throws IOException {
    if (!Files.isDirectory(root)) {
      return List.of();
    }
    try (Stream<Path> children = Files.list(root)) {
      return children
          .map(child -> child.getFileName().toString())
          .filter(name -> name.matches("[1-9][0-9]{0,8}"))
          .map(Integer::valueOf)
          .sorted()
          .toList();
    }
  }
}
