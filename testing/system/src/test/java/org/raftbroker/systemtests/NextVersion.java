package org.raftbroker.systemtests;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.ToolProvider;

/**
 * Builds a server with one more feature level, from changed copies of a few sources. Its only
 * feature is reserving ids of {@link #SUBJECT}, with a command that the real server cannot read.
 */
final class NextVersion {
  static final int LEVEL = 2;
  static final String SUBJECT = "next.level";
  static final String SUFFIX = "-next";

  private static final String NEW_FIELD =
      "com.google.protobuf.UnknownFieldSet.newBuilder().mergeVarintField(1000, 1).build()";

  private final Path home;
  private final Path lib;

  private NextVersion(Path home) {
    this.home = home;
    this.lib = home.resolve("lib/broker-server");
  }

  /** Installs the server in an empty directory, and returns its launcher. */
  static Path build(Path home) throws IOException {
    NextVersion next = new NextVersion(home);
    copyFiles(Repository.ROOT.resolve("bin"), home.resolve("bin"));
    copyFiles(Repository.ROOT.resolve("broker-server/target/lib"), next.lib);
    next.change(
        "broker-model",
        "message/FeatureLevel",
        "public static int supported() {",
        "if (true) return " + LEVEL + ";");
    next.change(
        "broker-raft",
        "raft/command/Command",
        "record ReserveIds(Subject subject, int count) implements SubjectCommand {",
        "public int minLevel() { return subject.name().equals(\"%s\") ? %s : 1; }"
            .formatted(SUBJECT, LEVEL));
    next.change(
        "broker-raft",
        "raft/command/CommandCodec",
        "Command command = submission.command();",
        "if (command.minLevel() == %s) proto.setUnknownFields(%s);".formatted(LEVEL, NEW_FIELD),
        "T known(T proto) {",
        "if (proto.getUnknownFields().equals(%s)) return proto;".formatted(NEW_FIELD));
    next.change(
        "broker-server",
        "server/Main",
        "getImplementationVersion();",
        "version += \"" + SUFFIX + "\";");
    return home.resolve("bin/broker-server");
  }

  /** Replaces a class in its jar; {@code insertions} are pairs of a place and the code after it. */
  private void change(String module, String name, String... insertions) throws IOException {
    Path original =
        Repository.ROOT.resolve(module + "/src/main/java/org/raftbroker/" + name + ".java");
    String code = Files.readString(original);
    for (int i = 0; i < insertions.length; i += 2) {
      assertThat(code).as("%s", original).containsOnlyOnce(insertions[i]);
      code = code.replace(insertions[i], insertions[i] + insertions[i + 1]);
    }
    Path source = Files.writeString(home.resolve(original.getFileName()), code);
    Path classes = Files.createTempDirectory(home, "classes");
    String jars = files(lib).stream().map(Path::toString).collect(Collectors.joining(":"));
    assertThat(
            ToolProvider.getSystemJavaCompiler()
                .run(
                    null,
                    null,
                    null,
                    "-proc:none",
                    "-encoding",
                    "UTF-8",
                    "-cp",
                    jars,
                    "-d",
                    classes.toString(),
                    source.toString()))
        .as("exit code of javac for %s", name)
        .isZero();
    Path jar =
        files(lib).stream()
            .filter(file -> file.getFileName().toString().startsWith(module + "-"))
            .findFirst()
            .orElseThrow();
    try (FileSystem content = FileSystems.newFileSystem(jar)) {
      for (Path file : files(classes)) {
        Files.copy(
            file,
            content.getPath(classes.relativize(file).toString()),
            StandardCopyOption.REPLACE_EXISTING);
      }
    }
  }

  private static void copyFiles(Path from, Path to) throws IOException {
    Files.createDirectories(to);
    for (Path file : files(from)) {
      Files.copy(file, to.resolve(file.getFileName()), StandardCopyOption.COPY_ATTRIBUTES);
    }
  }

  private static List<Path> files(Path directory) throws IOException {
    try (Stream<Path> all = Files.walk(directory)) {
      return all.filter(Files::isRegularFile).toList();
    }
  }
}
