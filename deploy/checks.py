"""The checks of deploy/validate, which installs the programs that they need."""

import argparse
import copy
import functools
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import kubernetes_validate
import yaml

# Cache the schemas: they are megabytes in size, and would be read again for each object.
kubernetes_validate.utils.schema_contents = functools.cache(kubernetes_validate.utils.schema_contents)

ROOT = Path(__file__).resolve().parent.parent
MANUAL = (ROOT / "docs" / "operations" / "kubernetes.md").read_text()

# The compiled broker.proto, which Envoy reads; the build creates it.
CONTRACT = ROOT / "proto" / "target" / "raftbroker.protoset"

# Sidecars (deploy/envoy) are on by default since 1.29.
KUBERNETES = ("1.29", "1.37")

# The annotation of the pods that becomes their broker.yaml.
SETTINGS = "raftbroker.org/broker.yaml"

# The number of nodes in cluster.members.
FOUNDERS = 3

# A node forces its own exit this long after shutdown.timeout (docs/operations/cluster.md).
LAST_SECONDS = 10

# Calls that a node allows on a connection in addition to the streams (LimitsConfig).
CALLS_BESIDE_STREAMS = 4000


class Manifests:
    """The rendered objects of the chart or an overlay, and access to their parts."""

    def __init__(self, objects):
        self.objects = objects
        # Not part of an overlay: for users who run one Envoy in front of all nodes, with the other files of deploy/envoy.
        self.front = {"front.yaml": (ROOT / "deploy" / "envoy" / "front.yaml").read_text()}

    def of(self, kind):
        return [o for o in self.objects if o["kind"] == kind]

    def one(self, kind, name=None):
        """Returns the object with this name, ignoring the hash of its content in the name."""
        found = [
            o
            for o in self.of(kind)
            if name is None or re.fullmatch(re.escape(name) + "(-[a-z0-9]{10})?", o["metadata"]["name"])
        ]
        if len(found) != 1:
            raise LookupError(f"{len(found)} objects {kind} {name or ''}")
        return found[0]

    @property
    def stateful_set(self):
        return self.one("StatefulSet", "broker")

    @property
    def pod(self):
        return self.stateful_set["spec"]["template"]["spec"]

    @property
    def labels(self):
        return self.stateful_set["spec"]["template"]["metadata"]["labels"]

    @property
    def containers(self):
        return self.pod["containers"] + self.pod.get("initContainers", [])

    @property
    def broker(self):
        return named("broker", self.pod["containers"])

    @property
    def envoy(self):
        return next((c for c in self.containers if c["name"] == "envoy"), None)

    @property
    def ports(self):
        """The ports of all containers, by name."""
        return {p["name"]: p["containerPort"] for c in self.containers for p in c.get("ports", [])}

    @property
    def annotations(self):
        return self.stateful_set["spec"]["template"]["metadata"]["annotations"]

    @property
    def settings_file(self):
        return self.annotations[SETTINGS]

    def environment(self, pod):
        """Returns the environment that Kubernetes would give the broker in this pod."""
        environment = {}
        for source in self.broker.get("envFrom", []):
            if "configMapRef" in source:
                environment.update(self.one("ConfigMap", source["configMapRef"]["name"]).get("data", {}))
        for variable in self.broker["env"]:
            origin = variable.get("valueFrom", {})
            if "fieldRef" in origin:
                value = {"metadata.name": pod}[origin["fieldRef"]["fieldPath"]]
            else:
                # As in Kubernetes, a variable can refer only to earlier ones.
                value = re.sub(
                    r"\$\((\w+)\)", lambda m: environment.get(m.group(1), m.group(0)), variable["value"]
                )
            environment[variable["name"]] = value
        return environment


class Server:
    """Reads settings with the broker itself, and caches the results."""

    def __init__(self, program):
        self.program = program
        self.answers = {}

    def settings(self, manifests, pod):
        """Returns the values by key, or the error text if the broker rejects the settings."""
        environment = manifests.environment(pod)
        question = (manifests.settings_file, tuple(sorted(environment.items())))
        if question not in self.answers:
            self.answers[question] = self.ask(manifests.settings_file, environment)
        return self.answers[question]

    def ask(self, file, environment):
        inherited = {name: os.environ[name] for name in ("PATH", "HOME", "JAVA_HOME") if name in os.environ}
        # A variable that every pod has, and JVM options for a fast start.
        own = {"KUBERNETES_SERVICE_HOST": "10.0.0.1", "BROKER_JAVA_OPTS": "-Xmx224m -XX:TieredStopAtLevel=1"}
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as config:
            config.write(file)
            config.flush()
            answer = subprocess.run(
                [self.program, "--config", config.name, "--show-config"],
                env={**environment, **inherited, **own},
                capture_output=True,
                text=True,
                timeout=60,
            )
        if answer.returncode != 0:
            return (answer.stderr or answer.stdout).strip()
        lines = (line.partition("  # ")[0].partition(" = ") for line in answer.stdout.splitlines())
        return {key: value for key, _, value in lines}


