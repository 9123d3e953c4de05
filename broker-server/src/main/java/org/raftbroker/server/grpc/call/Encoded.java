package org.raftbroker.server.grpc.call;

import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.WireFormat;
import io.grpc.Drainable;
import io.grpc.KnownLength;
import io.grpc.MethodDescriptor.Marshaller;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.List;

/** An encoded response, in pieces that the transport copies only once, into its buffer. */
public final class Encoded extends InputStream implements KnownLength, Drainable {
  static final Marshaller<Encoded> MARSHALLER =
      new Marshaller<>() {
        @Override
        public InputStream stream(Encoded response) {
          return response;
        }

        @Override
        public Encoded parse(InputStream stream) {
          throw new UnsupportedOperationException("this marshaller only serializes responses");
        }
      };

  private final List<byte[]> pieces = new ArrayList<>(1);
  private int size;

  /** Wraps a fully encoded response. The bytes are shared and must not change afterwards. */
  public static Encoded of(byte[] bytes) {
    Encoded encoded = new Encoded();
    encoded.add(bytes);
    return encoded;
  }

  private void add(byte[] piece) {
    pieces.add(piece);
    size += piece.length;
  }

  /** Adds an encoded message, which is not copied, to a repeated field. */
  public void add(int field, byte[] message) {
    int tag = field << 3 | WireFormat.WIRETYPE_LENGTH_DELIMITED;
    byte[] head =
        new byte
            [CodedOutputStream.computeUInt32SizeNoTag(tag)
                + CodedOutputStream.computeUInt32SizeNoTag(message.length)];
    CodedOutputStream coded = CodedOutputStream.newInstance(head);
    try {
      coded.writeUInt32NoTag(tag);
      coded.writeUInt32NoTag(message.length);
    } catch (IOException e) {
      throw new IllegalStateException("encoded header size does not match the computed size", e);
    }
    add(head);
    add(message);
  }

  public int size() {
    return size;
  }

  @Override
  public int available() {
    return size;
  }

  @Override
  public int drainTo(OutputStream target) throws IOException {
    for (byte[] piece : pieces) {
      target.write(piece);
    }
    return size;
  }

  @Override
  public int read() {
    throw new UnsupportedOperationException("responses must be read with drainTo");
  }

  @Override
  public int read(byte[] target, int offset, int length) {
    throw new UnsupportedOperationException("responses must be read with drainTo");
  }
}
