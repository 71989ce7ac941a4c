"""lines -- what the Python clients of the matrix share: commands come as lines, a method obeys each.

    class Client(lines.Client):
        def create(self, topic, partitions, replicas): ...      # returns words for "ok", if any
        def read(self): ...                                     # called again and again while `member` is set

docs/development/testing.md says what the lines mean. Numbers arrive as numbers.
"""
import faulthandler
import os
import select
import signal
import ssl
import sys
from collections.abc import Callable

KEYS = 24


def protocol(classic, name):
    """Configuration of a member: of the classic protocol, or of the next generation's, where timeouts are the broker's."""
    return {name: "consumer"} if os.environ.get("GROUP_PROTOCOL") == "consumer" else classic


def rdkafka_security() -> dict[str, str]:
    """The properties that tests/clients/security asks for; none in other runs."""
    return dict(line.split("=", 1) for line in os.environ.get("SECURITY_RDKAFKA", "").splitlines())


def python_security(token_provider: Callable[[str], object]) -> dict[str, object]:
    """The same as keyword arguments of kafka-python and aiokafka."""
    mechanism = os.environ.get("SECURITY_MECHANISM")
    if not mechanism:
        return {}
    context = ssl.create_default_context(cafile=os.environ["SECURITY_CA"])
    if mechanism == "mtls":
        context.load_cert_chain(os.environ["SECURITY_CERT"], os.environ["SECURITY_KEY"])
        return {"security_protocol": "SSL", "ssl_context": context}
    common = {"security_protocol": "SASL_SSL", "ssl_context": context, "sasl_mechanism": mechanism}
    secret = os.environ["SECURITY_SECRET"]
    if mechanism == "OAUTHBEARER":
        return {**common, "sasl_oauth_token_provider": token_provider(secret)}
    return {**common, "sasl_plain_username": os.environ["SECURITY_USER"], "sasl_plain_password": secret}


def records(first, count):
    """(key, value, headers) of each record that `produce` is asked for."""
    for n in range(first, first + count):
        yield b"k%d" % (n % KEYS), b"v%d" % n, [("first", b"%d" % first)]


def got(partition, offset, time_ms, key, value, headers):
    header = dict(headers or ()).get("first", b"-")
    print("got", partition, offset, time_ms, key.decode(), value.decode(), header.decode())


def committed(positions):
    for partition, offset in positions.items():
        print("committed", partition, offset)


class Client:
    member = None  # a consumer, while it belongs to a consumer group

    def __init__(self, bootstrap):
        self.bootstrap = bootstrap

    def obey(self, line):
        name, *words = line.split()
        act = getattr(self, name, None)
        if act is None:
            return "no"
        try:
            answer = act(*(int(word) if word.isdigit() else word for word in words))
        except Exception as error:  # whatever its client throws: the judge wants to know, and asks on
            return f"error {type(error).__name__}: {error}".replace("\n", " ")
        return " ".join(["ok", *map(str, answer or ())])


def serve(make):
    sys.stdout.reconfigure(line_buffering=True)
    faulthandler.register(signal.SIGQUIT)  # says what it is doing
    client = make(sys.argv[1])
    while True:
        if client.member and not select.select([sys.stdin], [], [], 0)[0]:
            client.read()
            continue
        line = sys.stdin.readline()
        if not line:
            break
        print(client.obey(line))
    if client.member:
        client.leave()
