"""Validation by record names needs feature level 5."""

import release_data
from cluster import TestCluster, eventually
from release import V0_4
from servers.schema_registry import SchemaRegistry


def test_a_dry_run_names_the_strategy_until_the_upgrade_is_finalized(tmp_path):
    with (TestCluster(tmp_path / "source", 1, 1) as source, SchemaRegistry() as registry,
          release_data.restore(tmp_path / "target", V0_4) as target):
        source.flotilla("topic", "create", "mixed", "--wait", "--config", "confluent.value.schema.validation=true",
                        "--config", "confluent.value.subject.name.strategy=RecordNameStrategy")
        dry_run = ("migrate", source.bootstrap, "--source-registry", registry.url, "--dry-run")
        assert "mixed: its subject name strategy needs feature level 5" in target.run(*dry_run).stdout
        eventually("the upgrade is finalized", lambda: target.ask("cluster", "upgrade", "--finalize"), 90)
        shown = target.run(*dry_run).stdout
        assert "to copy: topics 1" in shown and "subject name strategy" not in shown
