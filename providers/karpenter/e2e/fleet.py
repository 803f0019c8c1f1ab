"""The chapters after the uninstallation: two clusters as in docs/several-clusters.md, and the conformance suite."""

import base64
import json
import os
import socket
import socketserver
import subprocess
import threading
import time
from pathlib import Path
from select import select

from faults import SYSTEM, doctor_says, kill, start_provider
from guide import commands, follow
from tools import run, say, start, until

from cluster import CAPACITY, TYPE, Cluster, during, holds, is_in, name

CURL_TIMEOUT = 28
# The commitment makes m1.large cheaper than c1.large.
POLICY = {
    "commitments": [
        {"name": "m1", "requirements": [is_in(TYPE, "m1.large")], "covers": {"machines": 3}, "dollarsPerHour": 0.2}
    ],
    "reservations": [{"name": "gpus", "machines": 4, "dollarsPerHour": 40}],
}


class Link(socketserver.ThreadingTCPServer):
    """Forwards connections to the shard. While it is cut, it drops all bytes."""

    daemon_threads = True

    def __init__(self) -> None:
        self.target, self.is_cut = ("127.0.0.1", 7780), False
        super().__init__(("127.0.0.1", 0), Forwarder)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Forwarder(socketserver.BaseRequestHandler):
    server: Link

    def handle(self) -> None:
        with socket.create_connection(self.server.target) as target:
            other = {self.request: target, target: self.request}
            try:
                while data := (source := select(list(other), [], [])[0][0]).recv(65536):
                    if not self.server.is_cut:
                        other[source].sendall(data)
            except ConnectionError:
                pass


def add_context(prod: Cluster, dev: Cluster) -> None:
    """Gives the commands of the guide the context `dev`."""
    both, other = (json.loads(Path(it.kubeconfig).read_text()) for it in [prod, dev])
    other["contexts"][0]["context"] = {"cluster": "dev", "user": "dev"}
    for kind in ["clusters", "users", "contexts"]:
        both[kind].append({**other[kind][0], "name": "dev"})
    Path("both.kubeconfig").write_text(json.dumps(both))
    os.environ["KUBECONFIG"] = str(Path("both.kubeconfig").resolve())


def close_to_first_cluster(dev: Cluster) -> None:
    """Drops all packets from the first cluster's pods to the API server of `dev`."""
    port = json.loads(Path(dev.kubeconfig).read_text())["clusters"][0]["cluster"]["server"].rsplit(":", 1)[1]
    group = os.environ["PODS_GROUP"]
    rule = f"type filter hook output priority 0; meta skgid {group} tcp dport {port} drop"
    run("nft", "-f-", stdin=f"table inet dev {{\nchain output {{\n{rule}\n}}\n}}\n")
    connect = f"curl --silent --max-time 2 127.0.0.1:{port}"
    assert subprocess.getstatusoutput(f"setpriv --regid={group} --clear-groups {connect}")[0] == CURL_TIMEOUT
    assert subprocess.getstatusoutput(connect)[0] == 0
    say("ok    dev's API server accepts no connection from the pods of prod")


def start_operator(dev: Cluster, link: Link) -> subprocess.Popen[bytes]:
    """Only the first cluster's pods run here, so this runs the chart's Deployment with its account and its files."""
    pod = dev.get("deployment", "bigfleet-operator", SYSTEM)["spec"]["template"]["spec"]
    for volume in pod["volumes"]:
        files = {}
        if "configMap" in volume:
            files = dev.get("configmap", volume["configMap"]["name"], SYSTEM)["data"]
        elif "secret" in volume:
            encoded = dev.get("secret", volume["secret"]["secretName"], SYSTEM)["data"]
            files = {key: base64.b64decode(value).decode() for key, value in encoded.items()}
        for key, text in files.items():
            Path("dev", volume["name"]).mkdir(exist_ok=True)
            Path("dev", volume["name"], key).write_text(text)
    config = json.loads(Path(dev.kubeconfig).read_text())
    config["users"][0]["user"] = {"token": dev.kubectl("create", "token", pod["serviceAccountName"], SYSTEM).strip()}
    Path("dev/operator.kubeconfig").write_text(json.dumps(config))
    args = [it.replace("/etc/bigfleet/", "dev/") for it in pod["containers"][0]["args"] if "POD_NAME" not in it]
    args += ["--kubeconfig=dev/operator.kubeconfig", "--namespace=bigfleet-system", "--metrics-addr=0"]
    args += ["--leader-elect=false", f"--shard-addr=127.0.0.1:{link.server_address[1]}"]
    return start("operator-dev", "bigfleet", *args)


def give_address(prod: Cluster) -> None:
    """Acts as the controller of load balancers."""
    status = json.dumps({"status": {"loadBalancer": {"ingress": [{"hostname": "localhost"}]}}})
    for service in (it for it in prod.get("services", SYSTEM) if it["spec"]["type"] == "LoadBalancer"):
        prod.kubectl("patch", "service", name(service), SYSTEM, "--subresource=status", "--type=merge", "-p", status)


