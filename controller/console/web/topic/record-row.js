// One record as a row of a table, which opens to show all of it.
import { h, icon } from "../lib/dom.js";
import { bytes, dateTime, number } from "../lib/format.js";
import { isJsonDocument, prettyJson } from "../lib/json.js";
import { badge, notice } from "../lib/widgets.js";

const PREVIEW_CHARACTERS = 200;
const HEX_COLUMNS = 16;

export function recordHeadings() {
  return [
    h("th.opener"), h("th.time", "Timestamp"), h("th.number.partition", "Partition"),
    h("th.number.offset", "Offset"), h("th.key", "Key"), h("th", "Value"), h("th.number.size", "Size"),
  ];
}

// The controller sends bytes that are not UTF-8 under `name_base64` instead of `name`.
function binary(holder, name) {
  const encoded = holder[`${name}_base64`];
  return encoded === undefined ? null : Uint8Array.from(atob(encoded), (c) => c.charCodeAt(0));
}

function hex(data) {
  return Array.from(data, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

function hexDump(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += HEX_COLUMNS) {
    const part = data.subarray(at, at + HEX_COLUMNS);
    const ascii = String.fromCharCode(...part).replace(/[^ -~]/g, ".");
    lines.push(`${at.toString(16).padStart(4, "0")}  ${hex(part).padEnd(3 * HEX_COLUMNS)} ${ascii}`);
  }
  return lines.join("\n");
}

export function preview(holder, name, characters = PREVIEW_CHARACTERS) {
  const data = binary(holder, name);
  if (data) return [badge("Binary"), " ", h("code", hex(data.subarray(0, characters / 3)))];
  if (holder[name] === null) return h("span.remark", "null");
  return h("code", holder[name].slice(0, characters));
}

function payload(holder, name) {
  const data = binary(holder, name);
  const text = holder[name];
  if (data) return h("pre.payload", hexDump(data));
  if (!text) return h("span.remark", text === null ? "null" : "empty");
  return isJsonDocument(text) ? prettyJson(text) : h("pre.payload", text);
}

export function recordContent(record) {
  return h("dl.record-content",
    h("dt", "Key"), h("dd", payload(record, "key")),
    h("dt", "Value"), h("dd", payload(record, "value")),
    record.headers.length > 0 && [h("dt", "Headers"), h("dd.headers",
      record.headers.map((header) => [h("div", preview(header, "key")), payload(header, "value")]))]);
}

function details(record) {
  return h("tr.details", h("td", { colspan: 7 },
    record.is_shortened &&
      notice("Only the first 32 KiB are shown. Use flotilla consume to read all of it.", "warn"),
    recordContent(record)));
}

// Returns {elements}: the row, followed by its details while they are open.
export function recordRow(record) {
  const opener = h("button.icon-button",
    { type: "button", "aria-label": "Show the record", "aria-expanded": "false" }, icon("right"));
  const row = h("tr.record", { onclick: toggle },
    h("td.opener", opener),
    h("td", dateTime(record.timestamp_ms)),
    h("td.number", { "data-column": "Partition" }, record.partition),
    h("td.number", { "data-column": "Offset" }, number(record.offset)),
    h("td", { "data-column": "Key" }, preview(record, "key")),
    h("td", { "data-column": "Value" }, preview(record, "value")),
    h("td.number", bytes(record.size_bytes)));
  const elements = [row];

  function toggle() {
    if (elements.length > 1) {
      elements.pop().remove();
    } else {
      elements.push(details(record));
      row.after(elements[1]);
    }
    opener.ariaExpanded = String(elements.length > 1);
  }

  return { elements };
}
