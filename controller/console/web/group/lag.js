// Shows what a coordinator reports about a group's lag.
import { h, link } from "../lib/dom.js";
import { byUrgency, findingBadge } from "../lib/findings.js";
import { duration, rate, sentence, text } from "../lib/format.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { limitText, POSITIONS, waitText } from "../lib/waits.js";

/**
 * @typedef {{topic: string, lag: ?number, catches_up_in_ms: ?number, loses_records_in_ms: ?number}} TopicLag
 * @typedef {{lag_ms: ?number, wait?: ?import("../lib/waits.js").Wait}} Waiting
 * @typedef {Waiting & {group: string, lag: ?number, topics: ?TopicLag[],
 *   findings: ?import("../lib/findings.js").Finding[]}} GroupLag
 */

/**
 * @param {import("../lib/detailed-table.js").Call} call
 * @returns {Promise<GroupLag[]>}
 */
export const listGroups = (call) => call("group/list", { options: { "no-queues": true } });

/** Listed groups come first, then the longest waits. @type {(a: GroupLag, b: GroupLag) => number} */
export function worstFirst(a, b) {
  const [first, second] = [a, b].map((group) => [...group.findings ?? []].sort(byUrgency)[0]);
  if (first || second) return first && second ? byUrgency(first, second) : first ? -1 : 1;
  return (b.lag_ms ?? 0) - (a.lag_ms ?? 0) || (b.lag ?? 0) - (a.lag ?? 0);
}

/** @param {GroupLag} group */
export const findingBadges = (group) =>
  [...new Set(group.findings?.map((finding) => finding.code))].map((code) => findingBadge({ code }));

export const findingsColumn = {
  title: "Findings",
  value: (/** @type {GroupLag} */ group) => -(group.findings?.length ?? 0),
  cell: (/** @type {GroupLag} */ group) => h("div.chips", findingBadges(group)),
};

export const waitColumn = {
  ...numberColumn("Waiting", "lag_ms"),
  cell: (/** @type {Waiting} */ { wait, lag_ms: ms }) =>
    (wait ? h(wait.is_over_limit ? "span.over-limit" : "span", { title: `Limit: ${limitText(wait)}` }, waitText(wait)) : duration(ms)),
};

/** @param {Waiting} row */
function causeCell({ wait }) {
  const cause = [wait?.cause_text, wait?.position === "fetch" && "measured at its fetches"].filter(Boolean).join("; ");
  return h("div.cause", { title: cause }, text(cause));
}

export const causeColumn = { title: "Cause", cell: causeCell };
export const positionColumn = { title: "Measured from", cell: (/** @type {Waiting} */ row) => text(POSITIONS[row.wait?.position ?? ""]) };

/** @param {TopicLag} topic */
function forecast({ catches_up_in_ms: catchUp, loses_records_in_ms: loss }) {
  if (loss != null) return `May lose records in ${duration(loss)}`;
  return catchUp === 0 ? "Caught up" : text(catchUp && `Catches up in ${duration(catchUp)}`);
}

export function trendTable() {
  return table({
    sortBy: "Waiting",
    pageSize: 5,
    columns: [
      { ...textColumn("Topic", "topic"), cell: (/** @type {TopicLag} */ row) => link(row.topic, "topics", row.topic) },
      waitColumn,
      { title: "Limit", isNumber: true, cell: (/** @type {Waiting} */ row) => limitText(row.wait) },
      numberColumn("Lag", "lag"),
      causeColumn,
      { ...textColumn("Trend", "trend"), format: (/** @type {?string} */ trend) => sentence(text(trend)) },
      numberColumn("Written", "written_per_second", rate),
      numberColumn("Read", "read_per_second", rate),
      { title: "Forecast", cell: forecast },
    ],
  });
}
