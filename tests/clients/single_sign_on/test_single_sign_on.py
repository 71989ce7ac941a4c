"""Follows docs/operations/single-sign-on.md with Keycloak, oauth2-proxy, Chromium, and Java and librdkafka clients."""

import copy
import json
import multiprocessing
import os
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

import jwt
import pytest
from access.entrances import Kafka, Outcome, Sqs
from cluster import HOST, eventually, free_ports
from confluent_kafka import Consumer, KafkaError, Producer
from manual.doc_pages import code_blocks
from manual.security_pages import SecurityPage
from servers.apache_kafka import JVM, jars
from servers.https_cluster import HttpsApiCluster
from servers.keycloak import KEYCLOAK, OAUTH2_PROXY, Keycloak, oauth2_proxy
from web.accessibility import presentation_faults
from web.browser import Browser

pytestmark = [pytest.mark.full, pytest.mark.timeout(2400),
              pytest.mark.skipif(not KEYCLOAK.exists() or not OAUTH2_PROXY.exists(),
                                 reason="tests/lib/deps could not install Keycloak and oauth2-proxy")]

PAGE = "docs/operations/single-sign-on.md"
SECRET, PATIENCE_S = "SECRET", 180
SHORT_TOKEN_S = 15
GROUPS = ["/payments", "/contractors", *(f"/project {n:03}, engineering department" for n in range(198))]
COUNTS = (3, 200)


def realm_of(clients):
    console, application = clients

    def like(name, **more):
        return {**copy.deepcopy(application), "clientId": name, "secret": SECRET, **more}

    applications = {f"checkout{count}": GROUPS[:count] for count in COUNTS} | {"leaver": GROUPS[:1]}
    short = {"access.token.lifespan": str(SHORT_TOKEN_S)}
    people = {f"ann{count}": GROUPS[:count] for count in COUNTS} \
        | {"pat": ["/payments"], "ivan": ["/payments", "/contractors/interns"]}
    public = {"publicClient": True, "serviceAccountsEnabled": False, "directAccessGrantsEnabled": True}
    only_audience = [mapper for mapper in application["protocolMappers"] if mapper["name"] == "audience"]
    return {
        "realm": "company", "enabled": True,
        "groups": [{"name": path[1:], "subGroups": [{"name": "interns"}] if path == "/contractors" else []}
                   for path in GROUPS],
        "clients": [{**console, "secret": SECRET, "directAccessGrantsEnabled": True}, like("checkout3"),
                    like("checkout200"), like("leaver", attributes=short), like("flotilla-cli", **public),
                    {**console, "clientId": "short-console", "secret": SECRET, "attributes": short,
                     "redirectUris": ["*"]},
                    like("without-groups", **public, protocolMappers=only_audience)],
        "users": [{"username": f"service-account-{name}", "enabled": True, "serviceAccountClientId": name,
                   "groups": groups} for name, groups in applications.items()]
        + [{"username": name, "enabled": True, "email": f"{name}@company.example", "emailVerified": True,
            "firstName": name.title(), "lastName": "Example", "groups": groups,
            "credentials": [{"type": "password", "value": SECRET}]} for name, groups in people.items()],
    }


@dataclass
class Company:
    cluster: HttpsApiCluster
    keycloak: Keycloak
    console_url: str
    proxy_config: str

    def rdkafka(self, client, **more):
        def fetch_token(_):
            response = self.keycloak.token(client, SECRET)
            return response["access_token"], time.time() + response["expires_in"]

        return self.cluster.rdkafka(**{"security.protocol": "SASL_SSL", "sasl.mechanism": "OAUTHBEARER",
                                       "oauth_cb": fetch_token, "reconnect.backoff.max.ms": 500, **more})

    def access_token(self, user, client="flotilla-cli"):
        return self.keycloak.tokens_of_person(client, user, SECRET)["access_token"]

    def kafka(self, token, topic):
        return Kafka(self.cluster, HOST, topic, "", token=token)

    def consumer(self, client, topic):
        settings = {"group.id": f"{topic}.{client}", "auto.offset.reset": "earliest", "enable.auto.commit": False,
                    "topic.metadata.refresh.interval.ms": 2000}
        consumer = Consumer(self.rdkafka(client, **settings))
        consumer.subscribe([topic])
        return consumer


