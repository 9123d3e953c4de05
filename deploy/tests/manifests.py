"""Renders the chart and the Kustomize overlays."""

import functools
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy/helm"
GUIDE = (ROOT / "docs/operations/kubernetes.md").read_text()


def named(name, items):
    return next(item for item in items if item["name"] == name)


class Manifests:
    """Rendered Kubernetes objects, with shortcuts to the parts of the broker pod."""

    def __init__(self, objects):
        self.objects = objects
        self.stateful_set = self.one("StatefulSet", "broker")["spec"]
        template = self.stateful_set["template"]
        self.pod, self.labels = template["spec"], template["metadata"]["labels"]
        self.containers = self.pod["containers"] + self.pod.get("initContainers", [])
        self.broker = named("broker", self.pod["containers"])
        self.envoy = next((c for c in self.containers if c["name"] == "envoy"), None)
        self.ports = {p["name"]: p["containerPort"] for c in self.containers for p in c.get("ports", [])}
        self.metrics_endpoints = [e for m in self.all("PodMonitor") for e in m["spec"]["podMetricsEndpoints"]]
        # The pod's configuration files, and the front proxy configuration that shares Envoy's other files.
        self.files = {"broker.yaml": template["metadata"]["annotations"]["raftbroker.org/broker.yaml"]}
        if self.envoy:
            for source in named("envoy", self.pod["volumes"])["projected"]["sources"]:
                if "configMap" in source:  # the other sources are replacements from envoy.files
                    self.files |= self.one("ConfigMap", source["configMap"]["name"])["data"]
            self.files["front.yaml"] = (ROOT / "deploy/helm/envoy/front.yaml").read_text()

    def all(self, kind):
        return [o for o in self.objects if o["kind"] == kind]

    def one(self, kind, name=".*"):
        """Returns the only matching object, ignoring Kustomize's hash suffix."""
        [found] = [o for o in self.all(kind) if re.fullmatch(name + "(-[a-z0-9]{10})?", o["metadata"]["name"])]
        return found


def run(*command, stdin="", env=None, allow_warnings=False):
    """Runs a command that must succeed, and returns its output. By default, deprecation warnings are errors."""
    result = subprocess.run(command, input=stdin, env=env, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0 and (allow_warnings or not result.stderr), result.stdout[-2000:] + result.stderr
    return result.stdout


@functools.cache
def chart(values, namespace="messages", directory=CHART):
    text = run("helm", "template", "broker", directory, "--namespace", namespace, "--values", "-", stdin=values)
    objects = [o for o in yaml.safe_load_all(text) if o]
    for obj in objects:
        obj["metadata"]["namespace"] = namespace
    return Manifests(objects)


@functools.cache
def overlay(kustomization):
    """Renders a user's overlay, located next to the deploy directory."""
    with tempfile.TemporaryDirectory() as directory:
        shutil.copytree(ROOT / "deploy", Path(directory, "deploy"), symlinks=True, ignore=shutil.ignore_patterns("target"))
        Path(directory, "mine").mkdir()
        Path(directory, "mine/kustomization.yaml").write_text(kustomization)
        return Manifests(list(yaml.safe_load_all(run("kubectl", "kustomize", Path(directory, "mine")))))


def example(name):
    """Returns a YAML example from the Kubernetes guide."""
    return re.search(f"<!-- test: {name} -->\n```yaml\n(.*?)```", GUIDE, re.DOTALL)[1]
