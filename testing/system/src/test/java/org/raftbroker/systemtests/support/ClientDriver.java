package org.raftbroker.systemtests.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.awaitility.Awaitility;

/**
 * Controls a client library through its driver, a small program that is built against the installed
 * package. A driver reads one command per line, and prints {@code answer RESULT} or {@code answer
 * error REASON TEXT}. The result is {@code ok} unless stated below. Not thread-safe.
 *
 * <pre>
 * connect ADDRESSES TIMEOUT_MS SECRETS  Creates the client. SECRETS is empty, or a directory that
 *                                       contains ca.crt, tls.crt, tls.key and maybe token.
 * close -                               Closes the client.
 * trace TRACEPARENT                     Sets the trace context for later calls.
 * publish SUBJECT BODY KEY EXPIRES_MS   Publishes a message and returns its ID.
 * cancel SUBJECT                        Starts and cancels a publish. Returns whether the call was
 *                                       aborted by the cancellation.
 * stream SUBJECT COUNT                  Streams the bodies 1 to COUNT and returns their IDs.
 * pipe SUBJECT BODY                     Streams one message and returns its ID.
 * forget SUBJECT COUNT ENDING           Streams messages without reading their results. ENDING is
 *                                       flush, close, or client to close only the client.
 * fire SUBJECT COUNT                    Publishes the bodies 1 to COUNT without awaiting them. Uses
 *                                       a publisher only if the client's publish method blocks.
 * track SUBJECT TAG PADDING             Streams TAG and PADDING spaces on a long-lived publisher.
 *                                       Later prints "tracked SUBJECT TAG", and "stored", "rejected
 *                                       ERROR" or, if it may have been stored, "unknown ERROR".
 * start SUBJECT COUNT BYTES             Starts concurrent publishes, each of which then prints
 *                                       "finished SUBJECT SUCCEEDED".
 * awkward SUBJECT                       Checks that the client rejects data it cannot send
 *                                       unaltered. Then publishes "abcd" with the header h=v and
 *                                       reuses the buffers.
 * fetch SUBJECT ID                      Returns the message's ID, body and traceparent.
 * append SUBJECT BODIES KEY LAST_ID     Appends comma-separated bodies; BODY=VALUE adds the header
 *                                       h. KEY and LAST_ID may be empty. Returns the last ID, or
 *                                       "conflict" and the last ID reported in the error.
 * mix SUBJECT ROUNDS SIZE               In each round, appends SIZE messages and publishes another,
 *                                       with the bodies 1, 2, 3 and so on. Awaits a call before the
 *                                       next only if it blocks. Returns the last append's result.
 * read SUBJECT FROM_ID                  Reads to the end and returns the IDs; FROM_ID 0 means the
 *                                       earliest message.
 * skim SUBJECT                          Reads from ID 1, skipping removed messages. Returns the IDs,
 *                                       then "end" and the last ID.
 * head SUBJECT                          Returns the last message's ID, even if it is gone.
 * last SUBJECT                          Returns the last message's ID and body, or "none".
 * subscribe SUBJECT FROM_ID             Subscribes in the background; FROM_ID 0 means new messages
 *                                       only. Prints "received", "progress", "caught-up" and "ended"
 *                                       events, and "rollback" events for subjects that start with
 *                                       "handled.".
 * unsubscribe -                         Cancels the subscription and waits for it to close.
 * broadcast SUBJECT BODY                Broadcasts and returns the number of recipients.
 * reserve SUBJECT COUNT                 Reserves IDs and returns the last reserved ID.
 * describe SUBJECT                      Returns the subject's last ID and message limit.
 * create SUBJECT MAX_MESSAGES           Creates the subject; same result as describe.
 * update SUBJECT MAX_MESSAGES           Sets the message limit; same result as describe.
 * list PREFIX                           Returns the matching subject names.
 * purge SUBJECT ID                      Purges up to ID and returns the new first ID.
 * delete SUBJECT                        Deletes the subject and returns its next ID.
 * conditional SUBJECT LAST_ID DELAY_MS  Publishes a delayed message with an expected last ID, then
 *                                       repeats it on a stream. Returns the stored delay and the
 *                                       last ID reported in the second publish's error.
 * resume PATTERN                        Reads one message, then resumes from its position to read
 *                                       the next message. Returns both subjects.
 * group NAME PATTERN                    Creates a group and returns its name.
 * backlog NAME                          Returns the group's backlog.
 * ungroup NAME                          Deletes the group.
 * consume GROUP CONCURRENCY DRAIN_MS HANDLER_MS
 *                                       Runs a worker, which prints "handling" and "idle" events.
 *                                       Responds after the worker has drained.
 * receive GROUP MAX WAIT_MS LEASE_MS    Receives messages and returns each message's ID, body,
 *                                       attempt and last failure.
 * settle INDEX ACTION                   Applies ack, retry, release, extend or dead-letter to a
 *                                       message from the last receive command.
 * inspect GROUP SUBJECT                 Returns whether the group is listed, its in-flight message
 *                                       count, the last failure of each pending retry, and the
 *                                       group's next ID in SUBJECT.
 * repair GROUP SUBJECT                  Pauses the group, sets its maximum attempts to 7, lists its
 *                                       dead letters, reads and resends ID 1, drops ID 2, seeks the
 *                                       group to now and SUBJECT to ID 2, and resumes the group.
 *                                       Returns the results of these calls.
 * retain PATTERN                        Dry-runs, sets and deletes a one-message retention policy.
 *                                       Returns the dry run's removal count, and the number of
 *                                       added policies after the set and the delete.
 * lazy GROUP                            Python and Node: uses a generator as the handler.
 * trap -                                Python and Node: prints "trapped" on a later SIGTERM.
 * fork SUBJECT ADDRESS                  Python: publishes from a parent process and its forked
 *                                       children, and returns the results.
 * loops SUBJECT ADDRESS                 Python: publishes with repeated asyncio.run calls, and
 *                                       returns the number of errors that the loops reported.
 * leave GROUP raise|break               Python: exits a consume loop at the second message. Returns
 *                                       ID/ATTEMPT for both messages.
 * </pre>
 *
 * <p>A handler prints {@code handling SUBJECT ID ATTEMPT LAST_FAILURE}, then acts on the body:
 *
 * <pre>
 * fail    Throws. The second attempt throws the language's most severe error type.
 * choose  Releases, retries and dead-letters the message on successive deliveries.
 * hang    On the first attempt, blocks until the handler is cancelled, and then throws.
 * stuck   Prints "stopped" when cancelled, but blocks until a "free" message is handled.
 * forever Ignores cancellation and never returns.
 * forward Publishes to the subject named after the group, in the message's trace context.
 * hold    Blocks until a message is published to the subject named after the group.
 * close   Closes the client in the background, and then behaves like hold.
 * </pre>
 *
 * <p>The driver's observer prints {@code event METHOD NODE COUNT HAS_DURATION SUCCEEDED}.
 */
