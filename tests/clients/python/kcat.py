"""kcat: no library, a command; so this is who types it."""
import json
import subprocess
import sys
import threading
import lines

PATIENCE_S = 30
KCAT = ["kcat", *(f"-X{key}={value}" for key, value in lines.rdkafka_security().items())]


class Client(lines.Client):
    """kcat commits by itself, a moment after it has read and when it ends; it cannot create, nor delete records."""

    def kcat(self, *words, **more):
        done = subprocess.run([*KCAT, "-b", self.bootstrap, *map(str, words)], text=True, capture_output=True, timeout=60,
                              check=False, **more)
        if done.returncode:
            raise RuntimeError(done.stderr)
        return done.stdout

    def produce(self, topic, codec, first, count):
        text = "".join(f"{key.decode()}:{value.decode()}\n" for key, value, _ in lines.records(first, count))
        self.kcat("-P", "-t", topic, "-K", ":", "-H", f"first={first}", "-z", codec, "-X", "linger.ms=5", input=text)

    def consume(self, group, topic):
        self.reader = subprocess.Popen(
            [*KCAT, "-b", self.bootstrap, "-q", "-u", "-f", "got %p %o %T %k %s %h\n", "-X", "auto.offset.reset=earliest",
             "-X", "auto.commit.interval.ms=100", "-X", "session.timeout.ms=6000", "-X", "heartbeat.interval.ms=500", "-G", group, topic],
            text=True, stdout=subprocess.PIPE)
        threading.Thread(target=self.pass_on, args=[self.reader.stdout], daemon=True).start()

    def pass_on(self, found):
        for line in found:
            sys.stdout.write(line.replace(" first=", " "))

    def leave(self):
        self.reader.terminate()
        code = self.reader.wait(PATIENCE_S)
        if code:
            raise RuntimeError(f"kcat ended with {code}")

    def seek(self, topic, partition, time_ms):
        return self.kcat("-C", "-t", topic, "-p", partition, "-o", f"s@{time_ms}", "-c", 1, "-f", "%o").split()

    def describe(self, topic, _group):
        cluster = json.loads(self.kcat("-L", "-J", "-t", topic))
        partitions = cluster["topics"][0]["partitions"]
        return [f"brokers={len(cluster['brokers'])}", f"partitions={len(partitions)}", f"replicas={len(partitions[0]['replicas'])}"]


if __name__ == "__main__":
    lines.serve(Client)
