"""Injects errors into manifests that pass the other tests, and checks that those tests then fail."""

import copy

import pytest
import test_envoy as envoy
import test_kubernetes as k8s
from kubernetes_validate import SchemaNotFoundError, ValidationError
from manifests import example, overlay

OBJECT_MUTATIONS = [
    (k8s.test_schemas, lambda m: m.broker.update(imagePullPolcy="Always")),
    (k8s.test_schemas, lambda m: m.stateful_set.update(replicas="three")),
    (k8s.test_schemas, lambda m: m.one("Role").update(kind="Rule")),
    (k8s.test_secrets_are_documented, lambda m: m.one("ConfigMap", "broker-settings").update(kind="Secret")),
    (k8s.test_secrets_are_documented, lambda m: m.pod["volumes"].append({"secret": {"secretName": "other"}})),
    (k8s.test_references_resolve, lambda m: m.stateful_set.update(serviceName="other")),
    (k8s.test_references_resolve, lambda m: m.broker["volumeMounts"].append({"name": "other"})),
    (k8s.test_references_resolve, lambda m: m.one("RoleBinding")["subjects"][0].update(namespace="other")),
    (k8s.test_references_resolve, lambda m: m.objects.remove(m.one("Issuer", "broker-authority"))),
    (k8s.test_images_are_pinned, lambda m: m.envoy.update(image="example:5000/envoy")),
    (k8s.test_images_are_pinned, lambda m: m.broker.update(image="raftbroker:other")),
    (k8s.test_selectors_match_pods, lambda m: m.one("Service", "broker")["spec"].update(selector={"a": "b"})),
    (k8s.test_ports_exist, lambda m: m.one("Service", "broker-peers")["spec"]["ports"][0].update(targetPort="grcp")),
    (k8s.test_ports_exist, lambda m: m.all("NetworkPolicy")[0]["spec"]["ingress"][0]["ports"][0].update(port=1)),
    (k8s.test_http_paths_exist, lambda m: m.broker["startupProbe"]["httpGet"].update(path="/health")),
    (k8s.test_http_paths_exist, lambda m: m.broker["livenessProbe"]["httpGet"].update(path="/readyz")),
    (k8s.test_role_matches_documentation, lambda m: m.one("Role")["rules"][0]["verbs"].append("delete")),
    (k8s.test_settings_match_pods, lambda m: variables(m).update(BROKER_NODE_DATDIR="/a")),
    (k8s.test_settings_match_pods, lambda m: variables(m).update(BROKER_CLUSTER_NAME="other")),
    (k8s.test_grace_period_covers_shutdown, lambda m: m.pod.update(terminationGracePeriodSeconds=30)),
    (envoy.test_container_matches_configuration, lambda m: m.envoy["args"].pop()),
]
FILE_MUTATIONS = [
    (k8s.test_settings_match_pods, "broker.yaml", "dataDir:", "datadir:"),
    (k8s.test_settings_match_pods, "broker.yaml", "0.0.0.0:9191", "0.0.0.0:9192"),
    (k8s.test_settings_match_pods, "broker.yaml", "broker-0.broker-peers", "other"),
    (envoy.test_addresses_match_pods, "sidecar.yaml", "value: 9091", "value: 9191"),
    (envoy.test_addresses_match_pods, "sidecar.yaml", "broker-peers", "broker-peerz"),
    (envoy.test_addresses_match_pods, "front.yaml", "n2, port_value: 9091", "n2, port_value: 9191"),
    (envoy.test_envoy_accepts_configuration, "sidecar.yaml", "retry_budget", "retry_budge"),
    (envoy.test_envoy_accepts_configuration, "clients.yaml", "stream_idle_timeout", "stream_idle_time"),
    (envoy.test_envoy_accepts_configuration, "clients.yaml", "retry_on", "retry_an"),
    (envoy.test_envoy_accepts_configuration, "clients.yaml", "auto_mapping", "auto_map"),
    (envoy.test_envoy_accepts_configuration, "clients.yaml", "cluster: nodes", "cluster: nodez"),
    (envoy.test_envoy_accepts_configuration, "certificate.yaml", "private_key", "privat_key"),
    (envoy.test_envoy_accepts_configuration, "limits.yaml", "max_tokens", "max_token"),
    (envoy.test_envoy_accepts_configuration, "limits.yaml", "local_ratelimit.v3.LocalRateLimit", "router.v3.Router"),
    (envoy.test_envoy_accepts_configuration, "front.yaml", "outlier_detection", "outlier_detektion"),
    (envoy.test_rate_limits_match_api, "limits.yaml", "value: read}", "value: reed}"),
    (envoy.test_rate_limits_match_api, "limits.yaml", "|Fetch)", ")"),
    (envoy.test_front_proxy_matches_sidecar, "front.yaml", "max_requests: 100000", "max_requests: 1000"),
]


def variables(manifests):
    return manifests.one("ConfigMap", "broker-settings")["data"]


@pytest.fixture
def production():
    """Returns a mutable copy of the overlay that enables all features."""
    return copy.deepcopy(overlay(example("kustomize production file")))


@pytest.mark.parametrize("check, mutate", OBJECT_MUTATIONS)
def test_detects_invalid_object(production, check, mutate):
    mutate(production)
    with pytest.raises((AssertionError, ValidationError, SchemaNotFoundError)):
        check(production)


@pytest.mark.parametrize("check, file, old, new", FILE_MUTATIONS)
def test_detects_invalid_file(production, check, file, old, new):
    production.files[file] = production.files[file].replace(old, new)
    with pytest.raises(AssertionError):
        check(production)
