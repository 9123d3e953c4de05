package org.raftbroker.raft.replica;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * An on-disk marker that records that a replica is corrupt or new, and how far its rebuild has
 * progressed. While the marker exists, the replica must not participate with its existing data,
 * because a voter that has lost acknowledged entries could cause the others to lose them too.
 */
public record Quarantine(Path file) {
  /** The steps of a rebuild. Each step is completed before it is recorded. */
  public enum Step {
    /** The files are untouched, and the other replicas still count this replica as a voter. */
    FOUND,
    /** The other replicas have removed this replica from the voters. */
    LEFT,
    /** The replica restarts empty, and votes only after the leader has brought it up to date. */
    REJOINING
  }

  /**
   * The marker's content. {@code isNew} distinguishes a newly added replica from a corrupt replica.
   */
  public record Mark(Step step, String why, boolean isNew) {}

  /** Returns the marker, or null if the replica is not quarantined. */
  public @Nullable Mark mark() throws IOException {
    if (!Files.exists(file)) {
      return null;
    }
    Properties properties = DurableFiles.read(file);
    String step = properties.getProperty("step", "");
    if (Stream.of(Step.values()).map(Step::name).noneMatch(step::equals)) {
      throw new IOException(
          "%s has the unknown step \"%s\"; if the other nodes are healthy, replace this disk"
              .formatted(file, step));
    }
    return new Mark(
        Step.valueOf(step),
        properties.getProperty("why", ""),
        Boolean.parseBoolean(properties.getProperty("new", "false")));
  }

  /** Durably creates or replaces the marker. */
  public void set(Mark mark) throws IOException {
    Properties properties = new Properties();
    properties.setProperty("step", mark.step.name());
    properties.setProperty("why", mark.why);
    properties.setProperty("new", Boolean.toString(mark.isNew));
    DurableFiles.write(file, properties, "How far this replica has come in joining its group.");
  }

  /** Removes the marker, if it exists. */
  public void lift() throws IOException {
    Files.deleteIfExists(file);
  }

  /** Returns the directory for files that are awaiting deletion. */
  public Path trash() {
    return file.resolveSibling(file.getFileName() + ".rubbish");
  }

  /** Returns the directory in which corrupt files are preserved. */
  public Path keptFiles() {
    return file.resolveSibling(file.getFileName() + ".files-" + System.currentTimeMillis());
  }
}
