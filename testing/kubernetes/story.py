"""Operator scenarios that use the commands in docs/operations/kubernetes.md. "run" executes them against a Kubernetes
cluster."""

import json
import os
import re
import socket
import ssl
import subprocess
import sys
import textwrap
import time
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
HUB = os.environ["HUB"]
LOGS = Path(os.environ["LOGS"])
WORK = Path(os.environ["STATE"]) / "operator"

# Maximum time for a message to be acknowledged, delivered or processed.
PAUSE_SECONDS = 10
# The same limit for an idle stream whose machine has lost power. Only gRPC's keepalive detects that, after 13 s at the
# earliest.
SILENT_STREAM_SECONDS = 20
# Timeout for a command or a wait.
TIMEOUT_SECONDS = 420
# How long a pod must be scaled away before the nodes try to remove its member.
GONE_AFTER_SECONDS = 60

ARCHIVE_BACKLOG = r"(?m)^broker_archive_backlog_messages\S* [1-9]"

# The blocks of the page that follow a comment <!-- test: NAME -->.
PAGE = dict(re.findall(r"<!-- test: (.+?) -->\n```\w+\n(.*?)```", (ROOT / "docs/operations/kubernetes.md").read_text(), re.DOTALL))


class Failure(Exception):
    pass


def require(condition, problem):
    if not condition:
        raise Failure(problem)


def shell(script, stdin="", **variables):
    """Runs a script in the operator's directory, and returns its output."""
    done = subprocess.run(
        ["timeout", str(TIMEOUT_SECONDS), "bash", "-euo", "pipefail", "-c", script],
        input=stdin,
        cwd=WORK,
        env=os.environ | variables,
        capture_output=True,
        text=True,
    )
    with open(LOGS / "commands.log", "a") as log:
        log.write(f"{time.strftime('%T')} $ {script.strip()}\n{done.stdout[:3000]}{done.stderr}\n")
    require(done.returncode == 0, f"{script.strip()}\nended with {done.returncode}: {done.stdout[-3000:]}{done.stderr}")
    return done.stdout


def page(name, **variables):
    return shell(PAGE[name], **variables)


def wait_until(what, condition):
    """Polls a condition and returns its first truthy result. Command failures are tolerated while polling."""
    end, problem = time.monotonic() + TIMEOUT_SECONDS, ""
    while time.monotonic() < end:
        try:
            if result := condition():
                return result
        except (Failure, OSError) as e:
            problem = f": {e}"
        time.sleep(2)  # each attempt starts programs, which compete with the nodes for CPU
    raise Failure(f"gave up waiting until {what}{problem}")


def get(what):
    return json.loads(shell(f"kubectl -n raftbroker get {what} -o json"))


def pods():
    return {pod["metadata"]["name"]: pod for pod in get("pods -l app.kubernetes.io/name=raftbroker")["items"]}


def containers():
    """Returns the container IDs of all nodes, which change with every restart."""
    states = (pod["status"] for pod in pods().values())
    return {c["containerID"] for state in states for c in state["containerStatuses"] + state["initContainerStatuses"]}


def brokerctl(arguments):
    return shell(f"kubectl -n raftbroker exec broker-0 -- brokerctl {arguments}")


def await_nodes(count):
    """Waits until the cluster has this many ready nodes and no problems, and returns its description."""

    def ready():
        found = pods().values()
        conditions = (c for pod in found for c in pod["status"].get("conditions", []) if "deletionTimestamp" not in pod["metadata"])
        return len(found) == count == sum(c["type"] == "Ready" and c["status"] == "True" for c in conditions)

    wait_until(f"{count} pods are ready", ready)
    return wait_until("the cluster has no problems", lambda: brokerctl("cluster --check"))


def replicas_of_members():
    """Returns how many shards each member leads or follows."""
    rows = (re.fullmatch(r"(broker-\d) .* (\d+) +(\d+) +\d+ +\d+", line.strip()) for line in brokerctl("cluster").splitlines())
    return {row[1]: int(row[2]) + int(row[3]) for row in rows if row}


def has_zones_of_machines():
    """Returns whether every member has its machine's zone label. Each machine is its own zone."""
    zones = json.loads(brokerctl("--output json cluster"))["zones"]
    found = {member: zone["name"] for zone in zones for member in zone["members"]}
    return found == {name: f"zone-{pod['spec']['nodeName']}" for name, pod in pods().items()}


