// The key, the value and the headers of a record, as bytes, as text and as elements.
import { h } from "../lib/dom.js";
import { bytes } from "../lib/format.js";
import { isJsonDocument, prettyJson, withoutNeedlessEscapes } from "../lib/json.js";
import { formatLabel } from "./record-formats.js";

/**
 * @typedef {"key" | "value"} Part
 * @typedef {{format: string, is_json?: boolean, text?: string, schema?: string, type?: string, reason?: string}} Decoded
 * The controller sends bytes that are not UTF-8 under `key_base64` or `value_base64`.
 * @typedef {{key?: ?string, key_base64?: string, value?: ?string, value_base64?: string,
 *   decoded?: {key: ?Decoded, value: ?Decoded}}} Holder a record or a header
 * @typedef {Holder & {topic: string, topic_id?: string, partition: number, offset: number, timestamp_ms: number, headers: Holder[],
 *   size_bytes: number, is_shortened: boolean, transaction?: string}} TopicRecord
 */

const PREVIEW_CHARACTERS = 300;
const SHOWN_CHARACTERS_MAX = 256 * 1024;
const HEX_COLUMNS = 16;
const HEX_DIGITS = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** @type {(holder: Holder, part: Part) => ?Uint8Array} */
export function bytesOf(holder, part) {
  const encoded = holder[`${part}_base64`], text = holder[part];
  if (encoded === undefined) return text == null ? null : new TextEncoder().encode(text);
  const characters = atob(encoded), data = new Uint8Array(characters.length);
  for (let i = 0; i < data.length; i++) data[i] = characters.charCodeAt(i);
  return data;
}

/** @type {(data: Uint8Array, separator: string) => string} */
const hex = (data, separator) => Array.from(data, (byte) => HEX_DIGITS[byte]).join(separator);

/**
 * How a part is shown, or null if it is null. Headers are not decoded.
 * @type {(holder: Holder, part: Part) => ?Decoded}
 */
function decodedOf(holder, part) {
  const text = holder[part];
  if (text === null) return null;
  return holder.decoded?.[part] ?? { format: text === undefined || text.includes("\0") ? "hex" : "text" };
}

/** @type {(holder: Holder, part: Part) => ?(Decoded & {text: string})} */
export function shownOf(holder, part) {
  const decoded = decodedOf(holder, part);
  if (!decoded) return null;
  const text = decoded.format === "hex" ? hex(bytesOf(holder, part) ?? new Uint8Array(), "") : holder[part] ?? "";
  return { text, ...decoded };
}

/**
 * The text of a part that is not shown as hex. With the format Text, an object keeps its escapes.
 * @type {(holder: Holder, part: Part) => string}
 */
function readableText(holder, part) {
  const decoded = holder.decoded?.[part];
  const text = decoded?.text ?? holder[part] ?? "";
  const isJson = decoded?.is_json || ((!decoded || text.startsWith('"')) && isJsonDocument(text));
  return isJson ? withoutNeedlessEscapes(text) : text;
}

/**
 * Control characters become their symbols, such as ␀.
 * @param {string} text
 */
function visible(text) {
  return text.replace(/[^\P{Cc}\t\n\r]/gu, (c) => (c < " " ? String.fromCharCode(0x2400 + c.charCodeAt(0)) : "␡"));
}

/** @param {Uint8Array} data */
function hexDump(data) {
  const lines = [];
  for (let at = 0; at < data.length; at += HEX_COLUMNS) {
    const line = data.subarray(at, at + HEX_COLUMNS);
    const ascii = String.fromCharCode(...line).replace(/[^ -~]/g, ".");
    lines.push(`${at.toString(16).padStart(4, "0")}  ${hex(line, " ").padEnd(3 * HEX_COLUMNS)} ${ascii}`);
  }
  return lines.join("\n");
}

/**
 * One line. The style sheet puts a label in front of what is neither text nor JSON.
 * @type {(holder: Holder, part: Part, characters?: number) => HTMLElement}
 */
export function preview(holder, part, characters = PREVIEW_CHARACTERS) {
  const decoded = decodedOf(holder, part);
  if (!decoded) return h("span.remark", "null");
  const { format, reason, type } = decoded;
  const data = format === "hex" && bytesOf(holder, part);
  const text = data ? hex(data.subarray(0, characters / 3), " ") : readableText(holder, part);
  const label = reason ? "Not decoded" : format !== "text" && format !== "json" && formatLabel(format);
  return h(reason ? "code.warn" : "code.plain", {
    "data-format": label, "data-type": type?.split(".").at(-1), title: reason ?? type,
  }, visible(text.slice(0, characters)));
}

/** @type {(holder: Holder, part: Part) => any} */
function payload(holder, part) {
  const decoded = decodedOf(holder, part);
  if (!decoded) return h("span.remark", "null");
  const data = decoded.format === "hex" && bytesOf(holder, part);
  const text = data ? hexDump(data.subarray(0, SHOWN_CHARACTERS_MAX / 4)) : readableText(holder, part);
  if (!text) return h("span.remark", "empty");
  const isCut = data ? data.length > SHOWN_CHARACTERS_MAX / 4 : text.length > SHOWN_CHARACTERS_MAX;
  const isJson = !isCut && (decoded.is_json || !holder.decoded) && isJsonDocument(text);
  const element = isJson ? prettyJson(text)
    : h(data ? "pre.payload.hex" : "pre.payload", data ? text : visible(text.slice(0, SHOWN_CHARACTERS_MAX)));
  element.tabIndex = 0; // it may scroll
  return [element, isCut && h("p.remark", "The rest is not shown. Export the record to get all of it.")];
}

/** @type {(record: Holder & {is_shortened?: boolean}, part: Part) => any} */
function describedPayload(record, part) {
  const decoded = record.decoded?.[part];
  const facts = decoded && [
    formatLabel(decoded.format),
    decoded.schema && `schema ${decoded.schema}`,
    decoded.type,
    !record.is_shortened && bytes(bytesOf(record, part)?.length),
  ];
  return h("dd", { "data-part": part },
    facts && h("div.facts", facts.filter(Boolean).join(" · ")),
    decoded?.reason && h("p.reason", `Not decoded: ${decoded.reason}`),
    payload(record, part));
}

/** @param {Holder & {headers: Holder[]}} record */
export function recordContent(record) {
  return h("dl.record-content",
    h("dt", "Key"), describedPayload(record, "key"),
    h("dt", "Value"), describedPayload(record, "value"),
    record.headers.length > 0 && [h("dt", "Headers"), h("dd.headers",
      record.headers.map((header) => [h("div", preview(header, "key")), h("div", payload(header, "value"))]))]);
}