public final class ClientDriver implements AutoCloseable {
  public static final Duration TIMEOUT = Duration.ofMinutes(1);

  private final String name;
  private final ClientProgram program;
  private boolean connected;
  private int commands;

  private ClientDriver(String name) {
    this.name = name;
    this.program = ClientProgram.start(name);
  }

  /** Builds the named client and starts its driver with {@code clients/run}. */
  public static ClientDriver start(String name) throws InterruptedException {
    ClientProgram.build(name.replace("-blocking", ""));
    return new ClientDriver(name);
  }

  /** Reconnects the driver to the given addresses without TLS. */
  public void connect(String... addresses) {
    connect(String.join(",", addresses), TIMEOUT.dividedBy(2), "");
  }

  /** Reconnects the driver with a new client and clears the recorded output. */
  public void connect(String addresses, Duration timeout, String secrets) {
    if (connected) {
      assertThat(ask("close", "-")).isEqualTo("ok");
    }
    assertThat(ask("connect", addresses, timeout.toMillis(), secrets)).isEqualTo("ok");
    connected = true;
    program.forgetPrinted();
    commands = 0;
  }

  /** Subscribes and waits until the subscription is established. */
  public void subscribe(String subject, long fromId) {
    assertThat(ask("subscribe", subject, fromId)).isEqualTo("ok");
    await("progress", 1);
  }

  /** Starts a worker. Its result is the next {@link #response}. */
  public void consume(String group, int concurrency) {
    send("consume", group, concurrency, TIMEOUT.toMillis(), TIMEOUT.multipliedBy(5).toMillis());
  }

  public String publish(String subject, String body) {
    return ask("publish", subject, body, "", 0);
  }

  public String ask(Object... words) {
    send(words);
    return response();
  }

  public void send(Object... words) {
    commands++;
    program.input(Stream.of(words).map(String::valueOf).collect(Collectors.joining(" ")));
  }

  /** Waits for the response to the last command. */
  public String response() {
    return await("answer", commands).get(commands - 1).strip();
  }

  /** Waits for lines with the given prefix, and returns them all without the prefix. */
  public List<String> await(String words, int count) {
    Awaitility.await(name + " prints " + words)
        .atMost(TIMEOUT)
        .pollDelay(Duration.ZERO)
        .pollInterval(Duration.ofMillis(10))
        .until(() -> printed(words).size() >= count || !program.isRunning());
    assertThat(program.isRunning())
        .as("%s runs; it said: %s", name, program.errorOutput())
        .isTrue();
    return printed(words);
  }

  public void terminate() {
    program.terminate();
  }

  public int awaitEnd() throws InterruptedException {
    return program.awaitEnd(TIMEOUT);
  }

  public List<String> printed(String words) {
    return program.printed(words);
  }

  /** Returns the standard error lines that contain the given text. */
  public List<String> warnings(String text) {
    return program.errorOutput().lines().filter(line -> line.contains(text)).toList();
  }

  @Override
  public String toString() {
    return name;
  }

  @Override
  public void close() {
    program.close();
  }
}
