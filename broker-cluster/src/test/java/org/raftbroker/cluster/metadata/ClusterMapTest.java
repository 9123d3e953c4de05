package org.raftbroker.cluster.metadata;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.UnknownFieldSet;
import java.util.List;
import org.junit.jupiter.api.Test;

class ClusterMapTest {
  private static final ClusterMember MEMBER =
      new ClusterMember("n1", "a:1", "a:2", "a:3", "disk", ClusterMember.State.ACTIVE)
          .withProgram("1.0.0", 4)
          .withArchive(true);
  private static final ClusterMap MAP =
      ClusterMap.of(3, 1, List.of(MEMBER)).withId("id").withLevels(new Levels(1, 2, 3, 4));

  @Test
  void clusterMapRoundTrips() {
    assertThat(ClusterMap.decode(MAP.encode())).isEqualTo(MAP);
  }

  @Test
  void updatePreservesUnknownFields() {
    var newer = MAP.toProto().toBuilder().setUnknownFields(field(97));
    newer.getMembersBuilder(0).setUnknownFields(field(98));
    newer.getShardsBuilder(0).setUnknownFields(field(99));

    var changed =
        ClusterMap.of(newer.build())
            .withMember(MEMBER.withState(ClusterMember.State.DRAINING))
            .withPlacement(0, List.of("n1"))
            .toProto();

    assertThat(changed.getUnknownFields()).isEqualTo(field(97));
    assertThat(changed.getMembers(0).getUnknownFields()).isEqualTo(field(98));
    assertThat(changed.getShards(0).getUnknownFields()).isEqualTo(field(99));
  }

  private static UnknownFieldSet field(int number) {
    return UnknownFieldSet.newBuilder()
        .addField(number, UnknownFieldSet.Field.newBuilder().addVarint(1).build())
        .build();
  }
}
