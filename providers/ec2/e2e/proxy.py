"""An endpoint in front of moto that adds what moto lacks, as AWS documents it: permissions, client tokens, paging,
throttling, eventual consistency, boot time, the limits of user data and tags, stock-outs and quotas."""

import base64
import json
import os
import random
import re
import threading
import time
import traceback
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlencode
from xml.etree.ElementTree import tostring
from xml.sax.saxutils import escape

import account
from account import ACCOUNT, REGION, Account, Params, text

ENDPOINT = "http://127.0.0.1:4566"
# EC2 may return fewer items than were asked for.
PAGE = 100
TYPES_IN_A_PAGE = 10
SHUTDOWN_SECONDS = 2
LISTS = {
    "DescribeInstanceTypes": "instanceTypeSet",
    "DescribeInstanceTypeOfferings": "instanceTypeOfferingSet",
    "DescribeSpotPriceHistory": "spotPriceHistorySet",
}
Response = tuple[int, bytes]


class AwsError(Exception):
    def __init__(self, status: int, code: str, message: str) -> None:
        self.status, self.code, self.message = status, code, message


@dataclass
class Instance:
    id: str
    request: Params
    zone: str
    # moto's description, without the state.
    xml: str
    listed: float
    booted: float
    ended: float | None = None

    @property
    def tags(self) -> Params:
        return tags_of(self.request)

    @property
    def is_spot(self) -> bool:
        return is_spot(self.request)

    def state(self) -> str:
        if self.ended is None:
            return "running" if time.monotonic() > self.booted else "pending"
        return "terminated" if time.monotonic() > self.ended + SHUTDOWN_SECONDS else "shutting-down"


def is_spot(request: Params) -> bool:
    return request.get("InstanceMarketOptions.MarketType") == "spot"


def tags_of(request: Params) -> Params:
    keys = [key for key in request if key.startswith("TagSpecification.") and key.endswith(".Key")]
    return {request[key]: request[key.removesuffix("Key") + "Value"] for key in keys}


def arn(resource: str) -> str:
    return f"arn:aws:ec2:{REGION}:{'' if resource.startswith('image/') else ACCOUNT}:{resource}"


def page(request: Params, name: str, entries: list[str], most: int) -> Response:
    first = int(request.get("NextToken", "0"))
    end = first + min(most, int(request.get("MaxResults", most)))
    more = f"<nextToken>{end}</nextToken>" if end < len(entries) else ""
    root = f"{request['Action']}Response"
    return 200, f"<{root}><{name}>{''.join(entries[first:end])}</{name}>{more}</{root}>".encode()


