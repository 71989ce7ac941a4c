// How the pages show a row of queue/list. A figure that is null is unknown, and never looks like zero.
import { h, link } from "../lib/dom.js";
import { duration, number, rate } from "../lib/format.js";
import { badge } from "../lib/widgets.js";

/**
 * @typedef {{queue: string, type: "sqs" | "share", group: ?string, topics: string[], waiting: ?number,
 *   in_flight: ?number, delayed: ?number, failed: ?number, blocked: ?number, backing_off: ?number,
 *   oldest_age_ms: ?number, sent_per_second: ?number, finished_per_second: ?number,
 *   dead_letter_queue: ?string, dead_letters: ?number, max_attempts: ?number, full_of: ?string,
 *   is_fifo: boolean, is_mirrored: boolean, held_up_by: ?{message_group: ?string, messages: number},
 *   longest_group?: Queue["held_up_by"], shares_dead_letter_queue?: boolean,
 *   last_redrive?: ?Redrive}} Queue
 * @typedef {{status: string, started_ms: number, moved: number, left: number, failure: ?string}} Redrive
 */

export const TYPES = { sqs: "SQS queue", share: "Share group" };
/** @param {Queue} queue */
export const typeText = (queue) => (queue.is_fifo ? "FIFO queue" : TYPES[queue.type]);
/** @param {Queue} queue */
export function deadLetterTypeText(queue) {
  return queue.is_fifo ? "FIFO dead-letter queue" : "Dead-letter queue";
}

const WHY_UNKNOWN = "A partition has no leader, or you lack a permission.";
/** @type {Record<string, string>} */
const FULL = {
  in_flight: "too many messages are in flight",
  key_order: "too many messages wait behind an earlier one with their key",
  retries: "too many messages wait for another attempt",
  failed: "too many failed messages have not moved to a dead-letter queue",
  other_groups: "the groups of a partition together hold too many messages",
};

/** @type {(format: (value: number) => string) => (value: ?number) => any} */
const orUnknown = (format) => (value) =>
  (value === null ? h("span.remark", { title: WHY_UNKNOWN }, "Unknown") : format(value));

export const count = orUnknown(number);
export const perSecond = orUnknown(rate);
export const age = orUnknown((ms) => (ms === 0 ? "None" : duration(Math.ceil(ms / 1000) * 1000)));

/** @type {(queue: Pick<Queue, "queue" | "type">, options?: object) => object} */
export const parametersOf = (queue, options = {}) =>
  ({ args: [queue.queue], options: { [queue.type === "share" ? "share-group" : "sqs"]: true, ...options } });

/** @param {Queue} queue */
export const queueLink = (queue) => link(queue.queue, "queues", queue.type, queue.queue);

/** @param {Queue} queue */
export const hasNoDeadLetterQueue = (queue) => queue.dead_letter_queue === null && queue.dead_letters !== null;

/** @param {Queue} queue */
export function fullText(queue) {
  const crowd = queue.held_up_by;
  if (crowd?.message_group) {
    return `The message group ${crowd.message_group} holds up the others: at least ${number(crowd.messages)} of its messages are unfinished.`;
  }
  return queue.full_of && `The queue delivers no new message from a partition, because ${FULL[queue.full_of]}.`;
}

/** @param {Queue} queue */
export const fullBadge = (queue) => queue.full_of && badge("Full", "warn");
