"""The authorization matrix: sends each case of acl_cases.py in each version as a range of principals.

    anonymous      no authentication
    unprivileged   a user without ACLs; it asks about existing resources, then about missing ones
    without X      every permission that the case needs, except X
    denied X       what the case needs, every other operation on X's resource, and a Deny of X
    allowed        exactly the permissions that the case needs

It uses only Kafka's protocol, so the same code records Kafka's answers (tests/clients/acl_answers.py)."""

import contextlib
import itertools
import zlib
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any

from cluster import eventually
from wire import APIS, ROOT, Closed, Connection

from access import acl_cases as cases
from access.acl_cases import CLUSTER, Case, Fields, Need, Scene, codes, succeed
from access.acl_client import Acl, create_acls, create_users, log_in

KAFKA_ANSWERS = ROOT / "tests/golden/kafka/authorization.answers"
NOT_TOLD = -(2**31)  # authorized operations that were not asked for
MARKED_NAMES = (cases.THE_TOPIC, cases.THE_GROUP, cases.THE_TRANSACTION)
ANONYMOUS, UNPRIVILEGED, MISSING, ALLOWED = "anonymous", "unprivileged", "unprivileged-missing", "allowed"


@dataclass(frozen=True)
class Role:
    name: str
    acls: frozenset[Acl] = frozenset()
    lacks: Need | None = None

    @property
    def user(self) -> str:
        """Roles with the same ACLs share a user."""
        return f"user-{zlib.crc32(repr(sorted(self.acls)).encode()):08x}"


@dataclass(frozen=True)
class Outcome:
    """The parts of a response that depend on permissions."""

    errors: frozenset[int]
    names: frozenset[str]  # of existing resources that the request did not name
    operations: frozenset[int]

    def __str__(self) -> str:
        parts = {"errors": self.errors, "names": self.names, "operations": self.operations}
        return " ".join(f"{key}={','.join(map(str, sorted(values)))}" for key, values in parts.items() if values) or "-"


@dataclass(frozen=True)
class Result:
    case: Case
    version: int
    role: Role
    outcome: Outcome
    other_errors: frozenset[int]


def acl(need: Need, operation: str, permission: str = "Allow") -> Acl:
    if need.resource == CLUSTER:
        return Acl(permission, operation, CLUSTER, "kafka-cluster")
    return Acl(permission, operation, need.resource, cases.PREFIX, is_prefixed=True)


def roles_of(case: Case) -> list[Role]:
    """The last one is allowed."""
    needed = frozenset(acl(need, need.operation) for need in case.needs)
    roles = [Role(ANONYMOUS), Role(UNPRIVILEGED), Role(MISSING)]
    for need in case.needs:
        label = f"{need.operation}:{need.resource}"
        denials = {acl(need, operation, "Deny") for operation in (need.operation, *case.alternatives)}
        roles.append(Role(f"denied-{label}", needed | {acl(need, "All")} | denials, need))
        if len(case.needs) > 1:
            roles.append(Role(f"without-{label}", needed - {acl(need, need.operation)}, need))
    return [*roles, Role(ALLOWED, needed)]


def leaves(value: Any, key: str = "") -> Iterator[tuple[str, Any]]:
    if isinstance(value, dict):
        for name, item in value.items():
            yield from leaves(item, name)
    elif isinstance(value, list):
        for item in value:
            yield from leaves(item, key)
    else:
        yield key, value


def is_denial(api: str, code: int) -> bool:
    return code in cases.ERRORS.values() or (APIS[api].key >= 1000 and code == cases.DENIED)


def outcome_of(case: Case, scene: Scene, request: Fields, response: Fields) -> Outcome:
    marked = {scene.topic_id: "topic-id", **{name: name for name in MARKED_NAMES}}
    told = list(leaves(response))
    asked = [value for _, value in leaves(request)]
    # A topic is created even if the client may not see its settings. Only one variant is about that.
    hidden = set() if case.variant == "settings" else {"topic_config_error_code"}
    return Outcome(
        errors=frozenset(v for k, v in told if k.endswith("error_code") and k not in hidden and is_denial(case.api, v)),
        names=frozenset(marked[v] for _, v in told if v in marked and v not in asked),
        operations=frozenset(v for k, v in told if k.endswith("authorized_operations") and v != NOT_TOLD),
    )


