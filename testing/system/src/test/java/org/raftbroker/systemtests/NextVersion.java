package org.raftbroker.systemtests;

import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.ToolProvider;

/**
 * Builds a server with one more feature level, from changed copies of a few sources. Its only
 * feature is reserving ids of {@link #SUBJECT}, with a command that the real server cannot read.
 *
 * <p>Uses only the JDK, so that {@code testing/kubernetes/prepare} can run this file on an image.
 */
final class NextVersion {
  static final String SUBJECT = "next.level";
  static final String SUFFIX = "-next";

  private static final String LIB = "lib/broker-server";
  private static final String NEW_FIELD =
      "com.google.protobuf.UnknownFieldSet.newBuilder().mergeVarintField(1000, 1).build()";

  private final Path sources;
  private final Path lib;
  private final Path work;

  private NextVersion(Path sources, Path lib, Path work) {
    this.sources = sources;
    this.lib = lib;
    this.work = work;
  }

  /** Changes an installed server. Takes the working copy, the installation, and a directory. */
  public static void main(String[] args) throws IOException {
    new NextVersion(Path.of(args[0]), Path.of(args[1], LIB), Path.of(args[2])).changeAll();
  }

  /** Installs the server of a built working copy in an empty directory; returns its launcher. */
  static Path build(Path sources, Path home) throws IOException {
    copyFiles(sources.resolve("bin"), home.resolve("bin"));
    copyFiles(sources.resolve("broker-server/target/lib"), home.resolve(LIB));
    new NextVersion(sources, home.resolve(LIB), home).changeAll();
    return home.resolve("bin/broker-server");
  }

  /** Returns the highest feature level that the server in a directory of libraries supports. */
  private static int supportedLevel(Path lib) throws IOException {
    URL[] model = {jar(lib, "broker-model").toUri().toURL()};
    try (URLClassLoader loader = new URLClassLoader(model, null)) {
      return (int)
          loader
              .loadClass("org.raftbroker.message.FeatureLevel")
              .getMethod("supported")
              .invoke(null);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("cannot read the feature level of " + model[0], e);
    }
  }

  private void changeAll() throws IOException {
    int level = supportedLevel(lib) + 1;
    change(
        "broker-model",
        "message/FeatureLevel",
        "public static int supported() {",
        "if (true) return " + level + ";");
    change(
        "broker-raft",
        "raft/command/Command",
        "record ReserveIds(Subject subject, int count) implements SubjectCommand {",
        "public int minLevel() { return subject.name().equals(\"%s\") ? %s : 1; }"
            .formatted(SUBJECT, level));
    change(
        "broker-raft",
        "raft/command/CommandCodec",
        "Command command = submission.command();",
        "if (command.minLevel() == %s) proto.setUnknownFields(%s);".formatted(level, NEW_FIELD),
        "T known(T proto) {",
        "if (proto.getUnknownFields().equals(%s)) return proto;".formatted(NEW_FIELD));
    change(
        "broker-server",
        "server/Main",
        "getImplementationVersion();",
        "version += \"" + SUFFIX + "\";");
  }

  /** Replaces a class in its jar; {@code insertions} are pairs of a place and the code after it. */
  private void change(String module, String name, String... insertions) throws IOException {
    Path original = sources.resolve(module + "/src/main/java/org/raftbroker/" + name + ".java");
    String code = Files.readString(original);
    for (int i = 0; i < insertions.length; i += 2) {
      if (code.split(Pattern.quote(insertions[i]), -1).length != 2) {
        throw new IllegalStateException(original + " must contain once: " + insertions[i]);
      }
      code = code.replace(insertions[i], insertions[i] + insertions[i + 1]);
    }
    Path source = Files.writeString(work.resolve(original.getFileName()), code);
    Path classes = Files.createTempDirectory(work, "classes");
    String jars = files(lib).stream().map(Path::toString).collect(Collectors.joining(":"));
    String[] arguments = {
      "-proc:none", "-encoding", "UTF-8", "-cp", jars, "-d", classes.toString(), source.toString()
    };
    if (ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments) != 0) {
      throw new IllegalStateException("the changed " + name + " does not compile");
    }
    try (FileSystem content = FileSystems.newFileSystem(jar(lib, module))) {
      for (Path file : files(classes)) {
        Files.copy(
            file,
            content.getPath(classes.relativize(file).toString()),
            StandardCopyOption.REPLACE_EXISTING);
      }
    }
  }

  private static Path jar(Path lib, String module) throws IOException {
    return files(lib).stream()
        .filter(file -> file.getFileName().toString().startsWith(module + "-"))
        .findFirst()
        .orElseThrow();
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
