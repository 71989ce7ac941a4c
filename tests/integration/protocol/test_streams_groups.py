"""Streams groups together with topics, the CLI, restarts, mirrors and restores."""

import functools
import itertools

import pytest
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore
from servers.mirrors import PATIENCE, SMALL, start_migration
from streams_wire import TIMEOUT_S, Member, configure, create_topic, offsets, partition_count, settle, subtopology
from txn_wire import RawProducer, find_coordinator, first_error
from wire import Connection

ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, INVALID_TOPOLOGY = 22, 25, 130
MISSING_SOURCE, WRONG_PARTITIONS, MISSING_INTERNAL = 1, 2, 3


@pytest.fixture
def c(shared_cluster):
    with Connection(shared_cluster.bootstrap, TIMEOUT_S) as connection:
        yield connection


def stateful(group):
    return [subtopology("0", f"{group}-in", logs=[f"{group}-log"])]


def start(c, group, **settings):
    create_topic(c, f"{group}-in", 2)
    configure(c, group, **settings)
    member = Member(c, group, "a", stateful(group), user_endpoint={"host": "a", "port": 80})
    settle(member)
    return member


def problem(cluster, group):
    return "".join(p["message"] for p in cluster.cluster_status()["problems"] if p["object"] == group)


def test_a_join_is_held_while_its_changelog_is_created_and_then_gets_its_tasks(c):
    numbers = itertools.count()

    def first_response_has_tasks():
        """On a busy machine, the hold can end before the topic exists."""
        group = f"held{next(numbers)}"
        create_topic(c, f"{group}-in", 2)
        configure(c, group)
        member = Member(c, group, "a", stateful(group))
        member.beat()
        return member.tasks["active"] == ["0_0", "0_1"]

    eventually("a join gets its tasks at once", first_response_has_tasks, TIMEOUT_S)


def test_a_transaction_with_an_old_epoch_commits_only_the_tasks_that_the_member_has_kept(shared_cluster, c):
    topology = [subtopology("0", create_topic(c, "fenced-in", 2))]
    configure(c, "fenced")
    a = Member(c, "fenced", "a", topology)
    settle(a)
    old_epoch, b = a.epoch, Member(c, "fenced", "b", topology)
    settle(a, b)
    producer = RawProducer(find_coordinator(shared_cluster.bootstrap, "fenced"), "fenced")
    assert producer.init() == 0

    def commit(owner):
        (task,) = owner.tasks["active"]
        topics = [{"name": "fenced-in", "partitions": [{"partition_index": int(task[-1]), "committed_offset": 1}]}]
        return first_error(producer.ask("TxnOffsetCommit", 5, group_id="fenced", topics=topics, member_id="a",
                                        generation_id_or_member_epoch=old_epoch, **producer.identity()))

    assert a.epoch > old_epoch
    assert (commit(b), commit(a)) == (ILLEGAL_GENERATION, 0)


def test_describe_shows_each_task_with_its_lag(shared_cluster, c):
    a, b = start(c, "shown"), Member(c, "shown", "b", stateful("shown"))
    settle(a, b)
    b.beat(task_offsets=offsets(["0_1"], 5), task_end_offsets=offsets(["0_1"], 50_005))
    shared_cluster.flotilla("produce", "shown-in", "--partition", 0, stdin="1\n2\n3\n")
    assert a.commit("shown-in", 0, 1) == 0
    assert [list(task.values()) for task in shared_cluster.ask("group", "describe", "shown")["tasks"]] == [
        ["process-a", "a:80", "0_0", "active", 2, None, "a"],
        ["process-a", "a:80", "0_1", "active", 0, None, "a"],
        ["process-b", None, "0_1", "warmup", None, 50_000, "b"]]
    assert "streams group shown: Stable, 2 members, lag 2," in shared_cluster.flotilla("group", "describe", "shown")


