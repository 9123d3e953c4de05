package org.raftbroker.backup;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.http.urlconnection.UrlConnectionHttpClient;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.S3ClientBuilder;
import software.amazon.awssdk.services.s3.model.NoSuchKeyException;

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

  private final S3Client client;
  private final String bucket;
  private final String prefix;

  /** Opens {@code s3://BUCKET} or {@code s3://BUCKET/PREFIX}; does not connect yet. */
  S3Store(String location) throws IOException {
    String[] parts = location.substring(SCHEME.length()).replaceFirst("/+$", "").split("/", 2);
    if (parts[0].isEmpty()) {
      throw new BackupException(location + " does not specify a bucket; use s3://BUCKET/PREFIX");
    }
    bucket = parts[0];
    prefix = parts.length == 1 ? "" : parts[1] + "/";
    client = call(() -> builder(System.getenv()).build());
  }

  private static S3ClientBuilder builder(Map<String, String> environment) {
    S3ClientBuilder builder =
        S3Client.builder()
            .httpClientBuilder(UrlConnectionHttpClient.builder())
            .overrideConfiguration(calls -> calls.apiCallTimeout(CALL_TIMEOUT))
            // Send AWS checksums only when required. Objects carry their own checksums, and not
            // every S3-compatible server supports AWS checksums.
            .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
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
    var unused =
        call(
            () ->
                client.putObject(
                    to -> to.bucket(bucket).key(prefix + name), RequestBody.fromBytes(content)));
  }

  @Override
  public byte @Nullable [] get(String name) throws IOException {
    try {
      return call(() -> client.getObjectAsBytes(from -> from.bucket(bucket).key(prefix + name)))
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
        () -> {
          SortedMap<String, Long> sizes = new TreeMap<>();
          client
              .listObjectsV2Paginator(all -> all.bucket(bucket).prefix(start))
              .contents()
              .forEach(object -> sizes.put(object.key().substring(start.length()), object.size()));
          return sizes;
        });
  }

  @Override
  public void delete(String name) throws IOException {
    var unused = call(() -> client.deleteObject(one -> one.bucket(bucket).key(prefix + name)));
  }

  private <T> T call(Supplier<T> request) throws IOException {
    try {
      return request.get();
    } catch (SdkException | UncheckedIOException | IllegalArgumentException e) {
      throw new BackupException(
          ("cannot use the bucket %s: %s; check its name, and the variables AWS_ACCESS_KEY_ID,"
                  + " AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL")
              .formatted(bucket, e.getMessage()),
          e);
    }
  }

  @Override
  public void close() {
    client.close();
  }
}