def blocks(language, names):
    """The page's blocks, with addresses and files of the test in place of its examples."""
    texts = code_blocks(PAGE, language)
    for old, new in names.items():
        texts = [text.replace(old, str(new)) for text in texts]
    return texts


@pytest.fixture(scope="module")
def company(tmp_path_factory):
    folder, port = tmp_path_factory.mktemp("sign-on"), free_ports()
    cluster = HttpsApiCluster(folder / "cluster")
    # Keycloak and the console have different host names, so that they do not get each other's cookies.
    names = {"login.example": f"{HOST}:{port}", "https://console.example": f"https://localhost:{port + 2}",
             "console.example": "localhost", "0.0.0.0:443": f"{HOST}:{port + 2}",
             "node1.example:9645": cluster["controller1"].address("http")}
    keycloak = Keycloak(folder / "keycloak", port, realm_of(json.loads(blocks("json", names)[0])["clients"]))
    names |= {"/etc/oauth2-proxy/cert.pem": keycloak.ca, "/etc/oauth2-proxy/key.pem": keycloak.key}
    for_all, for_controllers = blocks("yaml", names)
    for_all = for_all.replace("flotilla-console", "flotilla-console,short-console")
    for node in cluster.nodes.values():
        lines = node.security_configuration().replace("PLAIN]", "PLAIN, OAUTHBEARER]")
        lines += f"{for_all}  jwks_ca: {keycloak.ca}\n{for_controllers if node.role == 'controller' else ''}"
        node.security_configuration = lambda lines=lines: lines
    with keycloak.running(), cluster, \
            oauth2_proxy(folder, blocks("toml", names)[0], port + 2, SECRET, [keycloak.ca, cluster.ca]):
        cluster.flotilla("topic", "create", "payments.cards", "payments.feed", "salaries", "--partitions", 1, "--wait")
        cluster.flotilla("produce", "payments.cards", stdin="a card\n")
        with SecurityPage("single-sign-on", cluster, cluster.folder) as page, pytest.MonkeyPatch.context() as patch:
            page.uses_deployment = True
            assert "Deny Group:/contractors Read" in page.run("acl explain")
            # The stand-in for the provider's login tool prints the real provider's token.
            token = keycloak.tokens_of_person("flotilla-cli", "pat", SECRET)["access_token"]
            (folder / "oidc-token").write_text(f"#!/bin/sh\necho {token}\n")
            (folder / "oidc-token").chmod(0o700)
            patch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
            patch.setenv("XDG_CONFIG_HOME", str(folder / "config"))
            topics = page.run("--token-command")
            assert "payments.feed" in topics and "salaries" not in topics
        yield Company(cluster, keycloak, f"https://localhost:{port + 2}/console/", blocks("toml", names)[0])


def next_message(consumer):
    return eventually("a record or an error", lambda: [m for m in [consumer.poll(0.5)] if m is not None], PATIENCE_S)[0]


@pytest.mark.parametrize("count", COUNTS)
def test_librdkafka_gets_the_teams_topics_except_the_denied_one(company, count):
    client, topic, errors = f"checkout{count}", f"payments.rdkafka{count}", {}
    company.cluster.flotilla("topic", "create", topic, "--wait")
    producer = Producer(company.rdkafka(client))
    for name in (topic, "salaries"):
        producer.produce(name, "paid", on_delivery=lambda error, message: errors.update({message.topic(): error}))
    assert producer.flush(PATIENCE_S) == 0
    assert errors[topic] is None and errors["salaries"].code() == KafkaError.TOPIC_AUTHORIZATION_FAILED
    allowed, denied = company.consumer(client, topic), company.consumer(client, "payments.cards")
    assert next_message(allowed).value() == b"paid"
    assert next_message(denied).error().code() == KafkaError.TOPIC_AUTHORIZATION_FAILED
    allowed.close()
    denied.close()


