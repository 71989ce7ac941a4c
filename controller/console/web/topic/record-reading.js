// Reads or searches a topic by repeating the action record/read; see controller/console/view_records.h.
import { plural } from "../lib/format.js";

/**
 * @typedef {import("./record-content.js").TopicRecord} TopicRecord
 * @typedef {(action: string, parameters: object) => Promise<any>} Call
 * @typedef {{topic: string, topic_id?: string, count: number, newest?: boolean, filter?: object, cursor?: ?number[]}} Query
 * @typedef {[partition: number, begin: number, end: number, window: number]} Range
 */

const RANGES_PER_STEP = 250;
const THROTTLE_MS_MAX = 5000;

export class Reading {
  /** @type {?Range[]} what is still to be read; null before the first step */
  #ranges = null;
  #offsets = 0;
  #throttleMs = 0;
  /** @type {?number[]} where a live tail goes on */
  cursor = null;
  scannedBytes = 0;
  isPartial = false;
  hidesAborted = false;
  /** @type {?string} why a record could not be searched */
  undecoded = null;
  undecodedRecords = 0;

  /** @param {Query} query */
  constructor(query) {
    this.query = query;
  }

  get isSearch() {
    return Object.keys(this.query.filter ?? {}).length > 0;
  }

  get hasBegun() {
    return this.#ranges !== null;
  }

  get isDone() {
    return this.#ranges?.length === 0;
  }

  get isThrottled() {
    return this.#throttleMs > 0;
  }

  // What the result lacks, in sentences. Whatever shows or saves the result also shows these.
  get omissions() {
    return [
      this.undecodedRecords > 0 &&
        `Matches may be missing, because ${plural(this.undecodedRecords, "record")} could not be decoded: ${this.undecoded}`,
      this.hidesAborted && "Records of aborted transactions are hidden. More options can show them.",
    ].filter((text) => text !== false);
  }

  // The share of the offsets that has been read.
  get progress() {
    if (!this.#ranges) return 0;
    return 1 - this.#ranges.reduce((sum, [, begin, end]) => sum + end - begin, 0) / Math.max(this.#offsets, 1);
  }

  /** @param {any} page */
  #accept(page) {
    if (!this.#ranges) {
      this.query = { ...this.query, topic_id: page.topic_id };
      this.#offsets = page.offsets;
      this.cursor = page.cursor;
    }
    this.#ranges = [...this.#ranges?.slice(RANGES_PER_STEP) ?? [], ...page.ranges];
    for (const record of page.records) record.topic_id = page.topic_id;
    this.#throttleMs = Math.min(page.throttle_ms, THROTTLE_MS_MAX);
    this.scannedBytes += page.scanned_bytes;
    this.isPartial = page.is_partial;
    this.hidesAborted ||= page.hides_aborted;
    this.undecoded ??= page.undecoded;
    this.undecodedRecords += page.undecoded_records;
  }

  /**
   * Reads the query's count of further records, and passes those of each step to `onStep`. A step that is
   * cancelled or fails changes nothing, so a later call goes on at the same place.
   * @param {Call} call
   * @param {(records: TopicRecord[]) => void} onStep gets them in the query's order
   * @param {() => boolean} isCancelled
   */
  async readOn(call, onStep, isCancelled) {
    for (let count = this.query.count; count > 0 && !this.isDone;) {
      if (this.isThrottled) await new Promise((resolve) => setTimeout(resolve, this.#throttleMs));
      if (isCancelled()) return;
      const page = await call("record/read", { ...this.query, count, ranges: this.#ranges?.slice(0, RANGES_PER_STEP) });
      if (isCancelled()) return;
      this.#accept(page);
      count -= page.records.length;
      onStep(this.query.newest ? page.records.reverse() : page.records);
    }
  }
}

/**
 * Resolves to one record, shortened only beyond 16 MiB, or to undefined if the offset has none.
 * @param {Call} call
 * @param {{topic: string, topic_id?: string, partition: number, offset: number}} place
 * @param {object} formats
 * @returns {Promise<TopicRecord | undefined>}
 */
export async function readRecord(call, { topic, topic_id, partition, offset }, formats) {
  const query = {
    ...formats, topic, topic_id, partition, from: String(offset), until: String(offset + 1), count: 1, whole: true, aborted: true,
  };
  /** @type {TopicRecord[]} */
  const found = [];
  await new Reading(query).readOn(call, (records) => found.push(...records), () => false);
  return found[0];
}
