"""Rejected requests to start and stop Raft groups, as the response, the log and the metrics show them.

Without TLS, the source address is the only proof of a Hello, so these tests can act as a controller."""

import base64
import re
import uuid

import pytest
from cluster import TestCluster, eventually, let_http_cache_expire
from wire import Connection

ELSEWHERE = "127.0.0.2"  # loopback, but no controller's address
START, STOP = "StartPartitionRaftGroup", "StopPartitionRaftGroup"
TYPES = {"Hello": "hello", START: "start_raft_group", STOP: "stop_raft_group"}
UNAUTHORIZED = "unauthorized inter-broker request from ADDRESS"
NOT_GREETED = "unauthorized inter-broker request from IP: "


class Caller:
    """A connection to one process. What is asked must be answered as wanted, and there must be a line in the log
    and one more in the metric. ADDRESS and IP, in what is wanted, are ours."""

    def __init__(self, cluster, name, source=None):
        self.cluster, self.name = cluster, name
        self.connection = Connection(cluster[name].address("control"), source=source)
        self.address = "{}:{}".format(*self.connection.socket.getsockname())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.socket.close()

    def fill(self, text):
        return text.replace("ADDRESS", self.address).replace(" IP:", f" {self.address.split(':')[0]}:")

    def count(self, api, status):
        return self.cluster.metrics(self.name)[f'inter_broker_requests_total{{type="{TYPES[api]}",status="{status}"}}']

    def ask(self, api, wanted, line, is_fine=False, **fields):
        status = "success" if is_fine else "error"
        before = self.count(api, status)
        answer = self.connection.ask(api, 0, **fields)
        assert api != "Hello" or answer["me"]["folder_id"].int == 0, f"a refused hello reveals {answer.get('me')}"
        text = answer["error_message" if api == "Hello" else "message" if is_fine else "error"]
        what = f"{api} to {self.name} from {self.address}"
        assert (answer["error_code"] == 0) == is_fine and answer.get("is_success", is_fine) == is_fine, (
            f"{what}: {answer}"
        )
        assert text == self.fill(wanted), f"{what}: {text!r} instead of {self.fill(wanted)!r}"
        self.cluster.wait_line(self.name, re.escape(self.fill(line).replace("ERROR", text)))
        eventually(f"{what} is counted", lambda: self.count(api, status) > before)

    def hello(self, me):
        answer = self.connection.ask("Hello", 0, me=me)
        assert answer["error_code"] == 0, f"{self.name} refuses the hello of {me}: {answer['error_message']}"
        return self

    def refused_hello(self, me, why):
        self.ask("Hello", why, "Hello from ADDRESS refused: ERROR", me=me)

    def unauthorized(self, command):
        for api in (START, STOP):
            self.ask(api, UNAUTHORIZED, f"{api} from ADDRESS refused: ERROR", **for_api(api, command))


def for_api(api, command):
    return {k: v for k, v in command.items() if api == START or k not in ("members", "folder_id")}


