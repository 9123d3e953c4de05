package org.raftbroker.systemtests.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.awaitility.Awaitility;

/**
 * Controls a client through its driver, a small program that is built against the installed
 * package. A driver reads a command per line, and prints {@code response RESULT} or {@code response
 * error REASON TEXT}. Not thread-safe.
 *
 * <pre>
 * connect ADDRESSES TIMEOUT_MS SECRETS  ok; SECRETS has ca.crt, tls.crt, tls.key and token
 * close -                               ok
 * trace TRACEPARENT                     ok; sets the caller's trace context
 * publish SUBJECT BODY KEY EXPIRES_MS   the ID
 * cancel SUBJECT                        whether a publish ended because it was cancelled
 * stream SUBJECT COUNT                  the IDs of the bodies 1 to COUNT
 * pipe SUBJECT BODY                     the ID, from a publisher
 * awkward SUBJECT                       ok, if the client rejects what it cannot store exactly;
 *                                       publishes abcd with the header h=v, then reuses buffers
 * fetch SUBJECT ID                      ID, body and traceparent
 * subscribe SUBJECT FROM_ID             ok; 0 is now. Later: received, progress, ended
 *                                       and, for subjects under "handled.", rollback
 * unsubscribe -                         ok, when the subscription has ended
 * broadcast SUBJECT BODY                how many subscriptions got it
 * reserve SUBJECT COUNT                 the last ID
 * create, update SUBJECT MAX_MESSAGES   the last ID and MAX_MESSAGES; so does describe SUBJECT
 * list PREFIX                           the names
 * purge SUBJECT ID, delete SUBJECT      the first ID, the next ID
 * append SUBJECT LAST_ID DELAY_MS       the message's delay, and the head with which a
 *                                       publisher's copy of it was rejected
 * resume PATTERN                        the first subject, and the one after its position
 * group NAME PATTERN, backlog NAME      the name, the backlog
 * ungroup NAME                          ok
 * consume GROUP CONCURRENCY DRAIN_MS HANDLER_MS
 *                                       ok, after draining. Until then: handling, idle
 * receive GROUP MAX WAIT_MS             ID, body, attempt and last failure of each message
 * settle INDEX ACTION                   ok; ack, retry, release, extend or dead-letter for a
 *                                       message of the last receive
 * inspect GROUP SUBJECT                 whether it is listed, what its workers hold, the last
 *                                       failures of its retries, its next ID in the subject
 * repair GROUP SUBJECT                  pauses, sets 7 attempts, lists the dead letters, reads and
 *                                       resends ID 1, drops ID 2, seeks to now, then the subject
 *                                       to ID 2, and resumes; prints what the calls return
 * retain PATTERN                        what a limit of 1 message would remove, and the added
 *                                       policies after setting and after deleting it
 * lazy GROUP                            Python and Node: consumes with a generator
 * trap -                                Python and Node: ok; prints "trapped" for a SIGTERM
 * fork SUBJECT ADDRESS                  Python only: the results of a parent and its children
 * leave GROUP raise|break               Python only: ID/ATTEMPT of the two loop iterations
 * </pre>
 *
 * <p>A handler prints {@code handling SUBJECT ID ATTEMPT LAST_FAILURE} and acts on the body: {@code
 * fail} throws, in attempt 2 with the language's most severe error; {@code choose} releases, then
 * retries, then dead-letters; {@code hang} waits in the first attempt until it must stop, and
 * throws; {@code stuck} prints {@code stopped} then, and returns only after a message {@code free};
 * {@code hold} waits for a message on the subject that has the group's name; {@code close} closes
 * the client in the background, and waits for that message too.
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

  /** Builds and starts a driver of {@code clients/run}. */
  public static ClientDriver start(String name) throws InterruptedException {
    ClientProgram.build(name.replace("-blocking", ""));
    return new ClientDriver(name);
  }

  /** Replaces the client with a plaintext client. */
  public void connect(String... addresses) {
    connect(String.join(",", addresses), TIMEOUT.dividedBy(2), "");
  }

  /** Replaces the client and clears the recorded output. */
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