def of_object(obj):
    return f"{obj['kind']} {obj['metadata']['name']}"


def schemas(manifests):
    for obj in manifests.objects:
        if obj["apiVersion"] in ("cert-manager.io/v1", "monitoring.coreos.com/v1"):
            continue  # no package has these schemas; in testing/kubernetes, an API server checks them
        for version in KUBERNETES:
            try:
                kubernetes_validate.validate(obj, version, strict=True)
            except kubernetes_validate.ValidationError as e:
                yield f"{of_object(obj)}, Kubernetes {version}: {e.json_path}: {e.message}"
            except kubernetes_validate.SchemaNotFoundError as e:
                yield e.message


def references(manifests):
    """Every object that another object refers to exists."""
    here = {(o["kind"], o["metadata"]["name"]) for o in manifests.objects}
    pod = manifests.pod
    claims = [c["metadata"]["name"] for c in manifests.stateful_set["spec"]["volumeClaimTemplates"]]
    volumes = {v["name"]: v for v in pod["volumes"]}
    wanted = [("ServiceAccount", pod["serviceAccountName"]), ("Service", manifests.stateful_set["spec"]["serviceName"])]
    wanted += [("Issuer", c["spec"]["issuerRef"]["name"]) for c in manifests.of("Certificate")]
    wanted += [("Secret", i["spec"]["ca"]["secretName"]) for i in manifests.of("Issuer") if "ca" in i["spec"]]
    here |= {("Secret", c["spec"]["secretName"]) for c in manifests.of("Certificate")}
    secrets = [e["authorization"]["credentials"]["name"] for m in manifests.of("PodMonitor") for e in m["spec"]["podMetricsEndpoints"]]
    for volume in volumes.values():
        for source in [volume, *volume.get("projected", {}).get("sources", [])]:
            if "configMap" in source:
                wanted.append(("ConfigMap", source["configMap"]["name"]))
        if "secret" in volume:
            secrets.append(volume["secret"]["secretName"])
    for container in manifests.containers:
        wanted += [("ConfigMap", s["configMapRef"]["name"]) for s in container.get("envFrom", []) if "configMapRef" in s]
        secrets += [s["secretRef"]["name"] for s in container.get("envFrom", []) if "secretRef" in s]
        for mount in container.get("volumeMounts", []):
            if mount["name"] not in volumes and mount["name"] not in claims:
                yield f"container {container['name']} mounts {mount['name']}, which is no volume"
    for binding in manifests.of("RoleBinding"):
        wanted.append(("Role", binding["roleRef"]["name"]))
        wanted += [(s["kind"], s["name"]) for s in binding["subjects"]]
        for subject in binding["subjects"]:
            if subject.get("namespace") not in (None, binding["metadata"]["namespace"]):
                yield f"{of_object(binding)} is for an account of another namespace"
    for kind, name in wanted:
        if (kind, name) not in here:
            yield f"there is no {kind} {name}"
    for secret in secrets:
        if not re.search(f"secret (generic )?{secret} ", MANUAL):
            yield f"docs/operations/kubernetes.md does not say how to create the Secret {secret}"
    for obj in manifests.of("Secret"):
        yield f"{of_object(obj)} must not be in deploy/; operators create Secrets"
    if len({o["metadata"]["namespace"] for o in manifests.objects}) != 1:
        yield "not all objects are in one namespace"


def images(manifests):
    """Every image has a version, and all containers but Envoy use the node's image."""
    for container in manifests.containers:
        name, image = container["name"], container["image"]
        if not re.search(r"(:(?!latest$)[\w.-]+|@sha256:\w+)$", image):
            yield f"the image {image} of container {name} has no version, so Kubernetes would pull the latest"
        if name != "envoy" and image != manifests.broker["image"]:
            yield f"container {name} has the image {image}, the node has {manifests.broker['image']}"


def selectors(manifests):
    """Every selector selects the nodes."""
    for obj in manifests.objects:
        spec = obj.get("spec", {})
        for selector in (spec.get("selector"), spec.get("podSelector")):
            if selector is None:
                continue
            labels = selector if obj["kind"] == "Service" else selector["matchLabels"]
            if not labels.items() <= manifests.labels.items():
                yield f"{of_object(obj)} selects {labels}, the nodes are {manifests.labels}"
    affinity = manifests.pod.get("affinity", {}).get("podAntiAffinity", {})
    terms = affinity.get("requiredDuringSchedulingIgnoredDuringExecution", [])
    for term in terms + manifests.pod["topologySpreadConstraints"]:
        if term["labelSelector"]["matchLabels"] != manifests.labels:
            yield f"pods are kept apart by {term['labelSelector']}, the nodes are {manifests.labels}"


