package org.raftbroker.cli.framework;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;

/**
 * A table whose columns are as wide as their widest cell so far. A table that is too large for
 * memory can be printed in parts: later parts align with earlier ones, unless they have a wider
 * cell.
 */
public final class TextTable {
  private static final String GAP = "  ";

  private final List<List<String>> rows = new ArrayList<>();
  private final int[] widths;

  /** Creates a table with the given comma-separated column titles. */
  public TextTable(String titles) {
    List<String> header = List.of(titles.split(",", -1));
    widths = new int[header.size()];
    add(header);
  }

  /** Adds a row. Missing cells at its end are shown as "-". */
  public void row(Object... cells) {
    add(
        Stream.concat(Arrays.stream(cells), Stream.generate(() -> "-"))
            .limit(widths.length)
            .map(Object::toString)
            .toList());
  }

  /** Sanitizes worker-supplied text for a cell by removing line breaks and escape characters. */
  public static String cell(String text) {
    return text.isEmpty() ? "-" : text.replaceAll("\\p{Cc}+", " ");
  }

  /** Returns the rows added since the last call. The first call includes the header. */
  public List<String> take() {
    List<String> lines = rows.stream().map(this::line).toList();
    rows.clear();
    return lines;
  }

  private void add(List<String> row) {
    for (int i = 0; i < widths.length; i++) {
      widths[i] = Math.max(widths[i], row.get(i).length());
    }
    rows.add(row);
  }

  private String line(List<String> row) {
    StringBuilder line = new StringBuilder();
    for (int i = 0; i < widths.length; i++) {
      line.append(row.get(i)).append(" ".repeat(widths[i] - row.get(i).length())).append(GAP);
    }
    return line.toString().stripTrailing();
  }
}