class Matrix:
    """`admin` is a super user's connection to the only broker. With the principal type "Group", the ACLs name a group
    in place of each user, and `connect` must log the user in as a member of the group with its name."""

    def __init__(self, admin: Connection, principal_type: str = "User",
                 connect: Callable[[str, str], Connection] = log_in) -> None:
        self.admin, self.principal_type, self.connect = admin, principal_type, connect
        self.served = {row["key"] for row in admin.ask("ApiVersions", 0)["api_keys"]}
        self.numbers = itertools.count(1)
        self.topic_id = succeed(admin, "CreateTopics", 7, **cases.creation(cases.THE_TOPIC))["topics"][0]["topic_id"]
        self._create_resources()
        self._create_principals()

    def _scene(self, version: int = 0, new: str = "") -> Scene:
        number = next(self.numbers)
        return Scene(version, number, new or f"{cases.PREFIX}new-{number}", self.topic_id)

    def _create_resources(self) -> None:
        admin, scene = self.admin, self._scene(new=cases.THE_TRANSACTION)
        for _ in range(12):
            succeed(admin, "Produce", 9, **cases.production(scene))
        succeed(admin, "FindCoordinator", 0, key=cases.THE_GROUP)
        succeed(admin, "OffsetCommit", 8, **cases.commit(scene, cases.THE_GROUP))
        succeed(admin, "InitProducerId", 4, transaction_timeout_ms=60000)
        joining = cases.subscription(cases.THE_CONSUMER_GROUP, subscribed_topic_names=[cases.THE_TOPIC])
        eventually(
            "the consumer gets its partition",
            lambda: (succeed(admin, "ConsumerGroupHeartbeat", 1, **joining)["assignment"] or {})["topic_partitions"],
        )
        cases.begin_transaction(admin, scene)

    def _create_principals(self) -> None:
        users = {role.user: role.acls for case in cases.CASES for role in roles_of(case)}
        create_acls(self.admin, [(user, replace(rule, principal_type=self.principal_type))
                                 for user, acls in users.items() for rule in sorted(acls)])
        create_users(self.admin, [*users, cases.SUBJECT])

    def snapshot(self) -> Fields:
        """Everything that a case can change."""

        def ask(api: str, version: int, **fields: Any) -> Any:
            return succeed(self.admin, api, version, **fields)

        def position(timestamp: int) -> Any:
            wanted = [{"name": cases.THE_TOPIC, "partitions": [{"index": 0, "timestamp": timestamp}]}]
            return ask("ListOffsets", 1, replica_id=-1, topics=wanted)["topics"]

        # The coordinator may remove a group without members and offsets at any time.
        groups = sorted((g["group_id"], g["group_state"]) for g in ask("ListGroups", 4)["groups"])
        offsets = ask("OffsetFetch", 8, groups=[{"group_id": group, "topics": None} for group, _ in groups])["groups"]
        return {
            "topics": sorted((t["name"], len(t["partitions"])) for t in ask("Metadata", 1, topics=None)["topics"]),
            "positions": [position(-2), position(-1)],
            "settings": [
                ask("DescribeConfigs", 1, **cases.configs(kind, name))
                for kind, name in ((cases.TOPIC_CONFIG, cases.THE_TOPIC), (cases.BROKER_CONFIG, ""))
            ],
            "groups": [(group, state) for group, state in groups if state != "Empty"],
            "offsets": {group["group_id"]: group["topics"] for group in offsets if group["topics"]},
            "transactions": {t["transactional_id"]: t for t in ask("ListTransactions", 0)["transactions"]},
            "acls": ask(
                "DescribeAcls",
                3,
                resource_type=1,
                pattern_type=1,
                operation=1,
                permission=1,
                principal=f"User:{cases.SUBJECT}",
            ),
            "users": ask("DescribeUserScramCredentials", 0, users=[{"name": cases.SUBJECT}]),
            "quotas": ask("DescribeClientQuotas", 1),
        }

    def _settled_snapshot(self) -> Fields:
        """Waits for the effects of earlier requests. The broker receives metadata changes in order."""
        create_acls(self.admin, [(f"barrier-{next(self.numbers)}", Acl("Allow", "Read", cases.TOPIC, "none"))])
        ending = {"state_filters": ["PrepareCommit", "PrepareAbort"]}
        eventually("transactions end", lambda: not succeed(self.admin, "ListTransactions", 0, **ending)["transactions"])
        return self.snapshot()

    def run(self, chosen: Iterable[Case], address: str, anonymous_address: str | None) -> list[Result]:
        """Sends the cases to `address`. Fails if a refused request changes anything, or an allowed one that should
        does not."""
        plan = [(case, self._prepare(case)) for case in chosen]
        with contextlib.ExitStack() as stack:
            connections = (
                {ANONYMOUS: stack.enter_context(Connection(anonymous_address, 120))} if anonymous_address else {}
            )

            def send(case: Case, scenes: list[Scene], role: Role) -> list[Result]:
                key = ANONYMOUS if role.name == ANONYMOUS else role.user
                if key not in connections and key != ANONYMOUS:
                    connections[key] = stack.enter_context(self.connect(address, role.user))
                return [self._send(connections[key], case, scene, role) for scene in scenes if key in connections]

            before = self._settled_snapshot()
            results = [r for case, scenes in plan for role in roles_of(case)[:-1] for r in send(case, scenes, role)]
            changed = {part: value for part, value in self.snapshot().items() if value != before[part]}
            assert not changed, f"refused requests had an effect: {changed}"
            for case, scenes in plan:
                before = self.snapshot() if case.changes else {}
                allowed = send(case, scenes, roles_of(case)[-1])
                if case.changes:
                    self._await_change(before, allowed)
                results += allowed
        return results

    def served_before_login(self, chosen: Iterable[Case], address: str) -> set[str]:
        """The APIs that a listener with authentication does not refuse to a client that skips it."""
        plan = [(case, self._prepare(replace(case, versions=case.served_versions[-1:]))[0]) for case in chosen]
        before, served = self._settled_snapshot(), set()
        for case, scene in plan:
            with Connection(address, 120) as connection, contextlib.suppress(Closed):
                if not self._send(connection, case, scene, Role(ANONYMOUS)).outcome.errors:
                    served.add(case.api)
        changed = {part: (before[part], value) for part, value in self.snapshot().items() if value != before[part]}
        assert not changed, f"requests before a login had an effect: {changed}"
        return served

    def _prepare(self, case: Case) -> list[Scene]:
        scenes = [self._scene(version) for version in case.served_versions]
        for scene in scenes:
            scene.prepared = case.prepare(self.admin, scene) if case.prepare else None
        return scenes

    def _await_change(self, before: Fields, allowed: list[Result]) -> None:
        errors = sorted({code for r in allowed for code in r.outcome.errors | r.other_errors})
        what = f"the allowed {allowed[0].case.name} has an effect (its errors: {errors})"
        eventually(what, lambda: self.snapshot() != before, seconds=60)

    @staticmethod
    def _send(connection: Connection, case: Case, scene: Scene, role: Role) -> Result:
        if role.name == MISSING:
            scene = replace(scene, topic=cases.PREFIX + "missing", group=cases.PREFIX + "missing")
        request = case.request(scene)
        response = connection.ask(case.api, scene.version, **request)
        others = frozenset(code for code in codes(response) if not is_denial(case.api, code))
        return Result(case, scene.version, role, outcome_of(case, scene, request, response), others)


