package org.raftbroker.systemtests.docs;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.support.Repository;

/** Checks that the gRPC guide quotes the files that {@code GrpcExamplesTest} runs. */
class GrpcGuideTest {
  /** A link to a source file, or a code block. */
  private static final Pattern LINK_OR_QUOTE =
      Pattern.compile("(?s)]\\(([^)]+\\.(?:rb|json))\\)|```(?:ruby|json)\n(.*?)```");

  @Test
  void eachCodeBlockIsFromTheFileThatWasLinkedLast() throws IOException {
    Path guide = Repository.ROOT.resolve("docs/guides/grpc.md");
    Path source = guide.getParent();
    int quotes = 0;

    for (MatchResult found : LINK_OR_QUOTE.matcher(Files.readString(guide)).results().toList()) {
      if (found.group(1) != null) {
        source = guide.resolveSibling(found.group(1));
      } else {
        assertThat(source).content().contains(found.group(2));
        quotes++;
      }
    }

    assertThat(quotes).isGreaterThanOrEqualTo(4);
  }
}