class Cloud:
    """A caller's dummy access key is the name of the stack whose policy applies to it."""

    def __init__(self) -> None:
        self.account = Account()
        self.instances: dict[str, Instance] = {}
        # Each request's caller and action.
        self.calls: list[tuple[str, str]] = []
        # The instances that each caller has asked to terminate, allowed or not.
        self.terminations: set[tuple[str, str]] = set()
        self.errors = Counter[str]()
        self.messages: list[str] = []

        self.boot_seconds = 1.0
        # A new instance is missing from listings for up to this long.
        self.lag_seconds = 2.0
        # The share of launches whose first response is lost.
        self.lost_share = 0.0
        self.is_throttled = True
        # This many further requests find the bucket emptied by others in the account.
        self.crowded_out = 0
        self.denied: set[str] = set()
        self.sold_out: set[str] = set()
        self.spot_vcpu_quota = 10_000

        self._bucket = (5.0, time.monotonic())
        self._tokens: dict[str, tuple[Params, Response]] = {}
        self._lists: dict[str, list[str]] = {}
        # moto takes one change at a time.
        self._changing = threading.Lock()
        self._launching: list[float] = []
        Server(("127.0.0.1", 4566), self).start()

    def live(self) -> list[Instance]:
        return [it for it in list(self.instances.values()) if it.state() != "terminated"]

    def authorize(self, caller: str, action: str, resource: str, context: Params) -> None:
        if action in self.denied or not account.allows(caller, action, resource, context):
            message = f"User: {caller} is not authorized to perform: {action} on resource: {resource}"
            raise AwsError(403, "UnauthorizedOperation", f"{message}. Encoded authorization failure message: x")

    def sqs(self, caller: str, target: str, body: bytes) -> Response:
        action, request = "sqs:" + target.split(".")[1].removesuffix("Batch"), json.loads(body)
        self.calls.append((caller, action))
        queue = request.get("QueueName") or request["QueueUrl"].split("/")[-1]
        try:
            self.authorize(caller, action, account.queue_arn(queue), {})
        except AwsError as error:
            return 403, json.dumps({"__type": "AccessDenied", "message": error.message}).encode()
        status, response = account.send("sqs", body, target)
        if action == "sqs:ReceiveMessage" and status == 200:
            self.messages += [it["Body"] for it in json.loads(response).get("Messages", [])]
        return status, response

    def ec2(self, caller: str, request: Params) -> Response | None:
        """Returns None if the response is lost."""
        action = request["Action"]
        self.calls.append((caller, f"ec2:{action}"))
        try:
            if action == "RunInstances":
                return self.run_instances(caller, request)
            if action == "TerminateInstances":
                return self.terminate_instances(caller, request)
            self.authorize(caller, f"ec2:{action}", "*", {})
            if action == "DescribeInstances":
                return self.describe_instances(request)
            if action in LISTS:
                return page(request, LISTS[action], self.catalogue(request), TYPES_IN_A_PAGE)
            return account.send("ec2", urlencode(request).encode())
        except AwsError as error:
            self.errors[error.code] += 1
            detail = f"<Code>{error.code}</Code><Message>{escape(error.message)}</Message>"
            return error.status, f"<Response><Errors><Error>{detail}</Error></Errors></Response>".encode()

    def catalogue(self, request: Params) -> list[str]:
        """moto is slow, and these lists never change."""
        whole = {key: value for key, value in request.items() if key not in ["MaxResults", "NextToken", "StartTime"]}
        if (key := urlencode(whole)) not in self._lists:
            entries = account.ec2(request["Action"], whole).findall(f"{LISTS[request['Action']]}/item")
            for entry in entries:
                # moto has one price for all types.
                if (price := entry.find("spotPrice")) is not None:
                    price.text = str(0.015 * account.size(text(entry, "instanceType"))[0])
            self._lists[key] = [tostring(entry, "unicode") for entry in entries]
        return self._lists[key]

    def describe_instances(self, request: Params) -> Response:
        """Uses moto's descriptions of the launches, because moto needs many seconds to list hundreds."""
        now = time.monotonic()
        # However slow moto is, the lag stays within its limit.
        while any(began < now - self.lag_seconds for began in list(self._launching)):
            time.sleep(0.05)
        key, value = request["Filter.1.Name"].removeprefix("tag:"), request["Filter.1.Value.1"]
        found = [it for it in list(self.instances.values()) if it.listed <= now and it.tags.get(key) == value]
        described = (f"{it.xml}<instanceState><name>{it.state()}</name></instanceState>" for it in found)
        entries = [f"<item><instancesSet><item>{it}</item></instancesSet></item>" for it in described]
        return page(request, "reservationSet", entries, PAGE)

    def throttle(self) -> None:
        """The default bucket of RunInstances holds 5 requests, and gains 2 a second."""
        (tokens, then), now = self._bucket, time.monotonic()
        tokens = min(5, tokens + 2 * (now - then))
        if self.crowded_out or (self.is_throttled and tokens < 1):
            self.crowded_out = max(0, self.crowded_out - 1)
            raise AwsError(503, "RequestLimitExceeded", "Request limit exceeded.")
        self._bucket = (max(0, tokens - 1), now)

    def run_instances(self, caller: str, request: Params) -> Response | None:
        self.throttle()
        template, tags = request["LaunchTemplate.LaunchTemplateId"], tags_of(request)
        context = {f"aws:RequestTag/{key}": value for key, value in tags.items()}
        used = ["instance", "image", "launch-template", "subnet", "security-group", "network-interface", "volume"]
        for kind in used + ["spot-instances-request"] * is_spot(request):
            self.authorize(caller, "ec2:RunInstances", arn(f"{kind}/*"), context)
        self.authorize(caller, "ec2:CreateTags", arn("instance/*"), {"ec2:CreateAction": "RunInstances"})
        role = self.account.roles[template]
        self.authorize(caller, "iam:PassRole", role, {"iam:PassedToService": "ec2.amazonaws.com"})
        if len(base64.b64decode(request["UserData"])) > 16384:
            raise AwsError(400, "InvalidParameterValue", "User data is limited to 16384 bytes")
        if len(tags) > 50 or max(map(len, tags.values())) > 256 or len(request["ClientToken"]) > 64:
            raise AwsError(400, "InvalidParameterValue", "A tag or the client token exceeds its limit")
        if request.get("DryRun") == "true":
            return account.send("ec2", urlencode(request).encode())
        is_first = request["ClientToken"] not in self._tokens
        response = self.launch(request)
        if is_first and random.random() < self.lost_share:
            self.errors["lost"] += 1
            return None
        return response

    def launch(self, request: Params) -> Response:
        self._launching.append(began := time.monotonic())
        try:
            with self._changing:
                if (token := request["ClientToken"]) not in self._tokens:
                    self._tokens[token] = request, self.start_instance(request, began)
                if self._tokens[token][0] != request:
                    raise AwsError(400, "IdempotentParameterMismatch", "The token was used with other parameters")
                return self._tokens[token][1]
        finally:
            self._launching.remove(began)

    def start_instance(self, request: Params, began: float) -> Response:
        if request["InstanceType"] in self.sold_out:
            raise AwsError(500, "InsufficientInstanceCapacity", "We currently do not have sufficient capacity.")
        if is_spot(request):
            spot = [request, *(it.request for it in self.live() if it.is_spot)]
            if sum(account.size(it["InstanceType"])[0] for it in spot) > self.spot_vcpu_quota:
                raise AwsError(400, "MaxSpotInstanceCountExceeded", "Max spot instance count exceeded")
        reservation = account.ec2("RunInstances", request)
        (item,) = reservation.findall("instancesSet/item")
        xml = "".join(tostring(field, "unicode") for field in item if field.tag != "instanceState")
        listed, booted = began + random.uniform(0, self.lag_seconds), time.monotonic() + self.boot_seconds
        instance = Instance(text(item, "instanceId"), request, text(item, "availabilityZone"), xml, listed, booted)
        self.instances[instance.id] = instance
        return 200, tostring(reservation)

    def terminate_instances(self, caller: str, request: Params) -> Response:
        instance = self.instances[request["InstanceId.1"]]
        self.terminations.add((caller, instance.id))
        context = {f"aws:ResourceTag/{key}": value for key, value in instance.tags.items()}
        self.authorize(caller, "ec2:TerminateInstances", arn(f"instance/{instance.id}"), context)
        if request.get("DryRun") == "true":
            return account.send("ec2", urlencode(request).encode())
        return self.end(instance)

    def end(self, instance: Instance) -> Response:
        instance.ended = instance.ended or time.monotonic()
        with self._changing:
            return 200, tostring(account.ec2("TerminateInstances", {"InstanceId.1": instance.id}))


class Server(ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, address: tuple[str, int], cloud: Cloud) -> None:
        super().__init__(address, Handler)
        self.cloud = cloud

    def start(self) -> None:
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_: object) -> None:
        """The provider would retry, and so hide a defect of the proxy."""
        traceback.print_exc()
        os._exit(1)


class Handler(BaseHTTPRequestHandler):
    server: Server
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        # The story kills providers.
        with suppress(ConnectionError):
            super().handle()

    def do_POST(self) -> None:
        length = int(self.headers["Content-Length"])
        body, caller = self.rfile.read(length), re.findall("Credential=(.*?)/", self.headers["Authorization"])[0]
        response: Response | None = None
        if len(body) == length and (target := self.headers["X-Amz-Target"]):
            response = self.server.cloud.sqs(caller, target, body)
        elif len(body) == length:
            response = self.server.cloud.ec2(caller, dict(parse_qsl(body.decode(), keep_blank_values=True)))
        if response is None:
            self.close_connection = True
            return
        self.send_response(response[0])
        self.send_header("Content-Length", str(len(response[1])))
        self.end_headers()
        self.wfile.write(response[1])

    def log_message(self, *_: object) -> None:
        """`Cloud.calls` is the log."""
