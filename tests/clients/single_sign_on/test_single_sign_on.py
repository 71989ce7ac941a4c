"""Follows docs/operations/single-sign-on.md with Keycloak, oauth2-proxy, Chromium, and Java and librdkafka clients."""

import copy
import json
import multiprocessing
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

import pytest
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
    return {
        "realm": "company", "enabled": True, "groups": [{"name": path[1:]} for path in GROUPS],
        "clients": [{**console, "secret": SECRET}, like("checkout3"), like("checkout200"),
                    like("leaver", attributes=short)],
        "users": [{"username": f"service-account-{name}", "enabled": True, "serviceAccountClientId": name,
                   "groups": groups} for name, groups in applications.items()]
        + [{"username": f"ann{count}", "enabled": True, "email": f"ann{count}@company.example", "emailVerified": True,
            "firstName": "Ann", "lastName": "Example", "groups": GROUPS[:count],
            "credentials": [{"type": "password", "value": SECRET}]} for count in COUNTS],
    }


@dataclass
class Company:
    cluster: HttpsApiCluster
    keycloak: Keycloak
    console_url: str

    def rdkafka(self, client, **more):
        def fetch_token(_):
            response = self.keycloak.token(client, SECRET)
            return response["access_token"], time.time() + response["expires_in"]

        return self.cluster.rdkafka(**{"security.protocol": "SASL_SSL", "sasl.mechanism": "OAUTHBEARER",
                                       "oauth_cb": fetch_token, "reconnect.backoff.max.ms": 500, **more})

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
    for node in cluster.nodes.values():
        lines = node.security_configuration().replace("PLAIN]", "PLAIN, OAUTHBEARER]")
        lines += f"{for_all}  jwks_ca: {keycloak.ca}\n{for_controllers if node.role == 'controller' else ''}"
        node.security_configuration = lambda lines=lines: lines
    with keycloak.running(), cluster, \
            oauth2_proxy(folder, blocks("toml", names)[0], port + 2, SECRET, [keycloak.ca, cluster.ca]):
        with SecurityPage("single-sign-on", cluster, cluster.folder) as page:
            page.uses_deployment = True
            assert "Deny Group:/contractors Read" in page.run("acl explain")
        cluster.flotilla("topic", "create", "payments.cards", "payments.feed", "salaries", "--partitions", 1, "--wait")
        cluster.flotilla("produce", "payments.cards", stdin="a card\n")
        yield Company(cluster, keycloak, f"https://localhost:{port + 2}/console/")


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
