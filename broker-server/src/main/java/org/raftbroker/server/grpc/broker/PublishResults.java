package org.raftbroker.server.grpc.broker;

import io.grpc.MethodDescriptor;
import java.util.List;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.RequestObserver;

/**
 * Encodes {@code PublishStreamResponse} and {@code PublishBatchResponse}. The two differ only in
 * that the batch response has no leader hint.
 */
final class PublishResults {
  private PublishResults() {}

  /**
   * Encodes the results in order and reports them to the observer. An empty {@code leader} is
   * omitted.
   */
  static Encoded encode(
      List<PublishFrame> frames,
      String leader,
      RequestObserver observer,
      MethodDescriptor<?, ?> method) {
    var response = PublishStreamResponse.newBuilder().setLeader(leader);
    PublishResult.Builder result = PublishResult.newBuilder();
    for (PublishFrame frame : frames) {
      frame.join();
      for (int i = 0; i < frame.messages(); i++) {
        ErrorStatus error = frame.error(i);
        result.clear();
        response.addResults(
            error == null ? result.setId(frame.id(i)) : result.setError(error.proto()));
      }
    }
    frames.forEach(frame -> frame.observe(observer, method.getBareMethodName()));
    return Encoded.of(response.build().toByteArray());
  }
}