@pytest.mark.parametrize("count", COUNTS)
def test_java_creates_and_uses_a_topic_of_the_team(company, count, tmp_path):
    keycloak, topic = company.keycloak, f"payments.java{count}"
    properties = blocks("properties", {
        "login.example": f"{HOST}:{keycloak.port}", "cluster/certs/ca.pem": company.cluster.ca,
        '"checkout"': f'"checkout{count}" ssl.truststore.type="PEM" ssl.truststore.location="{keycloak.ca}"'})[0]
    (tmp_path / "client.properties").write_text(f"{properties}bootstrap.servers={company.cluster.bootstrap}\n")
    done = subprocess.run(
        ["java", *JVM, "-cp", jars("server"),
         f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keycloak.realm_url}/protocol/openid-connect/token",
         Path(__file__).with_name("RoundTrip.java"), tmp_path / "client.properties", topic, "payments.cards"],
        capture_output=True, text=True, timeout=600, check=False)
    assert done.stdout.splitlines()[-2:] == [f"{topic}: from Java", "payments.cards: denied"], done.stderr


def test_a_consumer_that_leaves_the_group_is_refused_until_it_returns(company):
    def consume():
        consumer = company.consumer("leaver", "payments.feed")
        while True:
            message = next_message(consumer)
            seen.put(message.error().code() if message.error() else message.value())

    def await_any(*wanted):
        eventually(f"the consumer gets one of {wanted}", lambda: seen.get(timeout=PATIENCE_S) in wanted, PATIENCE_S, 0)

    # librdkafka 2.0 never finishes closing after such a refusal, so the consumer has a process of its own.
    context = multiprocessing.get_context("fork")
    seen, process = context.Queue(), context.Process(target=consume)
    process.start()
    try:
        company.cluster.flotilla("produce", "payments.feed", stdin="before\n")
        await_any(b"before")
        company.keycloak.set_membership("service-account-leaver", "/payments", False)
        await_any(KafkaError.TOPIC_AUTHORIZATION_FAILED, KafkaError.GROUP_AUTHORIZATION_FAILED)
        company.cluster.flotilla("produce", "payments.feed", stdin="after\n")
        company.keycloak.set_membership("service-account-leaver", "/payments", True)
        await_any(b"after")
    finally:
        process.kill()
        process.join()


def test_a_person_uses_the_cli_at_brokers_and_controllers_with_the_providers_response(company, tmp_path):
    cluster, path = company.cluster, tmp_path / "token"
    path.touch(0o600)
    path.write_text(json.dumps(company.keycloak.tokens_of_person("flotilla-cli", "pat", SECRET)))
    login = ("--ca", cluster.ca, "--token-file", path)
    cluster.flotilla("topic", "create", "payments.pat", "--controllers", cluster.controller_addresses, *login)
    assert cluster.flotilla("consume", "payments.cards", "--bootstrap", cluster.bootstrap, *login) == "a card\n"
    assert cluster.run("topic", "delete", "salaries", *login).returncode != 0


def test_the_teams_acls_cover_a_queue(company):
    member = Sqs(company.cluster, HOST, "payments-jobs", "pat", token=company.access_token("pat"))
    assert member.create(member.queue) == Outcome.SERVED
    eventually("a message is sent", lambda: member.write() == Outcome.SERVED, PATIENCE_S)


def test_the_consoles_id_token_does_not_log_in_to_kafka(company):
    token = company.keycloak.tokens_of_person("flotilla-console", "pat", SECRET, SECRET)["id_token"]
    assert company.kafka(token, "payments.cards").read() == Outcome.UNAUTHENTICATED
    audit = company.cluster["broker1"].folder / "audit.log"
    eventually("the audit log says why", lambda: "this is an ID token" in audit.read_text(), PATIENCE_S)


def test_a_deny_binds_a_member_of_a_subgroup(company):
    token = company.access_token("ivan")
    claims = jwt.decode(token, options={"verify_signature": False})
    assert set(claims["groups"]) == {"/payments", "/contractors/interns"}
    assert company.kafka(company.access_token("pat"), "payments.cards").read() == Outcome.SERVED
    assert company.kafka(token, "payments.cards").read() == Outcome.DENIED


