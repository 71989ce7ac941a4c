// What the pages about mirrors share. The types are those of `flotilla mirror status -o json`.
import { h } from "./dom.js";
import { duration, sentence } from "./format.js";
import { numberColumn } from "./table.js";
import { badge, twoLines } from "./widgets.js";

/**
 * @typedef {{topic: string, state: string, is_held: boolean, reason: ?string, detail: ?string,
 *   remedy: ?string, kept_as?: string, lost_offsets: number, uncopied_offsets: number, skipped_settings: string[]}} MirrorTopic
 * @typedef {{group: string, state: string, detail: ?string, conflict: ?string}} MirrorGroup
 * @typedef {{mirror: string, state: string, is_paused: boolean, is_held: boolean, problem: ?string,
 *   reason: ?string, source: {bootstrap: string, user: ?string, uses_tls: boolean},
 *   topic_count: number, topics_blocked: number, topics_promoted: number, size_bytes: number,
 *   schemas: ?{findings: {detail: string}[]},
 *   lag_offsets: ?number, lag_ms: ?number, notes: string[], late_topics: string[], groups_detail: ?string,
 *   records_age_ms: ?number, offsets_age_ms: ?number, metadata_age_ms: ?number, slowest_topic: ?string,
 *   are_groups_complete: boolean, topics: MirrorTopic[], groups: MirrorGroup[]}} Mirror
 */

/** @type {Record<string, string>} */
const TONES = {
  mirroring: "good", paused: "warn", blocked: "bad", promoting: "info",
  copying: "good", waiting_for_members: "warn", waiting_for_records: "warn", failed: "bad",
};

/** @param {string} name a state or reason, such as "source_deleted" */
export const words = (name) => sentence(name.replaceAll("_", " "));

/**
 * @param {{state: string, reason?: ?string, is_held?: boolean, is_deleted?: boolean, conflict?: ?string}} row
 *   a mirror, topic or group
 */
export function stateBadge({ state, reason, is_held: isHeld, is_deleted: isDeleted, conflict }) {
  if (isDeleted) return badge("Deleted at the source");
  if (conflict) return badge(words(conflict), "bad");
  if (state === "unknown") return badge("Not reported yet");
  if (state === "promoting" && isHeld) return badge("Promoting, held", "warn");
  return reason && state === "mirroring" ? badge("Retrying", "warn") : badge(words(state), TONES[state]);
}

/**
 * A cell with sentences.
 * @param {string} first
 * @param {?string} [second]
 */
export const prose = (first, second) => h("div.prose", twoLines(first, second));

/** @param {?number} ms */
export const behind = (ms) => (ms != null && ms < 1000 ? "0 s" : duration(ms));

export const LAG_COLUMNS = [numberColumn("Lag", "lag_offsets"), numberColumn("Behind", "lag_ms", behind)];
