package org.raftbroker.systemtests.docs;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Repository;
import org.raftbroker.systemtests.support.Shell;

/** Builds the documentation with {@code docs/site}, which fails on every warning. */
@Tag("slow")
class SiteTest {
  private static final Path SITE = Repository.ROOT.resolve("target/site");

  @Test
  void siteSearchIndexIncludesPagesOutsideDocsDirectory() throws Exception {
    Program.skipUnless(
        Shell.succeeds("docs/site install"), "python3 with venv and pip (docs/site install)");

    Shell.run("docs/site build");

    assertThat(SITE.resolve("search/search_index.json"))
        .content()
        .contains(
            "tutorial.html",
            "decisions/0001-group-commit.html",
            "repository/ARCHITECTURE.html",
            "repository/clients/index.html",
            "repository/deploy/distribution/index.html")
        .doesNotContain(".java.html");
    assertThat(SITE.resolve("index.html"))
        .content()
        .as("fonts, styles and scripts of other hosts")
        .doesNotContainPattern("<(link|script)[^>]*=\"(https?:)?//");
  }
}
