"""Runs the alerts through promtool. In every test, a second, healthy cluster shares the Prometheus."""

import json
import re
import shutil

import pytest
import yaml
from manifests import CHART, chart, run

pytestmark = pytest.mark.skipif(not shutil.which("promtool"), reason="requires promtool")

RULES = CHART / "prometheus/raftbroker.rules.yaml"
ALERTS = {
    rule["alert"].removeprefix("RaftBroker"): rule
    for group in yaml.safe_load(RULES.read_text())["groups"]
    for rule in group["rules"]
    if "alert" in rule
}
FAULT_MINUTE = 3
DAY, GIB = 86_400, 2**30


class Rate(float):
    """A series' increase per minute."""


def latency(seconds, per_minute=6000):
    name = "broker_publish_duration_seconds"
    buckets = {f'{name}_bucket le="{le}"': seconds <= float(le) for le in ("0.1", "0.5", "1", "5", "+Inf")}
    return {key: Rate(per_minute * counts) for key, counts in (buckets | {f"{name}_count": True}).items()}


# The series of each node, as "NAME LABELS". In a fault, "NODE:" limits a change to one node, and None removes a series.
HEALTHY = latency(0.01) | {
    "up": 1,
    'broker_members state="up"': 3,
    'broker_build_info version="1"': 1,
    'broker_build_info version="2"': None,
    "broker_certificate_expiry_timestamp_seconds": 90 * DAY,
    "envoy_server_days_until_first_cert_expiring": 90,
    "broker_backup_timestamp_seconds": 1,
    "broker_clock_skew_seconds": 0,
    'broker_shard_leader_known shard="0"': 1,
    'broker_shard_commit_index shard="0"': 100,
    "broker_disk_total_bytes": 100 * GIB,
    "broker_disk_free_bytes": 40 * GIB,
    "broker_disk_reserve_bytes": GIB,
    "jvm_gc_max_data_size_bytes": 100,
    "process_files_max_files": 100,
}
DEAD_NODE = {"0:up": 0, 'broker_members state="up"': 2, 'broker_member_down member="n0"': 1}
STALLED_GROUP = {'0:broker_group_oldest_age_seconds group="g",shard="0"': 1000}

