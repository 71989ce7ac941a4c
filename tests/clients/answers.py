#!/usr/bin/env python3
"""answers -- what a broker answers, case by case, held against what Apache Kafka answers.

    answers.py HOST:PORT              asks all cases, prints what is neither as in tests/golden/kafka/answers.txt
                                      nor decided otherwise
    answers.py HOST:PORT --record     writes that file: only from an Apache Kafka of one node
    answers.py HOST:PORT --record TEXT    the cases alone whose name has TEXT in it; the others stay
    answers.py HOST:PORT --show TEXT  prints what the cases answer whose name has TEXT in it

The cases are in questions.py and the *_questions.py files beside it. Both clusters have one broker.
"""
import fnmatch
import json
import sys
from pathlib import Path

sys.dont_write_bytecode = True
ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/lib")]
import feature_questions  # noqa: E402, F401: more cases
import group_questions  # noqa: E402, F401
import member_questions  # noqa: E402, F401
import pipeline_questions  # noqa: E402, F401
import record_questions  # noqa: E402, F401
import setting_questions  # noqa: E402, F401
import share_questions  # noqa: E402, F401
import transaction_questions  # noqa: E402, F401
from questions import ask_all  # noqa: E402

GOLDEN = ROOT / "tests/golden/kafka/answers.txt"
ANYTHING = object()  # of a decided difference: that it differs is all

# Where Flotilla answers otherwise on purpose: path (* is anything) and its answer. The reasons stand in
# docs/reference/kafka-compatibility.md.
DECIDED = [
    # Kafka answers UNKNOWN_SERVER_ERROR for whatever its codecs throw
    ("produce_bad_batches/not gzip", 87),
    ("record_odd_batches_in_a_default_topic/codec [1-4]*", 87),
    *((f"record_odd_batches_in_a_default_topic/codec {what}", 87) for what in ("gzip is cut short", "lz4 *", "zstd *")),
    # Kafka stores them, although some consumers then stop or skip records
    *((f"record_odd_batches_in_a_default_topic/{what}", 87) for what in (
        "same offset", "key of length -2", "highest attribute bit", "codec gzip has two members", "two zstd frames")),
    ("produce_bad_batches/codec ?", 76),
    # batches that no client sends
    ("record_keys_in_a_compacted_topic/not gzip/0", 87),
    ("record_malformed/*, same offset/0", 87),
    ("produce_bad_batches/base offset", 0),
    ("produce_bad_batches/null", 87),
    ("produce_bad_batches/long", 87),
    ("produce_bad_batches/magic 3", 87),
    ("produce_bad_batches/delete horizon", 87),
    ("produce_bad_batches/short", 2),
    ("produce_bad_batches/cut", 2),
    ("produce_bad_batches/length above", 2),
    # transactions
    ("produce_bad_batches/transactional", 87),
    ("txn_end/*, repeated in the other version", 0),
    ("txn_timeout/abort, version 3", 0),
    # Kafka's defaults lose jobs, and run those of aborted transactions
    ("share_settings/*/share.delivery.count.limit*", ANYTHING),
    ("share_settings/*/share.isolation.level*", ANYTHING),
    # one thing named twice
    ("produce_same_partition_twice/*", ANYTHING),
    ("list_offsets_refused/twice/*", ANYTHING),
    ("create_topics_several/twice", [["double", 42, "none", -1, -1]] * 2 + [["single", 0, "id", 1, 1]]),
    ("delete_topics/twice", [["none", 42, "none"]] * 2),
    ("delete_topics/twice by id", [["None", 42, "id"]] * 2),
    ("delete_topics/twice, by id and name", [["both", 0, "id"], ["both", 42, "none"]]),
    ("create_partitions/twice", [["grow", 42]] * 2),
    ("group_delete_groups/twice/results", [{"group_id": "gone", "error_code": 0}] * 2),
    # epochs are raft's terms
    ("fetch_epochs/-1 *", ANYTHING),
    ("list_offsets_refused/older epoch", {"index": 0, "error_code": 74, "timestamp": -1, "offset": -1, "leader_epoch": -1}),
    # nobody fetches as a replica
    ("fetch_as_replica/replica*", 31),
    # the largest time is that of a record which is still there
    ("delete_records/latest time/*", -1),
    # static members that are back and want something else
    ("member_static_comes_back_otherwise/for another topic", 27),
    ("member_static_comes_back_otherwise/alone, with another protocol/*", ANYTHING),
    # names that collide
    ("create_topics_several/colliding/1/*", ANYTHING),
    # settings that cannot be honoured
    ("create_topics_configs/unclean.leader.election.enable=true", 40),
    ("create_topics_configs/max.message.bytes=2147483647", 40),
    ("setting_values/unclean.leader.election.enable='true'", 40),
    ("setting_values/unclean.leader.election.enable=' TRUE '", 40),
    ("setting_values/max.message.bytes='2147483647'", 40),
    # CreateTopics reports a value as DescribeConfigs will, and a ratio keeps its spelling
    *((f"setting_spellings/{what}, created/*", ANYTHING) for what in ("spaces", "numbers", "lists")),
    ("setting_spellings/ratio .5f, created/*", ".5"),
    *(("setting_spellings/*, described/min.cleanable.dirty.ratio/*value", ratio) for ratio in ("1", "0", "0.10", "0.0001", "0.00012345", ".5")),
    # every default is listed as a synonym, and a new cluster has no min.insync.replicas of its own
    *((f"setting_defaults/{name}/synonyms", ANYTHING) for name in (
        "flush.ms", "min.insync.replicas", "retention.ms", "segment.jitter.ms", "segment.ms")),
    # Kafka has no cluster-wide default for it
    ("setting_defaults/remote.storage.enable/synonyms", ANYTHING),
    ("setting_spellings/*, described/*.ms/synonyms", ANYTHING),
    ("setting_defaults/min.insync.replicas/source", 5),
]


