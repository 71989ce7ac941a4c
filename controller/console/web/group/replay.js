// The dialog that replays all of a share group's dead letters, or those that match a filter.
import { h } from "../lib/dom.js";
import { number, plural } from "../lib/format.js";
import { field, openDialog, select } from "../lib/forms.js";

/** @typedef {Record<"topic" | "reason" | "from" | "until", string>} Filter */

/** @param {string} local the value of a datetime-local field */
const optionalTime = (local) => (local ? new Date(local).toISOString() : undefined);

/** @param {{matched: number, replayed: number, expired: number}} result */
function resultText({ matched, replayed, expired }) {
  const pending = matched - replayed - expired;
  return [
    `Replayed ${plural(replayed, "record")}.`,
    pending > 0 && `Held or already back: ${number(pending)}.`,
    expired > 0 && `Removed by retention: ${number(expired)}.`,
  ].filter(Boolean).join(" ");
}

/** @type {(group: string, deadLetterTopic?: string) => void} */
export function replayMany(group, deadLetterTopic) {
  /** @type {(filter: Filter, listedMs?: number) => object} */
  const parametersOf = ({ topic, reason, from, until }, listedMs) => ({
    args: [group],
    options: {
      topic: topic.trim() || undefined,
      reason: reason || undefined,
      from: optionalTime(from),
      // Letters that have arrived since the preview stay.
      until: listedMs && !(Date.parse(until) < listedMs) ? `@${listedMs}` : optionalTime(until),
    },
  });
  const time = (/** @type {string} */ name) => h("input", { name, type: "datetime-local", step: 1 });
  openDialog({
    title: "Replay dead letters",
    action: "Replay",
    content: [
      h("p", "This moves the matching dead letters back, once each. Only this group gets them."),
      h("div.fields",
        field("Original topic", h("input", { name: "topic", placeholder: "Any", autocomplete: "off" })),
        field("Reason", select({ name: "reason" },
          [["", "Any"], ["rejected", "Rejected"], ["delivery_limit", "Delivery limit"]]))),
      h("div.fields", field("Failed since (local)", time("from")), field("Failed before (local)", time("until"))),
    ],
    about: { topic: deadLetterTopic },
    preview: async (filter, { dryRun }) => {
      const { matched, expired } = await dryRun("dlq/replay", parametersOf(filter));
      return h("p", h("strong", plural(matched - expired, "record")), " would be replayed.");
    },
    submit: async (filter, change, plan) => resultText(await change("dlq/replay", parametersOf(filter, plan.listed_ms))),
  });
}
