"""The internal topics of streams groups: existing ones, deleted ones, and the quota of new ones."""

import pytest
from cluster import eventually
from servers.mirrors import SMALL
from streams_wire import TIMEOUT_S, Member, configure, create_topic, partition_count, settle, subtopology
from wire import Connection

WRONG_PARTITIONS, MISSING_INTERNAL = 2, 3
UNKNOWN_TOPIC = 3
JOINED = [{"source_topics": [0], "repartition_source_topics": [0]}]


@pytest.fixture
def c(shared_cluster):
    with Connection(shared_cluster.bootstrap, TIMEOUT_S) as connection:
        yield connection


def changelog(name, policy="compact"):
    return [{"name": name, "topic_configs": [{"key": "cleanup.policy", "value": policy}]}]


def counting(group):
    return [subtopology("0", f"{group}-in", writes=[f"{group}-keys"]),
            subtopology("1", reads=[f"{group}-keys"], state_changelog_topics=changelog(f"{group}-log"))]


def joining(group):
    return [subtopology("0", f"{group}-in", writes=[f"{group}-keys"]),
            subtopology("1", f"{group}-table", reads=[f"{group}-keys"], writes=[f"{group}-sums"],
                        copartition_groups=JOINED),
            subtopology("2", reads=[f"{group}-sums"], state_changelog_topics=changelog(f"{group}-log"))]


def foreign_key(group):
    return [subtopology("0", f"{group}-in", reads=[f"{group}-answers"], writes=[f"{group}-keys", f"{group}-sums"],
                        copartition_groups=JOINED),
            subtopology("1", f"{group}-table", reads=[f"{group}-keys"], writes=[f"{group}-answers"],
                        copartition_groups=JOINED),
            subtopology("2", reads=[f"{group}-sums"], state_changelog_topics=changelog(f"{group}-log"))]


def two_streams(group):
    return [subtopology("0", f"{group}-in", writes=[f"{group}-keys"]),
            subtopology("1", f"{group}-table", writes=[f"{group}-sums"]),
            subtopology("2", reads=[f"{group}-keys", f"{group}-sums"],
                        copartition_groups=[{"repartition_source_topics": [0, 1]}])]


def prepare(cluster, c, group, topology, counts):
    for name, count in counts.items():
        topic, settings = f"{group}-{name}", ["--config", "cleanup.policy=compact"] if name == "log" else []
        cluster.flotilla("topic", "create", topic, "--partitions", count, "--wait", *settings)
        eventually(f"the broker knows {topic}", lambda topic=topic: partition_count(c, topic), TIMEOUT_S)
    configure(c, group)
    return Member(c, group, "a", topology(group))


def await_tasks(member, count):
    eventually(f"{count} tasks run", lambda: member.beat() and len(member.tasks["active"]) == count, TIMEOUT_S)


def await_tasks_or(a, text):
    eventually("tasks or a refusal", lambda: a.beat() and (a.tasks["active"] or text in str(a.statuses)), TIMEOUT_S)


@pytest.mark.parametrize(("group", "topology", "existing", "created"), [
    ("unequal", joining, {"in": 3, "table": 2, "keys": 2, "sums": 2, "log": 2}, {}),
    ("foreign", foreign_key, {"in": 1, "table": 2, "keys": 2, "answers": 1, "sums": 2, "log": 2}, {}),
    ("only-state", joining, {"in": 3, "table": 2, "log": 2}, {"keys": 2, "sums": 2}),
    ("no-state", counting, {"in": 1, "keys": 3}, {"log": 3}),
    ("partner", two_streams, {"in": 3, "table": 3, "keys": 2}, {"sums": 2})])
def test_existing_internal_topics_decide_the_counts(shared_cluster, c, group, topology, existing, created):
    a = prepare(shared_cluster, c, group, topology, existing)
    await_tasks_or(a, "partitions")
    assert WRONG_PARTITIONS not in a.statuses
    for name, count in created.items():
        assert eventually(f"{name} has leaders", lambda n=name: partition_count(c, f"{group}-{n}"), TIMEOUT_S) == count


def test_a_source_that_is_only_repartitioned_grows_without_a_warning_or_a_stop(shared_cluster, c):
    a = prepare(shared_cluster, c, "wider", counting, {"in": 2})
    await_tasks(a, 4)
    assert "may stop" not in shared_cluster.run("topic", "grow", "wider-in", 3).stderr
    await_tasks(a, 5)


@pytest.mark.parametrize("count", [1, 3])
def test_a_repartition_topic_that_misfits_the_state_is_replaced_without_a_reset(shared_cluster, c, count):
    group = f"misfit{count}"
    a = prepare(shared_cluster, c, group, counting, {"in": 1, "keys": count, "log": 2})
    a.await_status(WRONG_PARTITIONS)
    assert f"{group}-keys has {count} partitions" in a.statuses[WRONG_PARTITIONS]
    assert "delete only that topic" in a.statuses[WRONG_PARTITIONS]
    shared_cluster.flotilla("topic", "delete", f"{group}-keys", "--wait")
    await_tasks(a, 3)


def test_a_reset_is_advised_with_the_local_state_when_the_input_of_a_store_has_grown(shared_cluster, c):
    def topology(group):
        return [subtopology("0", f"{group}-in", state_changelog_topics=changelog(f"{group}-log"))]

    prepare(shared_cluster, c, "moved", topology, {"in": 3, "log": 2}).await_status(WRONG_PARTITIONS, "state.dir")