def ports(manifests):
    """Every port in a service, policy, monitor or probe belongs to a container."""
    known = manifests.ports
    asked = []
    for service in manifests.of("Service"):
        for port in service["spec"]["ports"]:
            asked.append((of_object(service), port["targetPort"]))
            number = known.get(port["targetPort"], port["targetPort"])
            if port["port"] != number:
                yield f"{of_object(service)} has port {port['port']} for {number}; use the same number"
    for policy in manifests.of("NetworkPolicy"):
        for rule in policy["spec"]["ingress"]:
            asked += [(of_object(policy), p["port"]) for p in rule["ports"]]
    for monitor in manifests.of("PodMonitor"):
        asked += [(of_object(monitor), e["port"]) for e in monitor["spec"]["podMetricsEndpoints"]]
    for container in manifests.containers:
        for name, probe in probes(container):
            action = probe.get("httpGet") or probe.get("tcpSocket")
            asked.append((f"{name} of {container['name']}", action["port"]))
    for who, port in asked:
        if port not in known and port not in known.values():
            yield f"{who} goes to port {port}, which no container has"
    if len(set(known.values())) != len(known):
        yield f"two containers have the same port: {known}"


def probes(container):
    return [(name, container[name]) for name in ("startupProbe", "readinessProbe", "livenessProbe") if name in container]


def paths(manifests):
    """The node serves every HTTP path in use, and only /healthz can cause a restart."""
    source = (ROOT / "broker-server/src/main/java/org/raftbroker/server/http/HttpFront.java").read_text()
    answered = re.findall(r'"(/[a-z]*)",\s*\(\) ->', source)
    asked = {name: probe["httpGet"]["path"] for name, probe in probes(manifests.broker)}
    wanted = {"startupProbe": "/healthz", "readinessProbe": "/readyz", "livenessProbe": "/healthz"}
    if asked != wanted:
        yield f"the probes use {asked}, not {wanted}"
    scraped = [e["path"] for m in manifests.of("PodMonitor") for e in m["spec"]["podMetricsEndpoints"]]
    for path in [*asked.values(), *scraped]:
        if path not in answered:
            yield f"nodes do not answer {path}, only {answered}"


def permissions(manifests):
    """The role is the same as in docs/operations/membership.md."""
    shown = [
        document
        for block in re.findall(r"```yaml\n(.*?)```", (ROOT / "docs" / "operations" / "membership.md").read_text(), re.DOTALL)
        for document in yaml.safe_load_all(block)
        if document.get("kind") == "Role"
    ]
    if len(shown) != 1:
        yield f"docs/operations/membership.md shows {len(shown)} roles"
        return
    role = manifests.one("Role")
    if (role["metadata"]["name"], role["rules"]) != (shown[0]["metadata"]["name"], shown[0]["rules"]):
        yield f"the role is {role['rules']}, docs/operations/membership.md has {shown[0]['rules']}"
    names = [name for rule in role["rules"] for name in rule.get("resourceNames", [])]
    if names != [manifests.stateful_set["metadata"]["name"]]:
        yield f"the role names the StatefulSets {names}"


def settings(manifests, server):
    """The node accepts its settings, in the initial pods and in pods added later, and they match the manifests."""
    stateful_set = manifests.stateful_set
    name, service = stateful_set["metadata"]["name"], stateful_set["spec"]["serviceName"]
    for ordinal in (0, FOUNDERS):
        pod = f"{name}-{ordinal}"
        found = server.settings(manifests, pod)
        if isinstance(found, str):
            yield f"refused in {pod}: {found}"
            continue
        for port in ("grpc", "raft", "http", "gossip"):
            number = found[f"listen.{port}"].rpartition(":")[2]
            addresses = {f"{pod}.{service}": found[f"node.{port}"]}
            addresses |= {f"{name}-{n}.{service}": found[f"cluster.members[{n}].{port}"] for n in range(FOUNDERS)}
            if int(number) != manifests.ports[port]:
                yield f"{pod} listens at {number} for {port}, the container has {manifests.ports[port]}"
            for host, address in addresses.items():
                if address != f"{host}:{number}":
                    yield f"the {port} address of {host} is {address}, but it listens at {number}"
        certificates = named("certificates", manifests.broker["volumeMounts"])["mountPath"]
        if found["security.certificates"] != certificates:
            yield f"security.certificates is {found['security.certificates']}, but the volume is at {certificates}"
        for uri in (uri for c in manifests.of("Certificate") for uri in c["spec"].get("uris", [])):
            if not re.fullmatch(rf"raftbroker://{found['cluster.name']}/(nodes/\*|proxies/envoy)", uri):
                yield f"a certificate has the URI {uri}, but cluster.name is {found['cluster.name']}"
        if found["membership.kubernetes.enabled"] != "true":
            yield f"membership.kubernetes is not enabled for {name}"
        if found["node.id"] != pod:
            yield f"node.id is {found['node.id']} in {pod}"
        key, _, value = found["membership.kubernetes.labelSelector"].partition("=")
        if manifests.labels.get(key) != value:
            yield f"membership.kubernetes searches for {key}={value}, but the pods have {manifests.labels}"
        mounts = [m["mountPath"] for m in manifests.broker["volumeMounts"] if m["name"] == "data"]
        if [str(Path(found["node.dataDir"]).parent)] != mounts:
            yield f"node.dataDir is {found['node.dataDir']}, but the volume is at {mounts}"
        pause = int(manifests.broker["lifecycle"]["preStop"]["exec"]["command"][1])
        least = pause + seconds(found["shutdown.timeout"]) + LAST_SECONDS
        if manifests.pod["terminationGracePeriodSeconds"] < least:
            yield f"a pod is killed after {manifests.pod['terminationGracePeriodSeconds']} s, but may need {least} s"
        if manifests.envoy is not None:
            yield from limits_of_envoy(manifests, found)


