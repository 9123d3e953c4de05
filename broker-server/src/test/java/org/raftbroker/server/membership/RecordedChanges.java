package org.raftbroker.server.membership;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.awaitility.Awaitility;

/** Records the changes that a listener receives, one line each. */
public final class RecordedChanges implements Consumer<MemberChange> {
  private final List<String> lines = new CopyOnWriteArrayList<>();

  /** Starts recording. */
  public static RecordedChanges of(Membership membership) {
    RecordedChanges changes = new RecordedChanges();
    membership.watch(changes);
    return changes;
  }

  @Override
  public void accept(MemberChange change) {
    lines.add(change.now().id() + " " + change.kind().name() + " " + change.now().presence());
  }

  public List<String> lines() {
    return lines;
  }

  /**
   * Waits for the expected number of changes, because listeners are notified after a short delay,
   * and then compares them.
   */
  public void expect(String... wanted) {
    Awaitility.await("as many changes are reported")
        .atMost(Duration.ofSeconds(10))
        .untilAsserted(() -> assertThat(lines).hasSizeGreaterThanOrEqualTo(wanted.length));
    assertThat(lines).containsExactly(wanted);
  }
}
