// The dialog that deletes a topic's oldest records, after a preview.
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { field, nameConfirmation, openDialog, optionalNumber, positionFields } from "../lib/forms.js";
import { numberColumn, previewTable } from "../lib/table.js";
import { sum } from "../lib/traffic.js";

/** @typedef {{partition: number, previous_start: number, start: number, end: number}} Trim */

/**
 * Offsets also count transaction markers, and records that compaction has removed.
 * @param {Trim[]} trims
 */
function upTo(trims) {
  const offsets = sum(trims, (/** @type {Trim} */ trim) => trim.start - trim.previous_start);
  return offsets > 0 ? `up to ${plural(offsets, "record")}` : "no records";
}

/**
 * @param {Error & {result?: Trim[]}} error
 * @returns {never}
 */
function failPartly(error) {
  if (error.result) error.message += `\nBefore that, it deleted ${upTo(error.result)} of ${plural(error.result.length, "partition")}.`;
  throw error;
}

/**
 * @param {string} topic
 * @param {() => void} [onDeleted]
 */
export function deleteRecords(topic, onDeleted) {
  const position = positionFields(["offset", "time", "end"], "Delete before");
  const partition = h("input", { name: "partition", type: "number", min: 0, placeholder: "All" });
  const confirmation = nameConfirmation(topic);
  const options = () => ({ to: position.value(), partition: optionalNumber(partition.value) });
  openDialog({
    title: "Delete records",
    action: "Delete records",
    kind: "danger",
    content: [
      h("p", "Records are deleted from the start of a partition. This cannot be undone."),
      h("div.fields", position.nodes, field("Partition", partition)),
    ],
    confirmation,
    about: { topic },
    async preview(_, { dryRun }) {
      const trims = await dryRun("topic/trim", { args: [topic], options: options() });
      return [
        h("p", `This deletes ${upTo(trims)}.`),
        previewTable(trims, [
          numberColumn("Partition", "partition"),
          numberColumn("Start offset", "previous_start"),
          numberColumn("New start", "start"),
          numberColumn("End offset", "end"),
        ]),
      ];
    },
    async submit(_, change, /** @type {Trim[]} */ trims) {
      const offsets = trims.filter((trim) => trim.start > trim.previous_start).map((trim) => `${trim.partition}=${trim.start}`).join();
      const done = offsets ? await change("topic/trim", { args: [topic], options: { offsets } }).catch(failPartly) : [];
      onDeleted?.();
      return `Deleted ${upTo(done)}.`;
    },
  });
}
