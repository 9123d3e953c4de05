"""Checks that the Kubernetes objects are valid, and consistent with each other and with the broker."""

import functools
import os
import re
import subprocess
import tempfile
from pathlib import Path

import kubernetes_validate
import pytest
import yaml
from manifests import CHART, GUIDE, ROOT, chart, example, named, overlay, run

# The schemas are megabytes in size, and would otherwise be read again for each object.
kubernetes_validate.utils.schema_contents = functools.cache(kubernetes_validate.utils.schema_contents)

KUBERNETES_VERSIONS = ("1.29", "1.37")  # the oldest and the newest supported
CLUSTER_SCOPED = ("ClusterRole", "ClusterRoleBinding")
INITIAL_MEMBERS = 3
FORCED_EXIT_SECONDS = 10  # after shutdown.timeout (docs/operations/cluster.md)
PROBES = {"startupProbe": "/healthz", "readinessProbe": "/readyz", "livenessProbe": "/healthz"}
SERVER = ROOT / "bin/broker-server"


def validate(obj):
    for version in KUBERNETES_VERSIONS:
        kubernetes_validate.validate(obj, version, strict=True)


@functools.cache
def server_is_built():
    return subprocess.run([SERVER, "--version"], capture_output=True).returncode == 0


@functools.cache
def show_config(text, **env):
    if not server_is_built():
        pytest.skip("requires a built broker-server (mvn package)")
    env |= {name: os.environ[name] for name in ("PATH", "HOME", "JAVA_HOME") if name in os.environ}
    env |= {"KUBERNETES_SERVICE_HOST": "10.0.0.1", "BROKER_JAVA_OPTS": "-Xmx224m -XX:TieredStopAtLevel=1"}
    with tempfile.NamedTemporaryFile(suffix=".yaml") as config:
        Path(config.name).write_text(text)
        output = run(SERVER, "--config", config.name, "--show-config", env=env, allow_warnings=True)
    lines = (line.partition("  # ")[0].partition(" = ") for line in output.splitlines())
    return {key: value for key, _, value in lines}


def broker_settings(manifests, pod="broker-0"):
    """Returns the broker's effective settings in the environment that Kubernetes would give this pod."""
    env = {}
    for source in manifests.broker.get("envFrom", []):
        if "configMapRef" in source:
            env |= manifests.one("ConfigMap", source["configMapRef"]["name"]).get("data", {})
    for variable in manifests.broker["env"]:
        if "valueFrom" in variable:
            fields = {"metadata.name": pod, "spec.nodeName": "m1"}
            env[variable["name"]] = fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
        else:
            env[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda m: env.get(m[1], m[0]), variable["value"])
    return show_config(manifests.files["broker.yaml"], **env)


def test_schemas(manifests):
    for obj in manifests.objects:
        # No package provides these CRD schemas. In testing/kubernetes, an API server validates them.
        if obj["apiVersion"] not in ("cert-manager.io/v1", "monitoring.coreos.com/v1"):
            validate(obj)


def test_references_resolve(manifests):
    [namespace] = {o["metadata"]["namespace"] for o in manifests.objects if o["kind"] not in CLUSTER_SCOPED}
    defined = {(o["kind"], o["metadata"]["name"]) for o in manifests.objects}
    defined |= {("Secret", c["spec"]["secretName"]) for c in manifests.all("Certificate")}
    defined |= {("volume", v["name"]) for v in manifests.pod["volumes"]}
    defined |= {("volume", c["metadata"]["name"]) for c in manifests.stateful_set["volumeClaimTemplates"]}
    used = {("ServiceAccount", manifests.pod["serviceAccountName"]), ("Service", manifests.stateful_set["serviceName"])}
    used |= {("Issuer", c["spec"]["issuerRef"]["name"]) for c in manifests.all("Certificate")}
    used |= {("Secret", i["spec"]["ca"]["secretName"]) for i in manifests.all("Issuer") if "ca" in i["spec"]}
    for volume in manifests.pod["volumes"]:
        sources = volume.get("projected", {}).get("sources", [volume])
        used |= {("ConfigMap", s["configMap"]["name"]) for s in sources if "configMap" in s}
    for container in manifests.containers:
        used |= {("ConfigMap", s["configMapRef"]["name"]) for s in container.get("envFrom", []) if "configMapRef" in s}
        used |= {("volume", mount["name"]) for mount in container.get("volumeMounts", [])}
    for binding in manifests.all("RoleBinding") + manifests.all("ClusterRoleBinding"):
        used |= {(ref["kind"], ref["name"]) for ref in [binding["roleRef"], *binding["subjects"]]}
        assert {subject.get("namespace", namespace) for subject in binding["subjects"]} == {namespace}
    assert used <= defined


