#!/usr/bin/env python3
"""What examples/local-cluster promises, shown with programs that only listen and wait."""
import json
import os
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent))
from cluster import ROOT, ClusterError, free_ports, local_cluster  # noqa: E402

# Serves /readyz where its configuration says; TERM ends it unless it was told to be deaf.
PROGRAM = f"""#!{sys.executable}
import http.server, os, re, signal, sys
config = open(sys.argv[sys.argv.index("--config") + 1]).read()
sets = [sys.argv[i + 1] for i, word in enumerate(sys.argv) if word == "--set"]
print("variables", sorted(k for k in os.environ if k.startswith("FLOTILLA_")), "sets", sets, flush=True)
if "fail=yes" in sets:
    sys.exit("cannot begin: told so")
data = re.search(r'data: "(.*)"', config)[1]
os.makedirs(data, exist_ok=True)
open(data + "/starts", "a").write("x")
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(503 if "ready=no" in sets else 200)
        self.end_headers()
        self.wfile.write(b"not now" if "ready=no" in sets else b"ok")
    def log_message(self, *_):
        pass
signal.signal(signal.SIGTERM, signal.SIG_IGN if "deaf=yes" in sets else lambda *_: os._exit(0))
host, port = re.search(r"http: (\\S+):(\\d+)", config).groups()
http.server.HTTPServer((host, int(port)), Handler).serve_forever()
"""


