package org.raftbroker.systemtests.runner;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.soak.Resource;
import org.raftbroker.systemtests.soak.Samples;
import org.raftbroker.systemtests.soak.SoakChart;
import org.raftbroker.systemtests.soak.Usage;

/** Samples the nodes' resource usage, and fails the run if usage grows. Not thread-safe. */
final class LeakCheck {
  private static final double MIB = 1 << 20;

  /** Shorter runs may have too few samples, and only draw the chart. */
  private static final Duration CONCLUSIVE = Duration.ofMinutes(30);

  private final Path chart;
  private final Report report;
  private final Samples samples = new Samples();

  LeakCheck(Path chart, Report report) {
    this.chart = chart;
    this.report = report;
  }

  /** Checks up front that the chart file is writable, so a long run does not fail at the end. */
  void requireWritableChart() throws IOException {
    Files.writeString(chart, "", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
  }

  /** Measures each node. All nodes must be running. */
  void sample(LocalCluster cluster) {
    List<String> texts = new ArrayList<>();
    for (int n = 1; n <= cluster.size(); n++) {
      BrokerProcess node = cluster.node(n);
      File disk = node.place().dataDirectory().toFile();
      double diskMib = (disk.getTotalSpace() - disk.getFreeSpace()) / MIB;
      Usage usage = Usage.of(node);
      double heapMib = usage.liveHeapBytes() / MIB;
      samples.add(Resource.DISK, node.id(), diskMib);
      samples.add(Resource.HEAP, node.id(), heapMib);
      samples.add(Resource.THREADS, node.id(), (double) usage.threads());
      samples.add(Resource.FILES, node.id(), (double) usage.openFiles());
      texts.add("%.0f/%.0f/%d/%d".formatted(diskMib, heapMib, usage.threads(), usage.openFiles()));
    }
    report.print("disk MiB/heap MiB/threads/files: " + String.join("  ", texts));
  }

  void verify(String title) throws IOException {
    Files.writeString(chart, SoakChart.svg(samples, title, report.elapsed().toMinutes()));
    report.require(!samples.showGrowth(report.out()), "a resource grows; see " + chart);
    report.require(
        samples.areEnough() || report.elapsed().compareTo(CONCLUSIVE) < 0,
        "too few samples to detect growth, because the steps were slow; lower --rate and --job-rate");
  }
}