def test_the_coordinator_measures_changelogs_whose_end_the_member_does_not_know(shared_cluster, c):
    topology = [subtopology("0", create_topic(c, "sparse-in", 4), logs=["sparse-full", "sparse-empty"])]
    configure(c, "sparse", acceptable_recovery_lag=0)
    a, b = Member(c, "sparse", "a", topology), Member(c, "sparse", "b", topology)
    settle(a)
    shared_cluster.flotilla("produce", "sparse-full", "--partition", 2, stdin="x\n" * 100)
    settle(a, b)
    for offset, moved in ((0, ["0_3"]), (99, ["0_2", "0_3"])):
        b.beat(task_offsets=offsets(b.tasks["warmup"], offset), task_end_offsets=offsets(b.tasks["warmup"], 2**63 - 1))
        eventually(f"{moved} have moved", lambda m=moved: settle(a, b) or b.tasks["active"] == m, TIMEOUT_S)


def test_a_narrower_input_adds_no_partitions_to_the_description(shared_cluster, c):
    settle(Member(c, "merged", "a", [subtopology("0", create_topic(c, "narrow", 1), create_topic(c, "wide", 2))]))
    assert [row["lag"] for row in shared_cluster.ask("group", "describe", "merged")["partitions"]] == [0, 0, 0]


def test_growing_a_source_warns_only_of_groups_that_depend_on_its_count(shared_cluster, c):
    start(c, "grown")
    stateless = Member(c, "stateless", "a", [subtopology("0", "grown-in")])
    settle(stateless)
    assert shared_cluster.ask("topic", "grow", "grown-in", 3, "--dry-run")["streams_groups"] == ["grown"]
    assert "streams group grown may stop" in shared_cluster.run("topic", "grow", "grown-in", 3).stderr
    eventually("the new task runs", lambda: stateless.beat() and len(stateless.tasks["active"]) == 3, TIMEOUT_S)


def test_a_cluster_file_must_accept_growth_that_stops_a_group(shared_cluster, c, tmp_path):
    start(c, "filed")
    file = tmp_path / "cluster.yaml"
    file.write_text("topics: {filed-in: {partitions: 3}}")
    done = shared_cluster.run("apply", file)
    assert done.returncode == 1 and "streams group filed may stop" in done.stdout
    file.write_text("topics: {filed-in: {partitions: 3, accept: [partitions 2 to 3]}}")
    shared_cluster.flotilla("apply", file)
    assert len(shared_cluster.topic("filed-in")["partitions"]) == 3


def test_a_group_that_gave_up_is_a_problem_until_it_is_deleted(shared_cluster, c):
    a = Member(c, "stuck", "a", stateful("stuck"))
    a.await_status(MISSING_SOURCE)
    a.beat(member_epoch=-1)
    eventually("it is listed", lambda: "stuck-in" in problem(shared_cluster, "stuck"), TIMEOUT_S)
    assert "status: Source topics stuck-in are missing" in shared_cluster.flotilla("group", "describe", "stuck")
    shared_cluster.flotilla("group", "delete", "stuck")
    eventually("it is gone", lambda: not problem(shared_cluster, "stuck"), TIMEOUT_S)


def test_a_declared_count_that_conflicts_with_a_joined_source_has_kafkas_text(c):
    joined = subtopology(
        "0",
        create_topic(c, "left", 1),
        repartition_source_topics=[{"name": "right", "partitions": 2}],
        copartition_groups=[{"source_topics": [0], "repartition_source_topics": [0]}],
    )
    Member(c, "joined", "a", [joined]).await_status(WRONG_PARTITIONS, "[2] of repartition topic [right] doesn't match")


def test_a_repartition_topic_cannot_match_two_different_sources(c):
    both = {"reads": ["torn"], "copartition_groups": [{"source_topics": [0], "repartition_source_topics": [0]}]}
    topology = [subtopology("0", create_topic(c, "one", 1), writes=["torn"]), subtopology("1", "one", **both),
                subtopology("2", create_topic(c, "two", 2), **both)]
    assert [row["status_code"] for row in Member(c, "torn", "a", topology).send()["status"]] == [WRONG_PARTITIONS]


