package org.raftbroker.client.internal;

import org.raftbroker.proto.PublishRequest;

/** A message or an append that a {@link Sender} has to finish. Times are in milliseconds. */
public abstract class Message {
  /** The minimum size at which a message counts, which limits the number of small messages. */
  private static final int MIN_BYTES = 512;

  /** Added per message of an append, so that a frame stays within a node's 10,000 messages. */
  private static final int APPENDED_BYTES = 64;

  public final String subject;
  public final int bytes;
  public final boolean isStreamed;
  final long timeout;
  final long retryFor;

  // Confined to the sender's thread.
  PublishRequest request;
  long start;
  boolean isInFlight;
  boolean isInDoubt;
  boolean isFinished;
  int brokenStreams;
  int outages;

  /**
   * @param isStreamed whether the timeout restarts while the stream is slow but makes progress
   * @param retryFor the time after which the message no longer waits for a retry delay
   */
  protected Message(
      PublishRequest request, boolean isStreamed, long start, long timeout, long retryFor) {
    this.subject = subjectOf(request);
    this.bytes =
        Math.max(
            MIN_BYTES,
            request.getSerializedSize() + APPENDED_BYTES * request.getAppend().getMessagesCount());
    this.request = request;
    this.isStreamed = isStreamed;
    this.start = start;
    this.timeout = timeout;
    this.retryFor = retryFor;
  }

  public static String subjectOf(PublishRequest request) {
    return request.hasAppend() ? request.getAppend().getSubject() : request.getSubject();
  }

  protected abstract void onStored(long id);

  /** Reports the failure, and whether any attempt may have stored the message. */
  protected abstract void onFailed(Failure failure, boolean mayBeStored);

  long deadline() {
    return start + timeout;
  }

  boolean mayWaitUntil(long time) {
    return retryFor >= timeout || time < start + retryFor;
  }
}
