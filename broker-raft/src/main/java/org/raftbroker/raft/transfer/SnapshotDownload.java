package org.raftbroker.raft.transfer;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.cluster.DownloadProgress;
import org.raftbroker.proto.cluster.ListSnapshotRequest;
import org.raftbroker.proto.cluster.ReadSnapshotRequest;
import org.raftbroker.proto.cluster.SnapshotChunk;
import org.raftbroker.proto.cluster.SnapshotFile;
import org.raftbroker.proto.cluster.SnapshotListing;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Downloads a snapshot for a replica, while its leader asks for one.
 *
 * <p>Every replica's store has different files. A download therefore starts at the leader, but
 * stays with that source after an election. If the source restarts or replaces its snapshot, the
 * download continues with the files of the latest snapshot that are missing. The source verifies
 * each SST file as it sends it, and each chunk carries a checksum.
 *
 * <p>A source that rewrites its files quickly could keep a download from ending. After a setback of
 * more than half of its progress, the download therefore has the source keep its snapshots.
 *
 * <p>Several files are received at once. One request at a time would leave the two disks and the
 * network waiting for each other, and stay below the rate limit. On a slow link, the threads take
 * turns, because the source's heartbeats and log entries would queue behind their chunks.
 *
 * <p>Thread-safe. {@link #request} and {@link #progress} do not block, and no method waits for a
 * call to the source.
 */
public final class SnapshotDownload {
  private static final Logger log = LoggerFactory.getLogger(SnapshotDownload.class);

  /** How long a download continues without a request. Spans an election. */
  private static final long REQUEST_NANOS = TimeUnit.SECONDS.toNanos(30);

  private static final long MAX_SOURCE_WAIT_NANOS = TimeUnit.MINUTES.toNanos(10);

  /** Estimates the cost of starting over if the rate limit is higher than a typical disk's rate. */
  private static final long MIN_NANOS_PER_BYTE = 15;

  private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

  /** The threads that a node's downloads share in addition to their own. Each holds one chunk. */
  static final int EXTRA_THREADS = 3;

  /** A link is slow if a chunk arrives at less than 5 MB/s, or about 100 ms for a full chunk. */
  private static final long SLOW_NANOS_PER_BYTE = 200;

  private final int shard;
  private final Context context;
  private final AtomicBoolean isRunning = new AtomicBoolean();
  private volatile @Nullable Request requested;
  private volatile DownloadProgress progress = DownloadProgress.getDefaultInstance();

  // All guarded by "this".
  private final PartialSnapshot files;
  private @Nullable SnapshotListing listing;
  private String listedName = "";
  private long totalBytes;
  private long missingBytesWhenListed;
  private boolean keepsSnapshot;
  private boolean isClosed;

  private volatile long sourceSeenNanos;
  private volatile boolean isLinkSlow = true;
  private final Object turn = new Object();

  // Confined to the thread that calls step().
  private boolean isFailing;

  /** The other nodes' snapshots. Calls block. */
  public interface Sources {
    SnapshotListing list(String memberId, ListSnapshotRequest request) throws IOException;

    SnapshotChunk read(String memberId, ReadSnapshotRequest request) throws IOException;
  }

  /**
   * The resources that all downloads of a node share.
   *
   * @param threads runs each download, which blocks
   */
  public record Context(
      Sources sources,
      CatchUpThrottle throttle,
      SnapshotReservations reservations,
      LongSupplier nanoClock,
      Executor threads,
      Semaphore extraThreads) {
    public Context(
        Sources sources,
        CatchUpThrottle throttle,
        SnapshotReservations reservations,
        LongSupplier nanoClock,
        Executor threads) {
      this(sources, throttle, reservations, nanoClock, threads, new Semaphore(EXTRA_THREADS));
    }
  }

  private record Request(String leaderId, long minIndex, long nanos) {}

  /** Creates a download that keeps its files in {@code directory}, and reuses those that exist. */
  public SnapshotDownload(int shard, Path directory, Context context) throws IOException {
    this.shard = shard;
    this.context = context;
    this.files = new PartialSnapshot(directory);
    publishProgress();
  }

  /** Starts or continues the download of a snapshot with at least the given index. */
  public void request(String leaderId, long minIndex) {
    requested = new Request(leaderId, minIndex, now());
    if (isRunning.compareAndSet(false, true)) {
      context.threads.execute(this::run);
    }
  }

  /** Stops the download and keeps its files. */
  public void pause() {
    requested = null;
  }

  /** Returns whether the leader is waiting for the download. */
  public boolean isRequested() {
    Request request = requested;
    return request != null && now() - request.nanos < REQUEST_NANOS;
  }

  public DownloadProgress progress() {
    return progress;
  }

  private void run() {
    try {
      sourceSeenNanos = now();
      while (step()) {
        if (isFailing) {
          LockSupport.parkNanos(RETRY_NANOS);
        }
      }
    } finally {
      context.reservations.release(shard);
      synchronized (this) {
        // Listing the snapshot again also reserves its space again.
        listing = progress.getComplete() ? listing : null;
      }
      isRunning.set(false);
    }
  }

  /** Lists the snapshot or receives its files. Returns whether there is more to do. */
  private boolean step() {
    Request request = requested;
    if (request == null || !isRequested()) {
      return false;
    }
    try {
      boolean continues = advance(request);
      isFailing = false;
      return continues;
    } catch (IOException | UncheckedIOException e) {
      log.atLevel(isFailing ? Level.DEBUG : Level.WARN)
          .addKeyValue("shard", shard)
          .addKeyValue("why", e.toString())
          .log("snapshot download interrupted; retrying");
      isFailing = true;
      synchronized (this) {
        listing = null;
      }
      return true;
    }
  }

  private boolean advance(Request request) throws IOException {
    String source;
    String resumed;
    Queue<SnapshotFile> unclaimed = new ConcurrentLinkedQueue<>();
    synchronized (this) {
      if (isClosed) {
        return false;
      }
      source = source(request);
      resumed = source.equals(files.source()) ? listedName : "";
      if (isListed(request)) {
        if (files.missing().isEmpty()) {
          return false;
        }
        unclaimed.addAll(files.missing());
      }
    }
    if (unclaimed.isEmpty()) {
      var asked =
          ListSnapshotRequest.newBuilder()
              .setShard(shard)
              .setMinIndex(request.minIndex)
              .setResumedSnapshot(resumed);
      SnapshotListing listed = context.sources.list(source, asked.build());
      sourceSeenNanos = now();
      select(source, listed);
    } else {
      receiveInParallel(source, unclaimed);
    }
    return true;
  }

  private synchronized boolean isListed(Request request) {
    return listing != null && listing.getIndex() >= request.minIndex;
  }

  /**
   * Returns when all threads have ended, so that none of them outlives the listing. If one fails,
   * the others continue, because the source may only be rejecting further connections.
   */
  private void receiveInParallel(String source, Queue<SnapshotFile> unclaimed) throws IOException {
    List<CompletableFuture<Void>> receivers = new ArrayList<>();
    // Unlike runAsync, thenRunAsync also captures the failure to start a thread.
    var started = CompletableFuture.completedFuture(source);
    Runnable addThreads =
        () -> {
          for (int free = context.extraThreads.drainPermits(); free > 0; free--) {
            receivers.add(
                started
                    .thenRunAsync(() -> receive(source, unclaimed, () -> {}), context.threads)
                    .whenComplete((_, _) -> context.extraThreads.release()));
          }
        };
    receivers.add(started.thenRun(() -> receive(source, unclaimed, addThreads)));
    try {
      CompletableFuture.allOf(receivers.toArray(CompletableFuture<?>[]::new)).join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof UncheckedIOException failure) {
        throw failure.getCause();
      }
      throw e;
    }
  }

  private void receive(String source, Queue<SnapshotFile> unclaimed, Runnable beforeEachFile) {
    try {
      while (!unclaimed.isEmpty()) {
        beforeEachFile.run();
        SnapshotFile file = unclaimed.poll();
        for (var read = nextRead(file); read != null; read = nextRead(file)) {
          SnapshotChunk chunk = read(source, read);
          append(read, chunk);
          context.throttle.acquire(chunk.getData().size());
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private SnapshotChunk read(String source, ReadSnapshotRequest request) throws IOException {
    if (isLinkSlow) {
      synchronized (turn) {
        return timedRead(source, request);
      }
    }
    return timedRead(source, request);
  }

  private SnapshotChunk timedRead(String source, ReadSnapshotRequest request) throws IOException {
    long beginNanos = now();
    try {
      SnapshotChunk chunk = context.sources.read(source, request);
      sourceSeenNanos = now();
      isLinkSlow = now() - beginNanos > chunk.getData().size() * SLOW_NANOS_PER_BYTE;
      return chunk;
    } catch (IOException e) {
      isLinkSlow = true;
      throw e;
    }
  }

  /** Returns null unless the file is missing, and the download continues with this listing. */
  private synchronized @Nullable ReadSnapshotRequest nextRead(@Nullable SnapshotFile file)
      throws IOException {
    Request request = requested;
    boolean continues = !isClosed && request != null && isRequested() && isListed(request);
    return continues && file != null && files.missing().contains(file)
        ? ReadSnapshotRequest.newBuilder()
            .setShard(shard)
            .setSnapshot(listedName)
            .setFile(file)
            .setOffset(files.offset(file))
            .setKeepSnapshot(keepsSnapshot)
            .build()
        : null;
  }

  /** Waits for a failed source as long as it would take to receive its files from the leader. */
  private String source(Request request) {
    String previous = files.source();
    long bytes = files.receivedBytes();
    long restartNanos = Math.max(context.throttle.nanosFor(bytes), bytes * MIN_NANOS_PER_BYTE);
    return previous == null
            || (isFailing
                && now() - sourceSeenNanos >= Math.min(restartNanos, MAX_SOURCE_WAIT_NANOS))
        ? request.leaderId
        : previous;
  }

  private synchronized void select(String source, SnapshotListing listed) throws IOException {
    if (isClosed || requested == null) {
      return;
    }
    listing = null;
    boolean continues = totalBytes > 0 && source.equals(files.source());
    long missingBefore = missingBytes();
    long progressBytes = missingBytesWhenListed - missingBefore;
    files.select(source, listed);
    totalBytes = listed.getFilesList().stream().mapToLong(SnapshotFile::getBytes).sum();
    missingBytesWhenListed = missingBytes();
    listedName = listed.getName();
    keepsSnapshot =
        continues && (keepsSnapshot || missingBytes() - missingBefore > progressBytes / 2);
    try {
      context.reservations.reserve(shard, missingBytes());
      listing = listed;
    } finally {
      publishProgress();
    }
    log.atInfo()
        .addKeyValue("shard", shard)
        .addKeyValue("source", source)
        .addKeyValue("index", listed.getIndex())
        .addKeyValue("bytes", totalBytes)
        .addKeyValue("reusedBytes", files.receivedBytes())
        .addKeyValue("mayDelayErasure", keepsSnapshot)
        .log("downloading a snapshot");
  }

  private synchronized long missingBytes() {
    return totalBytes - files.receivedBytes();
  }

  private synchronized void append(ReadSnapshotRequest read, SnapshotChunk chunk)
      throws IOException {
    if (isClosed || listing == null) {
      return;
    }
    ByteString data = chunk.getData();
    long leftBytes = read.getFile().getBytes() - read.getOffset();
    if (!chunk.equals(chunk(data))
        || data.size() > leftBytes
        || (data.isEmpty() && leftBytes > 0)) {
      throw new IOException("a chunk of " + read.getFile().getName() + " was corrupted in transit");
    }
    files.append(read.getFile(), data.asReadOnlyByteBuffer());
    context.reservations.received(shard, data.size());
    publishProgress();
  }

  /** Returns a chunk with its checksum. */
  public static SnapshotChunk chunk(ByteString data) {
    CRC32C crc = new CRC32C();
    crc.update(data.asReadOnlyByteBuffer());
    return SnapshotChunk.newBuilder().setData(data).setCrc32C((int) crc.getValue()).build();
  }

  private synchronized void publishProgress() {
    var next =
        DownloadProgress.newBuilder()
            .setTotalBytes(totalBytes)
            .setReceivedBytes(files.receivedBytes());
    if (listing != null) {
      next.setTerm(listing.getTerm())
          .setIndex(listing.getIndex())
          .setComplete(files.missing().isEmpty());
    }
    progress = next.build();
  }

  /**
   * Durably links the downloaded files into a new directory on the same file system.
   *
   * @throws IOException unless the snapshot with the given index is complete
   */
  public synchronized void linkInto(Path target, long index) throws IOException {
    if (isClosed || listing == null || listing.getIndex() != index || !files.missing().isEmpty()) {
      throw new IOException("the snapshot with index " + index + " has not been downloaded");
    }
    try {
      files.linkInto(target, listing);
    } catch (IOException e) {
      listing = null; // the next request finds out which files are missing
      publishProgress();
      throw e;
    }
  }

  /** Stops the download and deletes its files. Does not block if there are none. */
  public void discard() throws IOException {
    requested = null;
    if (isRunning.get() || progress.getReceivedBytes() > 0) {
      synchronized (this) {
        if (!isClosed) {
          listing = null;
          totalBytes = 0;
          files.delete();
          publishProgress();
        }
      }
    }
  }

  /** Stops the download for good, and keeps its files. They do not change after this call. */
  public synchronized void close() {
    isClosed = true;
  }

  private long now() {
    return context.nanoClock.getAsLong();
  }
}