def join(prod: Cluster, dev: Cluster, link: Link) -> subprocess.Popen[bytes]:
    """Installs with the values for production, and follows the guide."""
    for cluster in [prod, dev]:
        for number in [1, 2]:
            cluster.add_node(f"system-{number}", {}, "1")
            cluster.add_volume(f"shard-{number}")
        cluster.add_node_pool("shared")
        cluster.add_node_pool("gpus", capacity="reserved")
    Path("policy.json").write_text(json.dumps({"shard": {"policy": POLICY}}))
    install, take_over, *_ = commands("karpenter.md")
    follow(f"{install} -f deploy/helm/bigfleet-stack/values-production.yaml -f policy.json")
    follow(take_over)
    expose, add, take_over = commands("several-clusters.md")
    follow(expose)
    give_address(prod)
    follow(add)
    operator = start_operator(dev, link)
    until("dev has joined", lambda: '"dev"' in subprocess.getoutput("kubectl bigfleet sessions -ojson"))
    follow(take_over)
    assert all(holds(it, "Held") for it in dev.get("capacitypools"))
    return operator


def share_manifest(prod: Cluster, dev: Cluster) -> None:
    for cluster in [prod, dev]:
        cluster.add_node_pool("git")
    manifest = prod.migrate("take-over", "git", "--manifests")
    for cluster in [prod, dev]:
        cluster.kubectl("apply", "--validate=false", "-f-", stdin=manifest)
    until(
        "one manifest serves both clusters",
        lambda: all(
            any(name(it) == "git" and holds(it, "Held") for it in one.get("capacitypools")) for one in [prod, dev]
        ),
    )


def share(prod: Cluster, dev: Cluster) -> None:
    def bought(pool: str, key: str) -> list[str]:
        return sorted(it["metadata"]["labels"].get(key, "") for one in [prod, dev] for it in one.claims(pool))

    for cluster in [prod, dev]:
        cluster.deploy("app", "shared", 2)
    for cluster in [prod, dev]:
        cluster.await_pods("app", 2)
    assert bought("shared", TYPE) == ["c1.large", "m1.large", "m1.large", "m1.large"], bought("shared", TYPE)
    say("ok    both clusters together have used the commitment once")

    def have(*counts: int) -> bool:
        assert len(bought("gpus", CAPACITY)) <= 4, "the reservation is exceeded"
        return counts == tuple(len(it.running("training")) for it in [prod, dev])

    dev.deploy("training", "gpus", 5)
    until("dev has the four reserved hosts", lambda: have(0, 4))
    dev.is_told("training", "all 4 machines of the reservation gpus")
    pending = name(dev.get("pods", "-l=app=training", "--field-selector=status.phase=Pending")[0])
    answer = subprocess.getoutput(f"kubectl bigfleet explain pod/{pending} --context dev")
    assert "reservation gpus" in " ".join(answer.split()), answer
    assert "prod" not in run("kubectl", "bigfleet", "nodes", "--context=dev", "-ojson")
    prod.apply("scheduling.k8s.io/v1", "PriorityClass", "urgent", value=1_000_000_000)
    prod.deploy("training", "gpus", 4, spec={"priorityClassName": "urgent"})
    until("the reservation has gone to the higher priority", lambda: have(4, 0))

    def charged() -> float:
        rows = run("kubectl", "bigfleet", "workloads", "--cluster=prod").splitlines()
        return float(next(row for row in rows if "training" in row).split()[6])

    # By their requests, the pods use just over a quarter of their hosts.
    until("its workload is charged for it", lambda: charged() > 10)
    for cluster in [dev, prod]:
        cluster.kubectl("delete", "deployment", "training")


def two_clusters(prod: Cluster) -> None:
    dev, link = Cluster("dev", 8092), Link()
    dev.install_karpenter()
    add_context(prod, dev)
    close_to_first_cluster(dev)
    operator = join(prod, dev, link)
    share_manifest(prod, dev)
    share(prod, dev)

    pods, created, link.is_cut = dev.running("app"), (prod.decisions()[0], dev.decisions()[0]), True
    began = time.monotonic()
    for cluster in [prod, dev]:
        cluster.scale("app", 3)
    for cluster in [prod, dev]:
        cluster.await_pods("app", 3)
    assert (prod.decisions()[0], dev.decisions()[0]) == (created[0], created[1] + 1)
    say(f"ok    cut off, dev has got a node from its Karpenter after {time.monotonic() - began:.0f} s")
    doctor_says("dev")
    link.is_cut = False
    dev.await_adoption()
    look = lambda: pods.items() <= dev.running("app").items() and len(dev.claims("shared")) == 3
    during(30, "no pod is evicted, and no host is left over", look)

    for cluster in [dev, prod]:
        cluster.kubectl("delete", "deployment", "app")
        cluster.await_claims("", 0)
    kill(operator)
    for command in commands("karpenter.md")[2:]:
        follow(command)
    until("the provider's pod has ended", lambda: not run("ss", "-Hltn", "sport = 9000"))


def conformance(prod: Cluster) -> None:
    prod.add_node_pool("conformance")
    taken = {"annotations": {"bigfleet.lucy.sh/cluster-id": "*"}}
    prod.patch("nodepool", "conformance", {"metadata": taken, "spec": {"disruption": {"budgets": [{"nodes": "0"}]}}})
    provider = start_provider(prod.kubeconfig, "--cluster-id=conformance")
    until("the provider listens", lambda: run("ss", "-Hltn", "sport = 9000"))
    flags = ["--target=127.0.0.1:9000", "--profile=single-use", "--settle-timeout=5m"]
    assert start("conformance", "bigfleet", "conformance", *flags).wait() == 0, "see conformance.log"
    say("ok    it is certified")
    prod.await_claims("conformance", 0)
    kill(provider)