def test_secrets_are_documented(manifests):
    assert not manifests.all("Secret"), "operators create the Secrets"
    used = {e["authorization"]["credentials"]["name"] for e in manifests.metrics_endpoints if "authorization" in e}
    used |= {v["secret"]["secretName"] for v in manifests.pod["volumes"] if "secret" in v}
    used |= {s["secretRef"]["name"] for c in manifests.containers for s in c.get("envFrom", []) if "secretRef" in s}
    used -= {c["spec"]["secretName"] for c in manifests.all("Certificate")}
    assert used <= set(re.findall(r"secret (?:generic )?(\S+) ", GUIDE))


def test_images_are_pinned(manifests):
    for container in manifests.containers:
        assert re.search(r"(:(?!latest$)[\w.-]+|@sha256:\w+)$", container["image"])
        assert container["name"] in ("envoy", "serf") or container["image"] == manifests.broker["image"]


def test_selectors_match_pods(manifests):
    for obj in manifests.objects:
        for key in {"selector", "podSelector"} & obj.get("spec", {}).keys():
            labels = obj["spec"][key] if obj["kind"] == "Service" else obj["spec"][key]["matchLabels"]
            assert labels.items() <= manifests.labels.items(), obj["metadata"]["name"]
    affinity = manifests.pod.get("affinity", {}).get("podAntiAffinity", {})
    terms = affinity.get("requiredDuringSchedulingIgnoredDuringExecution", [])
    for term in terms + manifests.pod["topologySpreadConstraints"]:
        assert term["labelSelector"]["matchLabels"] == manifests.labels


def test_ports_exist(manifests):
    ports = manifests.ports
    assert len(set(ports.values())) == len(ports)
    probes = [c[name] for c in manifests.containers for name in PROBES if name in c]
    used = {(probe.get("httpGet") or probe["tcpSocket"])["port"] for probe in probes}
    used |= {e["port"] for e in manifests.metrics_endpoints}
    used |= {p["port"] for n in manifests.all("NetworkPolicy") for rule in n["spec"]["ingress"] for p in rule["ports"]}
    for port in (p for service in manifests.all("Service") for p in service["spec"]["ports"]):
        used.add(port["targetPort"])
        assert port["port"] == ports.get(port["targetPort"], port["targetPort"])
    assert used <= {*ports, *ports.values()}


def test_http_paths_exist(manifests):
    source = (ROOT / "broker-server/src/main/java/org/raftbroker/server/http/HttpFront.java").read_text()
    served = set(re.findall(r'"(/[a-z]*)",\s*\(\) ->', source))
    assert {name: manifests.broker[name]["httpGet"]["path"] for name in PROBES} == PROBES
    assert {*PROBES.values(), *(e["path"] for e in manifests.metrics_endpoints if e["port"] == "http")} <= served


def test_role_matches_documentation(manifests):
    blocks = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/operations/membership.md").read_text(), re.DOTALL)
    [documented] = [o for block in blocks for o in yaml.safe_load_all(block) if o.get("kind") == "Role"]
    rules = manifests.one("Role")["rules"]
    assert manifests.one("Role")["metadata"]["name"] == documented["metadata"]["name"]
    assert rules == documented["rules"]
    assert [name for rule in rules for name in rule.get("resourceNames", [])] == ["broker"]


def test_zone_lookup_can_only_get_nodes(manifests):
    assert manifests.one("ClusterRole")["rules"] == [{"apiGroups": [""], "resources": ["nodes"], "verbs": ["get"]}]
    variable = named("KUBERNETES_NODE_NAME", manifests.broker["env"])
    assert variable["valueFrom"]["fieldRef"]["fieldPath"] == "spec.nodeName"


