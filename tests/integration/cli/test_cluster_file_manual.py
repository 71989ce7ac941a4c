"""Follows docs/operations/cluster-files.md, and applies the example of the reference."""

import os
import subprocess

import yaml
from cluster import ACCEPTS_ACLS, HOST, build_bin, free_ports
from manual.doc_pages import code_blocks


def shell(script, directory, **variables):
    environment = {"PATH": f"{build_bin()}:{os.environ['PATH']}", "HOME": str(directory),
                   "SHOP_PASSWORD": "a password for this test", **variables}
    return subprocess.run(["bash", "-e", "-c", script], cwd=directory, env=environment, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def replace(path, old, new):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def test_a_repository_with_two_environments_is_checked_and_applied(start_cluster, tmp_path):
    clusters = {name: start_cluster(controllers=1, brokers=1, settings=[ACCEPTS_ACLS])
                for name in ("staging", "production")}
    staging, production = clusters.values()
    *files, workflow = code_blocks("docs/operations/cluster-files.md", "yaml")
    for text in files:
        (tmp_path / text.split()[1]).write_text(text)
    (job,) = [step["run"] for step in yaml.safe_load(workflow)["jobs"]["cluster"]["steps"] if "run" in step]
    (tmp_path / "cluster.sh").write_text(*code_blocks("docs/operations/cluster-files.md", "bash"))
    git = "git -c user.name=test -c user.email=test@example.com"
    assert shell("git init -q --bare .origin && git init -q", tmp_path).returncode == 0

    def run_job(event, name):
        """Commits the files, and runs the job in a fresh clone."""
        return shell(f"git add *.yaml cluster.sh; {git} commit -q --allow-empty -m change; git push -q .origin HEAD\n"
                     f"rm -rf .job; git clone -q .origin .job; cd .job\n{job}",
                     tmp_path, NAME=name, GITHUB_EVENT_NAME=event,
                     CLIENT=f"bootstrap.servers={clusters[name]['broker1'].address('kafka')}")

    (by_hand,) = code_blocks("docs/operations/cluster-files.md", "sh")
    done = shell(f"flotilla profile create staging --bootstrap {staging['broker1'].address('kafka')}\n{by_hand}",
                 tmp_path)
    assert done.returncode == 0, done.stdout
    assert "tester" in staging.flotilla("acl", "list")

    done = run_job("pull_request", "production")
    assert done.returncode == 0 and "+ topic create shop.orders" in done.stdout, done.stdout
    assert "shop" not in production.flotilla("topic", "list")
    done = run_job("push", "production")
    assert done.returncode == 0, done.stdout
    assert [len(each.topic("shop.orders")["partitions"]) for each in (staging, production)] == [2, 12]
    assert "tester" not in production.flotilla("acl", "list")
    assert "~ user password shop" in run_job("push", "production").stdout

    (tmp_path / "staging.yaml").write_text("{}")
    staging.flotilla("produce", "shop.orders", stdin="an order\n")
    replace(tmp_path / "shop.yaml", "7d", "1s")
    assert run_job("pull_request", "staging").returncode == 1
    done = run_job("push", "staging")
    assert done.returncode == 1 and "accept: [retention.ms 7d to 1s]" in done.stdout, done.stdout
    replace(tmp_path / "shop.yaml", "1s}", "1s}, accept: [retention.ms 7d to 1s]")
    done = run_job("push", "staging")
    assert done.returncode == 0, done.stdout
    assert "tester" not in staging.flotilla("acl", "list")
    assert "retention.ms: 1s" in staging.flotilla("export", "shop.orders")

    # Access outside `owns` is revoked, also if its own job has failed after granting it.
    (tmp_path / "staging.yaml").write_text(
        "users: {carl: {password-env: SHOP_PASSWORD}}\ntopics: {shop.orders: {partitions: 1}}\n"
        "acls: [{principal: carl, operation: all, cluster: true, topic: [shop.orders, other]}]")
    assert run_job("push", "staging").returncode == 1
    assert len(staging.ask("acl", "list", "carl")) == 3
    (tmp_path / "staging.yaml").write_text("{}")
    assert "- user delete carl" in run_job("pull_request", "staging").stdout
    done = run_job("push", "staging")
    assert done.returncode == 0, done.stdout
    assert "carl" not in staging.flotilla("export")
    assert shell("git -C .origin tag", tmp_path).stdout.count("applied/staging/") == 1


def test_the_example_of_the_reference_is_applied_and_its_mistake_reported(tmp_path):
    example = code_blocks("docs/reference/cluster-file.md", "yaml")[0]
    (tmp_path / "shop.yaml").write_text(example)
    (tmp_path / "order.avsc").write_text('{"type": "record", "name": "Order", "fields": []}')
    done = shell("flotilla dev --port 0 --dir data --apply shop.yaml --init 'flotilla diff --check shop.yaml; exit 42'",
                 tmp_path)
    assert "--init exited with status 42" in done.stdout, done.stdout
    replace(tmp_path / "shop.yaml", "partitions", "partitons")
    done = shell(f"flotilla diff shop.yaml --controllers {HOST}:{free_ports(1)}", tmp_path)
    assert (done.returncode, [done.stdout]) == (2, code_blocks("docs/reference/cluster-file.md", "text"))
