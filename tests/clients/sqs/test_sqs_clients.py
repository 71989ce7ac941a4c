"""Real clients of SQS and SNS, with an access key, through HAProxy and nginx with TLS, at three brokers."""

import contextlib
import itertools
import json
import os
import shutil
import signal
import ssl
import subprocess
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlencode

import pinned
import pytest
from cluster import HOST, eventually, free_ports
from programs import built, run
from servers.apache_kafka import JVM, jars
from servers.http_api import HttpApi
from servers.https_cluster import HttpsApiCluster
from servers.proxies import PROXIES, proxy_command
from servers.sns_clients import RAW, string_attributes, subscribe, topic_arn
from servers.sqs_clients import REGION, attributes, bodies, counts, receive, sdk_environment, sqs_client, tags

pytestmark = [pytest.mark.full, pytest.mark.timeout(1200)]

HERE = Path(__file__).resolve().parent
PASSWORD = "a long password"
OPENTOFU = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "flotilla-opentofu"
TASKS, PATIENCE_S = 1000, 400


def kill(process):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


@pytest.fixture
def spawn(tmp_path):
    with contextlib.ExitStack() as stack:

        def start(name, *command, **options):
            with (tmp_path / f"{name}.log").open("a") as log:
                process = subprocess.Popen(list(map(str, command)), cwd=tmp_path, stdout=log, stderr=log,
                                           start_new_session=True, **options)
            stack.callback(kill, process)
            return process

        yield start


@pytest.fixture(params=PROXIES)
def service(request, tmp_path, spawn):
    with HttpsApiCluster(tmp_path / "cluster", 1, 3) as cluster:
        port = free_ports(1)
        address = f"{HOST}:{port}"
        cluster.flotilla("user", "create", "app", stdin=PASSWORD + "\n")
        cluster.flotilla("acl", "add", "app", "--operation", "all", "--topic", "*", "--group", "*")
        key = cluster.ask("user", "key", "create", "app")
        key_id, secret = key["access_key_id"], key["secret_access_key"]
        spawn("proxy", *proxy_command(request.param, cluster, port, tmp_path))
        api = HttpApi(port, cluster.ssl_context()).as_user("app", PASSWORD)
        api.wait_ready()
        sqs = sqs_client(api.url, key_id, secret, cluster.ca, attempts=10)
        sqs.list_queues()
        environment = sdk_environment() | {"PYTHONPATH": str(HERE), "PYTHONPYCACHEPREFIX": str(built("sqs/cache")),
                                           "AWS_ACCESS_KEY_ID": key_id, "AWS_SECRET_ACCESS_KEY": secret,
                                           "AWS_CA_BUNDLE": str(cluster.ca), "NODE_EXTRA_CA_CERTS": str(cluster.ca),
                                           "BROKER_URL": f"sqs://{key_id}:{secret}@{address}"}
        sns = sqs_client(api.url, key_id, secret, cluster.ca, attempts=10, service="sns")
        yield SimpleNamespace(cluster=cluster, sqs=sqs, sns=sns, api=api, endpoint=api.url, environment=environment)


class Application:
    """Two workers, which write each task's number to the file "finished". With groups it uses a FIFO queue."""

    def __init__(self, service, spawn, folder, visibility_s, groups=0):
        self.service, self.spawn, self.folder = service, spawn, folder
        self.environment = service.environment | {"VISIBILITY_S": str(visibility_s), "FIFO_GROUPS": str(groups)}
        self.queue, self.worker, self.submitter = self.prepare(groups)
        self.workers = [self.start_worker() for _ in range(2)]

    def start_worker(self):
        return self.spawn("worker", *self.worker, env=self.environment)

    def runs(self, name):
        (self.folder / name).touch()
        return sorted(map(int, (self.folder / name).read_text().split()))

    def work_through(self, disturb, tasks=TASKS):
        """Disturbs each broker while a third of the tasks is submitted, and waits until the queue is empty."""
        for number, broker in enumerate(self.service.cluster.brokers()):
            first, end = number * tasks // 3, (number + 1) * tasks // 3
            submitter = self.spawn("submitter", *self.submitter, first, end - first, 8, env=self.environment)
            eventually("new tasks run", lambda first=first: max([0, *self.runs("finished")]) > first + 20, PATIENCE_S)
            disturb(broker)
            broker.start()
            self.service.cluster.wait_ready(broker.name)
            self.service.cluster.wait_settled(PATIENCE_S)
            assert submitter.wait(PATIENCE_S) == 0
        (self.folder / "release").touch()
        url = self.service.sqs.get_queue_url(QueueName=self.queue)["QueueUrl"]
        eventually("the queue is empty", lambda: counts(self.service.sqs, url) == (0, 0, 0), PATIENCE_S, 1)