def violations(results: list[Result]) -> list[str]:
    """Where the results contradict the permissions that the cases declare."""
    allowed = {(r.case.name, r.version): r.outcome for r in results if r.role.name == ALLOWED}

    def is_right(r: Result) -> bool:
        if r.role.name == ALLOWED or not r.case.needs:
            return not r.outcome.errors
        need = r.role.lacks or r.case.needs[0]
        if r.role.lacks is None and (r.outcome.names or r.other_errors):
            return False
        if need.expected_error == cases.FILTERED:
            return not r.outcome.errors and r.outcome != allowed[r.case.name, r.version]
        return r.outcome.errors == {need.expected_error} and not r.outcome.names

    return [
        f"{r.case.name} v{r.version} {r.role.name}: {r.outcome}, other errors {sorted(r.other_errors)}"
        for r in results
        if not is_right(r)
    ]


# ---- Kafka's answers ----

Answers = dict[tuple[str, str, int], str]


def answers_of(results: list[Result]) -> Answers:
    return {(r.case.name, r.role.name, r.version): str(r.outcome) for r in results}


def write_answers(answers: Answers, header: str) -> None:
    lines = [f"# {header}\n"]
    for ((case, role), outcome), group in itertools.groupby(
        sorted(answers.items()), lambda item: (item[0][:2], item[1])
    ):
        versions = [key[2] for key, _ in group]
        lines.append(f"{case} {role} v{versions[0]}-{versions[-1]} {outcome}\n")
    KAFKA_ANSWERS.write_text("".join(lines))


def read_answers() -> Answers:
    answers = {}
    for line in KAFKA_ANSWERS.read_text().splitlines()[1:]:
        case, role, versions, outcome = line.split(" ", 3)
        first, last = map(int, versions[1:].split("-"))
        answers.update({(case, role, version): outcome for version in range(first, last + 1)})
    return answers
