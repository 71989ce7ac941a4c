// The dialogs that create, purge and delete a queue.
import { h, leaveDialogFor } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { confirmDeletion, field, nameConfirmation, openDialog, optionalNumber, select } from "../lib/forms.js";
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
    about: {},
    async submit({ queue, visibility, target, attempts, duplicates: deduplicateBy }, change) {
      await change("queue/create", {
        args: [queue],
        options: {
          "visibility-timeout": visibility.trim() || undefined,
          "dead-letters": target.trim() || undefined,
          "max-attempts": optionalNumber(attempts),
          "deduplicate-by": queue.endsWith(".fifo") ? deduplicateBy : undefined,
        },
      });
      leaveDialogFor("queues", "sqs", queue);
      return `Queue ${queue} is ready.`;
    },
  });
}

/** @type {(queue: Queue, onPurged: () => void) => void} */
export function purgeQueue(queue, onPurged) {
  openDialog({
    title: "Purge queue",
    action: "Purge",
    kind: "danger",
    content: h("p", "This finishes the queue's present messages without running them. Later messages and the dead letters stay."),
    confirmation: nameConfirmation(queue.queue),
    about: { topic: queue.topics },
    preview: async (_, { dryRun }) => h("p", `It now has ${messages(await dryRun("queue/purge", parametersOf(queue)))}.`),
    async submit(_, change, plan) {
      await change("queue/purge", parametersOf(queue, { ends: JSON.stringify(plan.ends) }));
      onPurged();
      return "Purged the queue.";
    },
  });
}

/** @param {Queue} queue */
export function deleteQueue(queue) {
  confirmDeletion({
    noun: "queue",
    name: queue.queue,
    consequence: queue.type === "sqs"
      ? "The queue is deleted with all of its messages. Its dead-letter queue stays."
      : "The share group forgets what it has finished. It must have no members, and its topics stay.",
    about: { topic: queue.type === "sqs" && queue.queue },
    async preview(_, { dryRun }) {
      const plan = await dryRun("queue/delete", parametersOf(queue));
      return queue.type === "sqs" && h("p", `It now has ${messages(plan)}. `, plan.dependents.length === 0
        ? "No other queue depends on it." : `These queues send their dead letters to it or read it: ${plan.dependents.join(", ")}.`);
    },
    async submit(_, change) {
      await change("queue/delete", parametersOf(queue));
      leaveDialogFor("queues");
      return "Deleted the queue.";
    },
  });
}
