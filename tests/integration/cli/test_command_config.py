"""The CLI connects with the properties file of a Java or librdkafka client."""

import json
import re
import shutil
import subprocess

import pytest
from servers.secure_cluster import SecureCluster

JAAS = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\n"
LOGIN = JAAS + '    username="ana" \\\n    password="pa\\\\"ss";\n'


def openssl(folder, line):
    subprocess.run(["openssl", *line.split()], cwd=folder, check=True, capture_output=True)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """User:ana may see one topic. Its stores are in the directory `stores`."""
    with SecureCluster(tmp_path_factory.mktemp("properties") / "cluster") as c:
        c.flotilla("topic", "create", "orders", "payroll")
        c.flotilla("user", "create", "ana", stdin='pa"ss\n')
        c.flotilla("acl", "add", "ana", "--operation", "describe", "--topic", "orders")
        c.stores = c.issue_user("ana")
        openssl(c.stores, "pkcs12 -export -in cert.pem -inkey key.pem -out key.p12 -passout pass:store")
        openssl(c.stores, "pkcs12 -export -nokeys -in ca.pem -out trust.p12 -passout pass:trust")
        openssl(c.stores, "pkcs12 -export -legacy -in cert.pem -inkey key.pem -out old-key.p12 -passout pass:store")
        openssl(c.stores, "pkcs12 -export -legacy -nokeys -in ca.pem -out old-trust.p12 -passout pass:trust")
        openssl(c.stores, "pkcs12 -export -nokeys -nomac -certpbe NONE -in ca.pem -out open.p12 -passout pass:")
        openssl(c.stores, "pkcs8 -topk8 -v1 PBE-MD5-DES -provider legacy -provider default -in key.pem -out des.pem "
                          "-passout pass:key")
        for name in ("hashed", "loose", "empty"):
            (c.stores / name).mkdir()
        shutil.copy(c.ca, c.stores / "loose/ca.crt")
        (c.stores / "hashed/0123abcd.0").symlink_to(c.ca)
        openssl(c.stores, "pkcs8 -topk8 -in key.pem -out encrypted.pem -passout pass:key")
        openssl(c.stores, "pkey -traditional -aes128 -in key.pem -out traditional.pem -passout pass:key")
        parts = [(c.stores / name).read_text() for name in ("encrypted.pem", "cert.pem")]
        (c.stores / "both.pem").write_text("".join(parts))
        (c.stores / "store.jks").write_bytes(bytes.fromhex("feedfeed0000000200000000"))
        yield c


def flotilla(cluster, *words, **variables):
    return subprocess.run([cluster.binary("flotilla"), *words], cwd=cluster.stores, env=variables, text=True,
                          capture_output=True, check=False, timeout=60)


def write(cluster, settings, encoding="utf-8"):
    """`{name}` stands for the content of name.pem, continued over lines as Kafka's manual shows it."""
    inline = {p.stem: " \\\n  ".join(p.read_text().splitlines()) for p in cluster.stores.glob("*.pem")}
    path = cluster.stores / "client.properties"
    text = f"bootstrap.servers={cluster.bootstrap}\nacks=all\n{settings.format(**inline)}"
    path.write_text(text, encoding, newline="\r\n")
    path.chmod(0o600)
    return path


def assert_is_ana(done, stderr=""):
    assert done.returncode == 0 and re.fullmatch(stderr, done.stderr), done.stderr
    assert [t["topic"] for t in json.loads(done.stdout)] == ["orders"]


@pytest.mark.parametrize("settings", [
    "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nssl.truststore.location=ca.pem\n" + LOGIN,
    "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\nssl.truststore.certificates={ca}\n" + LOGIN,
    'security.protocol=sasl_ssl\nsasl.mechanisms=SCRAM-SHA-512\nssl.ca.location=ca.pem\nsasl.username=ana\nsasl.password=pa"ss',
    "security.protocol=SSL\nssl.truststore.location=trust.p12\nssl.truststore.password=trust\n"
    "ssl.keystore.location=key.p12\nssl.keystore.password=store",
    "security.protocol=SSL\nssl.truststore.location=ca.pem\nssl.keystore.location=both.pem\nssl.key.password=key",
    "security.protocol=SSL\nssl.truststore.location=ca.pem\nssl.keystore.certificate.chain={cert}\n"
    "ssl.keystore.key={encrypted}\nssl.key.password=key",
    "security.protocol=ssl\nssl.ca.location=ca.pem\nssl.certificate.location=cert.pem\n"
    "ssl.key.location=traditional.pem\nssl.key.password=key",
    "security.protocol=SSL\nssl.truststore.location=old-trust.p12\nssl.truststore.password=trust\n"
    "ssl.keystore.location=old-key.p12\nssl.keystore.password=store",
    "security.protocol=ssl\nssl.ca.location=hashed\nssl.certificate.location=cert.pem\nssl.key.location=key.pem",
    "security.protocol=ssl\nssl.ca.location=loose/\nssl.certificate.location=cert.pem\nssl.key.location=key.pem",
    "security.protocol=SSL\nssl.truststore.location=open.p12\nssl.truststore.password=changeit\n"
    "ssl.keystore.location=key.p12\nssl.keystore.password=store\nssl.key.password=store",
    "security.protocol=SSL\nssl.truststore.location=ca.pem\nssl.keystore.certificate.chain={cert}\n"
    "ssl.keystore.key={des}\nssl.key.password=key",
], ids=["plain", "inline-ca", "kcat-scram", "pkcs12", "pem-keystore", "inline-key", "kcat-key", "old-pkcs12",
        "hashed-directory", "directory", "pkcs12-without-mac", "des-key"])
def test_each_form_of_the_file_logs_in(cluster, settings):
    assert_is_ana(flotilla(cluster, "topic", "list", "--json", "-F", write(cluster, settings)))


