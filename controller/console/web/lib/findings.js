// The findings about applications as a table with one line each. A line opens the finding's details.
import { STATUS_EVERY_MS } from "./cluster.js";
import { h, link, shortName } from "./dom.js";
import { clock, dateTimeSeconds, number, plural, sentence, text } from "./format.js";
import { showDialog } from "./forms.js";
import { isPartOfSqsQueue } from "./groups.js";
import { remedyList } from "./remedies.js";
import { table } from "./table.js";
import { limitText, POSITIONS, recordLink, waitText } from "./waits.js";
import { badge, button, card } from "./widgets.js";

/**
 * @typedef {{principal: ?string, address: ?string, client_id: ?string, impact: string, cause: string}} Brief
 * @typedef {import("./problems.js").Problem & {object: string, object_kind: string, topic: ?string, group: ?string,
 *   wait?: ?import("./waits.js").Wait, brief?: ?Brief, began_ms?: number}} Finding
 * @typedef {import("./view.js").View} View
 */

const ROWS_IN_VIEW = 7; // see .findings in style.css
const BEGINNINGS_EVERY_MS = 10000;
// Findings without lost or waiting records come in this order.
/** @type {Record<string, string[]>} the label, the tone, and the cause if the code implies it */
const KINDS = {
  group_overtaken: ["Lost records", "bad", "deleted by retention or a trim"],
  group_stuck: ["Stuck", "warn"],
  group_blocked_by_transaction: ["Blocked", "warn"],
  group_falling_behind: ["Falling behind", "warn"],
  queue_unattended: ["Queue waiting", "warn"],
  queue_dead_letters: ["Dead letters", "warn", "messages have failed every attempt"],
  queue_jobs_repeated: ["Jobs run twice", "warn", "the visibility timeout is too short"],
  subscription_stalled: ["Subscription stalled", "warn", "records cannot reach the queue"],
  subscription_unreadable: ["Not JSON", "warn", "a body filter passes over records"],
  topic_silent: ["Silent", "warn", "no producer writes"],
  group_rebalance_stalled: ["Hung rebalance", "warn", "a member does not respond"],
  group_rebalance_repeating: ["Rebalancing", "warn", "a member keeps causing rebalances"],
  client_refused: ["Refused", "info"],
  client_flooding: ["Flooding", "info"],
  client_throttled: ["Throttled", "plain"],
  partition_hot: ["Hot partition", "plain"],
};

/** @type {(finding: {code: string}) => string[]} */
const kindOf = ({ code }) => KINDS[code] ?? [sentence(code.replaceAll("_", " ")), "warn"];
export const findingBadge = (/** @type {{code: string}} */ finding) => badge(kindOf(finding)[0], kindOf(finding)[1]);
const hasLost = (/** @type {Finding} */ finding) => finding.code === "group_overtaken";
const sinceMs = (/** @type {Finding} */ finding) => finding.wait?.since_ms ?? finding.began_ms;
const causeOf = (/** @type {Finding} */ f) => kindOf(f)[2] ?? f.wait?.cause_text ?? f.brief?.cause ?? f.message;
const day = (/** @type {number} */ ms) => dateTimeSeconds(ms).slice(0, 10);
const sinceText = (/** @type {number} */ ms) => (day(ms) === day(Date.now()) ? clock(ms) : dateTimeSeconds(ms).slice(5, 16));

/** Lost records come first, then the longest waits. @type {(a: Finding, b: Finding) => number} */
export function byUrgency(a, b) {
  /** @type {((finding: Finding) => number)[]} */
  const weights = [(f) => Number(hasLost(f)), (f) => (hasLost(f) && f.wait?.missed_records) || 0,
    (f) => -(f.wait?.since_ms ?? Number.MAX_SAFE_INTEGER), (f) => -Object.keys(KINDS).indexOf(f.code)];
  return weights.map((weight) => weight(b) - weight(a)).find(Boolean) ?? a.object.localeCompare(b.object);
}

/** @param {Finding} finding */
function nameOf({ code, group, object, object_kind: kind, brief }) {
  if (code === "queue_unattended" && group && !isPartOfSqsQueue(group)) return group;
  if (kind !== "client" || !brief) return object;
  // All REST and SQS clients have this one id.
  return brief.client_id && brief.client_id !== "flotilla-http" ? brief.client_id : `${brief.principal} at ${brief.address}`;
}

/** @param {Finding} finding */
function impactOf(finding) {
  const { wait, brief } = finding;
  if (!wait) return text(brief?.impact);
  if (hasLost(finding)) return `${plural(wait.missed_records, "record")} lost`;
  return [waitText(wait), wait.records && plural(wait.records, "record")].filter(Boolean).join(" · ");
}

/** @param {Finding} finding @returns {[string, any][]} */
function factsOf(finding) {
  const { code, group, topic, wait, brief, object_kind: kind } = finding;
  const since = sinceMs(finding);
  return [
    ["Client", brief?.address && link(nameOf(finding), "clients", brief.address, brief.principal, brief.client_id ?? "")],
    code === "queue_unattended" && group
      ? ["Queue", isPartOfSqsQueue(group) ? link(topic, "queues", "sqs", topic) : link(group, "queues", "share", group)]
      : ["Group", group && link(group, "groups", group)],
    ["Topic", topic && link(topic, "topics", topic, ...kind === "partition" ? ["partitions"] : [])],
    ["Since", since && dateTimeSeconds(since)],
    ["Impact", impactOf(finding)],
    ["Lag limit", wait?.is_over_limit && limitText(wait)],
    ["Oldest unread record", topic && recordLink(topic, wait)],
    ["Measured from", POSITIONS[wait?.position ?? ""]],
    ["Code", h("code", code)],
  ];
}