def replace_automatically(cluster, c, topic):
    """As the application's producer does, if it notices the deletion before the next heartbeat."""

    def error(creates):
        response = c.ask("Metadata", 9, topics=[{"name": topic}], allow_auto_topic_creation=creates)
        return response["topics"][0]["error_code"]

    cluster.flotilla("topic", "delete", topic, "--wait")
    eventually("the broker knows of the deletion", lambda: error(False) == UNKNOWN_TOPIC, TIMEOUT_S)
    eventually(f"{topic} returns", lambda: error(True) == 0, TIMEOUT_S)


def test_a_changelog_that_returns_uncompacted_is_a_problem_until_it_is_compacted(shared_cluster, c):
    def problem():
        a.beat()
        return "".join(p["message"] for p in shared_cluster.cluster_status()["problems"] if p["object"] == "plain")

    a = prepare(shared_cluster, c, "plain", counting, {"in": 1})
    await_tasks(a, 2)
    replace_automatically(shared_cluster, c, "plain-log")
    eventually("it is listed", lambda: "plain-log is not compacted" in problem(), TIMEOUT_S)
    assert "plain-log is not compacted" in shared_cluster.flotilla("group", "describe", "plain")
    await_tasks(a, 2)
    shared_cluster.flotilla("topic", "config", "plain-log", "--set", "cleanup.policy=compact")
    eventually("it is gone", lambda: not problem(), TIMEOUT_S)


def test_a_changelog_that_returns_with_the_default_count_decides_nothing(shared_cluster, c):
    a = prepare(shared_cluster, c, "narrow", counting, {"in": 2})
    await_tasks(a, 4)
    replace_automatically(shared_cluster, c, "narrow-log")
    a.await_status(WRONG_PARTITIONS)
    assert "narrow-log has 1 partitions" in a.statuses[WRONG_PARTITIONS]
    assert "delete only that topic" in a.statuses[WRONG_PARTITIONS]
    shared_cluster.flotilla("topic", "delete", "narrow-log", "--wait")
    await_tasks(a, 4)


def as_in_java(group):
    """Kafka Streams declares settings for every internal topic."""
    def info(name, policy):
        settings = {"cleanup.policy": policy, "message.timestamp.type": "CreateTime"}
        return [{"name": f"{group}-{name}", "topic_configs": [{"key": k, "value": v} for k, v in settings.items()]}]

    return [subtopology("0", f"{group}-in", writes=[f"{group}-keys"]),
            subtopology("1", repartition_source_topics=info("keys", "delete"),
                        state_changelog_topics=info("log", "compact"))]


def test_a_repartition_topic_that_returns_with_the_default_count_decides_nothing(shared_cluster, c):
    def stateless(group):
        writer, reader = as_in_java(group)
        return [writer, reader | {"state_changelog_topics": []}]

    a = prepare(shared_cluster, c, "shrunk", stateless, {"in": 2})
    await_tasks(a, 4)
    replace_automatically(shared_cluster, c, "shrunk-keys")
    a.await_status(WRONG_PARTITIONS, "shrunk-keys has 1 partitions")
    assert "delete only that topic" in a.statuses[WRONG_PARTITIONS]


def test_the_wider_of_two_merged_repartition_topics_is_created_again(shared_cluster, c):
    def merging(group):
        return [*two_streams(group)[:2], subtopology("2", reads=[f"{group}-keys", f"{group}-sums"],
                                                     state_changelog_topics=changelog(f"{group}-log"))]

    await_tasks(prepare(shared_cluster, c, "merged", merging, {"in": 1, "table": 2, "keys": 1, "log": 2}), 5)


def test_a_returned_changelog_is_still_blamed_after_it_is_compacted(shared_cluster, c):
    a = prepare(shared_cluster, c, "recompacted", as_in_java, {"in": 2})
    await_tasks(a, 4)
    replace_automatically(shared_cluster, c, "recompacted-log")
    a.await_status(WRONG_PARTITIONS, "It has no settings")
    shared_cluster.flotilla("topic", "config", "recompacted-log", "--set", "cleanup.policy=compact")
    a.await_status(WRONG_PARTITIONS, "state.dir")
    assert "recompacted-log has 1 partitions" in a.statuses[WRONG_PARTITIONS]


def test_an_intact_changelog_outweighs_a_grown_source_and_repartition_topic(shared_cluster, c):
    a = prepare(shared_cluster, c, "intact", as_in_java, {"in": 2})
    await_tasks(a, 4)
    for topic in ("intact-in", "intact-keys"):
        shared_cluster.flotilla("topic", "grow", topic, 3)
    a.await_status(WRONG_PARTITIONS, "intact-keys has 3 partitions")


def test_the_changelog_of_a_stream_join_needs_no_compaction(shared_cluster, c):
    configure(c, "window")
    logs = changelog("window-log", "delete")
    settle(Member(c, "window", "a", [subtopology("0", create_topic(c, "window-in", 1), state_changelog_topics=logs)]))
    assert "compacted" not in shared_cluster.flotilla("group", "describe", "window")


@pytest.mark.parametrize("entity", [["--default-user"], ["--client-id", "wire.py"]])
def test_internal_topics_wait_for_the_mutation_quota(start_cluster, entity):
    cluster = start_cluster(settings=SMALL)
    with Connection(cluster.bootstrap, TIMEOUT_S) as c:
        a = prepare(cluster, c, "costly", counting, {"in": 2})
        cluster.flotilla("quota", "set", *entity, "controller_mutation_rate=0.001")
        await_tasks_or(a, "quota")
        assert "controller_mutation_rate" in a.statuses[MISSING_INTERNAL]
        cluster.flotilla("quota", "delete", *entity)
        await_tasks(a, 4)
    assert "needs a repair" not in cluster["broker1"].log.read_text()
