package org.raftbroker.backup;

import static java.net.HttpURLConnection.HTTP_CONFLICT;
import static java.net.HttpURLConnection.HTTP_FORBIDDEN;
import static java.net.HttpURLConnection.HTTP_PRECON_FAILED;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.awscore.retry.AwsRetryStrategy;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.http.urlconnection.UrlConnectionHttpClient;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.retries.api.BackoffStrategy;
import software.amazon.awssdk.retries.api.RetryStrategy;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.S3ClientBuilder;
import software.amazon.awssdk.services.s3.model.InvalidObjectStateException;
import software.amazon.awssdk.services.s3.model.NoSuchKeyException;
import software.amazon.awssdk.services.s3.model.ObjectStorageClass;
import software.amazon.awssdk.services.s3.model.PutObjectRequest;
import software.amazon.awssdk.services.s3.model.S3Exception;
import software.amazon.awssdk.services.s3.model.S3Object;

/**
 * Stores objects in an S3 bucket. Credentials, region and endpoint come from the standard AWS
 * configuration sources, such as the variables AWS_ACCESS_KEY_ID, AWS_REGION and AWS_ENDPOINT_URL.
 */
final class S3Store implements ObjectStore {
  static final String SCHEME = "s3://";

  /**
   * The timeout per object, including retries. A write to an unresponsive server would otherwise
   * hang forever.
   */
  private static final Duration CALL_TIMEOUT = Duration.ofMinutes(5);

  /** With the delays below, throttling is retried for about two minutes, and an outage for 25 s. */
  private static final String MAX_ATTEMPTS = "30";

  private static final BackoffStrategy THROTTLING_BACKOFF =
      BackoffStrategy.exponentialDelay(Duration.ofSeconds(1), Duration.ofSeconds(10));
  private static final BackoffStrategy OUTAGE_BACKOFF =
      BackoffStrategy.exponentialDelay(Duration.ofMillis(100), Duration.ofSeconds(2));

  private final S3Client client;
  private final String bucket;
  private final String prefix;

  // Whether uploads carry If-None-Match. Some bucket policies require it; some servers reject it.
  private volatile boolean isConditional;

  /** Opens {@code s3://BUCKET} or {@code s3://BUCKET/PREFIX}; does not connect yet. */
  S3Store(String location) throws IOException {
    String[] parts = location.substring(SCHEME.length()).replaceFirst("/+$", "").split("/", 2);
    if (parts[0].isEmpty()) {
      throw new BackupException(location + " does not specify a bucket; use s3://BUCKET/PREFIX");
    }
    bucket = parts[0];
    prefix = parts.length == 1 ? "" : parts[1] + "/";
    client = call("connecting to", "", () -> builder(System.getenv()).build());
  }

  private static S3ClientBuilder builder(Map<String, String> environment) {
    RetryStrategy retries =
        AwsRetryStrategy.standardRetryStrategy().toBuilder()
            .maxAttempts(
                Integer.parseInt(environment.getOrDefault("AWS_MAX_ATTEMPTS", MAX_ATTEMPTS)))
            .throttlingBackoffStrategy(THROTTLING_BACKOFF)
            .backoffStrategy(OUTAGE_BACKOFF)
            .circuitBreakerEnabled(false) // concurrent reads would exhaust its quota in seconds
            .build();
    S3ClientBuilder builder =
        S3Client.builder()
            .httpClientBuilder(UrlConnectionHttpClient.builder())
            .overrideConfiguration(all -> all.apiCallTimeout(CALL_TIMEOUT).retryStrategy(retries))
            // Send checksums in headers, because not every server supports trailers. The JDK's
            // client cannot read an error response to "Expect: 100-continue".
            .serviceConfiguration(
                s3 -> s3.chunkedEncodingEnabled(false).expectContinueEnabled(false))
            // The repository validates downloads, and reports a mismatch as corruption.
            .responseChecksumValidation(ResponseChecksumValidation.WHEN_REQUIRED);
    if (environment.containsKey("AWS_ENDPOINT_URL")
        || environment.containsKey("AWS_ENDPOINT_URL_S3")) {
      // Use path-style access and a default region, because most S3-compatible servers support
      // neither virtual-hosted buckets nor regions.
      builder
          .forcePathStyle(true)
          .region(Region.of(environment.getOrDefault("AWS_REGION", "us-east-1")));
    }
    return builder;
  }