FAULTS = [
    ("NodeDown", {"0:up": 0}),
    ("NodeDown", {'1:broker_member_down member="n0"': 1}),
    ("NodeRestarts", {"0:process_start_time_seconds": Rate(60)}),
    ("UnderReplicated", {'0:broker_condition type="UNDER_REPLICATED"': 1}),
    ("DiskSlow", {'0:broker_condition type="SLOW_DISK"': 1}),
    ("TargetsMissing", {"0:up": None}),
    ("ClockWrong", {"0:broker_clock_skew_seconds": -30}),
    ("ClocksJumped ClockWrong", {"broker_clock_skew_seconds": 3600}),
    ("TaskFailing", {'0:broker_task_problem task="t"': 1}),
    ("ClusterIdsDiffer", {"0:broker_foreign_nodes": 1}),
    ("CertificateExpiring", {"0:broker_certificate_expiry_timestamp_seconds": 6 * DAY}),
    ("CertificateExpiring", {"0:envoy_server_days_until_first_cert_expiring": 6}),
    ("BackupOld", {"broker_backup_timestamp_seconds": -DAY}),
    ("RetentionPaused", {"broker_retention_paused": 1}),
    ("ErasureOverdue", {"0:broker_erasure_overdue_seconds": 60}),
    ("VersionSkew", {'0:broker_build_info version="2"': 1}),
    ("ShardWithoutLeader", {'broker_shard_leader_known shard="0"': 0}),
    ("ReplicaOutOfService", {'0:broker_shard_problem shard="0"': 1, '0:broker_shard_commit_index shard="0"': 0}),
    ("ReplicaLags", {'0:broker_shard_commit_index shard="0"': 50}),
    ("ReplicaLags", {'0:broker_shard_leader_known shard="0"': 0}),
    ("ElectionsTooOften", {'broker_shard_term shard="0"': Rate(10)}),
    ("PublishSlow", latency(1)),
    ("PublishSlow", {"broker_commit_retries_total": Rate(600)}),
    ("PublishSlow", {"0:broker_publishes_waiting": 5}),
    ("PublishSlow", {'0:broker_shard_busy_seconds_total shard="0"': Rate(50)}),
    ("PublishVerySlow PublishSlow", latency(5)),
    ("RequestsRefused", {'broker_errors_total code="UNAVAILABLE",reason="NO_QUORUM"': Rate(120)}),
    ("SubscriptionsLag", {"0:broker_subscription_lag_max_messages": 20_000}),
    ("GroupStandsStill", STALLED_GROUP),
    ("GroupHasDeadLetters", {'0:broker_group_dead_letters group="g",shard="0"': 1}),
    ("DiskFills", {"0:broker_disk_free_bytes": Rate(-GIB / 10)}),
    ("DiskFills", {'0:broker_store_bytes shard="0"': 80 * GIB, "0:broker_disk_free_bytes": 19 * GIB}),
    ("DiskAlmostFull", {"0:broker_disk_free_bytes": 6 * GIB}),
    ("ArchiveLostMessages", {"0:broker_archive_lost_messages": 1}),
    ("ArchiveFails", {"0:broker_archive_failures_total": Rate(3)}),
    ("ArchiveFails", {'broker_archive_backlog_bytes shard="0"': Rate(GIB / 2)}),
    ("ArchiveFails", {"0:broker_archive_under_replicated": 1}),
    ("HeapFull", {"0:jvm_gc_live_data_size_bytes": 95}),
    ("HeapFull", {"0:jvm_gc_pause_seconds_sum": Rate(40)}),
    ("FilesRunOut", {"0:process_files_open_files": 90}),
]
# These events need a follow-up even after they have ended.
EVENTS = [
    ("Int32IdsRunningOut", {"0:broker_int32_limit_warnings_total": Rate(1)}),
    ("LogLinesDropped", {'0:broker_log_dropped_lines_total kind="audit"': Rate(1)}),
    ("InternalErrors", {'0:broker_errors_total code="INTERNAL",method="Fetch"': Rate(1)}),
    ("GroupLosesMessages", {'0:broker_group_removed_messages_total group="g",shard="0"': Rate(7)}),
]
BELOW_THRESHOLDS = (
    latency(5, per_minute=1)
    | STALLED_GROUP
    | {
        '0:broker_group_paused group="g",shard="0"': 1,
        '0:broker_group_oldest_age_seconds group="h",shard="0"': 600,
        "broker_certificate_expiry_timestamp_seconds": 8 * DAY,
        'broker_shard_commit_index shard="0"': Rate(100),
        'broker_shard_term shard="0"': Rate(0.25),
        '0:broker_shard_busy_seconds_total shard="0"': Rate(24),
        '0:broker_shard_busy_seconds_total shard="1"': Rate(24),
        "0:broker_commit_retries_total": Rate(30),
        '0:broker_errors_total code="UNAVAILABLE",reason="NO_QUORUM"': Rate(3),
        'broker_errors_total code="UNAVAILABLE",reason="SHUTTING_DOWN"': Rate(120),
        "broker_subscription_lag_max_messages": 9_000,
        "broker_disk_free_bytes": Rate(-GIB / 100),
        'broker_store_bytes shard="0"': 59 * GIB,
        'broker_archive_backlog_bytes shard="0"': Rate(GIB / 200),
        "jvm_gc_live_data_size_bytes": 85,
        "jvm_gc_pause_seconds_sum": Rate(3),
        "process_files_open_files": 75,
    }
)


def series(namespace, minutes, fault_at):
    """Yields a cluster's series. fault_at returns the changes to the healthy state in a given minute."""
    faults = [fault_at(minute) for minute in range(minutes + 1)]
    for key in {re.sub(r"^\d:", "", key) for state in (HEALTHY, *faults) for key in state}:
        name, _, labels = key.partition(" ")
        job = "broker-envoy" if name.startswith("envoy") else "raftbroker"
        for node in range(3):
            level, values = HEALTHY.get(key, 0), []
            for fault in faults:
                value = fault.get(f"{node}:{key}", fault.get(key, HEALTHY.get(key, 0)))
                if isinstance(value, Rate):
                    level += value
                is_unchanged = value == HEALTHY.get(key, 0)
                values.append(level if is_unchanged or isinstance(value, Rate) else value)
            yield {
                "series": f'{name}{{namespace="{namespace}",job="{job}",instance="n{node}",{labels}}}',
                "values": " ".join("stale" if value is None else str(value) for value in values),
            }


