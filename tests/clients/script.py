"""script -- what every client does, and what is done to it meanwhile.

A client is a small program of its own (programs.py has the table, docs/development/testing.md what it is told and answers).
Four of its processes take part: one writes and administers, others are members of one consumer group.
"""
import os
import queue
import signal
import subprocess
import sys
import threading
import time
from cluster import ClusterError, TestCluster, eventually
from judge import Judge
from wire import Connection, WireError

PARTITIONS, ROUND = 4, 48
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
PATIENCE = 60


class Cannot(Exception):
    """The client has no such call."""


class Refused(Exception):
    """The client answered with an error."""


class Process:
    """One process of a client program: commands in, a line each; answers out, and what a member reads."""

    def __init__(self, client, name, bootstrap, judge, folder):
        self.name, self.judge, self.answers = name, judge, queue.Queue()
        with open(folder / f"{name}.log", "ab") as log:
            self.process = subprocess.Popen(
                [*client.command, bootstrap], env={**os.environ, **client.environment}, text=True, bufsize=1, stdin=subprocess.PIPE,
                stdout=subprocess.PIPE, stderr=log, start_new_session=True)
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        for line in self.process.stdout:
            if not line.endswith("\n"):
                break  # killed while it said that
            if not self.judge.heard(self.name, line.rstrip("\n")):
                self.answers.put(line.strip())
        self.answers.put("error it has ended")

    def ask(self, *words, seconds=PATIENCE):
        """The words behind ok."""
        try:
            self.process.stdin.write(" ".join(map(str, words)) + "\n")
            kind, _, rest = self.answers.get(timeout=seconds).partition(" ")
        except queue.Empty:
            raise Refused(f"{self.name}, {words[0]}: no answer in {seconds} s") from None
        except BrokenPipeError:
            raise Refused(f"{self.name}, {words[0]}: it has ended") from None
        if kind == "no":
            raise Cannot(words[0])
        if kind != "ok":
            raise Refused(f"{self.name}, {' '.join(map(str, words))}: {rest or kind}")
        return rest.split()

    def say_where(self):
        """On SIGQUIT, Python, Java and Go write into the log what they are doing."""
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGQUIT)
            time.sleep(0.5)

    def crash(self):
        """kill -9, of the programs that it has started, too."""
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def end(self):
        self.process.stdin.close()
        try:
            self.process.wait(15)
        except subprocess.TimeoutExpired:
            self.crash()


class Weather:
    """A broker dies under all clients at once, and comes back when all have lived without it."""

    def __init__(self, cluster, clients):
        self.cluster, self.victim = cluster, None
        self.storm = threading.Barrier(clients, self._kill, timeout=600)
        self.calm = threading.Barrier(clients, self._start, timeout=600)

    def _kill(self):
        self.cluster[f"broker{self.victim}"].kill()

    def _start(self):
        self.cluster[f"broker{self.victim}"].start()
        self.cluster.wait_settled()

    def give_up(self):
        self.storm.abort()
        self.calm.abort()

    def end(self):
        """Also where a client gave up in the storm."""
        if self.victim:
            self._start()


