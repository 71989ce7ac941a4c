"""The MkDocs hooks that suit the site to pages which are written for GitHub."""

import json
import re
import textwrap
from pathlib import Path
from typing import Any

LINK = re.compile(r"\[([^][]*)\]\(([^)#]+\.md)\)")
FENCE_OR_ITEM = re.compile(r"^```(?s:.*?)^```|^(?P<first>(?P<marker>\d+\. |- ).*\n)(?P<rest>(?:\n*  .*\n)+)", re.M)
# Factors of a page's score in the search, in which a word of a title counts 1,000 times.
BOOSTS = {
    r"internals/|development/|tests/|reference/releases/|ARCHITECTURE|CHANGELOG|CONTRIBUTING": 0.0001,
    r"reference/(configuration|topic-settings|problems)\.": 1.1,  # These pages define the names.
}
sections: dict[str, str] = {}  # by the URL of a page


def on_config(config: Any) -> None:
    """The sidebar follows the index: a section for each heading, and a subsection for each row of areas."""
    nav: list[Any] = [{"Contents": "README.md"}]
    section, has_areas, seen = nav, False, set()
    for line in Path(config.docs_dir, "README.md").read_text(encoding="utf-8").splitlines():
        if line.startswith("## "):
            section, has_areas = [], False
            nav.append({line[3:]: section})
        has_areas |= line.startswith("| Area |")
        pages: list[Any] = []
        for title, path in LINK.findall(line):
            if path not in seen:
                seen.add(path)
                is_index = path.endswith("/README.md")  # literate-nav expands the pattern
                pages.append({title: [path, path.replace("README", "*")]} if is_index else path)
        section += [{line.split("|")[1].strip(): pages}] if has_areas and pages and line[0] == "|" else pages
    config.nav = nav


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """GitHub aligns the blocks of a list item with its text. Python-Markdown needs four spaces."""
    def indent(item: re.Match[str]) -> str:
        if not item["marker"] or "\n\n" not in item[0]:
            return item[0]
        return item["first"] + textwrap.indent(item["rest"], " " * (4 - len(item["marker"]))) + "\n"

    if page.ancestors:
        sections[page.url] = page.ancestors[-1].title
    return FENCE_OR_ITEM.sub(indent, markdown)


def on_post_build(config: Any) -> None:
    """Names the section in each page's search hit, and sets its rank."""
    path = Path(config.site_dir, "search/search_index.json")
    index = json.loads(path.read_text(encoding="utf-8"))
    titles: dict[str, str] = {}
    for entry in index["docs"]:
        url = entry["location"].partition("#")[0]
        entry["boost"] = next((boost for pattern, boost in BOOSTS.items() if re.match(pattern, url)), 1)
        # Bookworm has two entries with the page's title, and shows the second.
        if titles.setdefault(url, entry["title"]) == entry["title"] and url in sections:
            entry["title"] = f"{sections[url]}: {entry['title']}"
    path.write_text(json.dumps(index), encoding="utf-8")
