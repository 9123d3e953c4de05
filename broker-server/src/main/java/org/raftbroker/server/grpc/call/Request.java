package org.raftbroker.server.grpc.call;

import com.google.protobuf.MessageLite;
import org.jspecify.annotations.Nullable;

/**
 * A request frame that is decoded on first use. Until then it occupies only its size on the wire.
 * Decoding errors are passed to the handler, because gRPC itself would report them as INTERNAL. Not
 * thread-safe.
 */
public final class Request<T> {
  private static final byte[] RELEASED = {};

  /**
   * The compression ratio above which a frame is a suspected compression bomb. Real data rarely
   * exceeds 20:1, whereas gzip can reach 1,000:1.
   */
  private static final int BOMB_RATIO = 100;

  private static final int MAX_CHEAP_BYTES = 16 << 10;

  private final RequestDecoder<T> decoder;
  private final int wireBytes;
  private boolean isCompressed;
  private byte[] frame;
  private long heapBytes = -1;
  private boolean isCompressionBomb;
  private boolean isOversized;
  private @Nullable T message;
  private Runnable onDecode = () -> {};

  Request(RequestDecoder<T> decoder, byte[] frame, boolean isCompressed) {
    this.decoder = decoder;
    this.frame = frame;
    this.wireBytes = frame.length;
    this.isCompressed = isCompressed;
  }

  /** Returns a request that was not read because of its size, and thus fails to decode. */
  static <T> Request<T> oversized(RequestDecoder<T> decoder) {
    Request<T> request = new Request<>(decoder, RELEASED, false);
    request.isOversized = true;
    return request;
  }

  /** Returns whether decoding may be expensive, on the order of milliseconds. */
  boolean mayBeExpensive() {
    return isCompressed || wireBytes > MAX_CHEAP_BYTES;
  }

  /** Sets a callback for when the handler starts to use the request. */
  void onDecode(Runnable callback) {
    onDecode = callback;
  }

  public int wireBytes() {
    return wireBytes;
  }

  /**
   * Estimates the heap size of the decoded message, without retaining the message.
   *
   * @throws BrokerException if the request is malformed or exceeds a limit
   */
  public long heapBytes() {
    if (heapBytes < 0) {
      heapBytes = decoder.measure(uncompressed());
    }
    return heapBytes;
  }

  /**
   * Returns the decoded message.
   *
   * @throws BrokerException if the request is malformed or exceeds a limit
   */
  public T message() {
    if (message == null) {
      onDecode.run();
      byte[] bytes = uncompressed();
      if (heapBytes < 0) {
        heapBytes = decoder.measure(bytes);
      }
      message = decoder.decode(bytes);
      frame = RELEASED;
      isCompressionBomb &= ((MessageLite) message).getSerializedSize() < bytes.length / 2;
    }
    return message;
  }

  /** Replaces the decoded message with its smaller encoding, and returns the encoded size. */
  int encode() {
    frame = ((MessageLite) message()).toByteArray();
    isCompressed = false;
    message = null;
    return frame.length;
  }

  /**
   * Returns whether the frame decompressed to an implausibly large size, most of which the decoded
   * message does not use.
   */
  boolean isCompressionBomb() {
    return isCompressionBomb;
  }

  private byte[] uncompressed() {
    if (isOversized) {
      throw decoder.tooLarge();
    }
    byte[] bytes = isCompressed ? decoder.decompress(frame) : frame;
    isCompressionBomb = bytes.length / BOMB_RATIO > wireBytes;
    return bytes;
  }
}