@pytest.fixture(params=["chart", "file"])
def check(request, tmp_path):
    """Returns a function that asserts which alerts have fired, and that they still fire at the end."""
    if request.param == "file":
        groups = yaml.safe_load(RULES.read_text())["groups"]
    else:
        releases = (chart("monitoring: {enabled: true}", namespace) for namespace in ("production", "staging"))
        groups = [group for release in releases for group in release.one("PrometheusRule")["spec"]["groups"]]
    rules = [rule for group in groups for rule in group["rules"]]
    (tmp_path / "rules.json").write_text(json.dumps({"groups": [{"name": "in order", "rules": rules}]}))

    def check(names, minutes, fault_at):
        expected = [{"labels": f'{{alertname="RaftBroker{n}",namespace="production"}}', "value": 1} for n in names.split()]
        firing = 'ALERTS{alertstate="firing"}'
        test = {
            "interval": "1m",
            "input_series": [*series("production", minutes, fault_at), *series("staging", minutes, lambda _: {})],
            "promql_expr_test": [
                {"expr": f"max by (alertname, namespace) ({alerts})", "eval_time": f"{minutes}m", "exp_samples": expected}
                for alerts in (firing, f"max_over_time({firing}[1d])")
            ],
        }
        (tmp_path / "test.json").write_text(json.dumps({"rule_files": ["rules.json"], "tests": [test]}))
        run("promtool", "test", "rules", tmp_path / "test.json")

    return check


def minutes_to_fire(names):
    waits = (ALERTS[name]["for"] for name in names.split())
    return FAULT_MINUTE + 6 + max(int(wait[:-1]) * {"m": 1, "h": 60}[wait[-1]] for wait in waits)


@pytest.mark.parametrize("names, fault", FAULTS)
def test_lasting_fault_alerts(check, names, fault):
    check(names, minutes_to_fire(names), lambda minute: fault if minute >= FAULT_MINUTE else {})


@pytest.mark.parametrize("names, event", EVENTS)
def test_event_alerts(check, names, event):
    first_minute = 20  # a series is new for 15 minutes
    check(names, first_minute + 8, lambda minute: event if minute == first_minute else {})


def test_no_brief_fault_alerts(check):
    check("", 180, lambda minute: {k: v for _, fault in FAULTS for k, v in fault.items()} if minute == FAULT_MINUTE else {})


def test_rolling_restart_does_not_alert(check):
    check("", 15, lambda minute: {f"{minute // 3}:up": 0, f'broker_member_down member="n{minute // 3}"': 1})


def test_nothing_alerts_below_the_thresholds(check):
    check("", 130, lambda _: BELOW_THRESHOLDS)


def test_page_outlasts_the_target_of_the_dead_node(check):
    vanished = DEAD_NODE | {f"0:{key}": None for key in HEALTHY}
    check("NodeDown", 11, lambda minute: DEAD_NODE if minute < 10 else vanished)


def test_pages_outlast_a_restart_of_the_last_node(check):
    alone = {f"{node}:{key}": None for node in (0, 1) for key in HEALTHY} | {'broker_members state="up"': 1}
    reports = {'2:broker_member_down member="n0"': 1, '2:broker_shard_leader_known shard="0"': 0}
    alone |= {'broker_member_down member="n0"': None}
    restarting = dict.fromkeys(reports) | {"2:up": 0}
    check("NodeDown ShardWithoutLeader", 10, lambda minute: alone | (reports if minute < 10 else restarting))


@pytest.mark.parametrize("check", ["chart"], indirect=True)
def test_page_outlasts_all_targets_of_an_installation(check):
    check("NodeDown", 11, lambda minute: {"up": 0} if minute < 10 else dict.fromkeys(HEALTHY))


def test_every_alert_is_tested():
    assert {name for names, _ in FAULTS + EVENTS for name in names.split()} == set(ALERTS)


def test_chart_scopes_every_selector():
    for group in chart("monitoring: {enabled: true}", "staging").one("PrometheusRule")["spec"]["groups"]:
        for rule in group["rules"]:
            rest = re.sub(r'[\w:]+\{[^}]*namespace="staging"[^}]*}', "", rule["expr"])
            assert not re.search(r"\{|\bup\b|[_:]\w+\b(?! ?\()", rest), rule["expr"]
