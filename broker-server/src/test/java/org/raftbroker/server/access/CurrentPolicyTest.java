package org.raftbroker.server.access;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.UnknownFieldSet;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.engine.policy.PolicyChange;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.Permission;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.MapEditor;

class CurrentPolicyTest {
  private static final Permission KNOWN =
      Permission.newBuilder()
          .setPrincipal("cert:a")
          .setSubjects(">")
          .addActions(Action.MONITOR)
          .build();
  private static final Permission RESTRICTED =
      KNOWN.toBuilder()
          .setUnknownFields(
              UnknownFieldSet.newBuilder()
                  .addField(99, UnknownFieldSet.Field.newBuilder().addVarint(1).build())
                  .build())
          .build();

  @Test
  void policyWithUnknownFieldDeniesAllAccess(@TempDir Path directory) throws Exception {
    try (TestShard replica = new TestShard(directory)) {
      MapEditor editor =
          new MapEditor(new CurrentMap(ClusterMap.of(1, 1, List.of())), replica.shard::submit);
      CurrentPolicy policy = new CurrentPolicy(editor);
      editor.change(map -> map.withAccessPolicy(with(KNOWN).toByteString())).join();
      assertThat(policy.get().stored()).isEqualTo(with(KNOWN));

      editor.change(map -> map.withAccessPolicy(with(RESTRICTED).toByteString())).join();

      assertThat(policy.isUnreadable()).isTrue();
      assertThat(policy.get().stored().getPermissionsList()).isEmpty();
    }
  }

  @Test
  void unknownActionMakesThePolicyUnreadable() {
    assertThat(Policy.isRecognized(with(KNOWN.toBuilder().addActionsValue(99).build()))).isFalse();
  }

  @Test
  void rejectsPolicyChangeWithUnknownField() {
    ChangeAccessRequest grant = ChangeAccessRequest.newBuilder().setGrant(RESTRICTED).build();

    assertThatThrownBy(() -> PolicyChange.apply(AccessPolicy.getDefaultInstance(), grant))
        .hasMessageContaining("upgrade the nodes first");
  }

  private static AccessPolicy with(Permission permission) {
    return AccessPolicy.newBuilder().addPermissions(permission).build();
  }
}
