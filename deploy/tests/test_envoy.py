"""Checks the Envoy configuration, both as a sidecar and as a front proxy."""

import os
import re
import tempfile
from pathlib import Path

import pytest
import yaml
from manifests import ROOT, chart, named, run
from test_kubernetes import broker_settings

BOOTSTRAPS = ("sidecar.yaml", "front.yaml")
DESCRIPTOR_SET = ROOT / "proto/target/raftbroker.protoset"
UNARY_CALLS_PER_CONNECTION = 4000  # in addition to limits.maxStreamsPerConnection (LimitsConfig)


def bootstraps(files):
    return [yaml.safe_load(files[name]) for name in BOOTSTRAPS]


def resource(text, kind):
    """Returns the only resource of an xDS file."""
    [found] = yaml.safe_load(text)["resources"]
    assert found.pop("@type").endswith(f".{kind}")
    return found


def connection_manager(listener):
    [chain] = listener["filter_chains"]
    return named("envoy.filters.network.http_connection_manager", chain["filters"])["typed_config"]


def upstream(bootstrap):
    return named("nodes", bootstrap["static_resources"]["clusters"])


def upstream_http2(bootstrap):
    [options] = upstream(bootstrap)["typed_extension_protocol_options"].values()
    return options["explicit_http_config"]["http2_protocol_options"]


def upstream_addresses(bootstrap):
    groups = sorted(upstream(bootstrap)["load_assignment"]["endpoints"], key=lambda group: group.get("priority", 0))
    return [e["endpoint"]["address"]["socket_address"] for group in groups for e in group["lb_endpoints"]]


@pytest.mark.parametrize("ipv6", [False, True])
def test_listeners_use_ipv6_only_on_request(ipv6):
    files = chart(f"ipv6: {ipv6}").one("ConfigMap", "broker-envoy")["data"]
    [metrics] = yaml.safe_load(files["sidecar.yaml"])["static_resources"]["listeners"]
    for listener in (resource(files["clients.yaml"], "Listener"), metrics):
        address = listener["address"]["socket_address"]
        assert (address["address"], "ipv4_compat" in address) == ("::" if ipv6 else "0.0.0.0", ipv6)


def test_addresses_match_pods(with_envoy):
    listener = resource(with_envoy.files["clients.yaml"], "Listener")
    assert listener["address"]["socket_address"]["port_value"] == with_envoy.ports["grpc-tls"]
    sidecar, front = bootstraps(with_envoy.files)
    hosts, port = ("127.0.0.1", with_envoy.stateful_set["serviceName"]), with_envoy.ports["grpc"]
    assert upstream_addresses(sidecar) == [{"address": host, "port_value": port} for host in hosts]
    assert {address["port_value"] for address in upstream_addresses(front)} == {port}


def test_stream_limits_match_broker(with_envoy):
    limit = int(broker_settings(with_envoy)["limits.maxStreamsPerConnection"])
    downstream = connection_manager(resource(with_envoy.files["clients.yaml"], "Listener"))["http2_protocol_options"]
    assert downstream["max_concurrent_streams"] == limit + UNARY_CALLS_PER_CONNECTION
    # Otherwise, a few throttled publish streams would block their connection.
    assert downstream["initial_connection_window_size"] >= 64 * downstream["initial_stream_window_size"]
    for http2 in map(upstream_http2, bootstraps(with_envoy.files)):
        streams = http2["max_concurrent_streams"]
        assert streams <= limit
        # Otherwise, slow subscribers could fill the window of a shared connection.
        assert streams * http2["initial_stream_window_size"] <= http2["initial_connection_window_size"]


def test_front_proxy_matches_sidecar(with_envoy):
    sidecar, front = bootstraps(with_envoy.files)
    for key in ("dynamic_resources", "admin", "overload_manager"):
        assert sidecar[key] == front[key]
    for key in ("circuit_breakers", "per_connection_buffer_limit_bytes"):
        assert upstream(sidecar)[key] == upstream(front)[key]
    assert sidecar["static_resources"]["listeners"] == front["static_resources"]["listeners"]
    assert upstream_http2(sidecar) == upstream_http2(front)


def test_rate_limits_match_api(with_envoy):
    limits = resource(with_envoy.files["limits.yaml"], "TypedExtensionConfig")["typed_config"]
    api = (ROOT / "proto/src/main/proto/broker.proto").read_text()
    methods = re.findall(r"^ +rpc (\w+)\(", api, re.MULTILINE)
    kinds = [rule["actions"][0]["header_value_match"] for rule in limits["rate_limits"]]
    assert {d["entries"][0]["value"] for d in limits["descriptors"]} == {kind["descriptor_value"] for kind in kinds}
    # The limit for other calls is too low for any of these methods.
    patterns = {header["string_match"]["safe_regex"]["regex"] for kind in kinds for header in kind["headers"]}
    assert sorted(name for pattern in patterns for name in re.findall(r"[(|](\w+)", pattern)) == sorted(methods)


