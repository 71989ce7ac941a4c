// The dialog that replays all of a share group's dead letters, or those that match a filter.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { number, plural } from "../lib/format.js";
import { field, openDialog, select } from "../lib/forms.js";
import { toast } from "../lib/widgets.js";

/** @typedef {Record<"topic" | "reason" | "from" | "until", string>} Filter */

/** @param {string} local the value of a datetime-local field */
const optionalTime = (local) => (local ? new Date(local).toISOString() : undefined);

/** @param {{matched: number, replayed: number, expired: number}} result */
function showResult({ matched, replayed, expired }) {
  const pending = matched - replayed - expired;
  toast([
    `Replayed ${plural(replayed, "record")}.`,
    pending > 0 && `Held or already back: ${number(pending)}.`,
    expired > 0 && `Removed by retention: ${number(expired)}.`,
  ].filter(Boolean).join(" "), expired > 0 ? "warn" : "good");
}

/** @param {string} group */
export function replayMany(group) {
  /** @type {(filter: Filter, isDryRun: boolean) => Promise<any>} */
  const replay = ({ topic, reason, from, until }, isDryRun) => call("dlq/replay", {
    args: [group],
    options: {
      topic: topic.trim() || undefined,
      reason: reason || undefined,
      from: optionalTime(from),
      until: optionalTime(until),
      "dry-run": isDryRun,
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
    preview: async (/** @type {Filter} */ filter) => {
      const { matched, expired } = await replay(filter, true);
      return h("p", h("strong", plural(matched - expired, "record")), " would be replayed.");
    },
    submit: async (/** @type {Filter} */ filter) => showResult(await replay(filter, false)),
  });
}
