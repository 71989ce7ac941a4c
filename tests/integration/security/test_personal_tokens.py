"""A person's token in the CLI, and the tokens that only the console accepts."""

import base64
import json
import os
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import jwt
import pytest
from access.entrances import ENTRANCES, Console, Outcome, Sqs
from cluster import HOST, build_bin, eventually
from manual.doc_pages import code_blocks
from servers.builtin_registry import with_registry
from servers.https_cluster import HttpsApiCluster
from servers.identity_provider import ISSUER, GroupsCluster, IdentityProvider

PATIENCE_S = 120
TEAM = ["/payments"]
BALANCER = "arn:aws:elasticloadbalancing:eu-west-1:123456789012:loadbalancer/app/console/1"


class Cluster(HttpsApiCluster, GroupsCluster):
    pass


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tokens")
    settings = [f"oauth.console_audience=console,{BALANCER}"]
    with IdentityProvider(folder) as provider, \
            with_registry(Cluster(folder / "cluster", provider, settings=settings)) as running:
        for line in code_blocks("docs/operations/single-sign-on.md", "sh")[0].splitlines():
            if line.startswith("flotilla acl add Group:/payments"):
                running.flotilla(*line.split()[1:])
        running.flotilla("topic", "create", "payments.feed", "salaries", "--partitions", 1, "--wait")
        yield running


@pytest.fixture(scope="module")
def queue(cluster):
    member = Sqs(cluster, HOST, "payments-jobs", "ann", token=token_of(cluster))
    eventually("the manual's ACLs allow a queue", lambda: member.create(member.queue) == Outcome.SERVED, PATIENCE_S)
    return member.queue


def token_of(cluster, **claims):
    return cluster.provider.token("ann", groups=TEAM, **claims)


def person(cluster, home):
    """The command of a user who has only profiles."""
    environment = {"PATH": os.environ["PATH"], "HOME": str(home), "XDG_CACHE_HOME": str(home)}

    def run(*words, stdin=""):
        return subprocess.run([build_bin() / "flotilla", *map(str, words)], input=stdin, env=environment, text=True,
                              capture_output=True, timeout=2 * PATIENCE_S, check=False)

    assert run("profile", "create", "me", "--bootstrap", cluster.bootstrap, "--ca", cluster.ca).returncode == 0
    return run


def save(path, content):
    path.touch(0o600)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return path


def test_a_token_file_works_however_it_was_saved_at_brokers_and_controllers(cluster, tmp_path):
    run, token, path = person(cluster, tmp_path), token_of(cluster), tmp_path / "token"
    assert run("profile", "set", "me", "--token-file", save(path, token)).returncode == 0
    for content in (f"{token}\n", f"\ufeff{token}\r\n", f"{token}\r\n".encode("utf-16"), f" bearer  {token} \n\n",
                    f"Authorization: Bearer {token}", f'"{token}"\n', json.dumps({"access_token": token}, indent=2),
                    json.dumps({"accessToken": token})):
        save(path, content)
        done = run("topic", "list")
        assert "payments.feed" in done.stdout and "salaries" not in done.stdout and not done.stderr, done
    done = run("topic", "create", "payments.mine", "--controllers", cluster.controller_addresses, "--profile", "me")
    assert done.returncode == 0, done.stderr
    path.chmod(0o644)
    done = run("topic", "list")
    assert done.returncode == 0 and "chmod" in done.stderr


def test_an_unusable_token_names_the_cause_and_is_not_shown(cluster, tmp_path):
    run, token = person(cluster, tmp_path), token_of(cluster)
    for content, cause in (("\n", "is empty"), ("null\n", "without an access_token"),
                           (json.dumps({"id_token": token}), "without an access_token"),
                           (f"{token[:76]}\n{token[76:]}", "several lines"), ("x" * 40000, "32 KiB"),
                           (token[:30], "not a JSON Web Token"), (token_of(cluster, exp=1000), "expired"),
                           (token_of(cluster, typ="ID"), "not an ID token")):
        done = run("topic", "list", "--token-file", save(tmp_path / "token", content))
        assert done.returncode != 0 and cause in done.stderr and token[:30] not in done.stderr, done
    for words, cause in ((["--token-command", "echo log in first >&2; exit 3"], "log in first\n.*status 3"),
                         (["--token-command", "exec sleep 600", "--timeout", "100ms"], "--timeout"),
                         (["--token-command", "exec yes"], "1 MiB"),
                         (["--token-command", "true", "--user", "ann"], "several logins"),
                         (["--token-file", tmp_path / "none"], "does not exist")):
        done = run("topic", "list", *words)
        assert done.returncode == 2 and re.search(cause, done.stderr), done