def test_limits_precede_filters_that_parse(with_envoy):
    filters = connection_manager(resource(with_envoy.files["clients.yaml"], "Listener"))["http_filters"]
    assert [f["name"].split(".")[-1] for f in filters[:4]] == ["cors", "grpc_web", "limits", "global-limits"]


def test_chart_sets_publish_rate_without_restart():
    default, changed = chart("{}"), chart("envoy: {publishRate: {messagesPerSecond: 2000000, bytesPerSecond: 1GiB}}")
    shipped = (ROOT / "deploy/helm/envoy/publish-rate.yaml").read_text()
    assert yaml.safe_load(default.files["publish-rate.yaml"]) == yaml.safe_load(shipped)
    assert re.findall(r'value: "(.*)"', changed.files["publish-rate.yaml"]) == ["2000000", "1GiB"]
    assert changed.stateful_set == default.stateful_set


def test_chart_rejects_a_listener_without_the_publish_rate():
    """Regression test: after an upgrade, a customized file of release 1.3 silently ignored the rate."""
    shipped = (ROOT / "deploy/helm/envoy/clients.yaml").read_text()
    current, outdated = ({"files": {"clients.yaml": text}} for text in (shipped, shipped.replace("publish-rate", "other")))
    chart(yaml.safe_dump({"envoy": current}))
    chart(yaml.safe_dump({"envoy": outdated | {"publishRate": {"messagesPerSecond": 0, "bytesPerSecond": 0}}}))
    with pytest.raises(AssertionError, match="lacks the publish-rate filter"):
        chart(yaml.safe_dump({"envoy": outdated}))


def test_container_matches_configuration(with_envoy):
    files, mounts = with_envoy.files, {m["name"]: m["mountPath"] for m in with_envoy.envoy["volumeMounts"]}
    assert {f"{mounts['envoy']}/sidecar.yaml", "--reject-unknown-dynamic-fields"} <= set(with_envoy.envoy["args"])
    assert files["sidecar.yaml"].count(f"path: {mounts['envoy']}/clients.yaml") == 1
    for name in ("certificate", "client-certificates", "limits", "global-limits", "publish-rate"):
        assert files["clients.yaml"].count(f"path: {mounts['envoy']}/{name}.yaml") == 1
    assert files["clients.yaml"].count(f"proto_descriptor: {mounts['contract']}/{DESCRIPTOR_SET.name}") == 1
    assert files["proxy-certificate.yaml"].count(f"filename: {mounts['proxy']}/tls.crt") == 1
    assert files["node-certificates.yaml"].count(f"filename: {mounts['proxy']}/ca.crt") == 1
    for name in ("tls.crt", "tls.key"):
        assert files["certificate.yaml"].count(f"filename: {mounts['tls']}/{name}") == 1


def test_envoy_accepts_configuration(with_envoy):
    if not (os.environ.get("ENVOY") and DESCRIPTOR_SET.exists()):
        pytest.skip("requires Envoy and the Protobuf descriptor set (mvn package)")
    files, mounts = {}, {m["name"]: m["mountPath"] for m in with_envoy.envoy["volumeMounts"]}
    with tempfile.TemporaryDirectory() as directory:
        for name, text in with_envoy.files.items():
            text = text.replace(f"{mounts['contract']}/", f"{DESCRIPTOR_SET.parent}/")
            files[name] = re.sub("{tls}|{proxy}|{envoy}(?=[/}}])".format(**mounts), directory, text)
            Path(directory, name).write_text(files[name])
        # Envoy does not load dynamic resources in validation mode, so inline them.
        listener = resource(files["clients.yaml"], "Listener")
        secrets = [resource(files[name], "Secret") for name in ("certificate.yaml", "client-certificates.yaml")]
        for name in ("limits.yaml", "global-limits.yaml", "publish-rate.yaml"):
            extension = resource(files[name], "TypedExtensionConfig")
            http_filter = named(extension["name"], connection_manager(listener)["http_filters"])
            assert extension["typed_config"]["@type"] in http_filter.pop("config_discovery")["type_urls"]
            http_filter.update(extension)
        for name, bootstrap in zip(BOOTSTRAPS, bootstraps(files)):
            del bootstrap["dynamic_resources"]
            bootstrap["static_resources"]["listeners"].append(listener)
            bootstrap["static_resources"]["secrets"] = secrets
            path = Path(directory, name)
            path.write_text(yaml.safe_dump(bootstrap))
            run(os.environ["ENVOY"], "--mode", "validate", "--log-level", "error", "-c", path, allow_warnings=True)
