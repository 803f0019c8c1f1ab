"""Follows docs/rack.md. The rack's hosts are simulated Nodes, which its hook asks for in place of ipmitool and ssh."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from faults import SYSTEM
from guide import commands, follow
from tools import Json, from_yaml, run, say, until

from cluster import Cluster, during

PORT = 8200
TOOLS = f"""
ipmitool() {{ :; }}
ssh() {{ case $BIGFLEET_OPERATION in boot) curl -fsS --data-binary @- 127.0.0.1:{PORT} ;; esac; }}
"""
# All pods share one network here, and the Karpenter provider has the usual ports.
PORTS = "--set service.port=9001,metricsPort=9091"


def serve_hosts(prod: Cluster) -> ThreadingHTTPServer:
    class Host(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            spec = from_yaml(self.rfile.read(int(self.headers["content-length"])).decode())["spec"]
            [flag] = spec["kubelet"]["flags"]
            labels = dict(pair.split("=", 1) for pair in flag.removeprefix("--node-labels=").split(","))
            node = spec["hybrid"]["iamRolesAnywhere"]["nodeName"]
            prod.add_node(node, labels | {"kubernetes.io/arch": "amd64"}, "62")
            self.send_response(200)
            self.end_headers()

    server = ThreadingHTTPServer(("127.0.0.1", PORT), Host)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def rack(prod: Cluster) -> None:
    server, pods, claims = serve_hosts(prod), prod.running(), len(prod.claims())
    prod.add_volume("rack")
    Path("hook.sh").write_text(TOOLS + Path("deploy/examples/rack/hook.sh").read_text())
    prod.kubectl("create", "secret", "generic", "rack-access", SYSTEM, "--from-literal=IPMI_PASSWORD=none")
    provider, stack, pool = commands("rack.md")
    follow(provider.replace("deploy/examples/rack/hook.sh", "hook.sh") + f" {PORTS}")
    follow(f"{stack} --set shard.providers.rack.addr=rack.bigfleet-system.svc:9001")
    follow(pool)
    until("the pool is Ready", lambda: "True" in prod.kubectl("get", "capacitypool", "rack"))

    def places() -> list[bool]:
        return sorted(node.startswith("rack") for node in prod.running("burst").values())

    # Each host has room for 34 of these pods, and each cloud node for one.
    anywhere: Json = {"nodeSelector": {}}
    prod.deploy("burst", "web", 70, cpu="1800m", spec=anywhere)
    until("the rack is full, and the rest runs in the cloud", lambda: places() == [False] * 2 + [True] * 68)
    assert len(prod.claims()) == claims + 2, "cloud nodes were bought for pods that fit the rack"
    prod.scale("burst", 60)
    until("the cloud's nodes go first", lambda: places() == [True] * 60 and len(prod.claims()) == claims)
    during(10, "the other pods have stayed", lambda: pods.items() <= prod.running().items())
    prod.kubectl("delete", "deployment", "burst")
    idle = ["kubectl", "bigfleet", "machines", "--capacity=bare-metal", "--state=Idle", "--no-headers"]
    until("the rack's hosts are released", lambda: run(*idle).count("r740") == 2)
    prod.kubectl("delete", "nodes", "-l=bigfleet.lucy.sh/provider=rack")
    prod.kubectl("delete", "capacitypool", "rack")
    run("helm", "uninstall", "rack", SYSTEM)
    server.shutdown()
    say("ok    the rack is gone")
