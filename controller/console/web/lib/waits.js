// How long records have waited for a group, and the group's limit on that.
import { link } from "./dom.js";
import { duration, number, roughly, text } from "./format.js";

/**
 * @typedef {{waited_ms: ?number, is_at_least: boolean, since_ms: ?number, limit_ms: ?number, is_over_limit: boolean,
 *   partition: ?number, offset: ?number, position: ?string, cause: ?string, cause_text: ?string, records: ?number,
 *   missed_records: ?number, producer_id: ?number, transactional_id: ?string}} Wait
 */

/** @type {Record<string, string>} */
export const POSITIONS = { commit: "Its commit", fetch: "Its latest fetch", subscription: "Its subscription" };

/** @param {?Wait} [wait] */
export function waitText(wait) {
  return wait?.waited_ms == null ? text(null) : `${wait.is_at_least ? "≥ " : ""}${roughly(wait.waited_ms)}`;
}

/** @param {?Wait} [wait] */
export const limitText = (wait) => (wait && wait.limit_ms === null ? "None" : duration(wait?.limit_ms));

/** @type {(topic: string, wait?: ?Wait, label?: string) => any} */
export function recordLink(topic, wait, label) {
  if (wait?.partition == null || wait.offset == null || !wait.records) return null;
  return link(label ?? `Partition ${wait.partition}, offset ${number(wait.offset)}`,
    "topics", topic, "records", wait.partition, wait.offset);
}