class Celery(Application):
    def prepare(self, groups):
        """Celery runs prefetched tasks in any order, so a worker of a FIFO queue takes one at a time."""
        queue, concurrency = ("celery.fifo", 1) if groups else ("celery", 4)
        python = pinned.python(HERE)
        self.environment["C_FORCE_ROOT"] = "1"
        worker = (python, "-m", "celery", "-A", "celery_tasks", "worker", "--concurrency", concurrency)
        return queue, worker, (python, HERE / "celery_tasks.py")


class Spring(Application):
    main = "SpringTasks"

    def prepare(self, groups):
        """The application gets its endpoint, region and keys, so it looks nothing up."""
        libraries, classes, trusted = jars("spring-sqs"), built("sqs/java"), self.folder / "trusted.p12"
        run("javac", "-proc:none", "-d", classes, "-cp", libraries, HERE / f"{self.main}.java")
        run("keytool", "-importcert", "-noprompt", "-file", self.service.cluster.ca, "-keystore", trusted,
            "-storepass", PASSWORD)
        properties = {"spring.cloud.aws.endpoint": self.service.endpoint, "spring.cloud.aws.region.static": REGION,
                      "spring.cloud.aws.credentials.access-key": self.environment["AWS_ACCESS_KEY_ID"],
                      "spring.cloud.aws.credentials.secret-key": self.environment["AWS_SECRET_ACCESS_KEY"],
                      "aws.disableEc2Metadata": "true",
                      "javax.net.ssl.trustStore": trusted, "javax.net.ssl.trustStorePassword": PASSWORD}
        program = ("java", *JVM, *(f"-D{name}={value}" for name, value in properties.items()),
                   "-cp", f"{classes}:{libraries}", self.main)
        return "spring.fifo", program, program


class KombuFanout(Application):
    def prepare(self, _groups):
        program = (pinned.python(HERE), HERE / "kombu_fanout.py")
        return "finished", program, program


class SpringTopic(Spring):
    main = "SpringTopic"

    def prepare(self, groups):
        """Spring creates topics and queues, but no subscriptions."""
        self.service.sns.create_topic(Name="events")
        for queue, wanted in (("finished", {}), ("copied", RAW)):
            self.service.sqs.create_queue(QueueName=queue)
            subscribe(self.service.sns, "events", queue, **wanted)
        return "finished", *super().prepare(groups)[1:]


@pytest.mark.parametrize("framework", [KombuFanout, SpringTopic])
@pytest.mark.parametrize("service", ["haproxy"], indirect=True)
def test_both_queues_of_a_topic_get_every_task_through_kills_of_brokers(service, spawn, tmp_path, framework):
    tasks, application = 300, framework(service, spawn, tmp_path, visibility_s=15)
    eventually("both queues subscribe", lambda: len(service.sns.list_subscriptions()["Subscriptions"]) == 2, PATIENCE_S)
    application.work_through(lambda broker: broker.kill(), tasks)
    for name in ("finished", "copied"):
        eventually(f"{name} has all", lambda name=name: set(application.runs(name)) == set(range(tasks)), PATIENCE_S)
        print(f"repeated runs in {name}: {len(application.runs(name)) - tasks}")


def test_celery_runs_no_task_twice_through_a_rolling_restart(service, spawn, tmp_path):
    """Two tasks run throughout, so their leases have to outlast every change of the leader."""
    celery = Celery(service, spawn, tmp_path, visibility_s=1800)
    celery.work_through(lambda broker: broker.stop())
    assert celery.runs("started") == celery.runs("finished") == list(range(TASKS))
    assert "ERROR" not in (tmp_path / "worker.log").read_text()


def test_celery_loses_no_task_through_kills_of_brokers_and_workers(service, spawn, tmp_path):
    def kill_broker_and_worker(broker):
        broker.kill()
        kill(celery.workers.pop(0))
        (tmp_path / "release").touch()
        celery.workers.append(celery.start_worker())

    celery = Celery(service, spawn, tmp_path, visibility_s=15)
    celery.work_through(kill_broker_and_worker)
    assert set(celery.runs("finished")) == set(range(TASKS))
    print(f"repeated runs: {len(celery.runs('started')) - TASKS}")