def busiest_node():
    """Returns the pod to which most clients of the application are connected, and its machine."""

    def clients(pod):
        established = r":20FB \w+:\w+ 01 "  # at port 8443
        return len(re.findall(established, shell(f"kubectl -n raftbroker exec {pod} -c broker -- cat /proc/net/tcp")))

    found = pods()
    pod = max(found, key=clients)
    return pod, found[pod]["spec"]["nodeName"]


def served_certificates():
    """Returns the certificates that each node and each Envoy present to a new connection."""
    trust = ssl.create_default_context(cafile=WORK / "ca.crt")
    trust.set_alpn_protocols(["h2"])

    def served(pod, port):
        with trust.wrap_socket(socket.create_connection((pod["status"]["podIP"], port), 10), server_hostname="localhost") as connection:
            return connection.getpeercert(binary_form=True)

    return {served(pod, port) for pod in pods().values() for port in (9091, 8443)}


def await_renewal(renew):
    before, running = served_certificates(), containers()
    renew()
    wait_until("all nodes and Envoys have new certificates", lambda: not served_certificates() & before)
    require(containers() == running, "a container has restarted")


class Installation:
    """The operator's file, and the tool that applies it."""

    def __init__(self, tool):
        self.tool = tool
        self.file = WORK / {"helm": "mine.yaml", "kustomize": "mine/kustomization.yaml"}[tool]

    def apply(self, text):
        self.file.parent.mkdir(exist_ok=True)
        self.file.write_text(text)
        page(f"{self.tool} apply")

    def scale(self, count):
        self.apply(re.sub(r"(replicas|count): \d", rf"\1: {count}", self.file.read_text()))
        await_nodes(count)


def start_pod(name, container):
    """Starts a pod of the namespace shop, on the machine without nodes."""
    container |= {"name": name, "volumeMounts": [{"name": "broker", "mountPath": "/broker"}]}
    shell(
        f"kubectl -n shop apply -f - && kubectl -n shop wait --for condition=Ready pod/{name} --timeout 2m",
        f"apiVersion: v1\nkind: Pod\nmetadata: {{name: {name}}}\nspec:\n  nodeName: m6\n  restartPolicy: Never\n"
        f"  terminationGracePeriodSeconds: 1\n  containers: [{json.dumps(container)}]\n  volumes:\n  -\n{textwrap.indent(PAGE['volume'], '    ')}",
    )


def start_application():
    shell("kubectl create namespace shop")
    page("admit")
    start_pod("application", {"image": "localhost/application:1", "args": ["application", "broker.raftbroker.svc.cluster.local:8443"]})
    wait_until("the application has published", lambda: report()["published"] > 100)


def report():
    """Returns the application's observations since the last call."""
    address = shell("kubectl -n shop get pod application -o jsonpath='{.status.podIP}'")
    with urllib.request.urlopen(f"http://{address}:8080", timeout=TIMEOUT_SECONDS) as answer:
        noticed = json.load(answer)
    require(not noticed["problems"], "\n".join((noticed["problems"] or [])[:10]))
    return noticed


def install(installation):
    page("namespace")
    page("certificates")
    installation.apply(PAGE[f"{installation.tool} file"])
    require("hello" in page("try"), "the message was not fetched")
    wait_until("every member has its machine's zone", has_zones_of_machines)
    if installation.tool == "helm":
        shell("helm -n raftbroker test broker --logs")
    start_application()
    page("key")
    require("hello" in page("forward"), "the message was not fetched through the forwarded port")


def serf(installation):
    """Installs a cluster with Serf sidecars, restarts it, and adds a node. Runs first, or after another installation."""
    if installation.tool != "helm":
        return

    def await_agents(count):
        def advertised(pod):
            members = json.loads(shell(f"kubectl -n raftbroker exec {pod} -c serf -- serf members -status alive -format json"))["members"]
            return sorted(member["tags"].get("id", "") for member in members)

        await_nodes(count)
        wait_until("every agent lists every node", lambda: all(advertised(pod) == sorted(pods()) for pod in pods()))

    shell("kubectl delete namespace shop raftbroker --ignore-not-found")
    page("namespace")
    page("certificates")
    page("serf secret")
    installation.apply(PAGE["helm file"] + PAGE["serf setting"])
    await_agents(3)
    require("encrypted = true" in shell("kubectl -n raftbroker exec broker-0 -c serf -- serf info"), "gossip is not encrypted")
    start_application()
    restart(installation)
    await_agents(3)
    installation.scale(4)
    await_agents(4)