/** @type {(view: View, finding: Finding) => void} */
function showDetails(view, finding) {
  showDialog(`${kindOf(finding)[0]}: ${nameOf(finding)}`, [
    h("p", finding.message),
    h("dl.facts", factsOf(finding).filter(([, value]) => value).map(([name, value]) => [h("dt", name), h("dd", value)])),
    remedyList(view, finding),
  ]);
}

/**
 * The history knows when the findings without a wait began.
 * @type {(view: View, onChange: () => void) => (finding: Finding) => number | undefined}
 */
function watchBeginnings(view, onChange) {
  /** @type {import("./events.js").ClusterEvent[]} */
  let events = [];
  view.poll(async (/** @type {Function} */ call) => {
    events = (await call("history", { kind: "finding" }).catch(() => ({ events }))).events;
    onChange();
  }, BEGINNINGS_EVERY_MS);
  return ({ code, object, object_kind: kind }) => {
    const latest = events.filter((event) => event.code === code && event.object === `${kind} ${object}`).at(-1);
    return latest?.kind === "finding" ? latest.time_ms : undefined;
  };
}

/** A card that is hidden while there is nothing to show. @param {View} view */
export function findingsCard(view, { hasClients = false } = {}) {
  /** @type {Finding[]} */
  let all = [];
  const remark = h("span.remark");
  const expand = button("Show all", () => {
    expand.textContent = node.classList.toggle("expanded") ? "Show fewer" : `Show all ${all.length}`;
  }, { kind: "quiet" });
  /** @type {(title: string, value: (finding: Finding) => string) => object} */
  const clipped = (title, value) => ({ title, cell: (/** @type {Finding} */ f) => h("span", { title: value(f) }, value(f)) });
  const list = table({
    empty: "No finding is known.",
    pageSize: 100,
    search: hasClients && { label: "Filter findings", text: (/** @type {Finding} */ f) => `${kindOf(f)[0]} ${f.message}` },
    tools: [h("h2", "Findings"), expand, remark],
    key: (/** @type {Finding} */ f) => JSON.stringify([f.code, f.object, f.topic]),
    onOpen: (/** @type {Finding} */ f) => showDetails(view, f),
    columns: [
      { title: "Finding", value: (/** @type {Finding} */ f) => kindOf(f)[0], cell: findingBadge },
      {
        title: "What", value: nameOf,
        cell: (/** @type {Finding} */ f) => h("button.opener", { type: "button", title: nameOf(f) }, shortName(nameOf(f))),
      },
      { title: "Topic", value: (/** @type {Finding} */ f) => f.topic, format: (/** @type {?string} */ t) => shortName(text(t)) },
      { title: "Since", value: sinceMs, format: (/** @type {?number} */ ms) => text(ms && sinceText(ms)) },
      clipped("Impact", impactOf),
      clipped("Cause", causeOf),
    ],
  });
  const node = card(null, list.node);
  const show = () => list.update(all.map((finding) => ({ ...finding, began_ms: beginningOf?.(finding) })));
  const beginningOf = hasClients ? watchBeginnings(view, show) : null;
  node.classList.add("findings");
  node.hidden = true;
  return {
    node,
    /** @type {(findings: ?Finding[], unknownBrokers?: number[]) => void} */
    update(findings, unknownBrokers = []) {
      all = [...findings ?? []].sort(byUrgency);
      const omitted = all.reduce((count, finding) => count + finding.omitted, 0);
      const labels = all.map((finding) => kindOf(finding)[0].toLowerCase());
      remark.textContent = [
        ...all.length > ROWS_IN_VIEW ? [...new Set(labels)].map((l) => `${l} ${labels.filter((o) => o === l).length}`) : [],
        omitted && `${number(omitted)} more are only on the pages of their groups, queues and clients`,
        unknownBrokers.length && `Findings are unknown for these brokers: ${unknownBrokers.join(", ")}.`,
      ].filter(Boolean).join(" · ");
      expand.textContent = node.classList.contains("expanded") ? "Show fewer" : `Show all ${all.length}`;
      node.hidden = all.length + unknownBrokers.length === 0;
      expand.hidden = all.length <= ROWS_IN_VIEW;
      show();
    },
  };
}

/**
 * The findings about the chosen queues. They come from the status, which needs a permission on the cluster.
 * @type {(view: View, isChosen?: (finding: Finding) => boolean) => HTMLElement}
 */
export function queueFindingsCard(view, isChosen = () => true) {
  const findings = findingsCard(view);
  findings.update([]);
  if (!view.seesCluster) return findings.node;
  view.poll(async (/** @type {Function} */ call) => {
    const all = /** @type {Finding[]} */ ((await call("cluster").catch(() => ({}))).findings ?? []);
    findings.update(all.filter((finding) => finding.code === "queue_unattended" && isChosen(finding)));
  }, STATUS_EVERY_MS);
  return findings.node;
}
