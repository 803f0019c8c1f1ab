#!/usr/bin/env python3
"""Measures the provider and the shard with many clusters on the EC2 catalogue: size.py BIGFLEET PROVIDER [CLUSTERS].

Each cluster has a real operator, three NodePools without nodes on a mock API server, and Karpenter's metrics with the
price of every offering. All ports are on loopback.
"""

import csv
import json
import os
import random
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

Json = dict[str, Any]
CLUSTER_ID = "bigfleet.lucy.sh/cluster-id"
GROUP = "karpenter.k8s.aws"
POOLS = {"general": ["c", "m", "r"], "compute": ["c"], "gpu": ["g", "p"]}
ZONES = ["us-east-1a", "us-east-1b", "us-east-1c"]
PRICES = Path(__file__).resolve().parents[3] / "crates/catalogue/data/aws-us-east-1.csv"
# The provider reads each cluster's prices once in the measured time, and then rebuilds its node classes.
START_SECONDS = 120
IDLE_SECONDS = 300


def node_pool(name: str) -> Json:
    template = {
        "nodeClassRef": {"group": GROUP, "kind": "EC2NodeClass", "name": "default"},
        "requirements": [{"key": f"{GROUP}/instance-category", "operator": "In", "values": POOLS[name]}],
    }
    annotations = {CLUSTER_ID: "*", "karpenter.sh/nodepool-hash-version": "v3", "karpenter.sh/nodepool-hash": "1"}
    return {
        "apiVersion": "karpenter.sh/v1",
        "kind": "NodePool",
        "metadata": {"name": name, "uid": name, "resourceVersion": "1", "annotations": annotations},
        "spec": {"template": {"spec": template}, "disruption": {"budgets": [{"nodes": "0"}]}},
    }


def capacity_pool(cluster: str, name: str) -> Json:
    requirement = {"key": "bigfleet.lucy.sh/node-class", "operator": "In", "values": [f"{cluster}.{name}"]}
    return {
        "apiVersion": "bigfleet.lucy.sh/v1alpha1",
        "kind": "CapacityPool",
        "metadata": {"name": name, "uid": name, "resourceVersion": "1"},
        "spec": {"template": {"spec": {"requirements": [requirement]}}},
    }


def karpenter_metrics() -> str:
    """The sizes and prices of all types. In each answer, one spot price in a hundred is 5 % higher."""
    prefix, lines = "karpenter_cloudprovider_instance_type", []
    for row in csv.DictReader(line for line in PRICES.read_text().splitlines() if not line.startswith("#")):
        of_type = f'instance_type="{row["instance_type"]}"'
        lines.append(f"{prefix}_cpu_cores{{{of_type}}} {row['cpu']}")
        lines.append(f"{prefix}_memory_bytes{{{of_type}}} {int(row['memory'].removesuffix('Mi')) << 20}")
        for zone in ZONES:
            spot = float(row["spot_price"] or 0) * (1.05 if random.random() < 0.01 else 1)
            for capacity_type, price in ("on-demand", float(row["price"])), ("spot", spot):
                labels = f'{{capacity_type="{capacity_type}",{of_type},zone="{zone}"}}'
                lines.append(f"{prefix}_offering_price_estimate{labels} {price}")
                lines.append(f"{prefix}_offering_available{labels} {int(price > 0)}")
    return "\n".join(lines)


class Clusters(ThreadingHTTPServer):
    """The API servers of all clusters. The first part of a path is the cluster's id."""

    daemon_threads, request_queue_size = True, 1024

    def __init__(self, count: int) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.ids = [f"c{number}" for number in range(count)]
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)

    def kubeconfig(self, cluster: str) -> str:
        return json.dumps(
            {
                "current-context": "it",
                "clusters": [{"name": "it", "cluster": {"server": f"http://127.0.0.1:{self.server_port}/{cluster}"}}],
                "users": [{"name": "it", "user": {"token": "none"}}],
                "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
            }
        )

    def read(self, cluster: str, path: str) -> Json | None:
        subnets = [{"zone": zone} for zone in ZONES]
        objects: dict[str, Json] = {
            "version": dict.fromkeys(
                ["buildDate", "compiler", "gitCommit", "gitTreeState", "goVersion", "major", "minor", "platform"], ""
            )
            | {"gitVersion": "v1.35.0"},
            GROUP: {"preferredVersion": {"groupVersion": f"{GROUP}/v1"}},
            "default": {"metadata": {"name": "default"}, "status": {"subnets": subnets}},
            "kube-system": {"apiVersion": "v1", "kind": "Namespace", "metadata": {"uid": cluster}},
        }
        last = path.rsplit("/", 1)[-1]
        if last in objects or not last.endswith("s"):
            return objects.get(last)
        items = {
            "nodepools": lambda: [node_pool(name) for name in POOLS],
            "capacitypools": lambda: [capacity_pool(cluster, name) for name in POOLS],
        }
        return {"metadata": {"resourceVersion": "1"}, "items": items[last]() if last in items else []}


