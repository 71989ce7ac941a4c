"""A confirmation is bound to what its preview has shown, and a preview knows what the real run knows."""

import signal

import pytest
from cluster import eventually
from test_console_actions import sign_in, wait_dialog
from test_console_confirmations import case as case
from test_console_confirmations import cluster as cluster
from test_console_confirmations import dead_letters, group, mirror, queue, schema, staged, topic, user
from test_console_confirmations import opened as opened
from test_console_confirmations import source as source

pytestmark = pytest.mark.full


def refusal(case):
    case.confirm()
    tone, text = case.outcome()
    assert tone == "bad" and "nothing was changed" in text, text
    return text


def wait_disabled(case, label, reason):
    script = """return [...document.querySelectorAll('main button:disabled')]
        .some((button) => button.textContent === arguments[0] && button.title.includes(arguments[1]))"""
    case.browser.wait(f"{label} is disabled", lambda: case.browser.run(script, label, reason))


def test_a_queue_is_not_deleted_with_unseen_messages_or_dependents_but_with_more_messages(case):
    case.run("queue create NAME")
    case.open("queues/sqs/NAME", "Delete", confirmation="NAME")
    case.run("produce NAME", stdin="a\n")
    assert "had 1 message" in refusal(case)
    wait_dialog(case.browser, "It now has 1 message")
    case.fill(confirmation="NAME")
    case.run("queue create NAME-source --dead-letters NAME")
    assert "-source depended on it" in refusal(case)
    wait_dialog(case.browser, "send their dead letters")
    case.fill(confirmation="NAME")
    case.run("produce NAME", stdin="b\n")
    case.browser.submit("Delete")
    assert "had 2 messages" in case.outcome()[1]


def test_a_topic_that_looked_empty_is_not_deleted_with_records(case):
    case.run("topic create NAME --partitions 1 --wait")
    case.open("topics/NAME", "Delete topic", confirmation="NAME")
    case.run("produce NAME", stdin="a\n")
    refusal(case)
    assert case.run("consume NAME") == "a\n"


def test_another_group_of_the_same_name_is_not_deleted(case):
    group(case)
    case.open("groups/NAME", "Delete", confirmation="NAME")
    case.run("group delete NAME", "group reset NAME NAME --to 2")
    assert "other offsets" in refusal(case)


def test_another_value_of_a_setting_is_not_removed(case):
    case.run("topic create NAME --config retention.ms=1d --wait")
    case.open("topics/NAME/settings", "Use default", "retention.ms")
    case.run("topic config NAME --set retention.ms=365d")
    refusal(case)
    wait_dialog(case.browser, "which is 31536000000")
    case.browser.submit("Use the default")


def test_a_reset_to_an_offset_that_was_trimmed_since_is_refused(case):
    group(case)
    case.open("groups/NAME", "Reset offsets", position="beginning")
    case.run("topic trim NAME --to 2")
    assert "now starts at offset 2" in refusal(case)


def test_a_reset_is_refused_after_another_commit_and_then_shows_it(case):
    group(case)
    case.open("groups/NAME", "Reset offsets", position="beginning")
    case.run("group reset NAME NAME --to 3")
    assert "other offsets" in refusal(case)
    case.browser.submit("Reset offsets")
    assert case.ask("group describe NAME")["partitions"][0]["committed"] == 0


def test_a_redrive_is_refused_if_the_dead_letters_now_go_to_another_topic(case):
    dead_letters(case)
    case.open("queues/share/NAME", "Redrive")
    case.run("group config NAME --dead-letters=dlq.NAME-2")
    assert "another topic" in refusal(case)


def test_the_focus_stays_in_a_list_whose_row_was_deleted(case):
    queue(case)
    case.open("queues/sqs/NAME", "Delete this")
    case.confirm()
    case.browser.wait("one row", lambda: case.browser.text("main").count("Delete this") == 1)
    case.browser.wait("the focus", lambda: case.browser.run("return document.activeElement.matches('.scroll')"))


def test_a_trim_of_a_staging_topic_counts_its_pending_messages(case):
    staged("--half senders")(case)
    case.run("produce NAME --delay 1d", stdin="b\nc\n")
    case.run("staged cancel NAME 0-1")
    case.open("topics/NAME", "Delete records", position="end")
    wait_dialog(case.browser, "up to 2 delayed or half messages")