def restart(_):
    running = containers()
    page("restart")
    await_nodes(3)
    require(not containers() & running, "a container has not restarted")
    for pod in pods():
        log = shell(f"kubectl -n raftbroker logs {pod} -c broker; kubectl -n raftbroker logs {pod} -c envoy")
        require(" ERROR " not in log and "\tat " not in log, f"the log of {pod} has errors or stack traces")
        require('"grpc_status":"OK"' not in log, f"the Envoy of {pod} logs successful calls")


def drain(_):
    _, machine = busiest_node()
    page("drain", machine=machine)
    shell(f"kubectl uncordon {machine}")
    await_nodes(3)


def crash_loop(_):
    pod, machine = busiest_node()

    def node():
        return pods()[pod]["status"]["containerStatuses"][0]

    for crashes in range(node()["restartCount"], node()["restartCount"] + 3):
        running = wait_until("the node runs", lambda: (now := node())["restartCount"] == crashes and "running" in now["state"] and now)
        shell(f"machine run {machine} ctr --namespace k8s.io tasks kill --signal KILL {running['containerID'].split('//')[1]}")
    wait_until("Kubernetes has restarted the node", lambda: node()["restartCount"] > crashes)
    await_nodes(3)


def lost_volume(_):
    pod, machine = busiest_node()
    volume = get(f"persistentvolumeclaim data-{pod}")["spec"]["volumeName"]
    shell("rm -rf " + get(f"persistentvolume {volume}")["spec"]["local"]["path"] + "/* || true")  # the node still creates files
    page("replace volume", pod=pod)
    await_nodes(3)
    require(get(f"persistentvolumeclaim data-{pod}")["spec"]["volumeName"] != volume, f"{pod} still has its volume on {machine}")


def grow_and_shrink(installation):
    installation.scale(5)
    wait_until("each node has one or two of the nine replicas", lambda: sorted(replicas_of_members().values()) == [1, 2, 2, 2, 2])
    for count in (4, 3):
        page("remove", pod=f"broker-{count}")
        installation.scale(count)
        page("delete volume", pod=f"broker-{count}")
    require(": 3 members" in await_nodes(3), "removed nodes still count as members")
    require(list(replicas_of_members().values()) == [3, 3, 3], "a node lacks a replica")


def held_scale_down(installation):
    """Scales from three pods to two and back, which must not delete a replica."""

    def problems():
        return brokerctl("cluster --check 2>&1 && exit 9 || test $? = 1")  # requires exit code 1

    def volume():
        return get("persistentvolumeclaim data-broker-2")["metadata"]["uid"]

    def replica_changes(pod):
        log = shell(f"kubectl -n raftbroker logs {pod} -c broker")
        return re.findall("replicas removed|replica deleted|adding a new replica on this node", log)

    await_nodes(3)
    old_volume = volume()
    old_changes = {pod: replica_changes(pod) for pod in ("broker-0", "broker-1")}

    if installation.tool == "helm":
        # The chart's schema rejects two pods. After "kubectl scale", Helm's server-side apply would report a conflict.
        shell(PAGE["helm apply"].splitlines()[0] + " --set replicas=2 --skip-schema-validation")
    else:
        shell("kubectl -n raftbroker scale statefulset broker --replicas 2")
    wait_until("broker-2 is gone", lambda: "broker-2" not in pods())
    removal_due = time.monotonic() + GONE_AFTER_SECONDS
    wait_until("under-replication is reported", lambda: "UNDER_REPLICATED" in problems())
    wait_until("the removal is held", lambda: time.monotonic() > removal_due and "would leave" in problems())

    require("UNDER_REPLICATED" in problems(), "under-replication is no longer reported")
    cluster = json.loads(brokerctl("--output json cluster"))
    states = {member["id"]: member.get("membership") for member in cluster["members"]}
    require(states.get("broker-2") == "ACTIVE", f"broker-2 is not an active member: {states}")
    require(all("broker-2" in shard["wanted"] for shard in cluster["shards"]), "a placement lacks broker-2")

    page(f"{installation.tool} apply")
    require("no problems" in await_nodes(3), "the cluster still has problems")
    require(volume() == old_volume, "broker-2 has a new volume")
    for pod in pods():
        require(replica_changes(pod) == old_changes.get(pod, []), f"{pod} has removed or added a replica")


