package org.raftbroker.server.http;

import io.netty.buffer.ByteBufUtil;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.handler.codec.http.HttpContent;
import io.netty.handler.codec.http.HttpObject;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.LastHttpContent;
import io.netty.util.concurrent.Future;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Handles one HTTP connection. Requests are handled sequentially. Each request and response must
 * complete within its timeout, or the connection is closed. No thread waits for a slow client.
 * Confined to its event loop, unless stated otherwise.
 */
final class HttpConnection extends SimpleChannelInboundHandler<HttpObject> {
  private final HttpLimits limits;
  private final Consumer<Exchange> requests;

  private @Nullable Exchange exchange;
  private @Nullable Future<?> deadline;
  private boolean bodyArrived = true;
  private boolean bodyWanted;
  private boolean lastOne;

  /**
   * Creates a connection handler. {@code requests} is called on the event loop and must not block.
   * It may respond later, from any thread.
   */
  HttpConnection(HttpLimits limits, Consumer<Exchange> requests) {
    this.limits = limits;
    this.requests = requests;
  }

  @Override
  public void channelActive(ChannelHandlerContext context) {
    awaitRequest(context);
  }

  @Override
  protected void channelRead0(ChannelHandlerContext context, HttpObject part) {
    if (part.decoderResult().isFailure()) {
      cut(context); // malformed HTTP, or headers larger than 16 KiB
      return;
    }
    if (part instanceof HttpRequest request) {
      if (exchange != null) {
        cut(context); // a pipelined request, which normal clients never send
        return;
      }
      begin(context, request);
    }
    if (part instanceof HttpContent content) {
      if (exchange != null) {
        exchange.takeBody(ByteBufUtil.getBytes(content.content()));
      }
      bodyWanted = false;
      if (content instanceof LastHttpContent) {
        bodyArrived = true;
        if (exchange == null) {
          awaitNext(context);
        } else {
          exchange.endBody();
        }
      }
    }
  }

  private void begin(ChannelHandlerContext context, HttpRequest request) {

    bodyArrived = false;
    cutAfter(context, limits.responseTimeout());
    Exchange next =
        new Exchange(
            context.channel(),
            request,
            limits.requestTimeout(),
            () -> context.executor().execute(() -> readBody(context)),
            keepsOpen -> context.executor().execute(() -> end(context, keepsOpen)));
    exchange = next;
    requests.accept(next);
  }

  @Override
  public void channelReadComplete(ChannelHandlerContext context) {
    // Read on demand only, so that the remaining data stays buffered on the client side.
    if (exchange == null || (bodyWanted && !bodyArrived)) {
      context.read();
    }
  }

  private void readBody(ChannelHandlerContext context) {
    bodyWanted = true;
    context.read();
  }

  /**
   * Called after the response is sent. Reads and drops the rest of the request, so that the client
   * can read the response.
   */
  private void end(ChannelHandlerContext context, boolean keepsOpen) {
    exchange = null;
    lastOne = !keepsOpen;
    if (bodyArrived) {
      awaitNext(context);
    } else {
      cutAfter(context, limits.requestTimeout());
      context.read();
    }
  }

  private void awaitNext(ChannelHandlerContext context) {
    if (lastOne) {
      cut(context);
    } else {
      awaitRequest(context);
    }
  }

  private void awaitRequest(ChannelHandlerContext context) {

    cutAfter(context, limits.requestTimeout());
    context.read();
  }

  private static void cut(ChannelHandlerContext context) {
    var _ = context.close();
  }

  private void cutAfter(ChannelHandlerContext context, Duration time) {
    if (deadline != null) {
      deadline.cancel(false);
    }
    deadline =
        context.executor().schedule(() -> cut(context), time.toMillis(), TimeUnit.MILLISECONDS);
  }

  @Override
  public void channelInactive(ChannelHandlerContext context) {
    if (deadline != null) {
      deadline.cancel(false);
    }
    if (exchange != null) {
      exchange.endBody();
    }
  }

  @Override
  public void exceptionCaught(ChannelHandlerContext context, Throwable cause) {
    cut(context); // the client disconnected, or does not speak HTTP
  }
}
