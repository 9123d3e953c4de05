package org.raftbroker.config;

/** Computes the edit distance between user input and a known word. */
public final class EditDistance {
  private EditDistance() {}

  /** Returns the Levenshtein distance, counting a transposition as one edit. */
  public static int between(String from, String to) {
    int[][] changes = new int[from.length() + 1][to.length() + 1];
    for (int i = 0; i <= from.length(); i++) {
      for (int j = 0; j <= to.length(); j++) {
        if (i == 0 || j == 0) {
          changes[i][j] = i + j;
          continue;
        }
        int replaced = changes[i - 1][j - 1] + (from.charAt(i - 1) == to.charAt(j - 1) ? 0 : 1);
        changes[i][j] = Math.min(replaced, 1 + Math.min(changes[i - 1][j], changes[i][j - 1]));
        if (i > 1
            && j > 1
            && from.charAt(i - 1) == to.charAt(j - 2)
            && from.charAt(i - 2) == to.charAt(j - 1)) {
          changes[i][j] = Math.min(changes[i][j], 1 + changes[i - 2][j - 2]);
        }
      }
    }
    return changes[from.length()][to.length()];
  }
}
