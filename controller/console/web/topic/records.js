// The tab that browses a topic's records: the newest, from a position on, or live.
import { fill, h, icon } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { field, optionalNumber, positionFields, select } from "../lib/forms.js";
import { button, card, emptyState } from "../lib/widgets.js";
import { recordHeadings, recordRow } from "./record-row.js";

const TAIL_EVERY_MS = 1000;
const ROWS_MAX = 1000;
const PARTIAL = "Not all partitions were read, because there are too many or their records are " +
  "too large. Choose a partition to see all of its records.";
const NO_CURSOR = "This topic has too many partitions to follow them all. Choose a partition.";

export function recordsTab(view, topic) {
  let query = null; // of the records shown; responses to an earlier query are dropped
  let cursor = null;
  let isLive = false;
  let entries = []; // {row, text}, in the order shown
  const position = positionFields(["newest", "beginning", "offset", "time"]);
  const partition = h("input", { name: "partition", type: "number", min: 0, placeholder: "All" });
  const count = select({ name: "count" }, [50, 100, 250, 500].map((n) => [n, n]));
  const filter = h("input", { type: "search", placeholder: "Key or value", oninput: show });
  const live = h("button", { type: "button", onclick: toggleLive });
  const more = button("Load more", () => view.load(loadNext));
  const body = h("tbody");
  const nothing = emptyState("Loading…");
  const total = h("span");
  const form = h("form.toolbar", {
    onsubmit(event) {
      event.preventDefault();
      search(false);
    },
    onchange: (event) => event.target !== filter && form.checkValidity() && search(false),
  }, position.nodes, field("Partition", partition), field("Count", count),
  field("Filter the loaded records", filter),
  h("div.actions", h("button", { type: "submit" }, "Refresh"), live));

  function show() {
    const wanted = filter.value.toLowerCase();
    const rows = entries.filter((entry) => entry.text.includes(wanted)).map((entry) => entry.row);
    fill(body, rows.map((row) => row.elements));
    nothing.hidden = rows.length > 0;
    if (entries.length > 0) nothing.textContent = "No loaded record matches the filter.";
    else nothing.textContent = isLive ? "Waiting for records…" : "There are no records here.";
    total.textContent = `${plural(rows.length, "record")}, ` +
      `${query.newest ? "newest" : "oldest"} first${isLive ? ", live" : ""}`;
  }

  async function loadNext(call) {
    const asked = query;
    const from = cursor;
    const page = await call("record/read", { ...asked, cursor: from });
    if (asked !== query || from !== cursor) return;
    const added = page.records.map((record) => ({
      row: recordRow(record), text: `${record.key ?? ""}\n${record.value ?? ""}`.toLowerCase(),
    }));
    const kept = from ? entries : [];
    entries = query.newest
      ? [...added.reverse(), ...kept].slice(0, ROWS_MAX)
      : [...kept, ...added].slice(-ROWS_MAX);
    cursor = page.cursor;
    more.hidden = query.newest || !page.has_more || !cursor;
    view.say(body, isLive && !cursor ? NO_CURSOR : page.is_partial && PARTIAL, "warn");
    if (added.length > 0 || !from) show();
  }

  function setLive(value) {
    isLive = value;
    live.className = isLive ? "primary" : "";
    fill(live, icon(isLive ? "pause" : "play"), isLive ? "Pause" : "Live tail");
  }

  function toggleLive() {
    if (!isLive) return search(true);
    setLive(false);
    show();
  }

  function search(goesLive) {
    setLive(goesLive);
    const from = goesLive ? "newest" : position.value();
    cursor = null;
    query = {
      topic,
      partition: optionalNumber(partition.value),
      count: Number(count.value),
      ...(from === "newest" ? { newest: true } : { from }),
    };
    view.load(loadNext);
  }

  search(false);
  view.poll((call) => isLive && cursor && loadNext(call), TAIL_EVERY_MS);
  more.hidden = true;
  return {
    node: card(null, h("div.table", form,
      h("div.scroll", h("table.records", h("thead", h("tr", recordHeadings())), body)),
      nothing, h("div.pager", total, more))),
    onProduced: () => isLive || search(false),
  };
}
