// The page of one queue, which is an SQS queue or a share group.
import { remember } from "../lib/chart.js";
import { address, h, patch } from "../lib/dom.js";
import { queueFindingsCard } from "../lib/findings.js";
import { compact, number, plural, rate } from "../lib/format.js";
import { historyCharts } from "../lib/history.js";
import { menu } from "../lib/menu.js";
import { obstruct } from "../lib/permissions.js";
import { setLagLimit } from "../lib/remedies.js";
import { badge, button, figures } from "../lib/widgets.js";
import { deleteQueue, purgeQueue } from "./dialogs.js";
import { age, count, deadLetterTypeText, fullBadge, fullText, hasNoDeadLetterQueue, TYPES, typeText } from "./figures.js";
import { messagesCard } from "./messages.js";
import { redriveCard, startRedrive } from "./redrive.js";
import { settingsCard } from "./settings.js";
import { subscriptionsCard } from "./subscriptions.js";

/** @typedef {import("./figures.js").Queue} Queue */

/** @type {Parameters<typeof historyCharts>[3]} */
const CHARTS = [
  ["Messages", [{ key: "waiting", label: "Waiting" }, { key: "in_flight", label: "In flight" }], { format: compact }],
  ["Rates", [{ key: "sent_per_second", label: "In" }, { key: "finished_per_second", label: "Out" }], { format: rate }],
];

const RELATIONS_EVERY_MS = 10000;

/**
 * @param {Queue} queue
 * @param {?string} own how many are this queue's, if others share the dead-letter queue
 */
function deadLetters(queue, own) {
  if (hasNoDeadLetterQueue(queue)) return ["Off", "no dead-letter queue"];
  const attempts = queue.max_attempts ? ` after ${plural(queue.max_attempts, "attempt")}` : "";
  if (own) return [own, `of ${number(queue.dead_letters)} in ${queue.dead_letter_queue}, which is shared`];
  return [count(queue.dead_letters), queue.dead_letter_queue && `in ${queue.dead_letter_queue}${attempts}`];
}

/** @param {Queue} queue */
function blockedText({ blocked, is_fifo: isFifo, longest_group: longest }) {
  const most = longest?.message_group ? `, most in ${longest.message_group}` : "";
  return blocked ? `${number(blocked)} behind their ${isFifo ? "group" : "key"}${most}` : "for a worker";
}

/** @type {(load: Function, name: string) => Promise<string>} */
const countOwnDeadLetters = (load, name) => load("dlq/list", { args: [name], options: { count: 0 } }).then(
  (/** @type {any} */ list) => `${list.is_total_partial ? "≥ " : ""}${number(list.total)}`, () => "Unknown");

/** @type {(queue: Queue, ownDeadLetters: ?string) => object} */
const figuresOf = (queue, ownDeadLetters) => ({
  Waiting: [count(queue.waiting), blockedText(queue)],
  "In flight": [count(queue.in_flight), queue.backing_off ? `${number(queue.backing_off)} until a retry` : "at workers"],
  Delayed: [count(queue.delayed), queue.is_fifo ? "by the queue" : "by their senders"],
  Failed: [count(queue.failed), "not yet moved"],
  Oldest: [age(queue.oldest_age_ms), "unfinished message"],
  "Dead letters": deadLetters(queue, ownDeadLetters),
});

