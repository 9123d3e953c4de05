package org.raftbroker.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.engine.TestShard;

class ZoneRecorderTest {
  private static final ClusterMember SELF = member("disk");
  private static final ClusterMap EMPTY = ClusterMap.of(3, 1, List.of());
  private static final ClusterMap KNOWN = EMPTY.withMember(SELF.withZone("old"));

  private TestShard replica;
  private MapEditor editor;
  private boolean denied;

  @BeforeEach
  void register(@TempDir Path directory) throws Exception {
    replica = new TestShard(directory);
    editor = new MapEditor(new CurrentMap(KNOWN), replica.shard::submit);
    editor.change(map -> map).get(10, TimeUnit.SECONDS);
  }

  @AfterEach
  void close() throws Exception {
    replica.close();
  }

  @Test
  void keepsTheRecordedZoneUntilALookupSucceeds() throws Exception {
    ZoneRecorder recorder = new ZoneRecorder(SELF, "", this::lookup, editor);
    assertThat(recorder.zoneIn(KNOWN)).isEqualTo("old");

    denied = true;
    assertThatThrownBy(recorder::step).hasMessage("denied");
    assertThat(recorder.zoneIn(KNOWN)).isEqualTo("old");

    denied = false;
    recorder.step();
    assertThat(editor.current().map().member("n1")).isEqualTo(SELF.withZone("new"));
  }

  @Test
  void newMemberWaitsOnlyForTheFirstLookup() {
    ZoneRecorder recorder = new ZoneRecorder(SELF, "", this::lookup, editor);
    assertThatThrownBy(() -> recorder.zoneIn(EMPTY)).hasMessageContaining("still looking up");

    denied = true;
    assertThatThrownBy(recorder::step).hasMessage("denied");
    assertThat(recorder.zoneIn(EMPTY)).isEmpty();
  }

  @Test
  void configurationTakesPrecedence() {
    assertThat(new ZoneRecorder(SELF, "set", this::lookup, editor).zoneIn(KNOWN)).isEqualTo("set");
    assertThat(new ZoneRecorder(SELF, "", null, editor).zoneIn(KNOWN)).isEmpty();
  }

  @Test
  void replacedDiskRecordsNothing() throws Exception {
    new ZoneRecorder(member("replaced"), "", this::lookup, editor).step();

    assertThat(editor.current().map()).isEqualTo(KNOWN);
  }

  private String lookup() throws IOException {
    if (denied) {
      throw new IOException("denied");
    }
    return "new";
  }

  private static ClusterMember member(String disk) {
    return new ClusterMember("n1", "", "", "", disk, ClusterMember.State.ACTIVE);
  }
}
