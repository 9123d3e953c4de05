package org.raftbroker.server.access;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.engine.policy.Principal;
import org.raftbroker.engine.quota.RateLimit;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.ApiKey;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.cluster.MapEditor;
import org.raftbroker.tls.PeerIdentity;
import org.raftbroker.tls.PeerIdentity.Kind;

class AccessTest {
  private static final Instant EXPIRY = Instant.ofEpochSecond(60);

  private Instant now = EXPIRY.minusMillis(1);
  private long version;
  private CompletableFuture<Boolean> quorum = CompletableFuture.completedFuture(true);
  private final MapEditor editor =
      new MapEditor(
          new CurrentMap(ClusterMap.of(1, 1, List.of())),
          command -> quorum.thenApply(reached -> ++version));
  private final CurrentPolicy policy = new CurrentPolicy(editor);
  private final Access access =
      new Access(true, policy, new Tokens(List.of(), () -> now), () -> now);
  private final List<Reason> streamErrors = new ArrayList<>();

  AccessTest() {
    editor.change(map -> map).join();
    createKey("rbk_a");
  }

  @Test
  void admitsOnlyNodesUntilAQuorumHasConfirmedThePolicy() {
    quorum = new CompletableFuture<>();
    policy.confirm();
    assertRejected(withKey("rbk_a"), Reason.ACCESS_UNAVAILABLE);

    quorum.completeExceptionally(new BrokerException(Reason.NO_QUORUM, "no quorum"));
    assertRejected(withCertificate(Kind.CLIENT), Reason.ACCESS_UNAVAILABLE);
    assertThat(withCertificate(Kind.NODE).join().principal().isUnrestricted()).isTrue();

    quorum = CompletableFuture.completedFuture(true);
    policy.confirm();
    assertThat(withCertificate(Kind.CLIENT).join().principal())
        .isEqualTo(Principal.named(List.of("cert:a"), EXPIRY.toEpochMilli()));
  }

  @Test
  void scrapeNeedsAKnownKeyButNoQuorum() {
    policy.preload(AccessPolicy.getDefaultInstance()); // too late to replace the known policy

    assertThat(access.authenticateScrape("Bearer rbk_a", "")).isCompleted();
    assertRejected(access.authenticateScrape("Bearer rbk_b", ""), Reason.ACCESS_UNAVAILABLE);
  }

  @Test
  void rejectsAnonymousCallersAndProxies() {
    policy.confirm();

    assertRejected(access.authenticate(null, null, ""), Reason.CREDENTIAL_MISSING);
    assertRejected(withCertificate(Kind.PROXY), Reason.CREDENTIAL_MISSING);
  }

  @Test
  void expiryEndsOpenStreamsAndRejectsNewCalls() {
    openStream();

    now = EXPIRY;
    access.checkStreams();

    assertThat(streamErrors).containsExactly(Reason.CREDENTIAL_EXPIRED);
    assertRejected(withKey("rbk_a"), Reason.CREDENTIAL_INVALID);
    assertRejected(withCertificate(Kind.NODE), Reason.CREDENTIAL_INVALID);
  }

  @Test
  void revokedKeyStaysInvalidWhenItsNameIsReused() {
    Caller caller = openStream();

    policy.change(ChangeAccessRequest.newBuilder().setRevokeKey("a").build()).join();
    createKey("rbk_b");

    assertThat(streamErrors).containsExactly(Reason.CREDENTIAL_EXPIRED);
    assertThatThrownBy(caller::requireCredential).hasMessageContaining("revoked");
    assertThatThrownBy(() -> caller.require(Action.ADMINISTER, Subject.accepted("other")))
        .returns(Reason.CREDENTIAL_EXPIRED, BrokerException::reasonOf);
    assertRejected(withKey("rbk_a"), Reason.CREDENTIAL_INVALID);
  }

  @Test
  void withdrawnSigningKeyEndsOpenStreams() {
    new Caller(Principal.ANYONE, "", () -> true, () -> RateLimit.NONE, access)
        .watch(() -> {}, error -> streamErrors.add(error.reason()));

    access.checkStreams();

    assertThat(streamErrors).containsExactly(Reason.CREDENTIAL_EXPIRED);
  }

  private Caller openStream() {
    policy.confirm();
    Caller caller = withKey("rbk_a").join();
    caller.watch(() -> {}, error -> streamErrors.add(error.reason()));
    access.checkStreams();
    assertThat(streamErrors).isEmpty();
    return caller;
  }

  private void createKey(String secret) {
    var key = ApiKey.newBuilder().setName("a").setExpiresAtMillis(EXPIRY.toEpochMilli());
    key.setSha256(ByteString.copyFrom(Hashing.sha256().hashString(secret, UTF_8).asBytes()));
    policy.change(ChangeAccessRequest.newBuilder().setCreateKey(key).build()).join();
  }

  private CompletableFuture<Caller> withKey(String secret) {
    return access.authenticate("Bearer " + secret, null, "");
  }

  private CompletableFuture<Caller> withCertificate(Kind kind) {
    return access.authenticate(null, new PeerIdentity(kind, "a", EXPIRY), "");
  }

  private static void assertRejected(CompletableFuture<Caller> caller, Reason reason) {
    assertThatThrownBy(caller::join).returns(reason, BrokerException::reasonOf);
  }
}
