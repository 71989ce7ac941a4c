// One record as a row of a table, which opens to show all of it and what can be done with it.
import { address, h, icon } from "../lib/dom.js";
import { dateTime, number } from "../lib/format.js";
import { badge, button, notice, toast } from "../lib/widgets.js";
import { produceRecord } from "./produce.js";
import { preview, recordContent, shownOf } from "./record-content.js";
import { copyText, exportRecords, wholeRecord } from "./record-export.js";

export { preview, recordContent };

/**
 * @typedef {import("./record-content.js").TopicRecord} TopicRecord
 * @typedef {{view: import("../lib/view.js").View, formats: () => object, onProduced?: () => void}} Context
 */

/** @type {Record<string, {label: string, tone: string, meaning: string}>} */
const TRANSACTIONS = {
  aborted: {
    label: "Aborted", tone: "bad",
    meaning: "This record's transaction was aborted. Consumers with read_committed never get it.",
  },
  pending: {
    label: "Pending", tone: "warn",
    meaning: "This record's transaction, or an earlier one, was still open. Consumers with read_committed wait for it.",
  },
};

export function recordHeadings() {
  return [h("th.opener", h("span.unseen", "Details")), h("th.place", "Record"), h("th.key", "Key"), h("th", "Value")];
}

/** @param {TopicRecord} record */
const addressOf = (record) => address("topics", record.topic, "records", record.partition, record.offset);

/** @param {TopicRecord} record */
export function transactionNotice(record) {
  const state = TRANSACTIONS[record.transaction ?? ""];
  return state && notice(state.meaning, state.tone);
}

/** A dead letter has the place of its original, and is kept at `id` in `holder`.
 * @param {TopicRecord & {holder?: ?string, id?: string}} record */
export function shortenedNotice(record) {
  const href = record.holder && record.id ? address("topics", record.holder, "records", ...record.id.split("-")) : addressOf(record);
  return record.is_shortened &&
    notice(["This record is large, so only a part of it is shown here. ", h("a", { href }, "Show all of it")], "warn");
}

/** @type {(record: TopicRecord, context: Context, kind?: string) => HTMLElement[]} */
export function recordActions(record, { view, formats, onProduced }, kind) {
  /** @type {(label: string, run: () => Promise<void> | void) => HTMLElement} */
  const action = (label, run) => button(label, () =>
    Promise.resolve(run()).catch((error) => toast(error.message, "bad")), { kind });
  return [
    action("Copy link", () => copyText(new URL(addressOf(record), location.href).href, "Copied the link.")),
    action("Copy value", async () =>
      copyText(shownOf(await wholeRecord(record, formats()), "value")?.text ?? "", "Copied the value.")),
    action("Export", () => exportRecords([record], formats())),
    view.permit(action("Edit a copy", async () => {
      const whole = await wholeRecord(record, formats());
      produceRecord(record.topic, onProduced, whole, { key: shownOf(whole, "key"), value: shownOf(whole, "value") });
    }), "record/produce"),
  ];
}

/** @type {(record: TopicRecord, context: Context) => HTMLElement} */
function details(record, context) {
  return h("tr.details", h("td", { colspan: 4 },
    transactionNotice(record),
    shortenedNotice(record),
    recordContent(record),
    h("div.record-actions", h("a", { href: addressOf(record) }, "Open"), recordActions(record, context, "quiet"))));
}

/**
 * `elements` is the row, followed by its details while they are open.
 * @type {(record: TopicRecord, context: Context) => {record: TopicRecord, elements: HTMLElement[]}}
 */
export function recordRow(record, context) {
  const state = TRANSACTIONS[record.transaction ?? ""];
  const opener = h("button.icon-button",
    { type: "button", "aria-label": "Show the record", "aria-expanded": "false" }, icon("right"));
  const row = h("tr.record", { onclick: toggle },
    h("td.opener", opener),
    h("td.place",
      h("div", dateTime(record.timestamp_ms)),
      h("small", "Partition ", h("span", { "data-column": "Partition" }, record.partition), " @ ",
        h("a", { href: addressOf(record), title: "Offset", "data-column": "Offset" }, number(record.offset)))),
    h("td", { "data-column": "Key" }, h("div.clamped", preview(record, "key"))),
    h("td", { "data-column": "Value" },
      h("div.clamped", state && [badge(state.label, state.tone), " "], preview(record, "value"))));
  const elements = [row];

  /** @param {Event} event */
  function toggle(event) {
    if (event.target instanceof HTMLAnchorElement) return;
    if (elements.length > 1) {
      elements.pop().remove();
    } else {
      elements.push(details(record, context));
      row.after(elements[1]);
    }
    opener.ariaExpanded = String(elements.length > 1);
  }

  return { record, elements };
}