# Without prefetching, a worker of Celery runs about one task a second.
@pytest.mark.parametrize(("framework", "tasks"), [(Celery, 120), (Spring, TASKS)])
@pytest.mark.parametrize("service", ["haproxy"], indirect=True)
def test_each_group_keeps_its_order_through_kills_of_brokers_and_workers(service, spawn, tmp_path, framework, tasks):
    def kill_broker_and_worker(broker):
        broker.kill()
        kill(application.workers.pop(0))
        application.workers.append(application.start_worker())

    groups = 8
    (tmp_path / "release").touch()
    application = framework(service, spawn, tmp_path, visibility_s=15, groups=groups)
    application.work_through(kill_broker_and_worker, tasks)
    finished = list(map(int, (tmp_path / "finished").read_text().split()))
    for group in range(groups):
        without_repeats = [task for task, _ in itertools.groupby(task for task in finished if task % groups == group)]
        assert without_repeats == list(range(group, tasks, groups))


def test_a_partly_failed_rest_write_is_not_repeated(service):
    cluster, api = service.cluster, service.api
    cluster.flotilla("topic", "create", "events", "--partitions", 2, "--wait", "--config", "retention.bytes=1048576",
                     "--config", "flotilla.queue.group=events.sqs", "--config", "flotilla.queue.retention=true")
    filler = {"partition": 1, "value": "x" * 500_000}
    eventually("partition 1 is full", lambda: "queue is full" in api.write("events", filler).text, PATIENCE_S)
    eventually("partition 0 takes records", lambda: api.write("events", {"partition": 0, "value": 0}).code == 200)
    response = api.write("events", {"partition": 0, "value": "once"}, filler)
    assert response.code == 50301
    assert eventually("it is readable", lambda: api.values("events").count("once")) == 1


@pytest.mark.parametrize(("service", "keeps_socket"), [("haproxy", False), ("haproxy", True), ("nginx", False)],
                         indirect=["service"])
def test_a_canceled_poll_takes_no_message(service, keeps_socket):
    """nginx does not read TLS's close_notify while a request waits, and the manual says so."""
    url = service.sqs.create_queue(QueueName="jobs", Attributes={"VisibilityTimeout": "3600"})["QueueUrl"]
    assert url.startswith(service.endpoint)
    api = service.api.with_header("X-Amz-Target", "AmazonSQS.ReceiveMessage")
    with contextlib.closing(api.send("POST", "/", {"QueueUrl": url, "WaitTimeSeconds": 20})) as poll:
        service.cluster.wait_for_polls(1)
        poll.sock.setblocking(False)
        with contextlib.suppress(ssl.SSLError):
            poll.sock.unwrap() if keeps_socket else poll.close()
        series = 'http_api_requests_total{operation="ReceiveMessage",outcome="abandoned"}'
        eventually("a broker ends the poll", lambda: any(
            service.cluster.metrics(node.name).get(series) for node in service.cluster.brokers()), 60)
        service.sqs.send_message(QueueUrl=url, MessageBody="job")
        assert bodies(receive(service.sqs, url)) == ["job"]


def test_the_largest_message_and_the_headers_of_a_sign_on_proxy_pass(service):
    url, body = service.sqs.create_queue(QueueName="jobs")["QueueUrl"], '"' * (1 << 20)
    service.sqs.send_message(QueueUrl=url, MessageBody=body)
    assert bodies(receive(service.sqs, url)) == [body]
    assert service.api.with_header("Cookie", "s=" + "a" * 44000).request("GET", "/topics").status == 200


def output_of(service, *command, timeout=PATIENCE_S):
    return subprocess.run(list(map(str, command)), env=service.environment, stdout=subprocess.PIPE, text=True,
                          check=True, timeout=timeout).stdout


def test_sqs_consumer_extends_releases_and_deletes_messages(service):
    url = service.sqs.create_queue(QueueName="jobs")["QueueUrl"]
    expected = {"slow": "1", "failing": "2", **{f"jöb-{number}": "1" for number in range(50)}}
    for body in expected:
        service.sqs.send_message(QueueUrl=url, MessageBody=body)
    output = output_of(service, *pinned.node(HERE, "consumer.js"), service.endpoint, url, len(expected))
    assert dict(map(str.split, output.splitlines())) == expected
    assert counts(service.sqs, url) == (0, 0, 0)