def test_the_file_replaces_the_environment_and_options_override_it(cluster, tmp_path):
    path = write(cluster, "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n" + LOGIN, "utf-16")
    listing = ["topic", "list", "--json", "--command-config", path]
    assert_is_ana(flotilla(cluster, *listing, SSL_CERT_FILE=cluster.ca, FLOTILLA_CERTS=cluster.admin,
                           FLOTILLA_CONTROLLERS="not an address"), stderr=".*precedence over FLOTILLA_CONTROLLERS\n")
    assert_is_ana(flotilla(cluster, *listing, "--ca", cluster.ca))
    assert "payroll" in flotilla(cluster, *listing, "--certs", cluster.admin, "--user", "").stdout
    assert flotilla(cluster, "profile", "create", "p", "-F", path, HOME=tmp_path).returncode == 0
    assert_is_ana(flotilla(cluster, *listing[:3], HOME=tmp_path, SSL_CERT_FILE=cluster.ca))
    path.chmod(0o644)
    assert "every user can read it" in flotilla(cluster, *listing, "--ca", cluster.ca).stderr


@pytest.mark.parametrize(("settings", "error"), [
    ("ssl.truststore.location=store.jks", "keytool -importkeystore -srckeystore store.jks"),
    ("ssl.truststore.location=trust.p12\nssl.truststore.password=x", "the password of trust.p12 is wrong"),
    ("ssl.truststore.location=trust.p12", "trust.p12 needs a password"),
    ("ssl.truststore.location=old-trust.p12\nssl.truststore.password=x", "the password of old-trust.p12 is wrong"),
    ("ssl.ca.location=empty", "the directory empty has no readable certificate"),
    ("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN", "or a JAAS file"),
    ("ssl.truststore.location=key.pem", "key.pem contains no certificate"),
    ("ssl.ca.location=ca.pem\nssl.keystore.location=both.pem", "both.pem needs a password"),
    ("ssl.ca.location=ca.pem\nssl.keystore.location=trust.p12\nssl.keystore.password=trust", "holds no private key"),
    ("ssl.ca.location=ca.pem\nsecurity.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=ana\nsasl.password=x",
     "as ana with PLAIN: the user or the password is wrong"),
])
def test_an_unusable_store_or_login_is_named(cluster, settings, error):
    done = flotilla(cluster, "topic", "list", "-F", write(cluster, "security.protocol=SSL\n" + settings))
    assert done.returncode == 2
    assert error in done.stderr


def test_a_separate_jaas_file_gives_the_login(cluster, tmp_path):
    jaas = tmp_path / "jaas.conf"
    jaas.write_text('KafkaClient {\r\n  a.PlainLoginModule required\r\n  username="ana" password="pa\\"ss";\r\n};\r\n')
    jaas.chmod(0o600)
    path = write(cluster, "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nssl.truststore.location=ca.pem")
    assert_is_ana(flotilla(cluster, "topic", "list", "--json", "-F", path,
                           KAFKA_OPTS=f"-Xmx1g -Djava.security.auth.login.config={jaas} -ea"))


@pytest.mark.full
@pytest.mark.parametrize("kind", ["JCEKS", "PKCS12"])
def test_a_key_with_its_own_password_is_read_from_a_store_of_java(cluster, kind):
    (cluster.stores / "Convert.java").write_text("""
        import java.io.*;
        import java.security.KeyStore;
        class Convert {
            public static void main(String[] kind) throws Exception {
                char[] password = "store".toCharArray();
                KeyStore from = KeyStore.getInstance(new File("key.p12"), password), to = KeyStore.getInstance(kind[0]);
                to.load(null, null);
                to.setKeyEntry("ana", from.getKey("1", password), "own".toCharArray(), from.getCertificateChain("1"));
                to.store(new FileOutputStream(kind[0]), password);
            }
        }""")
    subprocess.run(["java", "Convert.java", kind], cwd=cluster.stores, check=True)

    def listing(store_password, key_password):
        return flotilla(cluster, "topic", "list", "--json", "-F", write(
            cluster, f"security.protocol=SSL\nssl.truststore.location=ca.pem\nssl.keystore.location={kind}\n"
                     f"ssl.keystore.password={store_password}\nssl.key.password={key_password}"))

    assert_is_ana(listing("store", "own"))
    assert listing("wrong", "own").returncode == listing("store", "wrong").returncode == 2


@pytest.mark.full
def test_the_stores_of_keytool_are_read(cluster):
    for line in ("-importcert -file ca.pem -keystore trust.jks -storetype JKS -storepass trusted",
                 "-importkeystore -srckeystore key.p12 -srcstorepass store -srcalias 1 -destkeystore key.jks "
                 "-deststoretype JKS -deststorepass stored -destkeypass secret"):
        subprocess.run(["keytool", "-noprompt", *line.split()], cwd=cluster.stores, check=True, capture_output=True)

    def listing(*changes):
        settings = ["security.protocol=SSL", "ssl.truststore.location=trust.jks", "ssl.keystore.location=key.jks",
                    "ssl.keystore.password=stored", "ssl.key.password=secret", *changes]
        return flotilla(cluster, "topic", "list", "--json", "-F", write(cluster, "\n".join(settings)))

    assert_is_ana(listing())
    assert_is_ana(listing("ssl.truststore.password=trusted"))
    assert "the password of trust.jks is wrong" in listing("ssl.truststore.password=x").stderr
    assert "the private key in key.jks is missing or wrong" in listing("ssl.key.password=").stderr
    whole = (cluster.stores / "key.jks").read_bytes()
    for size in range(4, len(whole), 53):
        (cluster.stores / "key.jks").write_bytes(whole[:size])
        assert "is corrupt" in listing().stderr