def seconds(text):
    number, unit = re.fullmatch(r"(\d+)(ms|s|m|h)", text).groups()
    return int(number) * {"ms": 0.001, "s": 1, "m": 60, "h": 3600}[unit]


def limits_of_envoy(manifests, found):
    """Envoy's limits match the node limits, both as a sidecar and as a front proxy."""
    listener = yaml.safe_load(envoy_files(manifests)["clients.yaml"])["resources"][0]
    port = listener["address"]["socket_address"]["port_value"]
    if port != manifests.ports["grpc-tls"]:
        yield f"Envoy listens at {port}, but its container has {manifests.ports['grpc-tls']}"
    calls = connections_of(listener)["http2_protocol_options"]["max_concurrent_streams"]
    allowed = int(found["limits.maxStreamsPerConnection"]) + CALLS_BESIDE_STREAMS
    if calls != allowed:
        yield f"Envoy allows {calls} calls on a connection, the node {allowed}"
    sidecar, front = (yaml.safe_load(file)["static_resources"] for file in bootstraps(manifests).values())
    nodes = addresses_of(named("nodes", sidecar["clusters"]))
    own_then_others = ("127.0.0.1", manifests.one("StatefulSet", "broker")["spec"]["serviceName"])
    if nodes != [{"address": host, "port_value": manifests.ports["grpc"]} for host in own_then_others]:
        yield f"Envoy sends clients to {nodes}"
    for address in addresses_of(named("nodes", front["clusters"])):
        if address["port_value"] != manifests.ports["grpc"]:
            yield f"Envoy in front of all sends clients to {address}"
    for bootstrap in (sidecar, front):
        windows = windows_to_nodes(bootstrap)
        streams = windows["max_concurrent_streams"]
        if streams > int(found["limits.maxStreamsPerConnection"]):
            yield f"Envoy puts {streams} streams on a connection, but the node accepts {found['limits.maxStreamsPerConnection']}"
        if streams * windows["initial_stream_window_size"] > windows["initial_connection_window_size"]:
            yield "slow subscribers can fill the window of a connection that they share with others"


def twins(manifests):
    """sidecar.yaml and front.yaml differ only in the addresses, TLS and health checks of the nodes."""
    sidecar, front = (yaml.safe_load(file) for file in bootstraps(manifests).values())
    for key in ("dynamic_resources", "admin", "overload_manager"):
        if sidecar[key] != front[key]:
            yield f"sidecar.yaml and front.yaml differ in {key}"
    sidecar, front = sidecar["static_resources"], front["static_resources"]
    if sidecar["listeners"] != front["listeners"]:
        yield "sidecar.yaml and front.yaml differ in listeners"
    of_sidecar, of_front = named("nodes", sidecar["clusters"]), named("nodes", front["clusters"])
    for key in ("circuit_breakers", "per_connection_buffer_limit_bytes"):
        if of_sidecar[key] != of_front[key]:
            yield f"sidecar.yaml and front.yaml differ in {key}"
    if windows_to_nodes(sidecar) != windows_to_nodes(front):
        yield "sidecar.yaml and front.yaml differ in http2_protocol_options"