def test_a_token_command_leaves_the_records_alone_and_an_option_replaces_it(cluster, tmp_path):
    run, path = person(cluster, tmp_path), save(tmp_path / "token", token_of(cluster))
    assert run("profile", "set", "me", "--token-command", f"cat - {path}").returncode == 0
    assert "one login" in run("profile", "set", "me", "--user", "bob").stderr
    assert run("produce", "payments.feed", stdin="paid\n").returncode == 0
    assert run("consume", "payments.feed", "--count", 1).stdout == "paid\n"
    stranger = save(tmp_path / "other", cluster.provider.token("bob", groups=[]))
    assert "payments.feed" not in run("topic", "list", "--token-file", stranger).stdout
    assert "as bob" in run("topic", "list", "--user", "bob", "--password-file", save(path, "wrong")).stderr


def test_a_consumer_outlasts_its_token(cluster, tmp_path):
    cluster.flotilla("topic", "create", "payments.long", "--partitions", 1, "--wait")
    expiry, used = int(time.time()) + 4, tmp_path / "used"
    # Only the command's first run prints the token that expires.
    first, second = save(tmp_path / "first", token_of(cluster, exp=expiry)), tmp_path / "second"
    command = f"test -e {used} && cat {save(second, token_of(cluster))} || cat {first}; echo >> {used}"
    with ThreadPoolExecutor() as pool:
        consumer = pool.submit(person(cluster, tmp_path), "consume", "payments.long", "--follow", "--from", "beginning",
                               "--count", 1, "--token-command", command)
        eventually("the first token has expired", lambda: time.time() > expiry + 1)
        cluster.flotilla("produce", "payments.long", stdin="late\n")
        assert consumer.result().stdout == "late\n", consumer.result().stderr


@pytest.mark.parametrize("entrance", ENTRANCES.values())
def test_only_the_console_accepts_an_id_token(cluster, queue, entrance):
    def write(**claims):
        return entrance(cluster, HOST, queue, "ann", token=token_of(cluster, **claims)).write()

    eventually("an access token is served", lambda: write(typ="Bearer", nonce="n") == Outcome.SERVED, PATIENCE_S)
    for claims in ({"aud": "console"}, {"typ": "ID"}):
        assert write(**claims) == (Outcome.SERVED if entrance is Console else Outcome.UNAUTHENTICATED)


def test_the_console_accepts_the_padded_token_of_its_own_load_balancer(cluster, queue):
    def write(signer):
        header = {"alg": "ES256", "kid": "ec", "iss": ISSUER, "client": "c", "signer": signer, "exp": 4_000_000_000}
        texts = [json.dumps(part) for part in (header, {"sub": "ann", "groups": TEAM})]
        signed = b".".join(base64.urlsafe_b64encode(text.ljust(len(text) // 3 * 3 + 4).encode()) for text in texts)
        signature = jwt.algorithms.get_default_algorithms()["ES256"].sign(signed, cluster.provider.keys["ec"])
        token = f"{signed.decode()}.{base64.urlsafe_b64encode(signature).decode()}"
        assert token.count("==") == 3
        return Console(cluster, HOST, queue, "ann", token=token).write()

    eventually("the token is served", lambda: write(BALANCER) == Outcome.SERVED, PATIENCE_S)
    assert write(BALANCER + "0") == Outcome.UNAUTHENTICATED


def test_a_token_command_that_times_out_leaves_no_child_that_holds_standard_error(cluster):
    done = subprocess.run([build_bin() / "flotilla", "topic", "list", "--bootstrap", cluster.bootstrap,
                           "--token-command", "sleep 130; true", "--timeout", "1s"],
                          capture_output=True, text=True, start_new_session=True, timeout=PATIENCE_S, check=False)
    assert "did not finish within --timeout" in done.stderr