def renewal(_):
    await_renewal(lambda: page("certificates"))


def full_load(_):
    running = containers()
    start_pod("load", {"image": pods()["broker-0"]["spec"]["containers"][0]["image"], "command": ["sleep", "infinity"]})
    brokerctl("permissions grant kubernetes.kubernetes.io.namespace:shop fetch,administer '>'")
    bench = "kubectl -n shop exec load -- brokerctl --server broker.raftbroker:8443 --tls-ca /broker/ca.crt --token-file /broker/token bench"
    for load in ("publish --body 256 --subjects 1000 --clients 3", "publish --body 65536 --subjects 10 --clients 3", "fanout"):
        shell(f"{bench} {load} --warm-up 0s --duration 20s")
    shell("kubectl -n shop delete pod load")
    require(containers() == running, "a container has restarted; was it out of memory?")
    for pod in pods():
        limit, status = shell(f"kubectl -n raftbroker exec {pod} -- cat /sys/fs/cgroup/memory/memory.limit_in_bytes /proc/1/status").split("\n", 1)
        require(int(limit) == 768 << 20, f"{pod} has a limit of {limit} bytes")
        peak = int(re.search(r"VmHWM:\s*(\d+) kB", status)[1]) >> 10
        print(f"  | {pod} has used at most {peak} of 768 MiB")


def lost_machine(_):
    pod, machine = busiest_node()
    shell(f"machine cut-power {machine}")
    shell(f"kubectl wait --for condition=Ready=Unknown node/{machine} --timeout 3m")
    page("replace machine", pod=pod, machine=machine)
    await_nodes(3)
    require(pods()[pod]["spec"]["nodeName"] != machine, f"{pod} is still on {machine}")


def reinstall(installation):
    """The reinstalled cluster keeps its messages. The application cannot publish during the reinstall, so a new
    instance is started."""
    shell("kubectl delete namespace shop")
    page(f"{installation.tool} uninstall")
    wait_until("the pods are gone", lambda: not pods())
    installation.apply(installation.file.read_text())
    await_nodes(3)
    require(brokerctl("fetch greetings 1").strip() == "hello", "the first message is lost")


def bad_update(installation):
    """A pod that restarts while a bad update is stalled still gets its old files. Runs after reinstall."""
    good = installation.file.read_text()
    mistakes = {
        "helm": "  shutdown: {timeot: 30s}\nenvoy: {files: {certificate.yaml: mistake}}\n",
        "kustomize": "      - BROKER_SHUTDOWN_TIMEOT=30s\n",
    }
    installation.file.write_text(good + mistakes[installation.tool])
    shell(PAGE[f"{installation.tool} apply"].splitlines()[0])  # the second line would wait for ever
    wait_until("the node names the mistake", lambda: "timeot" in shell("kubectl -n raftbroker logs broker-2").lower())
    if installation.tool == "helm":
        require(shell("kubectl -n raftbroker exec broker-2 -c envoy -- cat /etc/envoy/certificate.yaml") == "mistake", "Envoy has its own file")

    shell("kubectl -n raftbroker delete pod broker-0")

    wait_until("broker-0 is ready again", lambda: shell("kubectl -n raftbroker wait --for condition=Ready pod/broker-0"))
    installation.apply(good)
    await_nodes(3)


def start_s3():
    """Starts SeaweedFS beside the control plane, and writes the variables for its bucket to s3.env."""
    if (WORK / "s3.env").exists():
        return
    credentials = "AWS_ACCESS_KEY_ID=broker AWS_SECRET_ACCESS_KEY=only-for-tests"
    options = f"-dir=$STATE/s3 -ip={HUB} -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=20 -s3"
    shell(f"mkdir $STATE/s3 && ({credentials} setsid weed server {options} >$LOGS/s3.log 2>&1 &)")
    wait_until("the bucket exists", lambda: shell(f"curl --fail -X PUT --data yes http://{HUB}:8888/buckets/acme-backups/ready"))
    shell(f"printf '%s\\n' {credentials} AWS_ENDPOINT_URL=http://{HUB}:8333 >s3.env")