def limited_methods(manifests):
    """Every limit is for an existing method, and all methods without their own limit count as other methods."""
    [limits] = yaml.safe_load(envoy_files(manifests)["limits.yaml"])["resources"]
    limits = limits["typed_config"]
    named_methods = {e["value"] for d in limits["descriptors"] for e in d["entries"] if e["key"] == "method"} - {"other"}
    contract = (ROOT / "proto" / "src" / "main" / "proto" / "broker.proto").read_text()
    methods = {f"/broker.Broker/{name}" for name in re.findall(r"^ +rpc (\w+)\(", contract, re.MULTILINE)}
    for unknown in sorted(named_methods - methods):
        yield f"limits.yaml has a limit for {unknown}, which is no method"
    for rule in limits["rate_limits"]:
        for match in (a["header_value_match"] for a in rule["actions"] if "header_value_match" in a):
            if match["descriptor_key"] == "method":
                [header] = match["headers"]
                regex = re.compile(header["string_match"]["safe_regex"]["regex"])
                counted = {method for method in methods if regex.fullmatch(method)}
                if counted != named_methods:
                    yield f"limits.yaml has limits for {sorted(named_methods)}, but counts all except {sorted(counted)} as others"


def connections_of(listener):
    [chain] = listener["filter_chains"]
    return named("envoy.filters.network.http_connection_manager", chain["filters"])["typed_config"]


def windows_to_nodes(static_resources):
    [options] = named("nodes", static_resources["clusters"])["typed_extension_protocol_options"].values()
    return options["explicit_http_config"]["http2_protocol_options"]


def addresses_of(cluster):
    """Returns the addresses, those with the highest priority first."""
    groups = sorted(cluster["load_assignment"]["endpoints"], key=lambda group: group.get("priority", 0))
    return [e["endpoint"]["address"]["socket_address"] for group in groups for e in group["lb_endpoints"]]


def named(name, things):
    return next(thing for thing in things if thing["name"] == name)


def envoy_files(manifests):
    """Returns the files in the directory that Envoy reads. Do not change them."""
    names = [s["configMap"]["name"] for s in named("envoy", manifests.pod["volumes"])["projected"]["sources"]]
    return {file: text for name in names for file, text in manifests.one("ConfigMap", name)["data"].items()}


def bootstraps(manifests):
    """Returns Envoy's sidecar and front proxy bootstrap files, by name."""
    return {"sidecar.yaml": envoy_files(manifests)["sidecar.yaml"], **manifests.front}


def envoy(manifests, program):
    """Envoy accepts the sidecar and front proxy configurations, and the files that it loads dynamically."""
    mounts = {m["name"]: m["mountPath"] for m in manifests.envoy["volumeMounts"]}
    if f"{mounts['envoy']}/sidecar.yaml" not in manifests.envoy["args"]:
        yield f"Envoy is started with {manifests.envoy['args']}, but its files are in {mounts['envoy']}"
    if "--reject-unknown-dynamic-fields" not in manifests.envoy["args"]:
        yield "Envoy is not started with --reject-unknown-dynamic-fields: it would ignore mistakes in its limits"
    files = envoy_files(manifests)
    for reader, read in (
        ("sidecar.yaml", f"path: {mounts['envoy']}/clients.yaml"),
        ("clients.yaml", f"path: {mounts['envoy']}/certificate.yaml"),
        ("clients.yaml", f"path: {mounts['envoy']}/client-certificates.yaml"),
        ("clients.yaml", f"path: {mounts['envoy']}/limits.yaml"),
        ("clients.yaml", f"path: {mounts['envoy']}/global-limits.yaml"),
        ("clients.yaml", f"proto_descriptor: {mounts['contract']}/{CONTRACT.name}"),
        ("proxy-certificate.yaml", f"filename: {mounts['proxy']}/tls.crt"),
        ("node-certificates.yaml", f"filename: {mounts['proxy']}/ca.crt"),
        ("certificate.yaml", f"filename: {mounts['tls']}/tls.crt"),
        ("certificate.yaml", f"filename: {mounts['tls']}/tls.key"),
    ):
        if files[reader].count(read) != 1:
            yield f"{reader} does not contain \"{read}\", the path in its pod"
    with tempfile.TemporaryDirectory() as directory:

        def here(text):
            text = text.replace(f"{mounts['contract']}/", f"{CONTRACT.parent}/").replace(mounts["tls"], directory).replace(mounts["proxy"], directory)
            return text.replace(f"{mounts['envoy']}/", f"{directory}/").replace(f"path: {mounts['envoy']}}}", f"path: {directory}}}")

        for name, text in files.items():
            Path(directory, name).write_text(here(text))
        for name, text in bootstraps(manifests).items():
            # Envoy validates the other files only when it runs. So put their content into one configuration here.
            whole = yaml.safe_load(here(text))
            del whole["dynamic_resources"]
            read = {
                file: yaml.safe_load(here(files[file]))["resources"]
                for file in ("clients.yaml", "certificate.yaml", "client-certificates.yaml", "limits.yaml", "global-limits.yaml")
            }
            for file, resources in read.items():
                if len(resources) != 1:
                    yield f"{file} has {len(resources)} resources, Envoy needs exactly one in each file"
            [listener], [certificate], [of_clients], *filters = read.values()
            yield from type_of(listener, "Listener")
            yield from type_of(certificate, "Secret")
            yield from type_of(of_clients, "Secret")
            whole["static_resources"]["listeners"].append(listener)
            whole["static_resources"]["secrets"] = [certificate, of_clients]
            http_filters = connections_of(listener)["http_filters"]
            for [resource] in filters:
                yield from type_of(resource, "TypedExtensionConfig")
                place = named(resource["name"], http_filters)
                allowed = place.pop("config_discovery")["type_urls"]
                place.update(resource)
                if resource["typed_config"]["@type"] not in allowed:
                    yield f"{resource['typed_config']['@type']} is not allowed as {resource['name']}"
            Path(directory, name).write_text(yaml.safe_dump(whole))
            answer = subprocess.run(
                [program, "--mode", "validate", "--log-level", "error", "--config-path", str(Path(directory, name))],
                capture_output=True,
                text=True,
                timeout=60,
            )
            if answer.returncode != 0:
                yield f"Envoy refuses {name}: {(answer.stderr or answer.stdout).strip()}"


