"""Upgrades and rollbacks revoke what the values drop, beginning with a release of the previous chart."""

import json

import pytest
from cluster import ROOT
from installation import new_namespace
from release import RELEASES

pytestmark = [pytest.mark.full, pytest.mark.timeout(1800)]


def user(name):
    return {"name": name, "passwordSecret": {"name": "passwords", "key": name}}


def reader(name):
    return {"principal": name, "consumer": True, "topics": ["ledger"], "groups": ["readers"]}


def set_passwords(release, password):
    release.shell("kubectl create secret generic passwords --dry-run=client --output yaml "
                  f"--from-literal billing={password} --from-literal vendor={password} | kubectl apply -f -")


def may_read(release, name, password):
    return release.attempt(
        "kubectl", "exec", "deploy/flotilla-admin", "--", "sh", "-ec",
        f"umask 077; echo {password} > password; env -u FLOTILLA_CERTS -u FLOTILLA_CONTROLLERS flotilla consume ledger "
        f"--bootstrap flotilla-broker.{release.namespace}.svc:9092 --ca /etc/flotilla/admin/ca.pem --user {name} "
        "--password-file password").returncode == 0


def listed(release, kind, field):
    text = release.kubectl("exec", "deploy/flotilla-admin", "--", "flotilla", kind, "list", "--output", "json")
    return {each[field] for each in json.loads(text)}


def test_each_upgrade_and_rollback_revokes_what_the_release_before_it_has_granted(tmp_path):
    with new_namespace("flotilla-test-access", tmp_path) as release:
        node = {"replicas": 1, "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}}}
        release.values |= {"broker": node, "controller": node, "hooks": {"requireHealthy": False},
                           "topics": [{"name": "ledger"}], "users": [user("billing"), user("vendor")],
                           "acls": [reader("billing"), reader("vendor")]}
        set_passwords(release, "first")
        release.shell(f"flotilla cert init certs --kubernetes flotilla --namespace {release.namespace} | "
                      "kubectl create -f -\n"
                      "mv configs/helm new-helm\n"
                      f"git -C '{ROOT}' archive {RELEASES[-1].commit} configs/helm | tar -x")
        release.upgrade("--wait")
        release.kubectl("exec", "deploy/flotilla-admin", "--", "flotilla", "acl", "add", "auditor",
                        "--operation", "read", "--topic", "ledger")
        assert may_read(release, "billing", "first") and may_read(release, "vendor", "first")

        release.shell("rm -r configs/helm && mv new-helm configs/helm")
        set_passwords(release, "second")
        text = ("queues: {jobs: {}}\n"
                "users: {reports: {password-file: /etc/flotilla/secrets/passwords/vendor}}\n"
                "acls: [{principal: reports, operation: read, topic: ledger}]\n")
        release.values |= {"users": [user("billing")], "acls": [reader("billing")], "secretMounts": ["passwords"],
                           "clusterFiles": [{"name": "shop.yaml", "text": text}]}
        release.upgrade("--wait")
        assert may_read(release, "billing", "second") and may_read(release, "reports", "second")
        assert not may_read(release, "billing", "first")
        assert listed(release, "user", "user") == {"billing", "reports"}
        assert listed(release, "acl", "principal") == {"User:*", "User:auditor", "User:billing", "User:reports"}

        release.values |= {"clusterFiles": []}
        release.upgrade("--wait")
        assert listed(release, "acl", "principal") == {"User:*", "User:auditor", "User:billing"}
        assert listed(release, "queue", "queue") == {"jobs"}

        release.values |= {"users": [user("vendor")], "acls": [
            reader("vendor"), {"principal": "auditor", "operations": ["read"], "topics": ["ledger"]}]}
        release.upgrade("--wait")
        assert may_read(release, "vendor", "second") and not may_read(release, "billing", "second")
        release.run("helm", "rollback", "flotilla", "--wait")
        assert may_read(release, "billing", "second") and not may_read(release, "vendor", "second")
        assert listed(release, "user", "user") == {"billing"}
        assert listed(release, "acl", "principal") == {"User:*", "User:auditor", "User:billing"}

        # This revision also needs its ConfigMap of files again.
        release.run("helm", "rollback", "flotilla", "2", "--wait")
        assert may_read(release, "reports", "second")
