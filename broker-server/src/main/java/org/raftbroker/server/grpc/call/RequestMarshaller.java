package org.raftbroker.server.grpc.call;

import io.grpc.Codec;
import io.grpc.Decompressor;
import io.grpc.DecompressorRegistry;
import io.grpc.KnownLength;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.Marshaller;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import org.raftbroker.server.transport.AliasingMarshaller;

/** Copies request frames out of gRPC's buffers, and leaves all decoding to {@link Request}. */
public record RequestMarshaller<T>(RequestDecoder<T> decoder) implements Marshaller<Request<T>> {
  /**
   * Makes gRPC accept gzip frames without decompressing them, so that decompression is deferred
   * until the client is scheduled.
   */
  public static final DecompressorRegistry DEFERRED_GZIP =
      DecompressorRegistry.emptyInstance()
          .with(Codec.Identity.NONE, false)
          .with(
              new Decompressor() {
                @Override
                public String getMessageEncoding() {
                  return "gzip";
                }

                @Override
                public InputStream decompress(InputStream compressed) {
                  return compressed;
                }
              },
              true);

  /** Returns the marshaller for a generated method's requests. */
  public static <T> RequestMarshaller<T> of(MethodDescriptor<T, ?> method, LimitsConfig limits) {
    return new RequestMarshaller<>(new RequestDecoder<>(method, limits));
  }

  @Override
  public Request<T> parse(InputStream stream) {
    try {
      // Detect compression from the stream type: gRPC reports a known length only for frames that
      // did not pass through a decompressor.
      return new Request<>(
          decoder, AliasingMarshaller.readAll(stream), !(stream instanceof KnownLength));
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read a frame from memory", e);
    }
  }

  @Override
  public InputStream stream(Request<T> request) {
    throw new UnsupportedOperationException("this marshaller only parses requests");
  }
}
