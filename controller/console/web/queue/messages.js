// A queue's messages in one state. Looking at them receives none.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { dateTimeSeconds } from "../lib/format.js";
import { Objection, openDialog, select, showDialog } from "../lib/forms.js";
import { PAGE_ROWS, pagedTable } from "../lib/paged-table.js";
import { actionsColumn, numberColumn, textColumn } from "../lib/table.js";
import { button, card } from "../lib/widgets.js";
import { preview, recordContent, shortenedNotice } from "../topic/record-row.js";
import { parametersOf } from "./figures.js";
import { decisionButton } from "./staged-decision.js";

/** @typedef {import("./figures.js").Queue} Queue */

const MESSAGES_EVERY_MS = 10000; // a listing reads the messages from the log
const STATES = [["waiting", "Waiting"], ["in-flight", "In flight"], ["delayed", "Delayed"], ["failed", "Failed"],
  ["dead", "Dead letters"]];

/** @param {any} message */
const contentOf = (message) => [shortenedNotice(message), recordContent(message)];

/** @type {(queue: Queue, parameters: {name?: string, options: object}, message: any, onMoved: () => void) => void} */
function redriveOne(queue, parameters, message, onMoved) {
  openDialog({
    title: `Redrive message ${message.id}`,
    action: "Redrive",
    isWide: true,
    content: [h("p", "This moves only this message back to the queue in which it failed."), contentOf(message)],
    about: { topic: message.state === "dead" ? queue.dead_letter_queue : queue.queue },
    // The pin dates from the dialog, and the topic may have been created again since the list was loaded.
    async preview() {
      const { messages: [now] } = await call("queue/peek", parametersOf(queue, { state: message.state, start: message.id, count: 1 }));
      if (["id", "timestamp_ms", "value"].some((key) => now?.[key] !== message[key])) {
        throw new Objection("The queue no longer has this message.", "bad");
      }
    },
    async submit(_, change) {
      await change("queue-redrive", { ...parameters, options: { ...parameters.options, id: message.id } });
      onMoved();
      return "Moved the message back.";
    },
  });
}

// The timestamp makes the deletion fail if the id has come to name another message than the shown one.
/** @type {(queue: Queue, message: any, onDeleted: () => void) => void} */
function deleteOne(queue, message, onDeleted) {
  const { id, state, topic, timestamp_ms: timestamp } = message;
  const what = `${state === "dead" ? "dead letter" : "message"} ${id}`;
  openDialog({
    title: `Delete ${what}`,
    action: "Delete",
    kind: "danger",
    isWide: true,
    content: [h("p", `No worker of ${queue.queue} gets this message again. That cannot be undone.`), contentOf(message)],
    about: { topic: state === "dead" ? queue.dead_letter_queue : queue.topics },
    async submit(_, change) {
      await change("queue/delete-message", { ...parametersOf(queue, { state, topic, timestamp }), args: [queue.queue, id] });
      onDeleted();
      return `Deleted ${what}.`;
    },
  });
}

/**
 * @param {import("../lib/view.js").View} view
 * @param {Queue} queue
 * @param {() => boolean} isDeadLetterQueue
 * @param {() => void} onMoved
 */
export function messagesCard(view, queue, isDeadLetterQueue, onMoved) {
  const state = select({ name: "state", "aria-label": "State of the messages", onchange: () => restart() }, STATES);
  state.value = queue.dead_letters && !queue.waiting ? "dead" : "waiting";
  /** @param {any} message */
  function redriveButton(message) {
    const isDead = message.state === "dead";
    if (!isDead && !(message.state === "waiting" && isDeadLetterQueue())) return null;
    const parameters = isDead ? { name: queue.queue, options: {} } : { options: { from: queue.queue } };
    const start = () => redriveOne(queue, parameters, message, () => [refresh(), onMoved()]);
    return view.permit(button("Redrive this", start, { kind: "quiet" }), isDead ? "queue-redrive" : "record/read");
  }
  /** @param {any} message */
  function deleteButton(message) {
    if (message.state === "delayed" && !queue.is_fifo) return decisionButton(view, `${queue.queue}.sqs-delayed`, message.id, "cancel");
    const start = () => deleteOne(queue, message, () => [refresh(), onMoved()]);
    return view.permit(button("Delete this", start, { kind: "quiet-danger" }), "queue/delete-message");
  }
  const { node, refresh, restart } = pagedTable(view, {
    empty: "No message is in this state.",
    everyMs: MESSAGES_EVERY_MS,
    key: (/** @type {any} */ row) => [row.state, row.topic, row.id].join(),
    columns: [
      textColumn("ID", "id"),
      queue.topics.length > 1 && textColumn("Topic", "topic"),
      queue.is_fifo && { title: "Message group", cell: (/** @type {any} */ row) => h("div.clamped.group", preview(row, "key")) },
      { ...textColumn("Time", "timestamp_ms"), format: dateTimeSeconds },
      { ...textColumn("Due", "due_ms"), format: dateTimeSeconds },
      numberColumn("Attempts", "attempts"),
      { title: "Value", cell: (/** @type {any} */ row) => h("div.clamped.letter", preview(row, "value")) },
      actionsColumn((/** @type {any} */ row) =>
        [button("Show", () => showDialog(`Message ${row.id}`, contentOf(row)), { kind: "quiet" }), redriveButton(row),
          deleteButton(row)]),
    ].filter(Boolean),
    async load(load, start) {
      const page = await load("queue/peek", parametersOf(queue, { state: state.value, count: PAGE_ROWS, start }));
      const holder = page.state === "dead" ? queue.dead_letter_queue : null;
      return { rows: page.messages.map((/** @type {object} */ message) => ({ ...message, state: page.state, holder })), next: page.next };
    },
  });
  return { node: card("Messages", node, h("div.actions", state)), refresh };
}
