package org.raftbroker.client.internal;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.rpc.Status;
import io.grpc.Status.Code;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;

/** Runs the scenarios that all libraries share. */
final class SenderTest {
  @TestFactory
  Stream<DynamicTest> passesTheSharedScenarios() throws IOException {
    return Stream.of(Files.readString(Path.of("../publisher-scenarios.txt")).split("\n\n", -1))
        .skip(1)
        .map(scenario -> scenario.lines().toList())
        .map(lines ->
            DynamicTest.dynamicTest(
                lines.get(0), () -> assertThat(new Run(lines).transcript).isEqualTo(lines)));
  }

  private static Failure failureOf(String text) {
    String[] parts = text.split("/", -1);
    return new Failure(
        Code.valueOf(parts[0]),
        parts[1],
        Long.parseLong(parts[2]),
        new IllegalStateException(text));
  }

  private static PublishStreamResponse responseOf(List<String> words) {
    var response =
        PublishStreamResponse.newBuilder()
            .setThrottled(words.contains("throttled"))
            .setLeader(words.contains("leader") ? "other" : "");
    for (String word : words) {
      String[] parts = word.split("=", -1);
      if (parts.length == 2) {
        var result = response.addResultsBuilder().setSequence(Long.parseLong(parts[0]));
        if (parts[1].contains("/")) {
          result.getErrorBuilder().setMessage(parts[1]);
        } else {
          result.setId(Long.parseLong(parts[1]));
        }
      }
    }
    return response.build();
  }

  private static final class Run implements Sender.Link {
    final List<String> transcript = new ArrayList<>();
    private final Map<String, Message> messages = new HashMap<>();
    private final int nodes;
    private final long timeoutMillis;
    private final Sender sender;
    private boolean isKnown = true;
    private long now;
    private long ids;

    Run(List<String> lines) {
      String[] header = lines.get(0).split(" ", -1);
      nodes = Integer.parseInt(header[1]);
      timeoutMillis = Long.parseLong(header[2]);
      sender = new Sender(this, timeoutMillis);
      for (String line : lines) {
        if (!line.startsWith(">")) {
          transcript.add(line);
          apply(List.of(line.split(" ", -1)));
          advance();
        }
      }
    }

    private void apply(List<String> words) {
      switch (words.get(0)) {
        case "unknown" -> isKnown = false;
        case "publish", "call" ->
            add(
                words.get(1),
                words.size() > 2 ? Integer.parseInt(words.get(2)) : 0,
                words.get(0).equals("publish"));
        case "abort" ->
            sender.fail(
                Objects.requireNonNull(messages.get(words.get(1))), failureOf("ABORTED//0"));
        case "connect" -> sender.onConnected();
        case "accept" -> {
          sender.onConnected();
          sender.onAccepted();
        }
        case "respond" -> sender.onResponse(now, responseOf(words));
        case "break" -> sender.onBroken(now, failureOf(words.get(1)));
        case "wait" -> {
          for (long end = now + Long.parseLong(words.get(1)); now < end; advance()) {
            now += Sender.TICK;
          }
        }
        default -> assertThat(words.get(0)).isEqualTo("scenario");
      }
    }

    private void add(String name, int size, boolean isStreamed) {
      PublishRequest request =
          PublishRequest.newBuilder()
              .setSubject(name.substring(0, 1))
              .setIdempotencyKey(name)
              .setBody(ByteString.copyFrom(new byte[size]))
              .build();
      Message message =
          new Message(request, isStreamed, now, timeoutMillis, timeoutMillis) {
            @Override
            protected void onStored(long id) {
              log(name + " is " + id);
            }

            @Override
            protected void onFailed(Failure failure, boolean mayBeStored) {
              log(
                  name
                      + " fails with "
                      + failure.code()
                      + (mayBeStored || failure.isOutage() ? " in doubt" : ""));
            }
          };
      messages.put(name, message);
      sender.add(message);
    }

    private void advance() {
      sender.advance(now);
      for (PublishStreamRequest frame; (frame = sender.nextFrame(now)) != null; ) {
        List<String> words = new ArrayList<>();
        frame.getMessagesList().forEach(message -> words.add(message.getIdempotencyKey()));
        frame.getResumedSubjectsList().forEach(subject -> words.add("resume=" + subject));
        if (frame.hasPublisher()) {
          words.add(
              "publisher=" + frame.getPublisher().getId() + "." + frame.getPublisher().getEpoch());
        }
        if (frame.getMaxWaitMillis() < Integer.MAX_VALUE) {
          words.add("wait=" + frame.getMaxWaitMillis());
        }
        log("send " + String.join(" ", words));
      }
    }

    private void log(String action) {
      transcript.add("> " + now + " " + action);
    }

    @Override
    public void open() {
      log("open");
    }

    @Override
    public void close() {
      log("close");
    }

    @Override
    public void report(Failure failure) {
      log("report " + failure.code());
    }

    @Override
    public boolean follow(String leader) {
      log("follow");
      return true;
    }

    @Override
    public void failOver() {
      log("fail over");
    }

    @Override
    public Failure decode(Status rejection) {
      return failureOf(rejection.getMessage());
    }

    @Override
    public int nodeCount() {
      return nodes;
    }

    @Override
    public boolean hasResponded() {
      return isKnown;
    }

    @Override
    public long attemptTimeout() {
      return 3_000;
    }

    @Override
    public long newPublisherId() {
      ids += 64; // without jitter
      return ids;
    }
  }
}