class Scene:
    """A topic with a replica at broker 1, and what a controller would say of it."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.leader = self.facts(cluster.leading_controller().name)
        self.folder = self.facts("broker1")["folder_id"]
        topic = cluster.topic("there")
        part = topic["partitions"][0]
        self.group, self.topic_id = (
            part["raft_group"],
            uuid.UUID(bytes=base64.urlsafe_b64decode(topic["topic_id"] + "==")),
        )
        self.members = [
            {"broker_id": r["broker"], "replica_id": r["replica_id"], "role": "voter"} for r in part["replicas"]
        ]
        self.mine = next(m["replica_id"] for m in self.members if m["broker_id"] == 1)

    def facts(self, name):
        """What a process says of itself to a peer that it accepts. A controller accepts a new broker from
        loopback, and a broker accepts the leading controller."""
        newcomer = {
            "role": "broker",
            "node_id": 99,
            "folder_id": uuid.UUID(int=99),
            "boot": 1,
            "version_min": 1,
            "version_max": 1,
        }
        with Connection(self.cluster[name].address("control")) as c:
            answer = c.ask("Hello", 0, me=self.leader if name.startswith("broker") else newcomer)
        assert answer["error_code"] == 0, f"{name} refuses the hello: {answer['error_message']}"
        return answer["me"] | {"age": 0}  # A replayed age would soon look like that of a reverted machine.

    def place(self):
        """Where the metadata group stands now, as the leader stamps it on its commands."""
        row = eventually(
            "a leader is verified",
            lambda: next((c for c in self.cluster.ask("controller", "verify") if c.get("is_leader")), None),
        )
        return {"cluster_id": self.leader["cluster_id"], "term": row["term"], "applied_index": row["applied_index"]}

    def command(self, **other):
        return {
            "fence": self.place(),
            "raft_group": self.group,
            "topic_name": "there",
            "topic_id": self.topic_id,
            "partition": 0,
            "replica_id": self.mine,
            "folder_id": self.folder,
            "members": self.members,
            **other,
        }

    def caller(self, name="broker1", source=None):
        return Caller(self.cluster, name, source)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("refusals") / "cluster") as started:
        started.flotilla("topic", "create", "there", "--replication", 3, "--wait")
        yield started


@pytest.fixture
def scene(cluster, request):
    """Afterwards, it checks that the partition still works."""
    yield Scene(cluster)
    cluster.wait_settled()
    before, line = cluster.flotilla("consume", "there"), f"{request.node.name}\n"
    cluster.flotilla("produce", "there", stdin=line)
    assert cluster.flotilla("consume", "there") == before + line


def test_requests_from_an_unknown_address_are_rejected(scene):
    command = scene.command()
    with scene.caller(source=ELSEWHERE) as c:
        c.unauthorized(command)
        c.refused_hello(scene.leader, NOT_GREETED + "the address is neither a controller's nor in `allow`")
        c.unauthorized(command)
    with scene.caller(source=ELSEWHERE) as c:
        c.refused_hello(
            scene.facts("broker2"),
            NOT_GREETED + "the address is neither in `allow` nor registered for that "
            "broker (yet); if it is the broker's, add it to `allow` on all brokers",
        )
    for node in scene.cluster.controllers():
        with scene.caller(node.name, ELSEWHERE) as c:
            c.refused_hello(scene.leader, NOT_GREETED + "the address is neither a controller's nor in `allow`")


@pytest.mark.ci
def test_a_wrong_node_id_cluster_or_role_is_rejected_from_an_allowed_address(scene):
    command = scene.command()
    with scene.caller() as c:
        c.unauthorized(command)
    stranger = {**scene.leader, "node_id": 9, "folder_id": uuid.uuid4()}
    with scene.caller() as c:
        c.refused_hello(stranger, NOT_GREETED + "no controller of this cluster has that node id")
        c.unauthorized(command)
    foreign = uuid.uuid4()
    with scene.caller() as c:
        c.refused_hello(
            {**scene.leader, "cluster_id": foreign},
            f"controller {scene.leader['node_id']} belongs to cluster "
            f"{id_text(foreign)}, this is {id_text(scene.leader['cluster_id'])}",
        )
        c.unauthorized(command)
    with scene.caller() as c:
        c.refused_hello({**scene.leader, "role": "client"}, NOT_GREETED + "only controllers and brokers may send Hello")
        c.unauthorized(command)
    with scene.caller().hello(scene.facts("broker2")) as c:  # who it says it is, but brokers command nobody
        c.unauthorized(command)


def id_text(value):
    return base64.urlsafe_b64encode(value.bytes).decode().rstrip("=")


def no_line(api, group, why="ERROR", topic="there"):
    return f"Raft group {group} for partition {topic}-0: no {'start' if api == START else 'stop'}: {why}"


def test_invalid_commands_of_the_leader_are_rejected(scene):
    with scene.caller().hello(scene.leader) as c:
        for api in (START, STOP):
            c.ask(api, "invalid raft group ID", no_line(api, 0), **for_api(api, scene.command(raft_group=0)))
        others = [{**m, "replica_id": m["replica_id"] + 100} if m["broker_id"] != 1 else m for m in scene.members]
        c.ask(START, "Raft group already running", no_line(START, scene.group), **scene.command(members=others))
        c.ask(
            STOP, "raft group 4711 is not running", no_line(STOP, 4711), **for_api(STOP, scene.command(raft_group=4711))
        )
        # The repetition of a stop that timed out gets this error too, so it is no warning.
        assert {level for _, level, text in scene.cluster.log_lines("broker1") if "4711 is not" in text} == {"INFO"}
        c.ask(
            START,
            f"Raft group {scene.group} already running with the same members",
            f"Successfully started Raft group {scene.group} for partition there-0 (join=false)",
            is_fine=True,
            **scene.command(),
        )


@pytest.mark.ci
def test_commands_of_a_deposed_leader_are_rejected(scene):
    """Its Start and Stop come when another leads, and has been obeyed."""
    late, old = scene.command(), scene.cluster[f"controller{scene.leader['node_id']}"]
    old.kill()
    scene.cluster.flotilla("topic", "create", "later", "--replication", 3, "--wait", "--timeout", "60s")
    now = scene.place()
    assert now["term"] > late["fence"]["term"], f"another term: {now} after {late['fence']}"
    with scene.caller().hello(scene.leader) as c:
        for api in (START, STOP):
            answer = c.connection.ask(api, 0, **for_api(api, late))
            was = (f"stale command of term {late['fence']['term']}, index {late['fence']['applied_index']}: "
                   f"one of term {now['term']}, ")
            assert (answer["error"] or "").startswith(was), f"{api} of a controller that led once: {answer}"
            let_http_cache_expire()  # The baseline of the next request must include this one.
            c.ask(api, answer["error"], no_line(api, scene.group), **for_api(api, late))
    old.start()
    old.wait_ready()
