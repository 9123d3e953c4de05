package org.raftbroker.server.grpc;

import io.grpc.Status;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.raftbroker.message.NewMessage;
import org.raftbroker.server.grpc.call.RequestObserver;

/** Records all requests. */
public final class RecordedRequests implements RequestObserver {
  public final AtomicInteger published = new AtomicInteger();
  public final AtomicLong publishedBytes = new AtomicLong();
  public final AtomicLong lastPublishNanos = new AtomicLong();
  public final AtomicInteger throttled = new AtomicInteger();
  public final AtomicInteger fetched = new AtomicInteger();
  public final AtomicInteger delivered = new AtomicInteger();
  public final List<Failed> errors = Collections.synchronizedList(new ArrayList<>());

  public record Failed(String method, Status.Code code, String reason) {}

  @Override
  public void onPublished(int messages, long bodyBytes, long nanos) {
    lastPublishNanos.set(nanos);
    published.addAndGet(messages);
    publishedBytes.addAndGet(bodyBytes);
  }

  @Override
  public void onSubmitted(String client, List<NewMessage> messages) {}

  @Override
  public void onThrottled(String client, int messages) {
    throttled.addAndGet(messages);
  }

  @Override
  public void onFetched(long frameBytes, long nanos) {
    fetched.incrementAndGet();
  }

  @Override
  public void onDelivered(int messages, long frameBytes) {
    delivered.addAndGet(messages);
  }

  @Override
  public void onError(String method, Status.Code code, String reason) {
    errors.add(new Failed(method, code, reason));
  }
}