/** @type {(view: import("../lib/view.js").View, type: Queue["type"], name: string) => void} */
export function renderQueue(view, type, name) {
  /** @type {?Queue} */
  let queue = null;
  let isDeadLetterQueue = false;
  /** @type {?string} */
  let ownDeadLetters = null;
  let relationsAt = -Infinity;
  /** @type {?ReturnType<typeof messagesCard>} */
  let messages = null;
  /** @type {any[]} */
  const points = [];
  const state = h("div.line", badge(TYPES[type]));
  const summary = figures("Waiting", "In flight", "Delayed", "Failed", "Oldest", "Dead letters");
  /** @type {?ReturnType<typeof historyCharts>} */
  let charts = null;
  const isSqs = type === "sqs";
  const redrive = button("Redrive", () => queue && startRedrive(queue, queue.dead_letter_queue === null, refresh), { kind: "primary" });
  // A queue in a chain has dead letters of its own, and holds those of other queues.
  const giveBack = button("Return messages", () => queue && startRedrive(queue, true, refresh));
  const purge = button("Purge", () => queue && purgeQueue(queue, refresh), { kind: "quiet-danger" });
  const deleter = button("Delete", () => queue && deleteQueue(queue), { kind: "quiet-danger" });
  const lastRedrive = redriveCard(view, () => refresh());
  redrive.hidden = giveBack.hidden = true;
  view.heading(name, {
    parent: ["Queues", "queues"],
    beside: state,
    actions: [
      button(isSqs ? "Topic" : "Members and offsets",
        () => (location.hash = address(isSqs ? "topics" : "groups", name))),
      giveBack,
      redrive,
      menu("More actions", [
        view.permit(button("Set lag limit", () => queue && setLagLimit(name, "", isSqs)), "group/configure"),
        view.permit(purge, isSqs ? "queue/purge" : "group/reset"),
        view.permit(deleter, isSqs ? "topic/delete" : "group/delete"),
      ]),
    ],
  });
  view.append(queueFindingsCard(view, (finding) => (isSqs ? finding.topic : finding.group) === name));
  view.append(summary.node, lastRedrive.node);

  const refresh = view.poll(async (/** @type {Function} */ load) => {
    const row = /** @type {Queue} */ (await load("queue/describe", { args: [name], options: { sqs: isSqs, "share-group": !isSqs } }));
    if (row.type !== type) throw new Error(`There is no SQS queue ${name} that you may see.`);
    const [before, now] = [queue?.last_redrive, row.last_redrive];
    if (before?.status !== now?.status || before?.started_ms !== now?.started_ms) messages?.refresh();
    const hasChanged = row.dead_letters !== queue?.dead_letters;
    queue = row;
    const hasTarget = row.dead_letter_queue !== null;
    if (hasChanged || performance.now() - relationsAt > RELATIONS_EVERY_MS) {
      const all = /** @type {Queue[]} */ (await load("queue/list"));
      isDeadLetterQueue = isSqs && all.some((other) => other.dead_letter_queue === name);
      const isShared = all.some((other) => other.queue === name && other.type === type && other.shares_dead_letter_queue);
      ownDeadLetters = isShared && row.dead_letters ? await countOwnDeadLetters(load, name) : null;
      relationsAt = performance.now();
    }
    giveBack.hidden = !(hasTarget && isDeadLetterQueue);
    if (!giveBack.hidden) view.permit(giveBack, "record/read");
    redrive.hidden = !(hasTarget || isDeadLetterQueue) || now?.status === "running";
    if (!redrive.hidden) view.permit(redrive, hasTarget ? "queue-redrive" : "record/read");
    for (const control of [redrive, giveBack, purge, ...isSqs ? [deleter] : []]) {
      obstruct(control, row.is_mirrored ? "The queue is a mirror's copy. Change it at the source, or promote it first." : "");
    }
    lastRedrive.update(row);
    patch(state, [badge(isDeadLetterQueue && !hasTarget ? deadLetterTypeText(row) : typeText(row)), fullBadge(row)].filter(Boolean));
    view.say(fullText, fullText(row), "warn");
    summary.update(figuresOf(row, ownDeadLetters));
    remember(points, row);
    if (!charts) {
      messages = messagesCard(view, row, () => isDeadLetterQueue, () => refresh());
      charts = historyCharts(view, { group: row.group ?? `${name}.sqs` }, points, CHARTS);
      view.append(messages.node, charts.node, ...isSqs ? [subscriptionsCard(view, name)] : [], settingsCard(view, row, () => refresh()));
    }
    charts.update();
  });
}