class LocalCluster(unittest.TestCase):
    def setUp(self):
        self.work = tempfile.TemporaryDirectory()
        self.addCleanup(self.work.cleanup)
        self.folder = Path(self.work.name) / "cluster"
        self.binaries = Path(self.work.name) / "bin"
        self.binaries.mkdir()
        for role in ("controller", "broker"):
            program = self.binaries / f"flotilla-{role}"
            program.write_text(PROGRAM)
            program.chmod(0o755)

    def make(self, controllers=1, brokers=1, settings=()):
        cluster = local_cluster.Cluster.make(self.folder, controllers, brokers, free_ports(), settings, self.binaries)
        self.addCleanup(lambda: cluster.description.exists() and cluster.down(seconds=1))
        return cluster

    def command(self, *words, status=0, **more):
        done = subprocess.run([ROOT / "examples/local-cluster", *words, "--dir", self.folder], text=True,
                              capture_output=True, timeout=60, check=False, **more)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout, done.stderr

    def test_the_command_brings_a_cluster_up_and_tells_it_as_json(self):
        port = free_ports()
        self.addCleanup(lambda: self.command("down", "--wipe"))
        out, _ = self.command("up", "--controllers", "1", "--brokers", "2", "--port", str(port), "--binaries",
                              self.binaries, "--json")
        status = json.loads(out)
        self.assertEqual(status["bootstrap"], f"127.0.0.1:{port + 101},127.0.0.1:{port + 102}")
        self.assertEqual(status["controllers"], f"127.0.0.1:{port + 1}")
        controller, broker, _ = status["nodes"]
        self.assertEqual(list(broker), ["name", "role", "id", "pid", "state", "addresses", "data", "log"])
        self.assertEqual((broker["name"], broker["role"], broker["id"], broker["state"]),
                         ("broker1", "broker", 1, "running"))
        self.assertEqual(set(broker["addresses"]), {"kafka", "control", "http"})
        self.assertEqual(set(controller["addresses"]), {"control", "http"})
        os.kill(broker["pid"], 0)
        self.assertTrue(Path(broker["data"]).is_dir())
        again, _ = self.command("up", "--json")
        self.assertEqual(json.loads(again), status, "up leaves alone what runs")
        self.command("up", "--controllers", "3", status=1)
        for command, state in (("kill", "stopped"), ("start", "running"), ("pause", "paused"), ("resume", "running"),
                             ("stop", "stopped"), ("down", "stopped")):
            out, _ = self.command(command, *([] if command == "down" else ["broker2"]), "--json")
            self.assertEqual(json.loads(out)["nodes"][2]["state"], state, command)

    def test_a_killed_node_starts_again_with_its_data(self):
        cluster = self.make()
        cluster.up()
        node = cluster["broker1"]
        first = node.pid()
        node.kill()
        self.assertEqual((node.state(), node.pid()), ("stopped", None))
        with self.assertRaises(ProcessLookupError):
            os.kill(first, 0)
        node.start()
        node.wait_ready()
        self.assertEqual((node.data / "starts").read_text(), "xx")
        node.stop()
        self.assertEqual(node.state(), "stopped")

    def test_a_paused_node_hangs_and_can_still_be_stopped(self):
        cluster = self.make()
        cluster.up()
        node = cluster["broker1"]
        node.pause()
        self.assertEqual(node.state(), "paused")
        self.assertIsNotNone(node.not_ready())
        node.resume()
        self.assertEqual(node.state(), "running")
        node.pause()
        node.stop(5)
        self.assertEqual(node.state(), "stopped")

    def test_a_node_that_ends_by_itself_is_told_with_its_last_words(self):
        cluster = self.make(settings=["broker1:fail=yes"])
        with self.assertRaisesRegex(ClusterError, "broker1 exited unexpectedly(.|\n)*told so"):
            cluster.up()
        self.assertEqual([n.state() for n in cluster.nodes.values()], ["running", "exited"])

    def test_a_node_that_is_not_ready_is_told_with_its_reason(self):
        cluster = self.make(settings=["controllers:ready=no"])
        with self.assertRaisesRegex(ClusterError, r"controller1 is not ready after [\d.]+ s: not now"):
            cluster.up(seconds=1)

    def test_a_process_id_that_went_to_somebody_else_is_not_signalled(self):
        cluster = self.make()
        node = cluster["broker1"]
        node.folder.mkdir(parents=True)
        with subprocess.Popen(["sleep", "60"]) as bystander:
            started = local_cluster.process_started(bystander.pid)
            node.pid_file.write_text(f"{bystander.pid} {started - 1}\n")
            self.assertEqual((node.state(), node.pid()), ("exited", None))
            with self.assertRaises(ClusterError):
                node.pause()
            node.kill()
            self.assertIsNone(bystander.poll())
            node.pid_file.write_text(f"{bystander.pid} {started}\n")
            self.assertEqual(node.state(), "running", "the same with the right time is that process")
            node.pid_file.unlink()
            bystander.kill()

    def test_variables_of_the_flotilla_command_do_not_reach_the_nodes(self):
        cluster = self.make()
        os.environ["FLOTILLA_CONTROLLERS"] = "somewhere:1"
        self.addCleanup(os.environ.pop, "FLOTILLA_CONTROLLERS")
        cluster.up()
        self.assertIn("variables []", cluster["broker1"].log.read_text())

    def test_settings_reach_the_nodes_they_name(self):
        cluster = self.make(brokers=2, settings=["a=1", "broker2:b=2", "brokers:c=3", "controllers:d=x:y=z"])
        cluster.up()
        for node, sets in (("controller1", ["a=1", "d=x:y=z"]), ("broker1", ["a=1", "c=3"]),
                           ("broker2", ["a=1", "b=2", "c=3"])):
            self.assertIn(f"sets {sets}", cluster[node].log.read_text())
        with self.assertRaises(ClusterError):
            cluster.change(settings=["nothing"])

    def test_two_that_start_a_node_at_once_start_one_process(self):
        cluster = self.make()
        others = [local_cluster.Cluster(self.folder) for _ in range(4)]
        threads = [threading.Thread(target=other["broker1"].start) for other in others]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        cluster["broker1"].wait_ready()
        self.assertEqual((cluster["broker1"].data / "starts").read_text(), "x")

    def test_down_kills_who_does_not_listen_and_says_so(self):
        cluster = self.make(brokers=2, settings=["broker2:deaf=yes"])
        cluster.up()
        self.assertEqual(cluster.down(seconds=1), ["broker2"])
        self.assertEqual({n.state() for n in cluster.nodes.values()}, {"stopped"})

    def test_wipe_removes_what_it_made_and_nothing_else(self):
        cluster = self.make()
        cluster.up()
        mine = self.folder / "mine"
        mine.write_text("keep")
        with self.assertRaises(ClusterError):
            cluster.wipe()
        cluster.down(wipe=True)
        self.assertEqual(list(self.folder.iterdir()), [mine])

    def test_brokers_can_be_added_and_not_taken_away(self):
        cluster = self.make()
        cluster.up()
        cluster.change(brokers=2)
        cluster.up()
        self.assertEqual(cluster["broker2"].state(), "running")
        with self.assertRaises(ClusterError):
            cluster.change(brokers=1)

    def test_words_that_make_no_sense_are_answered_with_a_sentence(self):
        self.assertIn("there is no cluster", self.command("status", status=1)[1])
        self.make()
        self.assertIn("unknown node broker7", self.command("kill", "broker7", status=1)[1])
        self.assertIn("is not running", self.command("pause", "broker1", status=1)[1])
        self.command("jump", status=2)


if __name__ == "__main__":
    unittest.main()