  @Override
  public void put(String name, byte[] content) throws IOException {
    boolean wasConditional = isConditional;
    try {
      put(name, content, wasConditional);
    } catch (IOException e) {
      if (!isDenied(e.getCause())) {
        throw e;
      }
      try {
        put(name, content, !wasConditional);
        isConditional = !wasConditional;
      } catch (IOException again) {
        // A write-once bucket also denies a retry, or another node's copy of the same object.
        if (!Arrays.equals(content, get(name))) {
          throw e;
        }
      }
    }
  }

  private void put(String name, byte[] content, boolean ifAbsent) throws IOException {
    PutObjectRequest.Builder request = PutObjectRequest.builder().bucket(bucket).key(prefix + name);
    request.ifNoneMatch(ifAbsent ? "*" : null);
    call(
        "PutObject", name, () -> client.putObject(request.build(), RequestBody.fromBytes(content)));
  }

  @Override
  public byte @Nullable [] get(String name) throws IOException {
    try {
      return call(
              "GetObject",
              name,
              () -> client.getObjectAsBytes(from -> from.bucket(bucket).key(prefix + name)))
          .asByteArrayUnsafe();
    } catch (IOException e) {
      if (e.getCause() instanceof NoSuchKeyException) {
        return null;
      }
      throw e;
    }
  }

  @Override
  public SortedMap<String, Long> sizes(String folder) throws IOException {
    String start = prefix + folder;
    return call(
        "ListObjectsV2",
        folder,
        () -> {
          SortedMap<String, Long> sizes = new TreeMap<>();
          for (var page :
              client.listObjectsV2Paginator(in -> in.bucket(bucket).prefix(start).delimiter("/"))) {
            page.commonPrefixes()
                .forEach(sub -> sizes.put(sub.prefix().substring(start.length()), 0L));
            page.contents()
                .forEach(one -> sizes.put(one.key().substring(start.length()), size(one)));
          }
          return sizes;
        });
  }

  @Override
  public void delete(String name) throws IOException {
    call(
        "DeleteObject",
        name,
        () -> client.deleteObject(at -> at.bucket(bucket).key(prefix + name)));
  }

  private static long size(S3Object object) {
    ObjectStorageClass type = object.storageClass();
    return type == ObjectStorageClass.GLACIER || type == ObjectStorageClass.DEEP_ARCHIVE
        ? OFFLINE
        : object.size();
  }

  private <T> T call(String operation, String name, Supplier<T> request) throws IOException {
    try {
      return request.get();
    } catch (SdkException | UncheckedIOException | IllegalArgumentException e) {
      throw new BackupException(
          "%s s3://%s/%s failed: %s; %s"
              .formatted(operation, bucket, prefix + name, e.getMessage(), remedy(e)),
          e);
    }
  }

  private static String remedy(RuntimeException failure) {
    if (failure instanceof InvalidObjectStateException) {
      return "restore the archived object, and exclude the target from lifecycle transitions";
    }
    if (failure instanceof S3Exception e && (e.isThrottlingException() || e.statusCode() >= 500)) {
      return "retry later, or raise AWS_MAX_ATTEMPTS";
    }
    return isDenied(failure)
        ? "check the credentials, and that their policy and the bucket's retention allow this operation"
        : "check the bucket name, the credentials, AWS_REGION and AWS_ENDPOINT_URL";
  }

  private static boolean isDenied(@Nullable Throwable failure) {
    return failure instanceof S3Exception e
        && Set.of(HTTP_FORBIDDEN, HTTP_CONFLICT, HTTP_PRECON_FAILED).contains(e.statusCode());
  }

  @Override
  public void close() {
    client.close();
  }
}