def test_a_failover_from_a_frozen_source_shows_the_age_and_a_reset_that_it_takes_back(case, source):
    mirror()(case)
    assert "takes this reset back" in case.cluster.run(*case.words("group reset NAME NAME --to end --dry-run")).stderr
    case.open("mirrors/NAME", "Fail over", confirmation="NAME")
    source["broker1"].signal(signal.SIGSTOP)
    try:
        eventually("an old copy", lambda: (case.ask("mirror status NAME")["records_age_ms"] or 0) > 10_000, 120)
        refusal(case)
        wait_dialog(case.browser, "may have lacked the records of the last")
        wait_disabled(case, "Promote", "fail over")
    finally:
        source["broker1"].signal(signal.SIGCONT)


def test_the_page_of_a_subject_refreshes_and_its_deletion_names_the_versions(case):
    schema(case)
    case.open("schemas/NAME")
    schema(case, '"A", "B"')
    case.browser.wait("the new version", lambda: case.browser.figure("Versions") == "2")
    case.open("schemas/NAME", "Delete subject")
    wait_dialog(case.browser, "2 versions: 1, 2")


def test_a_mirror_that_has_stopped_is_not_failed_over_and_its_copy_offers_no_change(case):
    mirror()(case)
    case.open("topics/NAME")
    for label in ("Produce record", "Add partitions", "Delete records", "Delete topic"):
        wait_disabled(case, label, "mirror's copy")
    case.open("mirrors/NAME", "Fail over", confirmation="NAME")
    case.run("mirror pause NAME")
    assert "paused" in refusal(case)


def test_a_standby_says_how_to_promote_it_and_asks_before_it_follows_the_loss_of_all_topics(case, source):
    names = [f"{case.name}-{i}" for i in range(3)]
    source.flotilla("topic", "create", *names, "--partitions", 1, "--wait")
    case.run(
        f"mirror create NAME {source.bootstrap} --standby --topic {','.join(names)} --group NAME --no-acls --no-quotas"
    )
    eventually("the copies", lambda: case.ask("mirror status NAME")["state"] == "mirroring", 120)
    case.open("mirrors/NAME")
    case.browser.click("Promote")
    wait_dialog(case.browser, "Run flotilla mirror promote")
    assert case.browser.text("dialog [type=submit]:disabled") == "Promote"
    source.flotilla("topic", "delete", *names)
    eventually("the pause", lambda: case.ask("mirror status NAME")["is_paused"], 120)
    case.open("mirrors/NAME", "Resume anyway", confirmation="NAME")
    wait_dialog(case.browser, "fail over instead")
    case.browser.submit("Resume")
    assert not case.ask("mirror status NAME")["is_paused"]


def test_a_fenced_topic_offers_no_produce_and_a_worker_no_purge(case):
    queue(case)
    case.run("topic create NAME-fenced --wait", "topic config NAME-fenced --set flotilla.fenced.by=another")
    case.open("topics/NAME-fenced")
    wait_disabled(case, "Produce record", "fenced")
    user(case)
    case.run("acl add NAME --operation read --topic * --group *", "acl add NAME --operation write --topic *")
    sign_in(case.browser, case.name)
    case.open("queues/sqs/NAME")
    wait_disabled(case, "Purge", "Delete")


def test_the_deletion_of_an_acl_warns_of_a_stopped_path_and_of_the_last_alter(case):
    topic(case)
    user(case)
    case.run("acl add NAME --operation all --topic * --group *", "acl add NAME --operation alter --cluster")
    sign_in(case.browser, case.name)
    case.run("queue create NAME-q", "queue create NAME-dead")
    case.open("queues/sqs/NAME-q", "Edit settings", **{"dead-letters": "NAME-dead"})
    case.browser.submit("Save")
    for resource, warning in (("Topic", "this stops the path"), ("Cluster", "the last ACL")):
        case.open("access/acls")
        case.browser.click_at(f"//tr[td[.='User:{case.name}'] and td[.='{resource}']]//button[.='Delete']")
        wait_dialog(case.browser, warning)


@pytest.mark.parametrize(("retention", "advice"), [("0", "-1 for unlimited"), ("1M", "as in 30d")])
def test_an_ambiguous_retention_is_explained(case, retention, advice):
    case.open("topics", "Create topic", topic="NAME", retention=retention)
    case.confirm()
    assert advice in case.outcome()[1]
