"""The interface of a release, as far as scripts and monitoring can depend on it.

fixtures/VERSION/interface.json has two parts, which record.py takes from the release's programs:

    accepted   command lines and configurations that the programs accept, and from 0.7.0 on the chart's values
    facts      for each probe of a running cluster, the exit codes, JSON keys, metrics, HTTP routes and
               API versions that it showed

A later build must accept the former and show at least the latter. Only recording reads help texts.
"""

import functools
import json
import os
import re
import socket
import subprocess
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import level_2_data
import level_3_data
import level_4_data
import level_5_data
import level_6_data
import level_7_data
import level_8_data
import workload
from cluster import HOST, ROOT, TestCluster, eventually
from release import Release
from release import binaries as binaries_of
from release_data import cluster_for
from servers.builtin_registry import registry_of
from servers.http_api import http_api_of
from servers.sns_clients import queue_arn, topic_arn
from wire import Connection

SERVERS = ("flotilla-broker", "flotilla-controller")
CHART_SCHEMA = "configs/helm/flotilla/values.schema.json"
ROUTES = ("/healthz", "/readyz", "/metrics")
# JSON keys whose values are enumerations.
ENUMERATED = {"role", "state", "verdict", "type", "protocol", "source"}
# Metrics whose label values depend on timing or the version, or name internals. Only their label names are recorded.
VARIABLE_METRICS = re.compile(
    r"flotilla_build_info|request_errors_total|raft_guard_hits_total|remote_requests_total|\w+_bucket|\w+_sum"
)
# Metrics whose series disappear when a partition changes its leader. Only their names and types are recorded.
LEADER_METRICS = ("share_", "staged_", "dead_letters_", "forward_", "mirror_")
# Values that are null at some moments, such as just after a leader change. Only their keys are recorded.
SOMETIMES_NULL = re.compile(r".*\.(\w*lag_\w+|problem|\w+_ago): \w+")

Facts = set[str]


