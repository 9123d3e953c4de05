package org.raftbroker.server.grpc.call;

import static com.google.protobuf.WireFormat.WIRETYPE_LENGTH_DELIMITED;
import static com.google.protobuf.WireFormat.getTagFieldNumber;
import static com.google.protobuf.WireFormat.getTagWireType;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.DiscardUnknownFieldsParser;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.zip.GZIPInputStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.server.transport.AliasingMarshaller;

/**
 * Decodes the requests of one method in bounded memory. As little as two encoded bytes can allocate
 * an object, so {@link #measure} counts the objects before protobuf creates any. Thread-safe;
 * errors are {@link BrokerException}s.
 */
final class RequestDecoder<T> {
  /** The size limit of requests that carry neither message bodies nor leases. */
  static final int MAX_CONTROL_BYTES = 64 << 10;

  /**
   * Maximum number of elements (such as headers) that a request may contain in addition to a full
   * batch of messages. Allows for ten headers per message.
   */
  private static final int MAX_EXTRA_ELEMENTS = 100_000;

  /**
   * Estimated size of one list element or map entry, including the objects that a handler derives
   * from it.
   */
  private static final long ELEMENT_BYTES = 256;

  private final Descriptor type;
  private final Parser<? extends Message> parser;
  private final LimitsConfig limits;
  private final int maxBytes;
  private final int maxElements;

  RequestDecoder(MethodDescriptor<T, ?> method, LimitsConfig limits) {
    Message prototype =
        (Message) ((PrototypeMarshaller<T>) method.getRequestMarshaller()).getMessagePrototype();
    this.type = prototype.getDescriptorForType();
    // Preserve unknown fields in access policy changes, so that the handler can reject them.
    // Discarding such a field could silently drop a restriction.
    this.parser =
        prototype instanceof ChangeAccessRequest
            ? prototype.getParserForType()
            : DiscardUnknownFieldsParser.wrap(prototype.getParserForType());
    this.limits = limits;
    this.maxBytes = carriesBulkData(type) ? limits.maxRequestBytes() : MAX_CONTROL_BYTES;
    this.maxElements = limits.maxBatchMessages() + MAX_EXTRA_ELEMENTS;
  }

  private static boolean carriesBulkData(Descriptor type) {
    return type.equals(PublishRequest.getDescriptor())
        || type.equals(Lease.getDescriptor())
        || type.getFields().stream()
            .anyMatch(field -> isMessage(field) && carriesBulkData(field.getMessageType()));
  }

  private static boolean isMessage(FieldDescriptor field) {
    return field.getType() == FieldDescriptor.Type.MESSAGE;
  }

  /** Inflates a gzip frame. */
  byte[] decompress(byte[] frame) {
    try (InputStream gzip = new GZIPInputStream(new ByteArrayInputStream(frame))) {
      byte[] bytes = gzip.readNBytes(maxBytes);
      if (gzip.read() != -1) {
        throw tooLarge();
      }
      return bytes;
    } catch (IOException e) {
      throw malformed(e.getMessage());
    } catch (StackOverflowError e) {
      // The stack overflows because GZIPInputStream recurses for each empty member of a
      // concatenated gzip stream.
      throw malformed("too many empty gzip members");
    }
  }

  /** Checks the limits, and returns the estimated heap bytes of the decoded request. */
  long measure(byte[] bytes) {
    if (bytes.length > maxBytes) {
      throw tooLarge();
    }
    try {
      return bytes.length
          + ELEMENT_BYTES * countElements(CodedInputStream.newInstance(bytes), type);
    } catch (IOException e) {
      throw malformed(e.getMessage());
    }
  }

  /** Counts nested messages, list elements and unknown fields. No request type is recursive. */
  private int countElements(CodedInputStream in, Descriptor message) throws IOException {
    int count = 0;
    for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
      FieldDescriptor field = message.findFieldByNumber(getTagFieldNumber(tag));
      boolean hasLength = getTagWireType(tag) == WIRETYPE_LENGTH_DELIMITED;
      if (field != null && hasLength && isMessage(field)) {
        int outerLimit = in.pushLimit(in.readRawVarint32());
        count += 1 + countElements(in, field.getMessageType());
        in.popLimit(outerLimit);
      } else if (field != null && hasLength && field.isPackable()) {
        int length = in.readRawVarint32();
        in.skipRawBytes(length);
        count += length;
      } else if (!in.skipField(tag)) {
        throw malformed("unexpected end-group tag");
      } else if (field == null || field.isRepeated()) {
        count++;
      }
      if (count > maxElements) {
        throw tooManyElements();
      }
    }
    return count;
  }

  /** Decodes a request that {@link #measure} has accepted. Bodies may refer to {@code bytes}. */
  @SuppressWarnings("unchecked") // a message's parser returns the same message type
  T decode(byte[] bytes) {
    try {
      Message message = AliasingMarshaller.parse(parser, bytes);
      // If the frame consists mostly of discarded fields, parse it again with copying, so that a
      // small body does not retain the whole frame.
      return (T)
          (message.getSerializedSize() < bytes.length / 2 ? parser.parseFrom(bytes) : message);
    } catch (IOException e) {
      throw malformed(e.getMessage());
    }
  }

  BrokerException tooLarge() {
    String advice =
        maxBytes == MAX_CONTROL_BYTES
            ? "shorten its fields"
            : "message bodies may total at most %s (limits.maxBodyBytes)"
                .formatted(limits.maxBodyBytes());
    return new BrokerException(
        Reason.BODY_TOO_LARGE,
        "%s is larger than %s bytes; %s".formatted(type.getName(), maxBytes, advice));
  }

  private BrokerException tooManyElements() {
    return new BrokerException(
        type.findFieldByName("messages") == null ? Reason.MALFORMED_REQUEST : Reason.BATCH_INVALID,
        "%s contains more than %s messages, headers and other list elements in total; send smaller requests"
            .formatted(type.getName(), maxElements));
  }

  private BrokerException malformed(@Nullable String cause) {
    return new BrokerException(
        Reason.MALFORMED_REQUEST,
        "the request cannot be decoded as " + type.getName() + ": " + cause);
  }
}
