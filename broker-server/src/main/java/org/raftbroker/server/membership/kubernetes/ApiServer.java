package org.raftbroker.server.membership.kubernetes;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Sends requests to the Kubernetes API server. Thread-safe. Requests block for ten seconds at most;
 * an {@link IOException} reports a timeout or an interrupt.
 */
final class ApiServer {
  private static final JsonMapper JSON = new JsonMapper();
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(3);
  private static final long REQUEST_SECONDS = 10;

  private final String address;
  private final ServiceAccount account;
  private final String permissions;

  // Guarded by this. Replaced when the certificates change, because an HttpClient cannot reload
  // them.
  private @Nullable HttpClient client;
  private String trusted = "";

  /** Creates a client. {@code permissions} tells the operator what to grant if access is denied. */
  ApiServer(String address, ServiceAccount account, String permissions) {
    this.permissions = permissions;
    this.address = address;
    this.account = account;
  }

  /**
   * Returns an object's current state, or empty if the API server reports that it does not exist.
   */
  Optional<JsonNode> find(String target) throws IOException {
    HttpResponse<byte[]> response =
        reply(client().sendAsync(request(target), HttpResponse.BodyHandlers.ofByteArray()));
    int code = response.statusCode();
    if (code == 200) {
      return Optional.of(parse(response.body()));
    }
    JsonNode status = status(response.body());
    // Check the reason too, to distinguish the API server's 404 from a proxy's 404.
    if (code == 404 && status.path("reason").asString("").equals("NotFound")) {
      return Optional.empty();
    }
    String message = status.path("message").asString("");
    throw new IOException("status " + code + (message.isEmpty() ? "" : ": " + message) + fix(code));
  }

  private String fix(int code) {
    return switch (code) {
      case 401 -> "; it rejected the service account token";
      case 403 -> "; grant the service account " + permissions;
      default -> "";
    };
  }

  private HttpRequest request(String target) throws IOException {
    return HttpRequest.newBuilder(URI.create(address + target))
        .header("Accept", "application/json")
        .header("Authorization", "Bearer " + account.token())
        .build();
  }

  private HttpResponse<byte[]> reply(CompletableFuture<HttpResponse<byte[]>> asked)
      throws IOException {
    try {
      return asked.get(REQUEST_SECONDS, TimeUnit.SECONDS);
    } catch (TimeoutException e) {
      asked.cancel(true);
      throw new IOException("no response within " + REQUEST_SECONDS + " s", e);
    } catch (InterruptedException e) {
      asked.cancel(true);
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("this node is stopping");
    } catch (ExecutionException e) {
      Throwable cause = e.getCause() == null ? e : e.getCause();
      String text =
          cause.getMessage() == null ? cause.getClass().getSimpleName() : cause.getMessage();
      throw new IOException(text, cause);
    }
  }

  private synchronized HttpClient client() throws IOException {
    String ca = account.ca();
    HttpClient current = client;
    if (current == null || !ca.equals(trusted)) {
      current =
          HttpClient.newBuilder()
              .version(HttpClient.Version.HTTP_1_1)
              .followRedirects(HttpClient.Redirect.NEVER)
              .connectTimeout(CONNECT_TIMEOUT)
              .sslContext(account.trust(ca))
              .build();
      client = current;
      trusted = ca;
    }
    return current;
  }

  private static JsonNode parse(byte[] body) throws IOException {
    try {
      return JSON.readTree(body);
    } catch (JacksonException e) {
      throw new IOException("the response is not JSON: " + e.getOriginalMessage(), e);
    }
  }

  private static JsonNode status(byte[] body) {
    try {
      return JSON.readTree(body);
    } catch (JacksonException e) {
      return JSON.createObjectNode(); // not from the API server; only the status is meaningful
    }
  }
}
