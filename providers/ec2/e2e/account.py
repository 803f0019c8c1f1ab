"""The AWS account in moto: its network, launch templates, and the resources of cloudformation.yaml."""

import base64
import json
import re
import urllib.error
import urllib.request
from fnmatch import fnmatchcase
from functools import cache
from typing import Any
from urllib.parse import urlencode
from xml.etree.ElementTree import Element, fromstring

from tools import PROGRAMS, PROVIDER, Json, from_yaml, start, until

MOTO = "http://127.0.0.1:5000"
REGION = "us-east-1"
ACCOUNT = "123456789012"
NODE_ROLE = f"arn:aws:iam::{ACCOUNT}:role/eks-nodes"
SCRIPT = "#!/bin/sh\necho from the launch template\n"
Params = dict[str, str]


def send(service: str, body: bytes, target: str = "") -> tuple[int, bytes]:
    """Sends a request to moto, which takes the service from the credentials and checks no signature."""
    headers = {"Authorization": f"AWS4-HMAC-SHA256 Credential=dummy/20260101/{REGION}/{service}/aws4_request"}
    if target:
        headers |= {"X-Amz-Target": target, "Content-Type": "application/x-amz-json-1.0"}
    try:
        with urllib.request.urlopen(urllib.request.Request(MOTO, body, headers)) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


def parse(body: bytes) -> Element:
    return fromstring(re.sub(rb' xmlns="[^"]*"', b"", body))


def ec2(action: str, params: Params) -> Element:
    status, body = send("ec2", urlencode({"Version": "2016-11-15", **params, "Action": action}).encode())
    assert status == 200, (action, body)
    return parse(body)


def call(service: str, target: str, request: Json) -> Any:
    status, body = send(service, json.dumps(request).encode(), target)
    assert status == 200, (target, body)
    return json.loads(body)


def text(element: Element, path: str) -> str:
    found = element.findtext(f".//{path}")
    assert found is not None, path
    return found


@cache
def size(instance_type: str) -> tuple[int, int]:
    """The vCPUs and the MiB of memory."""
    info = ec2("DescribeInstanceTypes", {"InstanceType.1": instance_type})
    return int(text(info, "defaultVCpus")), int(text(info, "memoryInfo/sizeInMiB"))


def emit(kind: str, detail: Json) -> None:
    """Publishes an event of EC2, which moto does not do by itself."""
    entry = {"Source": "aws.ec2", "DetailType": kind, "Detail": json.dumps(detail)}
    call("events", "AWSEvents.PutEvents", {"Entries": [entry]})


@cache
def resources(stack: str) -> Any:
    """The resources of cloudformation.yaml, with its functions evaluated."""
    pseudo = {"StackName": stack, "Region": REGION, "AccountId": ACCOUNT, "Partition": "aws"}
    values = {f"AWS::{key}": value for key, value in (pseudo | {"URLSuffix": "amazonaws.com"}).items()}

    def evaluate(node: Any) -> Any:
        match node:
            case {"Ref": "NodeRoles"}:
                return [NODE_ROLE]
            case {"Ref": str(name)} if name in values:
                return values[name]
            case {"Fn::Sub": str(pattern)}:
                return re.sub(r"\$\{(.*?)\}", lambda found: values[found[1]], pattern)
            case {"Fn::GetAtt": ["Queue", "Arn"]}:
                return queue_arn(stack)
            case dict():
                return {key: evaluate(value) for key, value in node.items()}
            case list():
                return [evaluate(value) for value in node]
        return node

    document = from_yaml("apiVersion: v1\nkind: Stack\n" + (PROVIDER / "cloudformation.yaml").read_text())
    return {name: evaluate(resource["Properties"]) for name, resource in document["Resources"].items()}


def queue_arn(name: str) -> str:
    return f"arn:aws:sqs:{REGION}:{ACCOUNT}:{name}"


def statements(stack: str) -> list[Json]:
    return list(resources(stack)["Role"]["Policies"][0]["PolicyDocument"]["Statement"])


def allows(stack: str, action: str, resource: str, context: Params) -> bool:
    """Evaluates the stack's policy, which only allows, and whose only condition is StringEquals."""
    context = context | {"aws:RequestedRegion": REGION}
    return any(
        action in it["Action"]
        and any(fnmatchcase(resource, pattern) for pattern in it["Resource"])
        and (it["Condition"]["StringEquals"] if "Condition" in it else {}).items() <= context.items()
        for it in statements(stack)
    )


def deploy(stack: str) -> None:
    """Creates the stack's queue and rule. The proxy applies its policy."""
    queue, rule = resources(stack)["Queue"], resources(stack)["Rule"]
    call("sqs", "AmazonSQS.CreateQueue", {"QueueName": queue["QueueName"]})
    call("events", "AWSEvents.PutRule", {"Name": stack, "EventPattern": json.dumps(rule["EventPattern"])})
    call("events", "AWSEvents.PutTargets", {"Rule": stack, "Targets": rule["Targets"]})


class Account:
    def __init__(self) -> None:
        python = PROGRAMS / "moto/bin/python"
        start(
            "moto",
            "env",
            "AWS_EC2_METADATA_DISABLED=true",
            python,
            "-m",
            "moto.server",
            "--host=127.0.0.1",
            "--port=5000",
        )
        until("moto answers", lambda: send("ec2", b"Action=DescribeRegions")[0] == 200)
        vpc = {"VpcId": text(ec2("CreateVpc", {"CidrBlock": "10.1.0.0/16"}), "vpcId")}
        zones = [{"CidrBlock": f"10.1.{16 * n}.0/20", "AvailabilityZone": REGION + it} for n, it in enumerate("ab")]
        self.subnets = [text(ec2("CreateSubnet", vpc | zone), "subnetId") for zone in zones]
        self.group = text(ec2("CreateSecurityGroup", vpc | {"GroupName": "nodes", "GroupDescription": "-"}), "groupId")
        linux = {"Filter.1.Name": "name", "Filter.1.Value.1": "al2023-ami-2*x86_64"}
        self.image = text(ec2("DescribeImages", linux), "imageId")
        # The role of each launch template's instance profile, by the template's id.
        self.roles: Params = {}

    def add_template(self, name: str, user_data: str = SCRIPT, role: str = NODE_ROLE, interface: bool = False) -> None:
        data = {
            "ImageId": self.image,
            "IamInstanceProfile.Name": role.split("/")[-1],
            "UserData": base64.b64encode(user_data.encode()).decode(),
            "TagSpecification.1.ResourceType": "instance",
            "TagSpecification.1.Tag.1.Key": "team",
            "TagSpecification.1.Tag.1.Value": "web",
            "NetworkInterface.1.SecurityGroupId.1" if interface else "SecurityGroupId.1": self.group,
        }
        params = {"LaunchTemplateName": name} | {f"LaunchTemplateData.{key}": value for key, value in data.items()}
        self.roles[text(ec2("CreateLaunchTemplate", params), "launchTemplateId")] = role


def running_instances() -> set[str]:
    """Asks moto itself, not the proxy."""
    params = {"Filter.1.Name": "instance-state-name", "Filter.1.Value.1": "running", "MaxResults": "1000"}
    return {text(it, "instanceId") for it in ec2("DescribeInstances", params).findall(".//instancesSet/item")}
