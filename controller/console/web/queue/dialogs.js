// The dialogs that create, purge and delete a queue.
import { call } from "../lib/api.js";
import { address, h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { confirmDeletion, field, nameConfirmation, openDialog, optionalNumber, select } from "../lib/forms.js";
import { notice, toast } from "../lib/widgets.js";
import { parametersOf } from "./figures.js";

/** @typedef {import("./figures.js").Queue} Queue */

/** @param {Queue} queue */
function messages(queue) {
  const counts = [queue.waiting, queue.in_flight, queue.failed, queue.type === "sqs" ? queue.delayed : 0];
  if (counts.includes(null)) return "an unknown number of messages";
  return plural(counts.reduce((sum, n) => Number(sum) + Number(n)), "message");
}

export function createQueue() {
  const nameInput = (/** @type {string} */ name, more = {}) =>
    h("input", { name, autocomplete: "off", autocapitalize: "none", ...more });
  const name = /** @type {HTMLInputElement} */ (nameInput("queue", { required: true }));
  const duplicates = field("Duplicates",
    select({ name: "duplicates" }, [["id", "Have the same deduplication id"], ["content", "Have the same id, or else the same body"]]),
    "A FIFO queue drops them for five minutes");
  duplicates.hidden = true;
  name.addEventListener("input", () => (duplicates.hidden = !name.value.endsWith(".fifo")));
  openDialog({
    title: "Create queue",
    action: "Create",
    content: [
      field("Name", name, "Letters, digits, underscores and hyphens. End it with .fifo for a FIFO queue"),
      duplicates,
      field("Visibility timeout", h("input", { name: "visibility", placeholder: "30s" }),
        "How long a received message stays hidden from other workers"),
      h("div.fields",
        field("Dead-letter queue", nameInput("target", { placeholder: "None" }), "It is created if it is missing"),
        field("Attempts", h("input", { name: "attempts", type: "number", min: 1, max: 1000, placeholder: "5" }),
          "Before a message moves there")),
    ],
    async submit({ queue, visibility, target, attempts, duplicates: deduplicateBy }) {
      await call("queue/create", {
        args: [queue],
        options: {
          "visibility-timeout": visibility.trim() || undefined,
          "dead-letters": target.trim() || undefined,
          "max-attempts": optionalNumber(attempts),
          "deduplicate-by": queue.endsWith(".fifo") ? deduplicateBy : undefined,
        },
      });
      toast(`Queue ${queue} is ready.`);
      location.hash = address("queues", "sqs", queue);
    },
  });
}

/** @type {(queue: Queue, onPurged: () => void) => void} */
export function purgeQueue(queue, onPurged) {
  openDialog({
    title: "Purge queue",
    action: "Purge",
    kind: "danger",
    content: h("p", `This finishes ${messages(queue)} without running them. The dead letters stay.`,
      queue.is_fifo ? " Purging a FIFO queue also deletes the records that other groups have not read." : ""),
    confirmation: nameConfirmation(queue.queue),
    async submit() {
      await call("queue/purge", parametersOf(queue));
      toast("Purged the queue.");
      onPurged();
    },
  });
}

/** @param {Queue} queue */
async function dependents(queue) {
  const plan = await call("queue/delete", parametersOf(queue, { "dry-run": true }), { onWarning() {} });
  if (plan.dependents.length === 0) return h("p", "No other queue depends on it.");
  return notice(`These queues send their dead letters to it or read it: ${plan.dependents.join(", ")}.`, "warn");
}

/** @param {Queue} queue */
export function deleteQueue(queue) {
  confirmDeletion({
    noun: "queue",
    name: queue.queue,
    consequence: queue.type === "sqs"
      ? `The queue is deleted with ${messages(queue)}. Its dead-letter queue stays.`
      : "The share group forgets what it has finished. It must have no members, and its topics stay.",
    preview: /** @type {any} */ (queue.type === "sqs" ? () => dependents(queue) : undefined),
    async submit() {
      await call("queue/delete", parametersOf(queue));
      toast("Deleted the queue.");
      location.hash = address("queues");
    },
  });
}
