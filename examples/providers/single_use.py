"""A back end for `bigfleet provider exec --single-use`. Each host is a file in the folder that the argument names."""

import json
import sys
import time
from pathlib import Path
from typing import Any

Json = dict[str, Any]


def save(folder: Path, host: Json) -> Json:
    # Renamed into place, because `hosts` may run at the same time.
    new = folder / f"{host['id']}.new"
    new.write_text(json.dumps(host))
    new.rename(new.with_suffix(".json"))
    return {}


def answer(folder: Path, request: Json) -> Json:
    operation = request["operation"]
    if operation == "catalogue":
        offering = {
            "instance_type": "small",
            "zone": "zone-a",
            "capacity_type": "on-demand",
            "price_per_hour": 0.1,
            "resources": {"cpu": "2", "memory": "8Gi"},
        }
        return {"node_classes": [{"name": "workers", "max_machines": 100, "offerings": [offering]}]}
    if operation == "hosts":
        return {"hosts": [json.loads(file.read_text()) for file in folder.glob("*.json")], "can_watch": True}
    if operation == "watch":
        # A real back end waits on the platform's queue of events. The deadline ends a killed provider's process.
        deadline = time.monotonic() + 20
        while not (notices := list(folder.glob("*.interrupted"))) and time.monotonic() < deadline:
            time.sleep(0.2)
        for notice in notices:
            notice.unlink()
        return {"interrupted": [notice.stem for notice in notices]}
    if operation == "launch":
        if (folder / "sold-out").exists():
            return {"refused": {"reason": "sold out", "instance_types": [request["instance_type"]]}}
        # A real back end passes blob_base64 as user data, and reports "starting" until the Node is Ready.
        return save(folder, {"id": request["operation_id"], "state": "ready", "tags": request["tags"]})
    if operation == "terminate":
        return save(folder, {**request["host"], "state": "terminated"})
    return {"error": f"unknown operation {operation}"}


if __name__ == "__main__":
    hosts = Path(sys.argv[1])
    hosts.mkdir(parents=True, exist_ok=True)
    json.dump(answer(hosts, json.load(sys.stdin)), sys.stdout)