def test_a_rejected_join_stays_a_problem_while_the_old_members_run(shared_cluster, c):
    a = start(c, "changed")
    Member(c, "changed", "b", [subtopology("0", "changed-in")]).send()
    a.beat()
    Member(c, "pattern", "a", [subtopology("0", source_topic_regex=[".*"])]).send()
    eventually("the later one is listed", lambda: "source patterns" in problem(shared_cluster, "pattern"))
    assert "topology differs" in problem(shared_cluster, "changed")


def test_repeated_offsets_are_kept_once(c):
    a = start(c, "repeated")
    a.beat(task_offsets=offsets(["0_0"] * 100, 1))
    assert len(a.describe()["members"][0]["task_offsets"]) == 1


def test_an_absent_standby_does_not_take_over_in_place_of_a_running_member(c):
    a = start(c, "absent", num_standby_replicas=1)
    b, late = (
        Member(c, "absent", "b", stateful("absent"), 0, instance_id="b"),
        Member(c, "absent", "c", stateful("absent")),
    )
    settle(a, b)
    b.beat(member_epoch=-2)
    a.beat(member_epoch=-1)
    late.beat()
    assert len(late.tasks["active"]) == 1


def test_a_rejected_topic_setting_is_named(shared_cluster, c):
    changelog = {"name": "odd-log", "topic_configs": [{"key": "cleanup.policy", "value": "never"}]}
    a = Member(c, "odd", "a", [subtopology("0", create_topic(c, "odd-in", 1), state_changelog_topics=[changelog])])
    a.await_status(MISSING_INTERNAL, "cleanup.policy")
    eventually("it is listed", lambda: "cleanup.policy" in problem(shared_cluster, "odd"), TIMEOUT_S)


@pytest.mark.parametrize(("topology", "text"), [
    ([subtopology("0", *(f"{n:0240}" for n in range(5000)))], "bytes"),
    ([subtopology("0", "twice", "twice")], "twice"),
    ([subtopology("x" * 250, repartition_source_topics=[{"name": "huge", "partitions": 5000}])], "shorter ids"),
    ([subtopology("0", repartition_source_topics=[{"name": "huge", "partitions": 100_001}])], "100001 tasks")])
def test_an_oversized_topology_creates_no_group(c, topology, text):
    a = Member(c, "huge", "a", topology)
    response = a.send()
    assert response["error_code"] == INVALID_TOPOLOGY and text in response["error_message"]
    assert "huge" not in str(c.ask("ListGroups", 5))


def test_a_deleted_changelog_returns_with_a_warning(shared_cluster, c):
    a = start(c, "erased")
    shared_cluster.flotilla("topic", "delete", "erased-log", "--wait")
    a.await_status(MISSING_INTERNAL)
    settle(a)
    assert a.tasks["active"] == ["0_0", "0_1"]
    shared_cluster.wait_line("broker1", "recreating a deleted changelog.*erased-log")


def test_a_partition_that_was_empty_at_its_assignment_starts_at_zero_once_the_group_has_a_commit(c):
    def offset_of_partition_1():
        response = c.ask("OffsetFetch", 7, group_id="quiet", topics=[{"name": "quiet-in", "partition_indexes": [1]}])
        return response["topics"][0]["partitions"][0]["committed_offset"]

    a = start(c, "quiet")
    assert offset_of_partition_1() == -1
    a.commit("quiet-in", 0)
    assert offset_of_partition_1() == 0


def test_a_converted_group_survives_compaction_and_a_restart(start_cluster):
    cluster = start_cluster(settings=[*SMALL, "broker:log.cleaner.backoff.ms=200", "broker:log.roll.ms=200"])
    with Connection(cluster.bootstrap, TIMEOUT_S) as c:
        cluster.flotilla("topic", "create", "old-in", "--partitions", 2, "--wait")
        cluster.flotilla("group", "reset", "old", "old-in", "--to", "end")
        joined = c.ask("JoinGroup", 3, group_id="old", session_timeout_ms=60_000, rebalance_timeout_ms=60_000,
                       protocol_type="consumer", protocols=[{"name": "stream"}])
        assert c.ask("LeaveGroup", 1, group_id="old", member_id=joined["member_id"])["error_code"] == 0
        a = start(c, "old")

        def is_compacted():
            a.commit("old-in", 0)
            kept = cluster.flotilla("consume", "__consumer_offsets", "--format", r"%o\n").split()
            return "4" not in kept  # the record of the classic group, after two offsets and two starts

        eventually("the classic group's record is gone", is_compacted, TIMEOUT_S)
        before = a.describe()["members"]
    cluster["broker1"].kill()
    cluster["broker1"].start()
    cluster["broker1"].wait_ready()
    with Connection(cluster.bootstrap, TIMEOUT_S) as a.c:
        a.beat()
        assert a.describe()["members"] == before


