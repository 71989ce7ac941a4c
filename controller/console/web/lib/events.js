// Shows the events of the history, in a table and on charts.
import { h, link } from "./dom.js";
import { clock, dateTimeSeconds, sentence } from "./format.js";
import { select } from "./forms.js";
import { table, textColumn } from "./table.js";
import { badge } from "./widgets.js";

/**
 * @typedef {{time_ms: number, kind: string, code: ?string, object: string, topic: ?string, group: ?string,
 *   principal: ?string, address: ?string, message: string}} ClusterEvent
 */

const PAGE_SIZE = 20;
const TONES = new Map([
  ["crash", "bad"], ["problem", "bad"], ["finding", "warn"], ["reset", "info"], ["setting", "info"],
  ["problem_ended", "good"], ["finding_ended", "good"],
]);

/** @param {ClusterEvent} event */
export const eventTone = (event) => TONES.get(event.kind) ?? "plain";

/** @param {ClusterEvent[]} events */
export function worstTone(events) {
  return [...TONES.values()].find((tone) => events.some((event) => eventTone(event) === tone)) ?? "plain";
}

/** @param {ClusterEvent} event */
const eventBadge = (event) => badge(sentence(event.kind.replace("_", " ")), eventTone(event));

/** @param {ClusterEvent} event */
export function eventSummary(event) {
  return h("div", h("div.line", eventBadge(event), h("strong", event.object), h("span.remark", clock(event.time_ms))),
    event.message, event.principal && h("span.remark", ` by ${event.principal}`));
}

/**
 * How long each problem and finding lasted between `start` and `end`.
 * @type {(events: ClusterEvent[], start: number, end: number) => {event: ClusterEvent, from: number, to: number}[]}
 */
export function periods(events, start, end) {
  const latest = new Map();
  const all = [];
  for (const event of events) {
    const [kind, ended] = event.kind.split("_");
    if (kind !== "problem" && kind !== "finding") continue;
    const key = JSON.stringify([event.code, event.object, event.topic, event.group]);
    if (!latest.has(key) || (!ended && latest.get(key).to !== end)) {
      latest.set(key, { event: { ...event, kind }, from: ended ? start : event.time_ms, to: end });
      all.push(latest.get(key));
    }
    if (ended) latest.get(key).to = event.time_ms;
  }
  return all;
}

/** @param {ClusterEvent} event */
function objectCell({ object, topic, group }) {
  if (group) return link(object, "groups", group);
  if (topic) return link(object, "topics", topic);
  return /^broker \d+$/.test(object) ? link(object, "brokers", object.split(" ")[1]) : object;
}

/** The filter also chooses the events on the charts. @param {() => void} onFilter */
export function eventsTable(onFilter) {
  /** @type {ClusterEvent[]} */
  let all = [];
  function apply() {
    list.update(all.filter(passes));
    onFilter();
  }
  const words = h("input", { type: "search", name: "events", placeholder: "Filter events", "aria-label": "Filter events", oninput: apply });
  const kinds = select({ name: "kind", "aria-label": "Kind of events", onchange: apply },
    [["", "All kinds"], ["problem", "Problems"], ["finding", "Findings"], ["other", "Changes and restarts"]]);
  /** @param {ClusterEvent} event */
  function passes({ kind, code, object, message, principal }) {
    return (!kinds.value || kinds.value === (/^(problem|finding)/.exec(kind)?.[0] ?? "other")) &&
      [kind, code, object, message, principal].join(" ").toLowerCase().includes(words.value.trim().toLowerCase());
  }
  const list = table({
    tools: [words, kinds],
    empty: "No such event was recorded in this time.",
    pageSize: PAGE_SIZE,
    columns: [
      { ...textColumn("Time", "time_ms"), format: dateTimeSeconds },
      { ...textColumn("Kind", "kind"), cell: eventBadge },
      { ...textColumn("Object", "object"), cell: objectCell },
      { title: "What", cell: (/** @type {ClusterEvent} */ event) => h("div.event-text", event.message) },
      textColumn("By", "principal"),
    ],
  });
  return { node: list.node, passes, update: (/** @type {ClusterEvent[]} */ events) => list.update((all = events).filter(passes)) };
}
