// Starts, shows and cancels the redrive of a queue's dead letters, or of a dead-letter queue's messages.
import { call } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import { dateTimeSeconds, number, plural, sentence } from "../lib/format.js";
import { Objection, openDialog } from "../lib/forms.js";
import { badge, button, card, notice } from "../lib/widgets.js";

/** @typedef {import("./figures.js").Queue} Queue */

/** @type {Record<string, string>} */
const TONES = { running: "info", cancelling: "warn", completed: "good", failed: "bad" };

// With `isFrom`, the queue's own messages return to the queues in which they failed.
/** @type {(queue: Queue, isFrom: boolean, options?: object) => object} */
const parametersOf = (queue, isFrom, options) => (isFrom ? { options: { ...options, from: queue.queue } } : { name: queue.queue, options });

/** @param {Queue} queue */
const topicsOf = (queue) => ({ topic: [...queue.topics, queue.dead_letter_queue ?? ""] });

// The plan counts the dead letters of all queues that share the topic. Only a listing tells them apart,
// and on a long topic that counts only a part, or times out.
/** @type {(queue: Queue, isFrom: boolean, dryRun: import("../lib/confirmation.js").Change) => Promise<any>} */
async function preview(queue, isFrom, dryRun) {
  const plan = await dryRun("queue-redrive", parametersOf(queue, isFrom));
  const list = isFrom ? null : await call("dlq/list", { args: [queue.group], options: { count: 1 } }).catch(() => null);
  const own = list && !list.is_total_partial ? list.total : plan.at_most;
  if (plan.at_most === 0) throw new Objection("There is no dead letter to move.", "plain");
  if (own === 0) throw new Objection(`No dead letter in ${plan.dead_letter_topic} is from ${queue.queue}.`, "plain");
  return h("p", "Up to ", h("strong", plural(own, "message")), " would be moved.");
}

/** @type {(queue: Queue, isFrom: boolean, onStarted: () => void) => void} */
export function startRedrive(queue, isFrom, onStarted) {
  const what = isFrom
    ? `messages of ${queue.queue} back to the queues in which they failed`
    : `dead letters of ${queue.queue} back from ${queue.dead_letter_queue}`;
  openDialog({
    title: "Redrive dead letters",
    action: "Redrive",
    content: h("p", `This moves the unfinished ${what}, once each. It continues if you leave this page.`),
    about: topicsOf(queue),
    preview: (_, { dryRun }) => preview(queue, isFrom, dryRun),
    async submit(_, change, plan) {
      const task = await change("queue-redrive", parametersOf(queue, isFrom, { "no-wait": true, ends: JSON.stringify(plan.ends) }));
      onStarted();
      return task.status === "running" ? "The redrive has begun." : `Moved ${plural(task.moved, "message")}.`;
    },
  });
}

/** @type {(queue: Queue, onCancelled: () => void) => void} */
function cancelRedrive(queue, onCancelled) {
  openDialog({
    title: "Cancel redrive",
    action: "Cancel redrive",
    dismissal: "Keep running",
    content: h("p", "The dead letters that have moved stay moved. The others stay where they are."),
    about: topicsOf(queue),
    async submit(_, change) {
      const options = { cancel: true, "start-time": queue.last_redrive?.started_ms, "no-wait": true };
      const task = await change("queue-redrive", parametersOf(queue, queue.dead_letter_queue === null, options));
      onCancelled();
      return `The redrive is ${task.status}, and has moved ${plural(task.moved, "message")}.`;
    },
  });
}

// The card appears with the first redrive.
/** @param {import("../lib/view.js").View} view @param {() => void} onCancelled */
export function redriveCard(view, onCancelled) {
  const content = h("div.redrive"), actions = h("div.actions");
  const node = card("Last redrive", content, actions);
  node.hidden = true;
  /** @param {Queue} queue */
  function update(queue) {
    const task = queue.last_redrive;
    node.hidden = !task;
    if (!task) return;
    const isRunning = task.status === "running";
    const left = task.left > 0 ? `, ${number(task.left)} left` : "";
    patch(content, [
      h("p", badge(sentence(task.status), TONES[task.status]), ` ${number(task.moved)} moved${left}.`,
        isRunning && " If a target fills up, the redrive pauses."),
      task.failure && notice(task.failure, "bad"),
    ].filter(Boolean));
    patch(actions, [
      h("span.remark", `Started at ${dateTimeSeconds(task.started_ms)}`),
      isRunning && view.permit(button("Cancel redrive", () => cancelRedrive(queue, onCancelled)),
        queue.dead_letter_queue === null ? "record/read" : "queue-redrive"),
    ].filter(Boolean));
  }
  return { node, update };
}