def backup_and_restore(installation):
    """The CronJob makes a backup, and a Deployment follows the log. Then all volumes are lost. Runs after reinstall."""
    if installation.tool != "helm":
        return
    before = installation.file.read_text()
    start_s3()
    page("backup secret")
    installation.apply(before + PAGE["backup file"])
    shell("kubectl -n raftbroker create job first --from cronjob/broker-backup")
    shell("kubectl -n raftbroker wait job/first --for condition=Complete --timeout 4m")
    shell("kubectl -n raftbroker create job verified --from cronjob/broker-backup-verify")
    shell("kubectl -n raftbroker wait job/verified --for condition=Complete --timeout 4m")
    installation.apply(before + PAGE["backup file"] + "  follow: true\n")
    follower = "kubectl -n raftbroker exec deployment/broker-backup -- brokerctl --output json backup list s3://acme-backups/broker"
    wait_until("the follower has made a backup", lambda: len(shell(follower).splitlines()) == 2)
    followed = brokerctl("publish greetings followed").strip()
    published = time.strftime("%FT%T.999Z", time.gmtime())
    wait_until("the log is stored", lambda: json.loads(shell(follower).splitlines()[-1])["until"] > published)

    page("helm uninstall")
    shell("kubectl -n raftbroker delete persistentvolumeclaim/data-broker-{0,1,2}")
    installation.apply(before + PAGE["restore setting"])
    await_nodes(3)
    require(brokerctl(f"fetch greetings {followed}").strip() == "followed", "the last message is lost")
    require(10**8 < int(brokerctl("publish greetings again")) < 2**31, "IDs have not skipped ahead within int32")
    installation.apply(before)
    await_nodes(3)


def grow(installation):
    """Scales from three pods to six, with a split. Installs a new cluster with one shard, because three shards fill six
    pods without a split."""
    shell("kubectl delete namespace raftbroker shop --ignore-not-found")
    page("namespace")
    page("certificates")
    file = re.sub(r"(shards: |SHARDS=)\d+", r"\g<1>1", PAGE[f"{installation.tool} file"])
    # The pods share machines, because only five are schedulable, and four after lost_machine.
    installation.apply({"helm": file + "oneMachine: true\n", "kustomize": file.replace("/embedded", "/local")}[installation.tool])
    start_application()

    installation.scale(6)
    wait_until("the three new nodes call for a split", lambda: brokerctl("cluster").count("brokerctl cluster split") == 3)
    running = containers()
    page("split")

    require(list(replicas_of_members().values()) == [1] * 6, "a node lacks a replica")
    require(containers() == running, "a container has restarted")
    page("split")  # changes nothing
    shell("kubectl -n raftbroker delete pod broker-5")  # its setting still says one shard
    require(": 6 members, 2 shards" in await_nodes(6), "the cluster does not have two shards")


def start_databases():
    """Starts Cassandra and PostgreSQL beside the control plane, and gives them the Services that the page names."""
    java = f"java -cp '{ROOT}/testing/servers/target/classes:{ROOT}/testing/servers/target/lib/*' org.raftbroker.localservers.Launcher"
    shell(f"{java} start-postgres $STATE/postgres 5432 && {java} start-cassandra $STATE/cassandra 9042 7000")
    shell("kubectl create namespace databases && sysctl --write net.ipv4.conf.hub.route_localnet=1")
    for name, port in (("cassandra", 9042), ("postgres", 5432)):
        # They accept connections only from and to 127.0.0.1.
        shell(f"iptables -t nat -A PREROUTING -p tcp -d {HUB} --dport {port} -j DNAT --to-destination 127.0.0.1")
        shell(f"iptables -t nat -A INPUT -p tcp --dport {port} -j SNAT --to-source 127.0.0.1")
        shell(
            "kubectl -n databases apply -f -",
            f"apiVersion: v1\nkind: Service\nmetadata: {{name: {name}}}\nspec: {{ports: [{{port: {port}}}]}}\n---\n"
            f"apiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\naddressType: IPv4\nendpoints: [{{addresses: [{HUB}]}}]\n"
            f"metadata: {{name: {name}, labels: {{kubernetes.io/service-name: {name}}}}}\nports: [{{name: '', port: {port}}}]\n",
        )