def type_of(resource, kind):
    if not resource.pop("@type").endswith(f".{kind}"):
        yield f"{resource['name']} is no {kind}"


def rendered(*command, stdin=""):
    answer = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=60)
    # Treat warnings as errors: they are about features that will be removed.
    if answer.returncode != 0 or any("found symbolic link" not in line for line in answer.stderr.splitlines()):
        raise RuntimeError(answer.stdout[-2000:] + answer.stderr.strip())
    return answer.stdout


def chart(values):
    text = rendered("helm", "template", "broker", ROOT / "deploy/helm", "--namespace", "messages", "--values", "-", stdin=values)
    objects = [o for o in yaml.safe_load_all(text) if o]
    for obj in objects:
        obj["metadata"]["namespace"] = "messages"
    return Manifests(objects)


def overlay(kustomization):
    """Renders a user's overlay, located next to deploy."""
    with tempfile.TemporaryDirectory() as directory:
        shutil.copytree(ROOT / "deploy", Path(directory, "deploy"), ignore=shutil.ignore_patterns("target"))
        Path(directory, "mine").mkdir()
        Path(directory, "mine", "kustomization.yaml").write_text(kustomization)
        return Manifests(list(yaml.safe_load_all(rendered("kubectl", "kustomize", Path(directory, "mine")))))


def example(name):
    """Returns a file that docs/operations/kubernetes.md shows."""
    return re.search(f"<!-- test: {name} -->\n```yaml\n(.*?)```", MANUAL, re.DOTALL)[1]


def variants():
    """Returns functions that render the manifests, by name."""
    return {
        "the chart with the example's values": lambda: chart(example("helm file")),
        "the chart for production": lambda: chart(example("helm production file")),
        "the chart without Envoy": lambda: chart(
            "{envoy: {enabled: false}, oneMachine: true, external: {enabled: true, type: NodePort, sourceRanges: [10.0.0.0/8]}, settings: {shutdown: {timeout: 90s}}}"
        ),
        "the example overlay": lambda: overlay(example("kustomize file")),
        "an overlay in another namespace": lambda: overlay("{namespace: other, resources: [../deploy/kustomize/embedded]}"),
        "the overlay for production": lambda: overlay(example("kustomize production file")),
        "the overlay local with global limits": lambda: overlay(
            "{resources: [../deploy/kustomize/local], components: [../deploy/envoy-global-limits]}"
        ),
    }


def problems_of(*command):
    try:
        rendered(*command)
        return []
    except RuntimeError as e:
        return [str(e)]


def versions():
    """The chart has the project's version, which is also the default tag of the image."""
    project = re.search(r"<revision>(.*)</revision>", (ROOT / "pom.xml").read_text())[1]
    of_chart = yaml.safe_load((ROOT / "deploy/helm" / "Chart.yaml").read_text())
    for key in ("version", "appVersion"):
        if of_chart[key] != project:
            yield f"{key} is {of_chart[key]} in Chart.yaml, but pom.xml has {project}; run deploy/kustomize/render"


def wrong_values():
    """The chart rejects unknown values, and values that would prevent the cluster from starting."""
    for values in (
        "replica: 5",
        "replicas: 2",
        "settings: {cluster: {shards: 0}}",
        "settings: {node: {dataDir: /data}}",
        "envoy: {files: {limit.yaml: a}}",
        "storage: {size: 20}",
    ):
        try:
            chart(values)
            yield f"the chart accepts {values}"
        except RuntimeError as e:
            if "schema" not in str(e):
                yield str(e)