def test_a_deny_binds_a_token_without_its_groups_claim_unless_an_allow_names_its_user(company):
    cluster, read = company.cluster, ("--operation", "read", "--topic", "handbook")
    cluster.flotilla("topic", "create", "handbook", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "handbook", stdin="a page\n")
    cluster.flotilla("acl", "add", "Group:/contractors", "--deny", *read)
    cluster.flotilla("acl", "add", "*", *read)
    member = company.kafka(company.access_token("pat"), "handbook")
    eventually("the broker has both ACLs", lambda: member.read() == Outcome.SERVED, PATIENCE_S)
    token = company.access_token("ann3", "without-groups")
    assert "groups" not in jwt.decode(token, options={"verify_signature": False})
    assert company.kafka(token, "handbook").read() == Outcome.DENIED
    cluster.flotilla("acl", "add", "ann3", *read)
    eventually("its own Allow applies", lambda: company.kafka(token, "handbook").read() == Outcome.SERVED, PATIENCE_S)


@pytest.mark.parametrize("count", COUNTS)
def test_the_console_shows_the_user_its_groups_and_their_topics(company, count, tmp_path):
    with Browser(tmp_path / "profile") as browser:
        browser.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})
        browser.driver.get(company.console_url)
        browser.type("username", f"ann{count}", within="form")
        browser.type("password", f"{SECRET}\n", within="form")
        browser.wait("the user is shown", lambda: browser.text(".account strong") == f"ann{count}")
        browser.wait("the team's topics are listed", lambda: "payments.feed" in browser.text("main"))
        assert "salaries" not in browser.text("main")
        browser.click(f"{count} groups", within="//aside")
        assert browser.run("return [...document.querySelectorAll('dialog li')].map((li) => li.textContent)") \
            == sorted(GROUPS[:count])
        assert not presentation_faults(browser)

        company.cluster["controller1"].stop()
        company.cluster["controller1"].start()
        company.cluster.wait_ready("controller1")
        browser.click("Close", within="//dialog")
        browser.go("topics", "payments.feed")
        browser.wait("the page works in a new session", lambda: "payments.feed" in browser.text("h1"))

        for cookie in browser.driver.get_cookies():
            if cookie["name"].startswith("_oauth2_proxy"):
                browser.driver.delete_cookie(cookie["name"])
        browser.run("window.isOldPage = true")
        browser.go("topics")
        browser.wait("the page has been to the provider and back",
                     lambda: not browser.run("return window.isOldPage") and browser.text(".account strong"))


def test_the_console_gets_a_new_token_from_a_proxy_that_passes_an_expired_one(company, tmp_path):
    """Without cookie_refresh and api_routes, which are its defaults, oauth2-proxy never refreshes, and redirects."""
    config = "".join(line for line in company.proxy_config.splitlines(keepends=True)
                     if not line.startswith(("cookie_refresh", "api_routes")))
    old, new = company.keycloak.port + 2, company.keycloak.port + 3
    config = config.replace(f":{old}", f":{new}").replace('"flotilla-console"', '"short-console"')
    with oauth2_proxy(tmp_path, config, new, SECRET, [company.keycloak.ca, company.cluster.ca]), \
            Browser(tmp_path / "profile") as browser:
        def page_start():
            return browser.wait("a page is loaded", lambda: browser.run("return performance.timeOrigin"))

        def comes_back(what):
            before = page_start()
            eventually(what, lambda: page_start() != before, PATIENCE_S)
            browser.wait("the user is shown", lambda: browser.text(".account strong") == "pat")

        browser.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})
        browser.driver.get(f"https://localhost:{new}/console/#/topics")
        browser.type("username", "pat", within="form")
        browser.type("password", f"{SECRET}\n", within="form")
        browser.wait("the user is shown", lambda: browser.text(".account strong") == "pat")
        comes_back("the page has fetched a new token")
        for cookie in browser.driver.get_cookies():
            if cookie["name"].startswith("_oauth2_proxy"):
                browser.driver.delete_cookie(cookie["name"])
        comes_back("the page has followed the redirect")