def expect_arrival(cluster, a):
    """The member has not noticed that its cluster is another one."""
    with Connection(cluster.bootstrap, TIMEOUT_S) as a.c:
        assert a.send()["error_code"] == UNKNOWN_MEMBER_ID
        a.beat(member_epoch=0)
        b = Member(a.c, "app", "b", stateful("app"), version=0)
        eventually("the standby setting applies", lambda: settle(a, b) or b.tasks["standby"], TIMEOUT_S)
    assert cluster.ask("group", "describe", "app")["partitions"][0]["committed"] == 1


def start_and_commit(cluster, c):
    a = start(c, "app", num_standby_replicas=1)
    cluster.flotilla("produce", "app-in", "--partition", 0, stdin="1\n2\n")
    assert a.commit("app-in", 0, 1) == 0
    return a


def test_a_mirror_hands_over_a_group_once_its_members_have_left(start_cluster):
    source, target = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    with Connection(source.bootstrap, TIMEOUT_S) as old, Connection(target.bootstrap, TIMEOUT_S) as new:
        a = start_and_commit(source, old)
        start_migration(target, "old", source)

        def waits_for_members():
            a.beat()
            assert new.ask("StreamsGroupHeartbeat", 1, group_id="app", member_id="early", **a.join)["error_code"] != 0
            return "still has members at the source" in str(target.ask("mirror", "status", "old"))

        eventually("the join waits", waits_for_members, TIMEOUT_S)
        subscription = {"rebalance_timeout_ms": 1000, "subscribed_topic_names": ["app-in"], "topic_partitions": []}
        for api, join in (("StreamsGroupHeartbeat", a.join), ("ConsumerGroupHeartbeat", subscription)):
            ask = functools.partial(new.ask, api, 1, group_id="app", member_id="early", **join)
            eventually("a waiting member is paced", lambda ask=ask: ask()["throttle_time_ms"] > 0)
        a.send(member_epoch=-1)
        expect_arrival(target, a)
        Member(new, "other", "a", [subtopology("0", "app-in", logs=["other-log"])]).await_status(
            MISSING_INTERNAL, "mirror old"
        )
        assert partition_count(new, "other-log") == 0


@pytest.mark.full
def test_a_failover_evicts_a_trial_member_and_undoes_its_commit(start_cluster):
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    with Connection(source.bootstrap, TIMEOUT_S) as old, Connection(standby.bootstrap, TIMEOUT_S) as new:
        a = start_and_commit(source, old)
        standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
        trial = Member(new, "app", "trial", stateful("app"))
        settle(trial)
        assert trial.commit("app-in", 0, 1000) == 0
        standby.flotilla("mirror", "failover", "east")
        eventually("the member is evicted", lambda: trial.commit("app-in", 0, 1000) == UNKNOWN_MEMBER_ID, TIMEOUT_S)
        expect_arrival(standby, a)


@pytest.mark.full
def test_a_restore_brings_back_the_offsets_and_settings(tmp_path):
    with FakeStore(tmp_path / "store") as store:
        with (
            BucketCluster(tmp_path / "lost", store, settings=SMALL) as lost,
            Connection(lost.bootstrap, TIMEOUT_S) as c,
        ):
            lost.flotilla("topic", "create", "app-in", "--partitions", 2, "--config", "remote.storage.enable=true")
            a = start_and_commit(lost, c)
            lost.flotilla("remote", "upload", *PATIENCE)
        with BucketCluster(tmp_path / "new", store, settings=SMALL) as new:
            new.flotilla("cluster", "restore", "--yes", *PATIENCE)
            expect_arrival(new, a)
