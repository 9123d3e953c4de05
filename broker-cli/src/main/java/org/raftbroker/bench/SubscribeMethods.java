package org.raftbroker.bench;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import io.grpc.MethodDescriptor;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.MessageBatch;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.SubscribeRequest;

/**
 * The API's subscribe methods, with a decoder that reads only the needed fields. Decoding must be
 * cheap, because a hundred subscribers may share the CPU with the nodes under test. {@code
 * SubscribeMethodsTest} compares the decoder with the generated classes.
 */
final class SubscribeMethods {
  static final MethodDescriptor<SubscribeRequest, List<Delivered>> SINGLE =
      reading(BrokerGrpc.getSubscribeMethod(), in -> List.of(delivered(in)));
  static final MethodDescriptor<SubscribeRequest, List<Delivered>> BATCHES =
      reading(BrokerGrpc.getSubscribeBatchesMethod(), SubscribeMethods::batch);

  private SubscribeMethods() {}

  private interface Parser {
    List<Delivered> parse(CodedInputStream in) throws IOException;
  }

  private static MethodDescriptor<SubscribeRequest, List<Delivered>> reading(
      MethodDescriptor<SubscribeRequest, ?> method, Parser parser) {
    return method.toBuilder(method.getRequestMarshaller(), new Response(parser)).build();
  }

  private static List<Delivered> batch(CodedInputStream in) throws IOException {
    List<Delivered> messages = new ArrayList<>();
    for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
      if (WireFormat.getTagFieldNumber(tag) == MessageBatch.MESSAGES_FIELD_NUMBER) {
        int limit = in.pushLimit(in.readRawVarint32());
        messages.add(delivered(in));
        in.popLimit(limit);
      } else {
        in.skipField(tag);
      }
    }
    return messages;
  }

  private static Delivered delivered(CodedInputStream in) throws IOException {
    long id = 0;
    long previousId = 0;
    int bodyBytes = 0;
    long stamp = 0;
    int publisher = 0;
    for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
      switch (WireFormat.getTagFieldNumber(tag)) {
        case MessageResponse.BODY_FIELD_NUMBER -> {
          bodyBytes = in.readRawVarint32();
          if (bodyBytes >= BenchSettings.MIN_BODY_BYTES) {
            ByteBuffer head = ByteBuffer.wrap(in.readRawBytes(BenchSettings.MIN_BODY_BYTES));
            stamp = head.getLong();
            publisher = head.getInt();
            in.skipRawBytes(bodyBytes - BenchSettings.MIN_BODY_BYTES);
          } else {
            in.skipRawBytes(bodyBytes);
          }
        }
        case MessageResponse.ID_FIELD_NUMBER -> id = in.readInt64();
        case MessageResponse.PREVIOUS_ID_FIELD_NUMBER -> previousId = in.readInt64();
        default -> in.skipField(tag);
      }
    }
    return new Delivered(id, previousId, bodyBytes, stamp, publisher);
  }

  private record Response(Parser parser) implements MethodDescriptor.Marshaller<List<Delivered>> {
    @Override
    public InputStream stream(List<Delivered> response) {
      throw new UnsupportedOperationException("a client does not serialize responses");
    }

    @Override
    public List<Delivered> parse(InputStream stream) {
      try {
        return parser.parse(CodedInputStream.newInstance(stream.readAllBytes()));
      } catch (IOException e) {
        throw io.grpc.Status.INTERNAL
            .withDescription("cannot decode the response")
            .withCause(e)
            .asRuntimeException();
      }
    }
  }
}
