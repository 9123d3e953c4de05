"""Checks that the chart works from Git, as a subchart, and under a platform's pod rules."""

import re
import shutil

import pytest
import yaml
from manifests import CHART, chart, example
from test_kubernetes import validate

EVERYTHING = "backup: {target: s3://b/p}\nserf: {enabled: true}\nmonitoring: {enabled: true}\n"


def pods(manifests):
    specs = (o.get("spec", {}) for o in manifests.objects)
    specs = (spec["jobTemplate"]["spec"] if "jobTemplate" in spec else spec for spec in specs)
    return manifests.all("Pod") + [spec["template"] for spec in specs if "template" in spec]


def test_chart_depends_only_on_its_files_and_values():
    assert not [file for file in CHART.rglob("*") if file.is_symlink()]
    for file in (CHART / "templates").rglob("*.*"):
        assert not re.search(r"\{\{.*\b(lookup|now|rand\w+|Revision|IsUpgrade|IsInstall)\b", file.read_text()), file


@pytest.mark.parametrize("file", ["envoy/limits.yaml", "grafana/jvm.json", "prometheus/raftbroker.rules.yaml", "serf.json"])
def test_missing_file_fails_the_render(file, tmp_path):
    copy = shutil.copytree(CHART, tmp_path / "chart")
    (copy / file).unlink()
    with pytest.raises(AssertionError, match=f"lacks {file}"):
        chart(EVERYTHING, directory=copy)


def test_job_is_replaced_only_when_its_template_changes():
    first, same, changed = (chart(EVERYTHING + more).one("Job") for more in ("", "replicas: 5", "image: {tag: new}"))
    assert first["metadata"]["name"] == same["metadata"]["name"] != changed["metadata"]["name"]
    assert "ttlSecondsAfterFinished" not in first["spec"]


def test_cert_manager_does_not_overwrite_the_secrets_of_running_pods():
    def mounted(manifests):
        return {v["secret"]["secretName"] for v in manifests.pod["volumes"] if "secret" in v} - {"broker-files"}

    manifests = chart(example("helm production file"))
    issued = {certificate["spec"]["secretName"] for certificate in manifests.all("Certificate")}
    assert mounted(manifests) <= issued
    assert not mounted(chart("")) & issued


def test_values_extend_the_lists_of_a_pod():
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    values = {
        "affinity": {"podAntiAffinity": {required: [{"topologyKey": "rack"}]}},
        "podTemplate": {"spec": {"containers": [{"name": "agent"}]}},
    }

    manifests = chart(yaml.dump(values))

    assert len(manifests.pod["affinity"]["podAntiAffinity"][required]) == len(manifests.pod["containers"]) == 2
    assert "affinity" not in manifests.one("Pod")["spec"]


def test_null_removes_a_field():
    assert "topologySpreadConstraints" not in chart("{affinity: null, podTemplate: {spec: {topologySpreadConstraints: null}}}").pod


def test_parent_chart_adapts_every_pod(tmp_path):
    values = yaml.safe_load(example("parent values"))
    values["raftbroker"] |= yaml.safe_load(
        EVERYTHING
        + """
podSecurityContext: {enabled: false}
containerSecurityContext: {readOnlyRootFilesystem: false}
priorityClassName: high
affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: []}}}
podTemplate: {spec: {runtimeClassName: gvisor}}
serviceAccount: {annotations: {role: backup}}"""
    )
    shutil.copytree(CHART, tmp_path / "charts/raftbroker")
    (tmp_path / "Chart.yaml").write_text(example("parent chart"))
    (tmp_path / "values.yaml").write_text(yaml.dump(values))

    manifests = chart("", directory=tmp_path)

    validate(manifests.one("StatefulSet"))
    assert manifests.one("ServiceAccount")["metadata"]["annotations"] == {"role": "backup"}
    assert "podAntiAffinity" in manifests.pod["affinity"]
    assert len(pods(manifests)) == 5
    for pod in pods(manifests):
        metadata, spec = pod["metadata"], pod["spec"]
        assert {"team", "app.kubernetes.io/name"} <= set(metadata["labels"])
        assert metadata["annotations"]["sidecar.istio.io/inject"] == "false"
        assert (spec["priorityClassName"], spec["runtimeClassName"]) == ("high", "gvisor")
        assert "nodeAffinity" in spec["affinity"]
        assert set(spec["securityContext"]) == {"runAsNonRoot", "seccompProfile"}
        for container in spec["containers"] + spec.get("initContainers", []):
            assert container["securityContext"]["readOnlyRootFilesystem"] is False