class Handler(BaseHTTPRequestHandler):
    server: Clusters

    def answer(self, body: Json | None) -> None:
        missing = {"kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}
        self.send(200 if body else 404, json.dumps(body or missing).encode())

    def send(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        path, _, query = self.path.partition("?")
        if path.endswith("/metrics"):
            return self.send(200, karpenter_metrics().encode())
        if "watch=true" not in query:
            return self.answer(self.server.read(path.split("/")[1], path))
        self.send_response(200)
        self.end_headers()
        self.rfile.read()

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.answer({"metadata": {}, **body} | ({"status": {"allowed": True}} if "reviews" in self.path else {}))

    do_PUT = do_PATCH = do_POST

    def log_message(self, format: str, *args: Any) -> None:
        pass


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def cpu_seconds(process: subprocess.Popen[bytes]) -> float:
    fields = Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def mebibytes(process: subprocess.Popen[bytes], field: str) -> int:
    lines = Path(f"/proc/{process.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(field)) // 1024


def await_metric(address: str, name: str, least: int) -> int:
    """Returns the sum of the metric's samples once it is `least` or more."""
    for _ in range(300):
        time.sleep(1)
        try:
            with urllib.request.urlopen(f"http://{address}/metrics") as response:
                samples = [line for line in response.read().decode().splitlines() if line.startswith(name)]
        except OSError:
            continue
        if (total := int(sum(float(line.split()[-1]) for line in samples))) >= least:
            return total
    sys.exit(f"{name} has not reached {least}; see the logs in {Path.cwd()}")


def measure(bigfleet: Path, executable: Path, count: int, processes: list[subprocess.Popen[bytes]]) -> None:
    clusters = Clusters(count)

    def start(name: str, *command: str | Path) -> subprocess.Popen[bytes]:
        Path(f"{name}.kubeconfig").write_text(clusters.kubeconfig(name))
        with open(f"{name}.log", "wb") as log:
            environment = {**os.environ, "KUBECONFIG": f"{name}.kubeconfig"}
            processes.append(subprocess.Popen(command, stdout=log, stderr=log, env=environment))
        return processes[-1]

    rpc, sessions, metrics = free_address(), free_address(), free_address()
    flags = ["--provider=karpenter", f"--addr={rpc}", "--metrics-addr=0"]
    provider = start("provider", executable, *flags)
    flags = [f"--provider-addr={rpc}", f"--listen={sessions}", f"--metrics-addr={metrics}", "--data-dir=data"]
    shard = start("shard", bigfleet, "shard", *flags)
    for cluster in clusters.ids:
        flags = [f"--shard-addr={sessions}", f"--cluster-id={cluster}", f"--kubeconfig={cluster}.kubeconfig"]
        flags += ["--pod-demand", "--pools=required", "--metrics-addr=0", "--leader-elect=false"]
        start(cluster, bigfleet, "operator", "--karpenter-service=kube-system/karpenter:8080", *flags)
    await_metric(metrics, "bigfleet_shard_active_sessions", count)
    time.sleep(START_SECONDS)
    programs = {"provider": provider, "shard": shard}
    before = {name: cpu_seconds(process) for name, process in programs.items()}
    time.sleep(IDLE_SECONDS)
    print(f"{count} clusters, {await_metric(metrics, 'bigfleet_shard_inventory_machines', 1)} slots")
    for name, process in programs.items():
        idle = 100 * (cpu_seconds(process) - before[name]) / IDLE_SECONDS
        peak = mebibytes(process, "VmHWM") - mebibytes(process, "RssFile")
        memory = f"{mebibytes(process, 'RssAnon')} MiB, at most {peak} MiB"
        print(f"{name}: {memory}; {before[name]:.1f} s of CPU to start, then {idle:.1f} % of a core")


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    paths = Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve()
    started: list[subprocess.Popen[bytes]] = []
    os.chdir(tempfile.mkdtemp(prefix="bigfleet-size-"))
    try:
        measure(*paths, int(sys.argv[3]) if sys.argv[3:] else 50, started)
    finally:
        for one in started:
            one.kill()
