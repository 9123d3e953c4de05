package org.raftbroker.systemtests.monitoring;

import java.nio.file.Path;
import java.util.List;

/**
 * A rule in {@code deploy/helm/prometheus}.
 *
 * @param name the name of the alert or recorded metric
 * @param pending how long the condition must hold before the alert fires; empty if not set
 */
public record Rule(
    Kind kind,
    String name,
    String expression,
    String pending,
    String severity,
    String summary,
    String description,
    String runbook) {
  public enum Kind {
    RECORD,
    ALERT
  }

  public static final Path FILE =
      Path.of("../..", "deploy", "helm", "prometheus", "raftbroker.rules.yaml");

  public static List<Rule> all() {
    return Yaml.read(FILE).at("groups").items().stream()
        .flatMap(group -> group.at("rules").items().stream())
        .map(Rule::of)
        .toList();
  }

  private static Rule of(Yaml rule) {
    boolean alert = rule.at("alert").isPresent();
    Yaml annotations = rule.at("annotations");
    return new Rule(
        alert ? Kind.ALERT : Kind.RECORD,
        rule.at(alert ? "alert" : "record").text(),
        rule.at("expr").text(),
        rule.at("for").text(),
        rule.at("labels").at("severity").text(),
        annotations.at("summary").text(),
        annotations.at("description").text(),
        annotations.at("runbook").text());
  }

  public boolean isAlert() {
    return kind == Kind.ALERT;
  }
}