def run_program(binaries: Path, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {k: v for k, v in os.environ.items() if not k.startswith("FLOTILLA_")} | variables
    command = [binaries / words[0], *words[1:]]
    return subprocess.run(command, text=True, capture_output=True, env=environment, timeout=120, check=False)


def recorded(release: Release) -> dict[str, Any]:
    return json.loads((release.fixtures / "interface.json").read_text())


def environment_variable(key: str) -> str:
    return "FLOTILLA_" + key.upper().replace(".", "__")


def _value_names(schema: dict[str, Any], definitions: dict[str, Any], path: str) -> Iterator[str]:
    for part in (schema, *schema.get("allOf", [])):
        if "$ref" in part:
            yield from _value_names(definitions[part["$ref"].rpartition("/")[2]], definitions, path)
        if "items" in part:
            yield from _value_names(part["items"], definitions, f"{path}[]")
        yield from (f"{path} = {value}" for value in part.get("enum", []))
        for name, inner in part.get("properties", {}).items():
            yield f"{path}.{name}"
            yield from _value_names(inner, definitions, f"{path}.{name}")


def chart_values(commit: str = "") -> Facts:
    """The names and enumerated values that the chart's schema accepts, at that commit or in this checkout."""
    text = (subprocess.check_output(["git", "-C", ROOT, "show", f"{commit}:{CHART_SCHEMA}"], text=True) if commit
            else (ROOT / CHART_SCHEMA).read_text())
    schema = json.loads(text)
    return set(_value_names(schema, schema["definitions"], ""))


# ---- probes of a running cluster ----


def json_facts(value: Any, path: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield f"{path}.{key}"
            if key in ENUMERATED and isinstance(inner, str):
                yield f"{path}.{key} = {inner}"
            yield from json_facts(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from json_facts(inner, f"{path}[]")
    elif value is not None:
        yield f"{path}: {type(value).__name__}"


def command_facts(cluster: TestCluster, line: str, source: str = "") -> Facts:
    words = line.replace("$DIR", str(cluster.folder)).replace("$SOURCE", source).split()
    done = cluster.run(*words, "-o", "json", "--timeout", "90s", stdin="key:value\n")
    documents = done.stdout.splitlines() if words[0] == "consume" else [done.stdout]
    keys = {fact for text in documents if text for fact in json_facts(json.loads(text))}
    return {f"exit {done.returncode}"} | keys


def _http_get(cluster: TestCluster, node: str, route: str) -> tuple[int, str]:
    try:
        with urllib.request.urlopen(f"http://{cluster[node].address('http')}{route}", timeout=60) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, ""


def route_facts(cluster: TestCluster, node: str, routes: Sequence[str] = ROUTES) -> Facts:
    return {f"{route} {_http_get(cluster, node, route)[0]}" for route in routes}


def registry_facts(cluster: TestCluster, route: str) -> Facts:
    registry = registry_of(cluster)
    schema_id = registry.get("/subjects/money/versions/1")["id"]
    status, response = registry.request("GET", route.replace("$ID", str(schema_id)))
    return {f"status {status}", *json_facts(response)}


def rest_facts(cluster: TestCluster, method: str, route: str) -> Facts:
    body = {"records": [{"key": "k", "value": "v", "headers": {"h": "1"}}]} if method == "POST" else None
    response = http_api_of(cluster).request(method, route, body)
    return {f"status {response.status}", *json_facts(response.body)}


def sqs_facts(cluster: TestCluster, action: str, request: dict[str, Any]) -> Facts:
    response = level_5_data.sqs_response(cluster, action, **request)
    error = response.headers["x-amzn-query-error"]
    return {f"status {response.status}", f"error {error}", *json_facts(response.body)}


def sns_facts(cluster: TestCluster, action: str, parameters: dict[str, str]) -> Facts:
    status, document = level_8_data.sns_response(cluster, action, parameters)
    named = {f"{node.tag.rpartition('}')[2]} {node.text}" for tag in ("key", "Code")
             for node in document.iterfind(f".//{{*}}{tag}")}
    return {f"status {status}", *named, *(node.tag.rpartition("}")[2] for node in document.iter())}


def metric_facts(cluster: TestCluster, role: str) -> Facts:
    facts = set()
    for node in (name for name in cluster.nodes if name.startswith(role)):
        for line in _http_get(cluster, node, "/metrics")[1].splitlines():
            if line.startswith("# TYPE "):
                facts.add(line.removeprefix("# TYPE "))
            elif not line.startswith(LEADER_METRICS) and (sample := re.match(r"(\w+)\{(.*)\} ", line)):
                is_variable = VARIABLE_METRICS.fullmatch(sample[1])
                for label, value in re.findall(r'(\w+)="((?:[^"\\]|\\.)*)"', sample[2]):
                    facts.add(f"{sample[1]}{{{label}}}" if is_variable else f"{sample[1]}{{{label}={value}}}")
    return facts


def api_facts(cluster: TestCluster, node: str, listener: str) -> Facts:
    with Connection(cluster[node].address(listener)) as connection:
        apis = connection.ask("ApiVersions", 0)["api_keys"]
    return {f"key {a['key']} v{v}" for a in apis for v in range(a["version_min"], a["version_max"] + 1)}


def topic_config_facts(cluster: TestCluster) -> Facts:
    resource = {"type": 2, "name": "orders", "keys": None}
    response = workload.ask_ok(cluster, "DescribeConfigs", 4, resources=[resource])
    return {config["name"] for config in response["results"][0]["configs"]}


def setting_names(cluster: TestCluster, kind: str, name: str) -> Facts:
    return {row["name"] for row in cluster.ask(kind, "config", name)}


def environment_facts(cluster: TestCluster) -> Facts:
    """The variables of the flotilla command, and its exit code when no controller responds."""
    with socket.socket() as unused:
        unused.bind((HOST, 0))
        nowhere = f"{HOST}:{unused.getsockname()[1]}"

        def exit_code(*words: str, **variables: str) -> int:
            variables = {"FLOTILLA_CONTROLLERS": nowhere} | variables
            return run_program(cluster.binaries, "flotilla", *words, **variables).returncode

        controllers = cluster.controller_addresses
        return {
            f"FLOTILLA_CONTROLLERS exit {exit_code('topic', 'list', FLOTILLA_CONTROLLERS=controllers)}",
            f"FLOTILLA_BOOTSTRAP exit {exit_code('consume', 'orders', FLOTILLA_BOOTSTRAP=cluster.bootstrap)}",
            f"no controller exit {exit_code('topic', 'list', '--timeout', '100ms')}",
        }


# Each runs until it succeeds, in this order, before the groups exist.
SETUP_COMMANDS = (
    "topic create orders --partitions 2 --replication 3 --config retention.ms=86400000 --wait",
    "topic create scratch --place 1 --wait",
    "produce orders --key : --partition 0",
    "topic grow scratch 2",
    "topic config scratch --set retention.bytes=1000000",
    "partition reassign scratch-0 --brokers 2 --wait",
    "partition elect orders-0",
    "partition replace orders-1 3 --wait",
    "topic delete scratch --wait",
)
# These change nothing, so a test may repeat them until the cluster has settled.
READING_COMMANDS = (
    "cluster status --all --check --wait",
    "broker list",
    "controller list",
    "controller discover",
    "controller verify",
    "topic list",
    "topic describe orders",
    "topic config orders",
    "topic create orders --if-not-exists",
    "topic delete missing --if-exists",
    "group list",
    "group describe billing",
    "group describe shipping",
    "group reset audit orders --to end --dry-run",
    "consume orders",
    # Failures, for their exit codes.
    "topic create orders",
    "topic create invalid --config no.such.setting=1",
    "topic describe missing",
    "topic list --no-such-option",
    "group describe missing",
    "group delete billing",
    "broker remove 1",
    "broker remove 99",
    "broker replace 1",
    "controller remove 99",
)
FINAL_COMMANDS = ("group reset audit orders --to beginning", "group delete audit")
# The same three kinds for the commands of feature level 2. They run on the data of level_2_data.py.
LEVEL_2_SETUP_COMMANDS = (
    "cert init $DIR/certs --broker 1=localhost",
    "cert issue $DIR/certs --for-user bob",
    "cert revoke $DIR/certs/user-bob/cert.pem",
    "user create bob",
    "user password bob",
    "acl add bob --producer --topic orders",
    "quota set --for-user bob producer_byte_rate=1MiB",
    "broker maintenance 2 --wait",
    "broker maintenance 2 --off --wait",
    "topic replication payroll 1 --wait",
    "cluster backup $DIR/backup",
    "debug bundle $DIR/bundle.tar.gz",
)
LEVEL_2_READING_COMMANDS = (
    "cluster config",
    "cluster disk",
    "cluster connections",
    "cluster log-level",
    "cluster operations",
    "cluster rebalance --dry-run",
    "cluster throttle",
    "cluster upgrade",
    "cert revoked",
    "partition reassignments",
    "topic describe mail.later",
    "group config workers",
    "group describe workers",
    "group pending workers",
    "dlq list workers",
    "dlq replay workers --dry-run",
    "transaction list",
    "transaction list --topic ledger",
    "transaction describe unfinished",
    "staged list mail.later",
    "staged show mail.later 0-0",
    "user list",
    "acl list",
    "acl explain alice --operation read --topic payroll",
    "quota list",
    # Failures, for their exit codes.
    "cert init $DIR/certs",
    "user create alice",
    "user delete missing",
    "transaction describe missing",
    "staged show mail.later 0-99",
    "cluster cancel 99",
)
LEVEL_2_FINAL_COMMANDS = (
    "staged commit mail.later 0-0",
    "staged cancel mail.later 0-1",
    "transaction abort unfinished",
    "topic trim jobs --to end",
    "quota delete --for-user bob",
    "acl delete bob --all",
    "user delete bob",
)
# Those of feature level 3 run on the data of level_3_data.py. $SOURCE is the address of the mirror's source.
LEVEL_3_SETUP_COMMANDS = (
    "mirror update old --rate 2MiB",
    "mirror resume old",
    "remote check",
    "remote purge archive --yes",
)
LEVEL_3_READING_COMMANDS = (
    "mirror status old --wait",
    "mirror list",
    "mirror status old --partitions",
    "mirror verify old --skip acls,quotas,users",
    "migrate $SOURCE --dry-run --topic uncopied --group none",
    "remote status",
    "remote status archive",
    "cluster restore --dry-run",
    "topic offsets archive",
    "topic describe archive",
    "acl paths",
    "consume archive --grep archived",
    # Failures, for their exit codes.
    "migrate $SOURCE --dry-run",
    "mirror create old $SOURCE",
    "mirror status missing",
    "remote status missing",
)
LEVEL_3_FINAL_COMMANDS = ("mirror pause old", "mirror failover old --yes", "mirror delete old --yes")
# Those of feature level 4 run on the data of level_4_data.py.
LEVEL_4_READING_COMMANDS = (
    "schema list",
    "schema list invoices-value --deleted",
    "schema show invoices-value",
    "schema config invoices-value",
    "schema check $DIR/spare-value.avsc --allow-new",
    "consume invoices --decode",
    "mirror status narrow",
    "topic restore regretted --dry-run",
    "remote upload",
    "remote verify --key-file $DIR/store/backup.key --max-age 1h",
    "cluster scale --brokers 3 --dry-run",
    # Failures, for their exit codes.
    "schema show missing",
    "schema check $DIR/spare-value.avsc --subject invoices-value",
    "topic restore missing --dry-run",
)
LEVEL_4_FINAL_COMMANDS = (
    "schema register $DIR/spare-value.avsc",
    "schema delete spare-value --yes",
    "topic restore regretted --yes",
)
# Those of feature level 5 run on the data of level_5_data.py.
LEVEL_5_READING_COMMANDS = (
    "cluster problem-codes",
    "cluster status --no-probe",
    "group describe counter",
    "group describe renderers",
    "group describe tasks.sqs",
    "group pending tasks.sqs",
    "group delete archivists --dry-run",
    "mirror status east",
    "mirror failover east --dry-run",
    "schema config bills-value",
    "topic delete words --dry-run",
    "topic grow words 3 --dry-run",
    "user key list",
    # Failures, for their exit codes.
    "mirror status east --check --max-age 1ms",
    "user key create missing",
)
LEVEL_5_FINAL_COMMANDS = ("user key create alice", "mirror failover east --yes", "mirror delete east --yes")
# Those of feature level 6 run on the data of level_6_data.py.
LEVEL_6_READING_COMMANDS = (
    "cluster connections --clients",
    "cluster events --topic tasks-full --kind setting",
    "group list --no-queues",
    "queue list",
    "queue describe tasks-dead",
    "queue describe workers",
    "queue purge tasks-redriven --dry-run",
    "queue redrive tasks-dead --dry-run",
    "topic config orders --set retention.ms=7d --dry-run",
    "topic describe tasks-redriven --clients",
    # Failures, for their exit codes.
    "cluster events --kind missing",
    "queue describe missing",
)
LEVEL_6_FINAL_COMMANDS = (
    "queue create reports --dead-letters reports-failed --max-attempts 3",
    "queue redrive reports --yes",
    "queue purge reports --yes",
    "queue delete reports --yes",
    "mirror failover west --yes",
    "mirror delete west --yes",
)
LEVEL_6_SQS_REQUESTS: tuple[tuple[str, dict[str, Any]], ...] = (
    ("TagQueue", {"QueueUrl": "tasks-redriven", "Tags": {"stage": "test"}}),
    ("UntagQueue", {"QueueUrl": "tasks-redriven", "TagKeys": ["stage"]}),
    ("ListQueueTags", {"QueueUrl": "tasks-redriven"}),
    ("ListMessageMoveTasks", {"SourceArn": "arn:aws:sqs:us-east-1:000000000000:tasks-dead"}),
    ("StartMessageMoveTask", {"SourceArn": "arn:aws:sqs:us-east-1:000000000000:tasks-dead"}),
    ("CancelMessageMoveTask", {"TaskHandle": "missing"}),
)
# Those of feature level 7 run on the data of level_7_data.py.
LEVEL_7_READING_COMMANDS = (
    "acl explain alice Group:staff --operation read --topic readings",
    "cluster status",
    "group config nightly",
    "group describe nightly",
    "group describe tasks-ordered.fifo.sqs",
    "mirror status north",
    "queue config tasks-1st",
    "queue config tasks-ordered.fifo",
    "queue config tasks-timed",
    "queue config scanners",
    "queue config tasks-timed --retention 5d --dry-run",
    "queue delete tasks-2nd --dry-run",
    "queue describe tasks-ordered.fifo",
    "queue peek tasks-ordered.fifo",
    "queue peek tasks-ordered.fifo --state in-flight",
    "queue peek tasks-2nd --state dead",
    "topic describe tasks-ordered.fifo --clients",
    # Failures, for their exit codes.
    "queue config missing",
    "queue peek missing",
    "queue redrive tasks-2nd --id invalid",
)
LEVEL_7_FINAL_COMMANDS = (
    "queue create reports.fifo --deduplicate-by content --deduplication-scope group --retention never",
    "queue config reports.fifo --lag-limit 2h --delay 1s",
    "topic config tasks-2nd --unset retention.bytes",
    "queue redrive --from tasks-3rd --id 0-0 --yes",
    "mirror failover north --yes",
    "mirror delete north --yes",
)
LEVEL_7_SQS_REQUESTS: tuple[tuple[str, dict[str, Any]], ...] = (
    ("GetQueueAttributes", {"QueueUrl": "tasks-ordered.fifo", "AttributeNames": ["All"]}),
    ("SendMessage", {"QueueUrl": "tasks-ordered.fifo", "MessageBody": "c1", "MessageGroupId": "c"}),
    ("SendMessage", {"QueueUrl": "tasks-ordered.fifo", "MessageBody": "no group"}),
    ("SendMessageBatch", {"QueueUrl": "tasks-ordered.fifo",
                          "Entries": [{"Id": "a", "MessageBody": "c2", "MessageGroupId": "c"}]}),
    ("ReceiveMessage", {"QueueUrl": "tasks-ordered.fifo", "VisibilityTimeout": 0, "AttributeNames": ["All"]}),
    ("CreateQueue", {"QueueName": "plain", "Attributes": {"FifoQueue": "true"}}),
)
# Those of feature level 8 run on the data of level_8_data.py, and on CLUSTER_FILE.
CLUSTER_FILE = """
topics: {declared: {partitions: 2, config: {retention.ms: 3d}}}
queues:
  declared-jobs: {max-attempts: 3, dead-letters: declared-failed, subscriptions: {declared: {}}}
  declared-failed: {}
groups: {declared-*: {lag-limit: 30m}}
acls: [{principal: alice, producer: true, topic: [declared]}]
quotas: [{for-user: alice, producer_byte_rate: 10MiB}]
"""
LEVEL_8_READING_COMMANDS = (
    "apply $DIR/declared.yaml --dry-run",
    "diff $DIR/declared.yaml",
    "export tasks-* chores alice",
    "group describe tasks-fed.sqs-feed",
    "queue delete-message tasks-fed 0-0 --state waiting --dry-run",
    "queue describe tasks-fed",
    "queue subscribe tasks-fed chores --dry-run",
    "queue subscriptions",
    "queue unsubscribe tasks-fed events --dry-run",
    "topic describe events",
    # Failures, for their exit codes.
    "diff $DIR/declared.yaml --check",
    "diff $DIR/spare-value.avsc",
    "notify test",
    "queue subscribe tasks-fed missing",
    "topic undelete missing",
)
LEVEL_8_FINAL_COMMANDS = (
    "apply $DIR/declared.yaml --wait",
    "queue subscribe tasks-audited chores",
    "queue unsubscribe tasks-fed events --drop-backlog --yes",
    "queue delete-message tasks-fed 0-0 --state waiting --yes",
    "topic undelete north.former",
    "topic config chores --set flotilla.fenced.by=AAAAAAAAAAAAAAAAAAAAAg",
    "mirror unfence --yes",
)
NEWS_ARN = topic_arn(level_8_data.NEWS)
SNS_REQUESTS: tuple[tuple[str, dict[str, str]], ...] = (
    ("CreateTopic", {"Name": "tasks-plain"}),
    ("ListTopics", {}),
    ("GetTopicAttributes", {"TopicArn": NEWS_ARN}),
    ("GetTopicAttributes", {"TopicArn": topic_arn("tasks-missing")}),
    ("SetTopicAttributes", {"TopicArn": NEWS_ARN, "AttributeName": "DisplayName", "AttributeValue": "Press"}),
    ("Subscribe", {"TopicArn": NEWS_ARN, "Protocol": "sqs", "Endpoint": queue_arn(level_8_data.LETTERS)}),
    ("Subscribe", {"TopicArn": NEWS_ARN, "Protocol": "sms", "Endpoint": "0"}),
    ("ListSubscriptions", {}),
    ("ListSubscriptionsByTopic", {"TopicArn": NEWS_ARN}),
    ("ListTagsForResource", {"ResourceArn": NEWS_ARN}),
    ("Publish", {"TopicArn": NEWS_ARN, "Message": "a", "MessageGroupId": "a"}),
    ("PublishBatch", {"TopicArn": topic_arn("tasks-plain"), "PublishBatchRequestEntries.member.1.Id": "a",
                      "PublishBatchRequestEntries.member.1.Message": "a"}),
    ("DeleteTopic", {"TopicArn": topic_arn("tasks-plain")}),
)
REST_ROUTES = (
    ("GET", "/topics"),
    ("POST", "/topics/renders"),
    ("GET", "/topics/renders/partitions/0/records"),
    ("GET", "/topics/missing/partitions/0/records"),
)
SQS_REQUESTS: tuple[tuple[str, dict[str, Any]], ...] = (
    ("ListQueues", {}),
    ("GetQueueUrl", {"QueueName": "tasks"}),
    ("GetQueueUrl", {"QueueName": "missing"}),
    ("GetQueueAttributes", {"QueueUrl": "tasks", "AttributeNames": ["All"]}),
    ("ListDeadLetterSourceQueues", {"QueueUrl": "tasks-failed"}),
    ("SendMessageBatch", {"QueueUrl": "tasks", "Entries": [{"Id": "a", "MessageBody": "batched"}]}),
    ("ReceiveMessage", {"QueueUrl": "tasks", "VisibilityTimeout": 0, "AttributeNames": ["All"]}),
    ("CreateQueue", {"QueueName": "ordered.fifo"}),
)
REGISTRY_ROUTES = (
    "/subjects",
    "/subjects/invoices-value/versions",
    "/subjects/invoices-value/versions/latest",
    "/subjects/money/versions/1/referencedby",
    "/subjects/missing/versions",
    "/schemas",
    "/schemas/ids/$ID",
    "/schemas/ids/$ID/subjects",
    "/schemas/ids/$ID/versions",
    "/schemas/types",
    "/config/invoices-value",
    "/mode",
    "/contexts",
    "/flotilla/next-id",
)


def probes(cluster: TestCluster) -> Iterator[tuple[str, Callable[[], Facts]]]:
    """Runs the scenario. The caller calls each probe before it takes the next, and may call it again."""

    def once(line: str) -> tuple[str, Callable[[], Facts]]:
        facts = eventually(f"flotilla {line}", lambda: "exit 0" in (seen := command_facts(cluster, line)) and seen, 60)
        return f"flotilla {line}", lambda: facts

    def repeatable(line: str, source: str = "") -> tuple[str, Callable[[], Facts]]:
        return f"flotilla {line}", lambda: command_facts(cluster, line, source)

    yield from map(once, SETUP_COMMANDS)
    workload.commit(cluster, workload.join_classic(cluster, "billing", "orders", [0, 1]), "orders", [1, 0])
    workload.commit(cluster, workload.join_consumer_protocol(cluster, "shipping", "orders"), "orders", [0, 0])
    workload.commit(cluster, {"group": "audit", "member_id": "", "epoch": -1}, "orders", [0, 0])
    yield from map(repeatable, READING_COMMANDS)
    yield from map(once, FINAL_COMMANDS)
    level_2_data.write(cluster)
    yield from map(once, LEVEL_2_SETUP_COMMANDS)
    yield from map(repeatable, LEVEL_2_READING_COMMANDS)
    yield from map(once, LEVEL_2_FINAL_COMMANDS)
    yield "HTTP routes of the console", lambda: {f"/console/ {_http_get(cluster, 'controller1', '/console/')[0]}"}
    with level_3_data.new_source(cluster.folder / "source", cluster.binaries) as source:
        level_3_data.write(cluster, source)
        yield from map(once, LEVEL_3_SETUP_COMMANDS)
        yield from (repeatable(line, source.bootstrap) for line in LEVEL_3_READING_COMMANDS)
        yield from map(once, LEVEL_3_FINAL_COMMANDS)
    with level_3_data.new_source(cluster.folder / "second-source", cluster.binaries) as source:
        level_4_data.write(cluster, source)
    (cluster.folder / "spare-value.avsc").write_text('"string"')
    yield from map(repeatable, LEVEL_4_READING_COMMANDS)
    yield from map(once, LEVEL_4_FINAL_COMMANDS)
    for route in REGISTRY_ROUTES:
        yield f"registry {route}", lambda route=route: registry_facts(cluster, route)
    yield "readiness for Kubernetes", lambda: route_facts(cluster, "broker1", ["/readyz/caught-up"])
    with level_3_data.new_source(cluster.folder / "third-source", cluster.binaries) as source:
        level_5_data.write(cluster, source)
        # The status needs a mirror's problem whose remedy is a command: here, a user that is missing.
        source.flotilla("user", "create", "dave", stdin="a long password\n")
        cluster.flotilla("mirror", "create", "gaps", source.bootstrap, "--standby", "--topic", "gaps*",
                         "--group", "gaps*", "--no-quotas")
        yield from map(repeatable, LEVEL_5_READING_COMMANDS)
    cluster.flotilla("mirror", "delete", "gaps", "--yes")
    yield from map(once, LEVEL_5_FINAL_COMMANDS)
    for method, route in REST_ROUTES:
        yield f"REST {method} {route}", functools.partial(rest_facts, cluster, method, route)
    for action, request in SQS_REQUESTS:
        yield f"SQS {action} {json.dumps(request)}", functools.partial(sqs_facts, cluster, action, request)
    with level_3_data.new_source(cluster.folder / "fourth-source", cluster.binaries) as source:
        level_6_data.write(cluster, source)
    yield from map(repeatable, LEVEL_6_READING_COMMANDS)
    yield from map(once, LEVEL_6_FINAL_COMMANDS)
    for action, request in LEVEL_6_SQS_REQUESTS:
        yield f"SQS {action} {json.dumps(request)}", functools.partial(sqs_facts, cluster, action, request)
    with level_3_data.new_source(cluster.folder / "fifth-source", cluster.binaries) as source:
        level_7_data.write(cluster, source)
        level_2_data.run(cluster, "acl add Group:staff --operation read --topic readings --force")
        # The last limit stays, so that the metrics of the finding do not depend on timing.
        yield from (once(f"group config nightly --lag-limit {limit}") for limit in ("off", "default", "1s"))
        eventually("the status lists the group", lambda: any(
            finding["group"] == "nightly" for finding in cluster.cluster_status()["findings"] or []), 120, 1)
        yield from map(repeatable, LEVEL_7_READING_COMMANDS)
    yield "group settings", lambda: setting_names(cluster, "group", "nightly")
    for queue in (level_7_data.ORDERED, level_7_data.TIMED):
        yield f"settings of {queue}", functools.partial(setting_names, cluster, "topic", queue)
    yield from map(once, LEVEL_7_FINAL_COMMANDS)
    level_7_data.post_receipt(cluster)
    yield "REST POST of a duplicate", lambda: set(json_facts(level_7_data.post_receipt(cluster)))
    for action, request in LEVEL_7_SQS_REQUESTS:
        yield f"SQS {action} {json.dumps(request)}", functools.partial(sqs_facts, cluster, action, request)
    if cluster.ask("cluster", "upgrade")["feature_level"] >= 8:
        level_8_data.write(cluster)
        (cluster.folder / "declared.yaml").write_text(CLUSTER_FILE)
        yield from map(repeatable, LEVEL_8_READING_COMMANDS)
        yield from map(once, LEVEL_8_FINAL_COMMANDS)
        for action, parameters in SNS_REQUESTS:
            yield f"SNS {action} {json.dumps(parameters)}", functools.partial(sns_facts, cluster, action, parameters)
        yield "registry /flotilla/deleted-subjects", lambda: registry_facts(cluster, "/flotilla/deleted-subjects")
    yield "environment of flotilla", lambda: environment_facts(cluster)
    yield "topic settings", lambda: topic_config_facts(cluster)
    yield "APIs of a broker", lambda: api_facts(cluster, "broker1", "kafka")
    yield "APIs of a controller", lambda: api_facts(cluster, "controller1", "control")
    for role in ("broker", "controller"):
        yield f"HTTP routes of a {role}", lambda role=role: route_facts(cluster, f"{role}1")
        yield f"metrics of a {role}", lambda role=role: metric_facts(cluster, role)


def new_cluster(directory: Path, release: Release, binaries: Path | None = None) -> TestCluster:
    settings = (*workload.GROUP_SETTINGS, "brokers:transaction.state.log.num.partitions=2", "authorization=audit")
    return cluster_for(release, directory, settings=settings, binaries=binaries)


# ---- recording ----

SAMPLE_VALUES = {"TIME": "1s", "DURATION": "1s", "FORM": "json", "FORMAT": "json"}
# For the options that accept only certain values.
SAMPLES_BY_OPTION = {
    "--ack": "accept",
    "--by": "topic",
    "--compatibility": "FULL",
    "--compression": "gzip",
    "--deduplicate-by": "content",
    "--deduplication-scope": "group",
    "--delivery": "raw",
    "--filter-on": "body",
    "--isolation": "committed",
    "--iterations": "4096",
    "--kind": "setting",
    "--lag-limit": "1h",
    "--mode": "READONLY",
    "--normalize": "true",
    "--on-missing": "skip",
    "--only": "leaderless",
    "--reason": "rejected",
    "--restrict-registration": "true",
    "--retention": "1h",
    "--sasl-mechanism": "SCRAM-SHA-256",
    "--source-mechanism": "PLAIN",
    "--state": "waiting",
    "--type": "avro",
}
HELP_OPTION = re.compile(r"^  (?:(-\w), |    )(--[a-z-]+)(?: ([A-Z=]+)\b)?", re.M)


def _commands(binaries: Path) -> Iterator[str]:
    overview = run_program(binaries, "flotilla", "--help").stdout
    for group, lines in re.findall(r"^(\w+(?: \w+)?) -- .*\n((?:  .*\n)+)", overview, re.M):
        for name in re.findall(r"^  ([\w-]+)", lines, re.M):
            yield name if group in ("records", "files", "migration", "local") else f"{group} {name}"


def _sample(option: str, placeholder: str) -> str:
    return SAMPLES_BY_OPTION.get(option) or SAMPLE_VALUES.get(placeholder, "1")


def _options(binaries: Path, *command: str) -> list[tuple[str, str, str]]:
    """The short name, long name and placeholder of each option in a help text."""
    text = run_program(binaries, "flotilla", *command, "--help").stdout
    return HELP_OPTION.findall(text.partition("\nexamples:")[0])


def _command_lines(binaries: Path) -> Iterator[str]:
    """Each command with all of its long options, and with all short ones. The help option makes it only parse them."""
    global_options = _options(binaries)
    for command in _commands(binaries):
        options = _options(binaries, *command.split())
        shorts, longs = {option[0] for option in options}, {option[1] for option in options}
        options += [("" if o[0] in shorts else o[0], o[1], o[2]) for o in global_options if o[1] not in longs]
        assert options[-1][:2] == ("-h", "--help"), f"a test would run flotilla {command}"
        for spelling in (1, 0):
            words = [f"{o[spelling]} {_sample(o[1], o[2]) if o[2] else ''}" for o in options if o[spelling]]
            yield " ".join(f"flotilla {command} {' '.join(words)}".split())
    yield from ("flotilla --version", "flotilla help", "flotilla topic list --output table --help")
    for server in SERVERS:
        yield from (f"{server} {option}" for option in ("--help", "--version", "--check-config", "--print-config"))
    yield "flotilla-controller --recover --help"
    if "--restore" in run_program(binaries, "flotilla-controller", "--help").stdout:
        yield "flotilla-controller --restore backup --force --help"


def _configuration(binaries: Path, server: str) -> dict[str, Any]:
    lines = [re.sub(r" +#.*", "", line) for line in run_program(binaries, server, "--print-config").stdout.splitlines()]
    settings, parents = {}, []
    for line in lines[1:]:
        indent, key, value = re.fullmatch(r"( *)([\w.]+): ?(.*)", line).groups()
        parents[len(indent) // 2 :] = [key]
        if value:
            settings[".".join(parents)] = value.strip('[]"')
    return {"file": lines[1:], "settings": settings}


def record(directory: Path, release: Release, runs: int = 5) -> None:
    """Keeps the facts that every run shows, because some depend on timing."""
    binaries = binaries_of(release)
    facts: dict[str, Facts] = {}
    for run in range(runs):
        with new_cluster(directory / f"run{run}", release, binaries) as cluster:
            for name, probe in probes(cluster):
                seen = {fact for fact in probe() if not SOMETIMES_NULL.fullmatch(fact)}
                facts[name] = facts.get(name, seen) & seen
    accepted = {
        "command_lines": list(_command_lines(binaries)),
        "configurations": {server: _configuration(binaries, server) for server in SERVERS},
        "chart_values": sorted(chart_values(release.commit)),
    }
    content = {"accepted": accepted, "facts": {name: sorted(seen) for name, seen in facts.items()}}
    (release.fixtures / "interface.json").write_text(json.dumps(content, indent=1) + "\n")