def metrics(pod):
    """Returns a node's metrics, with the credentials that the PodMonitor names."""
    secret = "kubectl -n raftbroker get secret broker-metrics -o 'jsonpath={.data.token}' | base64 --decode"
    address = f"localhost:9391:{pod['status']['podIP']}"
    return shell(f'curl --fail --cacert ca.crt --resolve {address} -H "Authorization: Bearer $({secret})" https://localhost:9391/metrics')


def production(installation):
    shell("kubectl delete namespace raftbroker shop --ignore-not-found")
    start_databases()
    page("namespace")
    page("passwords", password="raftbroker")
    # This Cassandra has one node.
    shell("""kubectl -n raftbroker patch secret broker-secrets --patch '{"stringData": {"BROKER_CASSANDRA_REPLICATIONFACTOR": "1"}}'""")
    installation.apply(PAGE[f"{installation.tool} production file"])
    start_application()
    page("monitoring")
    page("key")
    port = get("service broker-external")["spec"]["ports"][0]["nodePort"]
    outside = f"--connect-to broker:8443:{pods()['broker-0']['status']['hostIP']}:{port} https://broker:8443/broker.Broker/Fetch"
    shell(f"""curl --fail --cacert ca.crt -H "Authorization: Bearer $(<me.token)" --json '{{"subject": "orders.0", "id": 1}}' {outside}""")
    backlog = re.search(r"(\w+)\{namespace=", PAGE["keda"])[1]
    require(any(re.search(backlog + r'\{group="billing",shard=', metrics(pod)) for pod in pods().values()), f"no node has {backlog}")
    # From now on, the application's new clients read the first messages from Cassandra.
    wait_until("messages are archived", lambda: re.search(r"^broker_archived_index\S* [1-9]\d\d", metrics(pods()["broker-0"]), re.MULTILINE))


def cert_manager_renewal(_):
    # A changed request makes cert-manager reissue immediately, as it does before expiry.
    patch = """kubectl -n raftbroker patch certificate broker-nodes broker-proxy --type merge --patch '{"spec": {"duration": "2000h"}}'"""
    await_renewal(lambda: shell(patch))


def recover_from_databases(installation):
    """Deletes all broker volumes, and restores the cluster from Cassandra and PostgreSQL. Runs after production."""
    before = installation.file.read_text()
    shell("kubectl delete namespace shop")
    pending = brokerctl("publish orders.0 pending").strip()
    first = brokerctl("fetch orders.0 1")
    wait_until("the archive backlog is empty", lambda: not any(re.search(ARCHIVE_BACKLOG, metrics(pod)) for pod in pods().values()))

    page(f"{installation.tool} uninstall")
    shell("kubectl -n raftbroker delete persistentvolumeclaim/data-broker-{0,1,2}")
    installation.apply(before + PAGE[f"{installation.tool} database restore"])
    await_nodes(3)
    installation.apply(before)
    await_nodes(3)

    require(brokerctl("fetch orders.0 1") == first, "the first message has changed")
    require(brokerctl(f"fetch orders.0 {pending}").strip() == "pending", "the last message is lost")
    require(10**8 < int(brokerctl("publish orders.0 again")) < 2**31, "IDs have not skipped ahead within int32")
    metrics(pods()["broker-0"])  # requires the restored API key and its permission
    brokerctl("groups resume billing")
    consume = "kubectl -n raftbroker exec broker-0 -- timeout 30 brokerctl consume billing || true"
    require(re.search(r"(?s)pending.*again", shell(consume)), "the group has not resumed")


def upgrade_and_rollback(installation):
    """Upgrades, rolls back, upgrades again and finalizes. Installs a new cluster with the image and the manifests of
    the previous release."""
    previous = shell(f"{ROOT}/testing/previous-release --tarball").strip()

    def use_manifests(sources):
        shell(f"rm -r deploy && cp -r {sources}/deploy .")

    def old_nodes():
        return await_nodes(3).split().count(old_version)

    def upgrade():
        use_manifests(ROOT)
        page(f"{installation.tool} apply")
        require(old_nodes() == 0, "a node has the old version")
        if next_level > level:
            wait_until("the cluster offers a rollback", lambda: "rollback possible until" in brokerctl("cluster"))

    shell("kubectl delete namespace raftbroker shop --ignore-not-found")
    page("namespace")
    page("certificates")
    use_manifests(previous)
    old_version = shell("sed -n 's/^appVersion: //p' deploy/helm/Chart.yaml").strip()
    installation.apply(PAGE[f"{installation.tool} file"])
    start_application()
    level = json.loads(brokerctl("--output json cluster"))["upgrade"]["targetLevel"]
    guide = (ROOT / "docs/operations/upgrade.md").read_text()
    next_level = int(re.findall(r"(?m)^\| [\d.]+ \| (\d+) \|", guide)[-1])  # the last row of the feature level table

    upgrade()
    use_manifests(previous)
    page("helm rollback" if installation.tool == "helm" else "kustomize apply")
    require(old_nodes() == 3, "a node has the new version")
    upgrade()
    page("finalize")
    require(f"feature level {next_level}" in await_nodes(3), "the cluster lacks the documented feature level")


