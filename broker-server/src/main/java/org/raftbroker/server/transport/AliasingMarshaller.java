package org.raftbroker.server.transport;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import com.google.protobuf.UnsafeByteOperations;
import io.grpc.KnownLength;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.Status;
import io.grpc.protobuf.ProtoUtils;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;

/**
 * Decodes a message without copying its {@code bytes} fields: they refer to the received bytes. Use
 * it for messages that consist mostly of such fields, because each field keeps the whole message in
 * memory.
 */
public final class AliasingMarshaller<T extends Message> implements Marshaller<T> {
  private final Parser<T> parser;
  private final Marshaller<T> writer;

  @SuppressWarnings("unchecked") // a message's parser returns the same message type
  public AliasingMarshaller(T prototype) {
    this.parser = (Parser<T>) prototype.getParserForType();
    this.writer = ProtoUtils.marshaller(prototype);
  }

  @Override
  public InputStream stream(T message) {
    return writer.stream(message);
  }

  @Override
  public T parse(InputStream stream) {
    try {
      return parse(parser, readAll(stream));
    } catch (IOException e) {
      throw Status.INVALID_ARGUMENT
          .withDescription("a message cannot be decoded")
          .withCause(e)
          .asRuntimeException();
    }
  }

  /** Reads a whole frame, into an array of exactly its size if that is known. */
  public static byte[] readAll(InputStream stream) throws IOException {
    if (stream instanceof KnownLength) {
      byte[] bytes = new byte[stream.available()];
      int read = stream.readNBytes(bytes, 0, bytes.length);
      if (read == bytes.length) {
        return bytes;
      }
      throw new EOFException("a frame ended after " + read + " of " + bytes.length + " bytes");
    }
    return stream.readAllBytes();
  }

  /** Parses a message that refers to {@code bytes}, which must not change afterwards. */
  public static <T> T parse(Parser<T> parser, byte[] bytes) throws InvalidProtocolBufferException {
    ByteString whole = UnsafeByteOperations.unsafeWrap(bytes);
    // Aliasing works only with an immutable ByteString; a stream over a byte[] always copies.
    CodedInputStream in = whole.newCodedInput();
    in.enableAliasing(true);
    T message = parser.parseFrom(in);
    in.checkLastTagWas(0);
    return message;
  }
}