class Script:
    """One client's run through it. `cannot` has what the client has no call for, judge.problems what is wrong."""

    def __init__(self, client, cluster, weather, folder):
        self.client, self.cluster, self.weather, self.folder = client, cluster, weather, folder
        self.judge, self.cannot, self.codecs, self.processes, self.members, self.next = Judge(), [], [], [], set(), 0
        self.brokers = len(cluster.bootstrap.split(","))
        self.replicas = min(self.brokers, 3)
        self.topic = f"{client.name}-{int(time.time())}"
        self.group = f"readers-of-{self.topic}"
        folder.mkdir(parents=True)

    def run(self):
        try:
            self.play()
        except (ClusterError, WireError, Refused, threading.BrokenBarrierError) as error:
            self.judge.wrong(str(error) or "another client failed, and this one had to stop")
            self.weather.give_up()
            for process in self.processes:
                process.say_where()
                lines = (self.folder / f"{process.name}.log").read_text(errors="replace").splitlines()
                print(f"--- {self.client.name}, the end of {process.name}'s log:", *lines[-25:], sep="\n", file=sys.stderr)
        finally:
            for process in self.processes:
                process.crash()

    def play(self):
        writer = self.writer = self.enter("writer")
        self.try_to(self.create)
        for codec in CODECS:
            self.try_to(self.write, codec)
        anna, bert = self.join("anna"), self.join("bert")
        self.share(anna, bert)

        self.write_and_read()  # by each member from all that is its own: who has read nothing has nothing to validate
        self.weather.victim = self.coordinator()[0]
        before = self.validations() if self.client.validates and self.weather.victim in self.leaders() else None
        self.weather.storm.wait()
        self.write_and_read()
        if before is not None:  # metrics are up to a second old
            eventually("a new leader was asked where the epoch before it ends", lambda: self.validations() > before, PATIENCE)
        self.weather.calm.wait()
        self.write_and_read()

        self.leave(anna)
        self.write_and_read()
        carl = self.join("carl")
        self.share(bert, carl)
        self.write()
        self.crash(carl)
        self.write_and_read()
        self.leave(bert)
        self.write()
        dora = self.join("dora")  # goes on exactly where the others were
        self.read()

        self.try_to(self.seek)
        self.try_to(self.describe)
        self.leave(dora)
        self.try_to(self.delete)
        for process in (anna, bert, dora, writer):
            process.end()

    def enter(self, name):
        self.processes.append(Process(self.client, name, self.cluster.bootstrap, self.judge, self.folder))
        return self.processes[-1]

    def try_to(self, step, *words):
        try:
            step(*words)
        except Cannot as error:
            self.cannot.append(words[0] if words else str(error))

    # -- steps --

    def create(self):
        try:
            self.writer.ask("create", self.topic, PARTITIONS, self.replicas)
        except Cannot:
            with self.broker() as c:
                c.ask("CreateTopics", 5, timeout_ms=15000, topics=[
                    {"name": self.topic, "num_partitions": PARTITIONS, "replication_factor": self.replicas}])
            raise

    def write(self, codec="none"):
        self.writer.ask("produce", self.topic, codec, self.next, ROUND)
        self.judge.wrote(self.next, ROUND)
        self.next += ROUND
        if codec not in self.codecs:
            self.codecs.append(codec)

    def read(self):
        """Until everything is read and committed."""
        def calm():
            self.judge.ask_broker(self.committed)
            if missing := self.judge.missing():
                raise ClusterError(missing)
            return True
        eventually("everything is read and committed", calm, PATIENCE, 0.1)

    def write_and_read(self):
        self.write()
        self.read()

    def join(self, name):
        member = self.enter(name)
        member.ask("consume", self.group, self.topic)
        self.members.add(member)
        if self.client.commits_late:
            eventually("the consumer group has balanced itself", self.is_stable, PATIENCE)
            self.read()
        return member

    def leave(self, member):
        member.ask("leave")
        self.members.remove(member)

    def crash(self, member):
        member.crash()
        self.members.remove(member)

    def share(self, *members):
        """Until each of them reads some of what is written."""
        until = time.monotonic() + PATIENCE
        names = {member.name for member in members}
        while True:
            self.judge.readers.clear()
            self.write_and_read()
            if self.judge.readers == names:
                return
            if time.monotonic() > until:
                raise ClusterError(f"only {self.judge.readers} read, not all of {names}")
            time.sleep(0.2)

    def seek(self):
        partition, wanted_ms, offset = self.judge.middle()
        self.expect(f"the first record of partition {partition} at {wanted_ms}", offset,
                    self.writer.ask("seek", self.topic, partition, wanted_ms))

    def delete(self):
        partition, _, offset = self.judge.middle()
        self.expect(f"the first offset of partition {partition}", offset, self.writer.ask("delete", self.topic, partition, offset))

    def describe(self):
        wanted = {"brokers": self.brokers, "partitions": PARTITIONS, "replicas": self.replicas, "state": "stable",
                  "members": 1, "committed": sum(self.judge.committed.values())}
        for word in self.writer.ask("describe", self.topic, self.group):
            name, _, value = word.partition("=")
            self.expect(name, wanted[name], [value.lower()])

    def expect(self, what, wanted, answer):
        if answer != [str(wanted)]:
            self.judge.wrong(f"{what} is {wanted}, and the client says {' '.join(answer) or 'nothing'}")

    # -- what the brokers say --

    def is_stable(self):
        """With all who belong to it."""
        with self.coordinator()[1] as c:
            found = c.ask("DescribeGroups", 5, groups=[self.group])["groups"][0]
        return found["group_state"] == "Stable" and len(found["members"]) == len(self.members)

    def broker(self, number=None):
        """A connection to this one, or to any that answers."""
        addresses = self.cluster.bootstrap.split(",")
        for address in [addresses[number - 1]] if number else addresses:
            try:
                return Connection(address, seconds=20)
            except OSError:
                continue
        raise ClusterError("no broker answers")

    def coordinator(self):
        """(number, connection)"""
        def find():
            with self.broker() as c:
                answer = c.ask("FindCoordinator", 2, key=self.group, key_type=0)
            if answer["error_code"]:
                raise ClusterError(f"FindCoordinator: error {answer['error_code']}")
            return answer["node_id"], self.broker(answer["node_id"])
        return eventually(f"{self.group} has a coordinator", find)

    def leaders(self):
        with self.broker() as c:
            return {row["leader_id"] for row in c.ask("Metadata", 9, topics=[{"name": self.topic}])["topics"][0]["partitions"]}

    def validations(self):
        """How often those who live on were asked OffsetForLeaderEpoch. Only our brokers tell."""
        if not isinstance(self.cluster, TestCluster):
            return None
        living = [node.name for node in self.cluster.brokers() if node.name != f"broker{self.weather.victim}"]
        return sum(self.cluster.metrics(name).get('requests_total{api="OffsetForLeaderEpoch"}', 0) for name in living)

    def committed(self):
        try:
            with self.coordinator()[1] as c:
                answer = c.ask("OffsetFetch", 5, group_id=self.group, topics=[
                    {"name": self.topic, "partition_indexes": list(range(PARTITIONS))}])
        except WireError as error:  # it has just been killed
            raise ClusterError(str(error)) from error
        rows = answer["topics"][0]["partitions"] if answer["topics"] else []
        if answer["error_code"] or any(row["error_code"] for row in rows):
            raise ClusterError(f"OffsetFetch: {answer}")
        return {row["partition_index"]: row["committed_offset"] for row in rows if row["committed_offset"] >= 0}