def least_privilege():
    """Backups run without the nodes' key, and external access needs a list of networks."""
    manifests = chart(example("backup file"))
    yield from schemas(manifests)
    for volume in manifests.one("CronJob", "broker-backup")["spec"]["jobTemplate"]["spec"]["template"]["spec"]["volumes"]:
        for source in volume.get("projected", {}).get("sources", [volume]):
            if "secret" in source and [item["key"] for item in source["secret"].get("items", [])] != ["ca.crt"]:
                yield f"the backup's volume {volume['name']} has more of a Secret than ca.crt"
    if "sourceRanges" not in str(problems_of("helm", "template", ROOT / "deploy/helm", "--kube-version=1.29.0", "--set=external.enabled=true")):
        yield "the chart accepts external.enabled without external.sourceRanges"


def breakages():
    """Returns deliberate errors. Each has a name, the check that must detect it, part of the expected message, and a
    function that injects it into manifests."""

    def config_map(name):
        return lambda m: m.one("ConfigMap", name)["data"]

    def replace(data, key, old, new):
        def edit(m):
            assert old in data(m)[key]
            data(m)[key] = data(m)[key].replace(old, new)

        return edit

    def config(m):
        return m.annotations

    variables = config_map("broker-settings")
    beside, limits = config_map("broker-envoy"), config_map("broker-envoy-limits")

    def front(m):
        return m.front

    def service(m, name):
        return m.one("Service", name)["spec"]

    def policy_port(m):
        return m.one("NetworkPolicy", "broker-peers")["spec"]["ingress"][0]["ports"][0]

    return [
        ("an unknown field", schemas, "imagePullPolcy", lambda m: m.broker.update(imagePullPolcy="Always")),
        ("a text instead of a number", schemas, "three", lambda m: m.stateful_set["spec"].update(replicas="three")),
        ("an unknown kind", schemas, "Rule", lambda m: m.one("Role").update(kind="Rule")),
        ("a Secret", references, "operators create", lambda m: m.one("ConfigMap", "broker-settings").update(kind="Secret")),
        ("a Secret that the manual does not mention", references, "other", lambda m: m.pod["volumes"].append(OTHER_SECRET)),
        ("a Service that does not exist", references, "no Service", lambda m: m.stateful_set["spec"].update(serviceName="a")),
        ("a mount without a volume", references, "no volume", lambda m: m.broker["volumeMounts"].append({"name": "other"})),
        ("an account of another namespace", references, "account", lambda m: m.one("RoleBinding")["subjects"][0].update(namespace="a")),
        ("an image without a tag", images, "no version", lambda m: m.envoy.update(image="example:5000/envoy")),
        ("containers of two versions", images, "the node has", lambda m: m.broker.update(image="raftbroker:other")),
        ("another selector", selectors, "selects", lambda m: service(m, "broker").update(selector={"a": "b"})),
        ("a Service for an unknown port", ports, "grcp", lambda m: service(m, "broker-peers")["ports"][0].update(targetPort="grcp")),
        ("a policy for an unknown port", ports, "port 1,", lambda m: policy_port(m).update(port=1)),
        ("a probe of an unknown path", paths, "/health,", lambda m: m.broker["startupProbe"]["httpGet"].update(path="/health")),
        ("restarts of nodes that are not ready", paths, "probes", lambda m: m.broker["livenessProbe"]["httpGet"].update(path="/readyz")),
        ("a role with more permissions", permissions, "delete", lambda m: m.one("Role")["rules"][0]["verbs"].append("delete")),
        ("an unknown setting", settings, "datadir", replace(config, SETTINGS, "dataDir:", "datadir:")),
        ("an unknown variable", settings, "DATDIR", lambda m: variables(m).update(BROKER_NODE_DATDIR="/a")),
        ("a port that no container has", settings, "9192", replace(config, SETTINGS, "0.0.0.0:9191", "0.0.0.0:9192")),
        ("a member by another name", settings, "refused", replace(config, SETTINGS, "broker-0.broker-peers", "other")),
        ("certificates of another cluster", settings, "URI", lambda m: variables(m).update(BROKER_CLUSTER_NAME="other")),
        ("an issuer that does not exist", references, "no Issuer", lambda m: m.objects.remove(m.one("Issuer", "broker-authority"))),
        ("too little time to stop", settings, "killed", lambda m: m.pod.update(terminationGracePeriodSeconds=30)),
        ("a sidecar for another port", settings, "9191", replace(beside, "sidecar.yaml", "value: 9091", "value: 9191")),
        ("a sidecar that finds no other node", settings, "peerz", replace(beside, "sidecar.yaml", "broker-peers", "broker-peerz")),
        ("an unknown field in sidecar.yaml", envoy, "retry_budge", replace(beside, "sidecar.yaml", "retry_budget", "retry_budge")),
        ("an unknown listener field", envoy, "idle_time", replace(beside, "clients.yaml", "stream_idle_timeout", "stream_idle_time")),
        ("an unknown field of a route", envoy, "retry_an", replace(beside, "clients.yaml", "retry_on", "retry_an")),
        ("an unknown field of the JSON filter", envoy, "auto_map", replace(beside, "clients.yaml", "auto_mapping", "auto_map")),
        ("a route to an unknown cluster", envoy, "nodez", replace(beside, "clients.yaml", "cluster: nodes", "cluster: nodez")),
        ("an unknown field of the certificate", envoy, "privat_key", replace(beside, "certificate.yaml", "private_key", "privat_key")),
        ("an Envoy that ignores mistakes", envoy, "would ignore", lambda m: m.envoy["args"].pop()),
        ("an unknown field of a limit", envoy, "max_token", replace(limits, "limits.yaml", "max_tokens", "max_token")),
        ("a limit of another kind", envoy, "Router", replace(limits, "limits.yaml", "local_ratelimit.v3.LocalRateLimit", "router.v3.Router")),
        ("a limit for an unknown method", limited_methods, "no method", replace(limits, "limits.yaml", "/Fetch}", "/Fecth}")),
        ("a method that counts twice", limited_methods, "others", replace(limits, "limits.yaml", "|Fetch)", ")")),
        ("an unknown field in front.yaml", envoy, "outlier", replace(front, "front.yaml", "outlier_detection", "outlier_detektion")),
        ("a front.yaml for another port", settings, "9191", replace(front, "front.yaml", "n2, port_value: 9091", "n2, port_value: 9191")),
        ("a front.yaml with other limits", twins, "circuit", replace(front, "front.yaml", "max_requests: 100000", "max_requests: 1000")),
    ]