@pytest.mark.parametrize("origin", ["pypi", "debian"])
def test_amazons_cli_works_a_queue(service, origin):
    """That of Debian 12 speaks the Query protocol."""
    program = (pinned.python(HERE), "-m", "awscli") if origin == "pypi" else ("/usr/bin/aws",)

    def aws(*words):
        command = (*program, "--endpoint-url", service.endpoint, "sqs", *words)
        return json.loads(output_of(service, *command) or "{}")

    url = aws("create-queue", "--queue-name", "jobs")["QueueUrl"]
    assert aws("list-queues")["QueueUrls"] == [url]
    sent = aws("send-message", "--queue-url", url, "--message-body", "hello", "--delay-seconds", 1)
    (message,) = aws("receive-message", "--queue-url", url, "--wait-time-seconds", 20)["Messages"]
    assert (message["MessageId"], message["Body"]) == (sent["MessageId"], "hello")
    aws("delete-message", "--queue-url", url, "--receipt-handle", message["ReceiptHandle"])
    assert counts(service.sqs, url) == (0, 0, 0)
    aws("delete-queue", "--queue-url", url)
    eventually("the queue is gone", lambda: not aws("list-queues").get("QueueUrls"), PATIENCE_S)


def test_symfony_messenger_creates_and_works_a_queue(service):
    key_id, secret = (service.environment[f"AWS_{name}"] for name in ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY"))
    options = urlencode({"access_key": key_id, "secret_key": secret, "wait_time": 2})
    php = ("php", "-d", f"curl.cainfo={service.cluster.ca}", "-d", f"openssl.cafile={service.cluster.ca}")
    dsn = f"{service.endpoint.replace('https', 'sqs')}/symfony?{options}"
    assert json.loads(output_of(service, *php, HERE / "messenger.php", dsn)) == {
        "handled": ["<größe> & \r\n", "delayed"], "left": 0}


def opentofu(service, tmp_path, configuration):
    """The provider is slow to start, and polls for 25 s after a change of a queue, and 2 min after a deletion."""
    if not (OPENTOFU / "bin/tofu").exists():
        pytest.skip("micromamba is missing, which installs OpenTofu")
    shutil.copy(HERE / configuration, tmp_path)
    service.environment |= {"HOME": str(tmp_path), "TF_VAR_endpoint": service.endpoint}

    def tofu(*words):
        return output_of(service, OPENTOFU / "bin/tofu", f"-chdir={tmp_path}", *words, "-no-color", timeout=1200)

    tofu("init", f"-plugin-dir={OPENTOFU / 'plugins'}")
    return tofu


@pytest.mark.timeout(2400)
@pytest.mark.parametrize("service", ["haproxy"], indirect=True)
def test_opentofu_applies_a_topic_with_two_filtered_queues_without_drift(service, tmp_path):
    tofu = opentofu(service, tmp_path, "topics.tf")
    tofu("apply", "-auto-approve")
    assert "No changes." in tofu("plan")
    small, large = (json.dumps({"order": {"total": total}}) for total in (5, 500))
    for text, kind in ((small, "paid"), (large, "open"), (small, "paid")):
        service.sns.publish(TopicArn=topic_arn("orders"), Message=text, MessageAttributes=string_attributes(kind=kind))
    assert bodies(receive(service.sqs, "paid", 2)) == [small, small]
    assert json.loads(receive(service.sqs, "large")[0]["Body"])["Message"] == large


@pytest.mark.timeout(2400)
@pytest.mark.parametrize("service", ["haproxy"], indirect=True)
def test_opentofu_applies_changes_and_destroys_queues_without_drift(service, tmp_path):
    tofu = opentofu(service, tmp_path, "queues.tf")
    for receives, wanted in ((3, {"team": "billing", "old": "yes"}), (5, {"team": "shop", "cost center": "a/b"})):
        service.environment |= {"TF_VAR_receives": str(receives), "TF_VAR_tags": json.dumps(wanted)}
        tofu("apply", "-auto-approve")
        assert "No changes." in tofu("plan")
        assert tags(service.sqs, "jobs") == {"managed-by": "opentofu", **wanted}
        assert json.loads(attributes(service.sqs, "jobs")["RedrivePolicy"])["maxReceiveCount"] == receives
        assert attributes(service.sqs, "orders.fifo")["DeduplicationScope"] == "messageGroup"
    tofu("destroy", "-auto-approve")
    assert "QueueUrls" not in service.sqs.list_queues()
