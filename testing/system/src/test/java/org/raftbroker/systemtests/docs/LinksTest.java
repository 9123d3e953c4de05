package org.raftbroker.systemtests.docs;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.support.Repository;

/**
 * Checks the links in all Markdown files, to files and to headings. External links are not checked.
 */
class LinksTest {
  private static final Pattern CODE_BLOCK = Pattern.compile("(?ms)^ *```.*?^ *```");
  private static final Pattern LINK = Pattern.compile("]\\((?![a-z]+:)([^)#\\s]*)(?:#([^)\\s]*))?");
  private static final Pattern HEADING = Pattern.compile("(?m)^#+ (.+)$");

  @Test
  void allInternalLinksResolve() throws IOException {
    List<Path> pages = Repository.files().stream().filter(LinksTest::isPage).toList();
    List<String> broken = new ArrayList<>();

    for (Path page : pages) {
      brokenLinks(page).forEach(link -> broken.add(Repository.ROOT.relativize(page) + ": " + link));
    }

    assertThat(pages).contains(Repository.ROOT.resolve("clients/go/README.md"));
    assertThat(broken).isEmpty();
  }

  @Test
  void detectsMissingFileAndMissingHeading(@TempDir Path directory) throws IOException {
    Path page =
        Files.writeString(
            directory.resolve("page.md"),
            """
            # The `first` step, again
            # The `first` step, again
            ```
            # comment
            ```
            [a](#the-first-step-again) [b](page.md#the-first-step-again-1) [c](https://example.org)
            [d](absent.md) [e](page.md#absent) [f](#comment)
            """);

    assertThat(brokenLinks(page)).containsExactly("absent.md", "page.md#absent", "#comment");
  }

  private static List<String> brokenLinks(Path page) throws IOException {
    List<String> broken = new ArrayList<>();
    Matcher link = LINK.matcher(prose(page));
    while (link.find()) {
      Path file = link.group(1).isEmpty() ? page : page.resolveSibling(link.group(1));
      String anchor = link.group(2);
      if (!Files.exists(file)
          || (anchor != null && isPage(file) && !anchors(file).contains(anchor))) {
        broken.add(link.group().substring("](".length()));
      }
    }
    return broken;
  }

  /** Returns the anchors that GitHub gives the headings. Duplicates are numbered. */
  private static Set<String> anchors(Path page) throws IOException {
    Set<String> anchors = new HashSet<>();
    Matcher heading = HEADING.matcher(prose(page));
    while (heading.find()) {
      String text = heading.group(1).replaceAll("]\\(.*?\\)", "").toLowerCase(Locale.ROOT);
      String name = text.replaceAll("(?U)[^\\w -]", "").replace(' ', '-');
      String anchor = name;
      for (int repeat = 1; !anchors.add(anchor); repeat++) {
        anchor = name + "-" + repeat;
      }
    }
    return anchors;
  }

  private static String prose(Path page) throws IOException {
    return CODE_BLOCK.matcher(Files.readString(page)).replaceAll("");
  }

  private static boolean isPage(Path file) {
    return file.toString().endsWith(".md");
  }
}