def test_zone_lookup_can_be_disabled():
    component = "{resources: [../deploy/kustomize/local], components: [../deploy/kustomize/components/no-zone-lookup]}"
    expected = [v for v in chart(example("helm file")).broker["env"] if v["name"] != "KUBERNETES_NODE_NAME"]
    for manifests in (chart("zoneLookup: false"), overlay(component)):
        assert not any(manifests.all(kind) for kind in CLUSTER_SCOPED)
        assert manifests.broker["env"] == expected


def test_installations_share_no_cluster_scoped_objects():
    installations = (overlay(example("kustomize file")), overlay(example("second file")), chart(example("helm file")))
    for kind in CLUSTER_SCOPED:
        assert len({manifests.one(kind)["metadata"]["name"] for manifests in installations}) == len(installations)


def test_settings_match_pods(manifests):
    service = manifests.stateful_set["serviceName"]
    mounts = manifests.broker["volumeMounts"]
    for pod in ("broker-0", f"broker-{INITIAL_MEMBERS}"):  # an initial member, and a node that joins later
        settings = broker_settings(manifests, pod)
        assert settings["node.id"] == pod
        for name in ("grpc", "raft", "http", "gossip"):
            port = manifests.ports[name]
            assert settings[f"listen.{name}"].endswith(f":{port}")
            assert settings[f"node.{name}"] == f"{pod}.{service}:{port}"
            for n in range(INITIAL_MEMBERS):
                assert settings[f"cluster.members[{n}].{name}"] == f"broker-{n}.{service}:{port}"
        assert settings["security.certificates"] == named("certificates", mounts)["mountPath"]
        assert [os.path.dirname(settings["node.dataDir"])] == [m["mountPath"] for m in mounts if m["name"] == "data"]
        for uri in (uri for c in manifests.all("Certificate") for uri in c["spec"].get("uris", [])):
            assert re.fullmatch(rf"raftbroker://{settings['cluster.name']}/(nodes/\*|proxies/envoy)", uri)
        assert settings["membership.kubernetes.enabled"] == "true"
        assert tuple(settings["membership.kubernetes.labelSelector"].split("=")) in manifests.labels.items()


def test_grace_period_covers_shutdown(manifests):
    number, unit = re.fullmatch(r"(\d+)(\w+)", broker_settings(manifests)["shutdown.timeout"]).groups()
    timeout = int(number) * {"ms": 0.001, "s": 1, "m": 60, "h": 3600}[unit]
    pre_stop = int(manifests.broker["lifecycle"]["preStop"]["exec"]["command"][1])
    assert manifests.pod["terminationGracePeriodSeconds"] >= pre_stop + timeout + FORCED_EXIT_SECONDS


def test_namespace_schema():
    validate(yaml.safe_load((ROOT / "deploy/namespace.yaml").read_text()))


def test_helm_lint():
    run("helm", "lint", "--strict", CHART)


def test_kustomize_manifests_are_up_to_date():
    run(ROOT / "deploy/kustomize/render", "--check")


def test_chart_has_project_version():
    metadata = yaml.safe_load((CHART / "Chart.yaml").read_text())
    version = run(ROOT / "bin/version").strip()
    assert metadata["version"] == metadata["appVersion"] == version, "run deploy/kustomize/render"


@pytest.mark.parametrize(
    "values, error",
    [
        ("replica: 5", "schema"),
        ("replicas: 2", "schema"),
        ("settings: {cluster: {shards: 0}}", "schema"),
        ("settings: {node: {dataDir: /data}}", "schema"),
        ("envoy: {files: {limit.yaml: a}}", "schema"),
        ("storage: {size: 20}", "schema"),
        ("external: {enabled: true}", "sourceRanges"),
    ],
)
def test_chart_rejects_invalid_values(values, error):
    with pytest.raises(AssertionError, match=error):
        chart(values)


def test_backup_job_cannot_read_node_key():
    manifests = chart(example("backup file"))
    test_schemas(manifests)
    job = manifests.one("CronJob", "broker-backup")["spec"]["jobTemplate"]["spec"]
    for volume in job["template"]["spec"]["volumes"]:
        for source in volume.get("projected", {}).get("sources", [volume]):
            if "secret" in source:
                assert [item["key"] for item in source["secret"].get("items", [])] == ["ca.crt"]
