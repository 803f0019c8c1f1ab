"""The chapters without the charts' pods: two clusters on one provider, and the conformance suite."""

import base64
import json
import socket
import socketserver
import subprocess
import threading
from pathlib import Path
from select import select

from faults import kill, start_provider
from tools import run, say, start, until

from cluster import Cluster, during, holds

CLUSTERS = "-n=bigfleet-system-clusters"


class Link(socketserver.ThreadingTCPServer):
    """Forwards connections to an API server. While it is cut, it drops all bytes."""

    daemon_threads = True

    def __init__(self, server: str) -> None:
        host, port = server.removeprefix("https://").split(":")
        self.target, self.is_cut = (host, int(port)), False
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


def commands(page: Path) -> list[str]:
    """The commands of a page that begin with a prompt."""
    lines = page.read_text().replace("\\\n", "").splitlines()
    return [line[2:].replace("REGISTRY", "registry.example") for line in lines if line.startswith("$ ")]


def add_context(prod: Cluster, dev: Cluster) -> Link:
    """Writes a kubeconfig with both clusters. Its context `dev` goes through the returned link."""
    both, other = (json.loads(Path(it.kubeconfig).read_text()) for it in [prod, dev])
    link = Link(other["clusters"][0]["cluster"]["server"])
    through = {"server": f"https://127.0.0.1:{link.server_address[1]}", "tls-server-name": link.target[0]}
    other["clusters"][0]["cluster"] |= through
    other["contexts"][0]["context"] = {"cluster": "dev", "user": "dev"}
    for kind in ["clusters", "users", "contexts"]:
        both[kind].append({**other[kind][0], "name": "dev"})
    Path("both.kubeconfig").write_text(json.dumps(both))
    return link


def start_operator(cluster: Cluster) -> subprocess.Popen[bytes]:
    cluster.kubectl("apply", "--server-side", "--force-conflicts", "-f", "deploy/helm/bigfleet-operator/files/crds")
    cluster.attempt("create", "namespace", "bigfleet-system")
    cluster.kubectl("apply", "-f", "deploy/rbac/operator-karpenter.yaml")
    flags = ["--shard-addr=127.0.0.1:7780", "--steering=false", "--pools=required", "--metrics-addr=0"]
    flags += [f"--cluster-id={cluster.id}", f"--kubeconfig={cluster.kubeconfig}", "--leader-elect=false"]
    return start(f"operator-{cluster.id}", "bigfleet", "operator", "--namespace=bigfleet-system", *flags)


def two_clusters(prod: Cluster, reference: Path) -> None:
    dev = Cluster("dev", 8092)
    dev.install_karpenter()
    link = add_context(prod, dev)
    until("the chart's namespace is gone", lambda: "-clusters" not in prod.kubectl("get", "namespaces"))
    prod.kubectl("create", "namespace", "bigfleet-system-clusters")
    Path("policy.yaml").write_text("{format: bigfleet.policy/v1, fleet: {limits: {machines: 5}}}")
    provider = start_provider(prod.kubeconfig, "--cluster-id=prod", "--clusters-namespace=bigfleet-system-clusters")
    shard = start("shard", "bigfleet", "shard", "--provider-addr=127.0.0.1:9000", "--policy-file=policy.yaml")
    operators = [start_operator(prod), start_operator(dev)]
    # The shortest lifetime, so that the token is renewed after five minutes.
    for command in commands(reference):
        run("env", "KUBECONFIG=both.kubeconfig", "bash", "-ec", command.replace("168h", "10m"))
    first = prod.get("secret", "dev", CLUSTERS)["data"]["kubeconfig"]
    for cluster in [prod, dev]:
        cluster.add_node_pool("shared")
    manifest = prod.migrate("take-over", "shared", "--manifests")
    for cluster in [prod, dev]:
        cluster.kubectl("apply", "--validate=false", "-f-", stdin=manifest)
    until(
        "one manifest serves both clusters",
        lambda: all(holds(it, "Held") for one in [prod, dev] for it in one.get("capacitypools") or [{}]),
    )
    dev.deploy("app", "shared", 2)
    dev.await_pods("app", 2)

    pods, link.is_cut = dev.running(), True
    doctor = "bigfleet ctl doctor --shard=127.0.0.1:7780"
    until(
        "doctor names the unreachable cluster", lambda: "cluster dev" in " ".join(subprocess.getoutput(doctor).split())
    )
    prod.deploy("app", "shared", 4)
    prod.await_pods("app", 3)
    prod.is_told("app", "the fleet policy")
    look = lambda: len(prod.claims("shared")) == 3 and dev.running() == pods
    during(60, "the machines of the unreachable cluster stay, and count against the limit", look)
    link.is_cut = False
    dev.scale("app", 1)
    prod.await_pods("app", 4)
    assert len(dev.claims()) == 1

    def stored() -> str:
        return str(prod.get("secret", "dev", CLUSTERS)["data"]["kubeconfig"])

    until("the token is renewed", lambda: stored() != first)
    Path("renewed.kubeconfig").write_bytes(base64.b64decode(stored()))
    assert "shared" in run("kubectl", "--kubeconfig=renewed.kubeconfig", "get", "nodepools")
    for cluster in [dev, prod]:
        cluster.kubectl("delete", "deployment", "app")
        cluster.await_claims("shared", 0)
    for process in [*operators, shard, provider]:
        kill(process)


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
