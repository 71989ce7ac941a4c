"""docs/reference/kafka-compatibility.md lists exactly the APIs and versions that a broker advertises."""

import re

from wire import BY_KEY, ROOT, Connection


def test_the_table_of_served_apis_equals_api_versions(shared_cluster):
    with Connection(shared_cluster["broker1"].address("kafka")) as c:
        advertised = c.ask("ApiVersions", 0)["api_keys"]
    served = {
        (api.name, api.key, max(row["version_min"], api.versions.lo), row["version_max"])
        for row in advertised
        for api in [BY_KEY[row["key"]]]
    }
    page = (ROOT / "docs/reference/kafka-compatibility.md").read_text()
    rows = re.findall(r"^\| (\w+) \| (\d+) \| (\d+) \| (\d+) \|$", page, re.MULTILINE)
    assert {(name, *map(int, numbers)) for name, *numbers in rows} == served
