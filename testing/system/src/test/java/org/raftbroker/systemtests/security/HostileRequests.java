package org.raftbroker.systemtests.security;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import com.google.protobuf.UnknownFieldSet;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.reflection.v1.ServerReflectionGrpc;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;
import java.util.zip.GZIPOutputStream;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.admin.AdminGrpc;

/** Derives expensive requests from the service descriptors, so that a new RPC is attacked too. */
final class HostileRequests {
  /** The attacker's tenant, API key and group. */
  static final String TENANT = "hostile";

  static final String LARGE_SUBJECT = TENANT + ".large";
  private static final int MAX_REQUEST_BYTES = 9_000_000;
  private static final int UNKNOWN_FIELD = 15;

  /** Requests for one method, compressed with gzip. */
  record Attack(String method, boolean isStream, List<ByteString> frames) {}

  private HostileRequests() {}

  /**
   * Returns requests that are valid where possible, and ask for as much work as the limits allow.
   */
  static List<Attack> expensive() {
    return attacks(type ->
        Stream.of(
                plausible(type, 10_000, 1, 0, LARGE_SUBJECT),
                plausible(type, 1, 4_000_000, 0, TENANT + ".0"),
                plausible(type, 20, 0, 4_000, TENANT + ".1"),
                plausible(type, 10_000, 0, 0, TENANT + ".>"))
            .distinct()
            .map(Message::toByteString));
  }

  /** Returns requests that expand to as many objects or bytes as possible. */
  static List<Attack> malformed() {
    return attacks(
        type -> Stream.of(20_000, 200_000, MAX_REQUEST_BYTES).flatMap(size -> floods(type, size)));
  }

  private static List<Attack> attacks(Function<Descriptor, Stream<ByteString>> requests) {
    Map<Integer, ByteString> compressedByHash = new HashMap<>();
    return Stream.of(
            BrokerGrpc.getServiceDescriptor(),
            AdminGrpc.getServiceDescriptor(),
            HealthGrpc.getServiceDescriptor(),
            ServerReflectionGrpc.getServiceDescriptor())
        .flatMap(service -> service.getMethods().stream())
        .map(method ->
            new Attack(
                method.getFullMethodName(),
                !method.getType().clientSendsOneMessage(),
                requests
                    .apply(requestType(method))
                    .map(request ->
                        compressedByHash.computeIfAbsent(request.hashCode(), hash -> gzip(request)))
                    .toList()))
        .toList();
  }

  private static Descriptor requestType(MethodDescriptor<?, ?> method) {
    return ((Message)
            ((PrototypeMarshaller<?>) method.getRequestMarshaller()).getMessagePrototype())
        .getDescriptorForType();
  }

  private static Message plausible(
      Descriptor type, int elements, int bodyBytes, int headers, String subject) {
    DynamicMessage.Builder request = DynamicMessage.newBuilder(type);
    // Do not destroy the large messages and the group, which the other attacks need.
    boolean destroys = type.getName().matches("(Delete|Purge).*");
    for (FieldDescriptor field : type.getFields()) {
      Object value =
          switch (field.getName()) {
            case "subject" -> destroys ? TENANT + ".0" : subject;
            case "subjects" -> TENANT + ".>";
            case "name", "group" -> destroys ? TENANT + 0 : TENANT;
            case "body" -> ByteString.copyFrom(new byte[bodyBytes]);
            case "id" -> field.getJavaType() == FieldDescriptor.JavaType.LONG ? 1L : null;
            case "attempt" -> 1;
            case "page_size", "limit", "concurrency" -> 1000;
            case "from_earliest", "earliest", "dry_run" -> true;
            case "action" -> field.getEnumType().findValueByNumber(1);
            case "file_containing_symbol" -> AdminGrpc.SERVICE_NAME;
            default -> null;
          };
      if (value != null) {
        request.setField(field, field.isRepeated() ? List.of(value) : value);
      } else if (field.isMapField()) {
        Descriptor entry = field.getMessageType();
        for (int i = 0; i < headers; i++) {
          request.addRepeatedField(
              field,
              DynamicMessage.newBuilder(entry)
                  .setField(entry.findFieldByNumber(1), Integer.toString(i, 36))
                  .build());
        }
      } else if (field.getType() == FieldDescriptor.Type.MESSAGE && field.isRepeated()) {
        for (int i = 0; i < elements; i++) {
          request.addRepeatedField(
              field, plausible(field.getMessageType(), 1, bodyBytes, headers, subject + i));
        }
      } else if (field.getType() == FieldDescriptor.Type.MESSAGE) {
        request.setField(
            field, plausible(field.getMessageType(), elements, bodyBytes, headers, subject));
      }
    }
    return request.build();
  }

  private static Stream<ByteString> floods(Descriptor type, int size) {
    return Stream.concat(
        Stream.of(emptyFields(UNKNOWN_FIELD, size)),
        type.getFields().stream().flatMap(field -> floods(field, size)));
  }

  private static Stream<ByteString> floods(FieldDescriptor field, int size) {
    Stream<ByteString> contents =
        switch (field.getType()) {
          case MESSAGE -> floods(field.getMessageType(), size);
          case STRING, BYTES -> Stream.of(emptyFields(1, size)); // positions are protobuf too
          default -> Stream.empty();
        };
    return Stream.concat(
        contents.map(content -> field(field.getNumber(), content)),
        field.isRepeated() ? Stream.of(emptyFields(field.getNumber(), size)) : Stream.empty());
  }

  private static ByteString emptyFields(int number, int size) {
    return ByteString.copyFromUtf8(field(number, ByteString.EMPTY).toStringUtf8().repeat(size / 2));
  }

  private static ByteString field(int number, ByteString content) {
    return UnknownFieldSet.Field.newBuilder()
        .addLengthDelimited(content)
        .build()
        .toByteString(number);
  }

  private static ByteString gzip(ByteString request) {
    ByteString.Output out = ByteString.newOutput();
    try (GZIPOutputStream gzip = new GZIPOutputStream(out)) {
      request.writeTo(gzip);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return out.toByteString();
  }
}