def differences(kafka, ours, path):
    """(path, Kafka's, ours) of everything that is not the same, as deep as both have the same form."""
    if kafka == ours:
        return
    if isinstance(kafka, dict) and isinstance(ours, dict) and kafka.keys() == ours.keys():
        pairs = [(key, kafka[key], ours[key]) for key in kafka]
    elif isinstance(kafka, list) and isinstance(ours, list) and len(kafka) == len(ours):
        pairs = [(i, *pair) for i, pair in enumerate(zip(kafka, ours))]
    else:
        yield path, kafka, ours
        return
    for key, theirs, own in pairs:
        yield from differences(theirs, own, f"{path}/{key}")


def recorded():
    """Of each case one line a question: case, question, answer."""
    kafka = {}
    for line in GOLDEN.read_text().splitlines():
        case_name, key, answer = line.split("\t")
        kafka.setdefault(case_name, {})[key] = json.loads(answer)
    return kafka


def by_question(seen):
    """Lists and single values count as answers to questions, too."""
    if isinstance(seen, dict):
        return seen
    return {str(i): answer for i, answer in enumerate(seen)} if isinstance(seen, list) else {"": seen}


def answers_of(address, only=""):
    return {name: by_question(seen) for name, seen in ask_all(address, only).items()}


def compare(kafka, ours):
    """(differences that were not decided, indexes of the rows of DECIDED that were needed)"""
    problems, used = [], set()
    for name in sorted(kafka.keys() | ours.keys()):
        for path, theirs, own in differences(kafka.get(name), ours.get(name), name):
            decided = next((i for i, (pattern, answer) in enumerate(DECIDED)
                            if fnmatch.fnmatchcase(path, pattern) and answer in (own, ANYTHING)), None)
            used.add(decided)
            if decided is None:
                problems.append(f"{path}: Kafka answers {json.dumps(theirs)}, this broker {json.dumps(own)}")
    return problems, used


def run(address):
    """(how many questions, what is wrong)"""
    ours = answers_of(address)
    problems, used = compare(recorded(), ours)
    problems += [f"{pattern}: decided to differ, and does not" for i, (pattern, _) in enumerate(DECIDED) if i not in used]
    return sum(map(len, ours.values())), problems


def main():
    address, *options = sys.argv[1:]
    if "--show" in options:
        for name, seen in ask_all(address, options[-1]).items():
            for key, answer in by_question(seen).items():
                print(name, key, json.dumps(answer))
        return 0
    if "--record" in options:
        only = options[-1] if options[-1] != "--record" else ""
        kept = recorded() if only else {}
        kept.update({name: by_question(seen) for name, seen in ask_all(address, only).items()})
        GOLDEN.write_text("".join(f"{name}\t{key}\t{json.dumps(answer)}\n" for name, seen in kept.items()
                                  for key, answer in seen.items()))
        return 0
    asked, problems = run(address)
    print(*problems, f"{asked} questions, {len(problems)} answers that are neither Kafka's nor decided", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