def gitops(installation):
    """Applies a rendered parent chart, with an arbitrary user and backups, over the previous release's rendered chart.
    Then expands the volumes. Installs a new cluster."""
    if installation.tool != "helm":
        return
    shell("kubectl delete namespace shop raftbroker --ignore-not-found && mkdir shop")
    page("namespace")
    page("certificates")
    start_s3()
    page("backup secret")
    backup = PAGE["backup file"].replace("/broker", "/gitops")
    template = "helm template broker --namespace raftbroker --skip-tests"
    previous = shell(f"{ROOT}/testing/previous-release --tarball").strip()
    shell(f"{template} {previous}/deploy/helm --values - | kubectl -n raftbroker apply -f -", backup)
    await_nodes(3)
    start_application()

    def apply(values):
        (WORK / "shop/Chart.yaml").write_text(PAGE["parent chart"])
        (WORK / "shop/values.yaml").write_text(PAGE["parent values"] + textwrap.indent(values, "  "))
        page("parent apply")
        await_nodes(3)
        shell(f"{template} shop | kubectl -n raftbroker diff -f -")

    apply(backup)
    require(shell("kubectl -n raftbroker exec broker-0 -- id -u").strip() == "1000680000", "the node has its default user")
    shell("kubectl -n raftbroker create job first --from cronjob/broker-backup")
    shell("kubectl -n raftbroker wait jobs --all --for condition=Complete --timeout 5m")

    running = containers()
    shell("""kubectl patch $(kubectl get storageclass -o name) --patch '{"allowVolumeExpansion": true}'""")
    page("expand")
    apply(backup + "storage: {size: 40Gi}\n")
    require(get("persistentvolumeclaim data-broker-2")["spec"]["resources"]["requests"]["storage"] == "40Gi", "a claim has its old size")
    require(containers() == running, "a container has restarted")


STEPS = [install, restart, drain, crash_loop, lost_volume, held_scale_down, grow_and_shrink, renewal, full_load, lost_machine]
STEPS += [reinstall, backup_and_restore, bad_update, grow, production, cert_manager_renewal, restart, recover_from_databases]
STEPS += [upgrade_and_rollback, serf, gitops]


def main(tool, *names):
    by_name = {step.__name__: step for step in STEPS}
    if not set(names) <= set(by_name):
        sys.exit(f"the steps are {', '.join(by_name)}; begin with install, gitops, grow, production, serf or upgrade_and_rollback")
    WORK.mkdir(exist_ok=True)
    shell(f"cp -r {ROOT}/deploy .")
    installation = Installation(tool)
    steps = [by_name[name] for name in names] or STEPS
    failures = 0
    for step in steps:
        began = time.monotonic()
        try:
            step(installation)
            noticed = None if step in (reinstall, backup_and_restore, bad_update, recover_from_databases) else report()
        except Failure as e:
            print(f"FAILED: {tool} {step.__name__}\n{textwrap.indent(str(e), '  | ')}\n  | the logs are in {LOGS}")
            return 1
        summary, too_slow = f"{tool} {step.__name__}, {time.monotonic() - began:.0f} s", False
        if noticed:
            of_streams = SILENT_STREAM_SECONDS if step is lost_machine else PAUSE_SECONDS
            too_slow = noticed["publish"] > PAUSE_SECONDS or max(noticed["delivery"], noticed["work"]) > of_streams
            summary += ": {published} messages, longest publish {publish:.1f} s, delivery {delivery:.1f} s, work {work:.1f} s".format(**noticed)
        failures += too_slow
        print(f"{'FAILED' if too_slow else 'passed'}: {summary}", flush=True)
    print(f"{len(steps) - failures} passed, {failures} failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
