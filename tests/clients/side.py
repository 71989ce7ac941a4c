"""side -- one of the two clusters that differ asks, as one worker sees it: topics, groups and members of its own.

    side.begin(tag); side.tell(name, version, fields); answer = side.hear(); side.end()

`fields` come from dice.py: what each cluster has a value of its own for is looked up here, and answers are
told without it, without what nobody compares (differences.IGNORED), and without what belongs to other workers.
"""
import time
import uuid
from cluster import eventually
from differences import IGNORED, SET_IN_KAFKA, Trimmed
from questions import NOBODY, ZERO, Kafka, filled
from wire import APIS, Closed, Connection, NoAnswer, WireError, batches, request_header, response_body

ALL = "differ-"  # every tag begins so
PLACE = ("name", "group_id", "member_id", "key", "index", "partition_index", "partition")


class Own:
    """What each cluster has a value of its own for."""

    def __init__(self, text, look):
        self.text, self.look = text, look

    def __repr__(self):
        return self.text


class Side:
    def __init__(self, address):
        self.k, self.connection, self.asked = Kafka(address), None, None

    # -- topics, groups, members: new ones for each round, so that nothing grows --

    def begin(self, tag):
        self.k.tag, self.k.topics = ALL + tag, {}
        self.group, self.members, self.ids = "", {}, {}
        self.who, self.beats = "", {}
        self.topic, self.partition, self.epochs = "", 0, {}
        filled(self.k)
        self.k.create("three", 3)
        self.k.create("log")
        with Connection(self.k.address) as c:  # makes __consumer_offsets
            for group in ("g1", "g2", "g3", "n1", "n2", "alone"):
                eventually("there is a coordinator", lambda key=self.k.name(group): c.ask("FindCoordinator", 0, key=key)["error_code"] == 0)
        self.names = {ZERO: "none", NOBODY: "nobody's", **{topic_id: f"id of {name}" for name, (topic_id, _) in self.k.topics.items()}}

    def end(self):
        with Connection(self.k.address) as c:
            groups = [g["group_id"] for g in c.ask("ListGroups", 4)["groups"] if g["group_id"].startswith(self.k.tag)]
            for group, member in self.beats:
                c.ask("ConsumerGroupHeartbeat", 0, group_id=group, member_id=member, member_epoch=-1)
            for g in c.ask("DescribeGroups", 5, groups=groups)["groups"]:
                c.ask("LeaveGroup", 3, group_id=g["group_id"], members=[{"member_id": m["member_id"]} for m in g["members"]])
            c.ask("DeleteGroups", 2, groups_names=groups)
            topics = [t["name"] for t in c.ask("Metadata", 9, topics=None)["topics"] if t["name"].startswith(self.k.tag)]
            c.ask("DeleteTopics", 5, topic_names=topics, timeout_ms=15000)

    def member(self):
        """(id, generation) of who joined the group last that the request is about."""
        return self.members.get(self.group, ("", -1))

    def heard(self):
        """What the member that the request is about was last told in the new protocol."""
        return self.beats.get((self.group, self.who), {})

    def epoch(self):
        """Of the partition that the request is about, or of another if there is no such partition.

        Flotilla's first epochs differ, because they are above those of all topics that were deleted before."""
        name = next((self.k.name(topic) for topic, (topic_id, _) in self.k.topics.items() if topic_id == self.topic), self.topic)
        if (name, self.partition) not in self.epochs and str(name).startswith(self.k.tag):
            with Connection(self.k.address) as c:
                row = c.ask("Metadata", 9, topics=[{"name": name}], allow_auto_topic_creation=False)["topics"][0]
            self.epochs |= {(name, p["index"]): p["leader_epoch"] for p in row["partitions"] if not p["error_code"]}
        return self.epochs.get((name, self.partition), self.k.create("full")[1])

    # -- one request --

    def resolved(self, value):
        if isinstance(value, dict):
            out = {}
            for name, v in value.items():
                out[name] = self.resolved(v)
                if name == "group_id":
                    self.group = out[name]
                if name == "member_id":
                    self.who = out[name]
                if name in ("name", "topic_id"):
                    self.topic = out[name]
                if name == "index":
                    self.partition = out[name]
            return out
        if isinstance(value, list):
            return [self.resolved(v) for v in value]
        return value.look(self) if isinstance(value, Own) else value

    def tell(self, name, version, fields):
        self.asked = name, version, self.resolved(fields)
        try:
            if self.connection is None:
                self.connection = Connection(self.k.address, seconds=20)
            # Flotilla would take a Fetch with a member's client id for that member's position.
            header = request_header(APIS[name], version, 0, "reader" if name == "Fetch" else "wire.py")
            self.connection.send(header + APIS[name].encode("request", version, self.asked[2]))
        except Closed:
            pass  # hear() will see it, too

    def hear(self):
        name, version, _ = self.asked
        try:
            answer = APIS[name].decode("response", version, response_body(APIS[name], version, self.connection.receive())[1])
        except (Closed, NoAnswer, WireError) as error:
            self.connection.socket.close()
            self.connection = None
            return {Closed: "closed", NoAnswer: "no answer"}.get(type(error), f"does not decode: {error}")
        if name == "JoinGroup" and answer["error_code"] in (0, 79):  # 79: come again with this id
            self.members[self.group] = answer["member_id"], answer["generation_id"]
            self.ids.setdefault(answer["member_id"], f"m{len(self.ids) + 1}")
        if name == "ConsumerGroupHeartbeat" and answer["error_code"] == 0:
            self.ids.setdefault(answer["member_id"], self.who or f"m{len(self.ids) + 1}")
            self.beat(answer)
        if name == "OffsetFetch":
            for topic in (topic for group in answer.get("groups") or [answer] for topic in group.get("topics") or ()):
                self.mark_trimmed(topic)
        return self.even(answer)

    def mark_trimmed(self, topic):
        names = {topic_id: self.k.name(name) for name, (topic_id, _) in self.k.topics.items()}
        for row in (row for row in topic["partitions"] if row["committed_offset"] > 0):
            earliest = {"name": topic.get("name") or names[topic["topic_id"]], "partitions": [{"index": row["partition_index"], "timestamp": -2}]}
            answer = self.connection.ask("ListOffsets", 1, replica_id=-1, topics=[earliest])
            if row["committed_offset"] <= answer["topics"][0]["partitions"][0]["offset"]:
                row["committed_offset"] = Trimmed(row["committed_offset"])

    def beat(self, answer):
        if answer["member_epoch"] < 0:
            self.beats.pop((self.group, answer["member_id"]), None)
            return
        heard = self.beats.setdefault((self.group, answer["member_id"]), {"owned": []})
        heard["member_epoch"] = answer["member_epoch"]
        if answer["assignment"] is not None:
            heard["owned"] = answer["assignment"]["topic_partitions"]

    # -- the same at both --

    def even(self, value, key=None):
        if isinstance(value, dict):
            is_error = value.get("error_code")  # Kafka tells the log's start with some errors, and nobody reads it
            return {name: self.even(v, name) for name, v in value.items() if name not in IGNORED and not (is_error and name == "log_start_offset")}
        if isinstance(value, list):
            if not value or not isinstance(value[0], dict):
                return sorted((self.even(v) for v in value), key=str)
            return joined(sorted((self.even(row) for row in value if self.is_mine(row)), key=place))
        if isinstance(value, str):
            return self.ids.get(value) or value.replace(self.k.tag, "")
        if isinstance(value, uuid.UUID):
            return self.names.get(value, "id")
        if isinstance(value, bytes) and key == "records":
            return [[b[name] for name in ("base_offset", "count", "attributes", "max_timestamp")] for b in batches(value)]
        return [] if value is None and key == "aborted_transactions" else value  # readers take both for none

    def is_mine(self, row):
        """Not another worker's; and what is asked about no partition at all, Kafka leaves out of some answers."""
        name = row.get("name") or row.get("group_id") or ""
        if name == SET_IN_KAFKA:
            return False
        return not (name.startswith(ALL) and not name.startswith(self.k.tag) or row.get("partitions") == [] and "error_code" not in row)


def place(row):
    """What a row of a list is about: nobody promised an order."""
    found = [str(row[name]) for name in PLACE if row.get(name) is not None]
    return found or [str(row.get("topic_id")), str(row.get("error_code"))]


def joined(rows):
    """A topic that is told in several parts, as Kafka does where some of its partitions failed, is one."""
    for i in range(len(rows) - 1, 0, -1):
        if "partitions" in rows[i] and "error_code" not in rows[i] and place(rows[i]) == place(rows[i - 1]):
            rows[i - 1]["partitions"] = sorted(rows[i - 1]["partitions"] + rows.pop(i)["partitions"], key=place)
    return rows


def settle():
    """Brokers learn from their controllers what was changed, a moment later."""
    time.sleep(0.05)