OTHER_SECRET = {"name": "other", "secret": {"secretName": "other"}}


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--envoy")
    options.add_argument("--server", default=str(ROOT / "bin" / "broker-server"))
    options.add_argument("--self-check", action="store_true")
    options = options.parse_args()

    server = Server(options.server)
    checks = {
        schemas: (),
        references: (),
        images: (),
        selectors: (),
        ports: (),
        paths: (),
        permissions: (),
        settings: (server,),
        twins: (),
        limited_methods: (),
        envoy: (options.envoy,),
    }
    if subprocess.run([options.server, "--version"], capture_output=True).returncode != 0:
        del checks[settings]
        print("skipped: the check of the settings in deploy/ needs a built broker-server (mvn package)")
    if options.envoy is None:
        del checks[envoy]
        print("skipped: the check of deploy/envoy needs Envoy")
    elif not CONTRACT.exists():
        del checks[envoy]
        print("skipped: the check of deploy/envoy needs the compiled contract (mvn package)")
    of_envoy = {twins, limited_methods, envoy}
    failed = 0

    def report(what, problems):
        nonlocal failed
        if problems:
            failed += 1
            print(f"FAILED: {what}:")
            for problem in problems:
                print("  | " + problem.replace("\n", "\n  | "))
        else:
            print(f"passed: {what}")

    if not options.self_check:
        namespace = yaml.safe_load((ROOT / "deploy" / "namespace.yaml").read_text())
        report("deploy/namespace.yaml is valid", list(schemas(Manifests([namespace]))))
        report("Helm's lint accepts the chart", problems_of("helm", "lint", "--strict", ROOT / "deploy/helm"))
        report("the chart has the project's version", list(versions()))
        report("the chart refuses wrong values", list(wrong_values()))
        report("the chart grants no more access than needed", list(least_privilege()))
        report("deploy/kustomize is up to date", problems_of(ROOT / "deploy" / "kustomize" / "render", "--check"))
        for name, manifests_of in variants().items():
            problems = []
            try:
                manifests = manifests_of()
                for check, others in checks.items():
                    if check not in of_envoy or manifests.envoy is not None:
                        problems += check(manifests, *others)
            except (RuntimeError, LookupError) as e:
                problems.append(str(e))
            report(f"{name} is valid and consistent", problems)

    # Inject the errors into the overlay that enables all features.
    whole = overlay(example("kustomize production file"))
    broken = [breakage for breakage in breakages() if breakage[1] in checks]
    let_through = []
    for what, check, why, edit in broken:
        manifests = Manifests(copy.deepcopy(whole.objects))
        edit(manifests)
        problems = check(manifests, *checks[check])
        if not any(why in problem for problem in problems):
            let_through.append(f"{what}: {check.__name__} did not report \"{why}\"")
    report(f"each of {len(broken)} mistakes in the manifests is found", let_through)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
