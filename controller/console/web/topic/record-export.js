// Copies or downloads records, whole: as JSON lines, as CSV, or as the bytes of their keys or values.
import { call } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { bytes, number, plural } from "../lib/format.js";
import { field, openDialog, select } from "../lib/forms.js";
import { button, notice, toast } from "../lib/widgets.js";
import { bytesOf, shownOf } from "./record-content.js";
import { Reading, readRecord } from "./record-reading.js";

/**
 * @typedef {import("./record-content.js").TopicRecord} TopicRecord
 * @typedef {import("./record-content.js").Part} Part
 */

const EXPORT_BYTES_MAX = 256 * 1024 * 1024;
const EXPORT_RECORDS_MAX = 100_000;
const RECORDS_PER_STEP = 500;
/** @type {Part[]} */
const PARTS = ["key", "value"];

/**
 * @param {TopicRecord} record
 * @param {object} formats
 */
export async function wholeRecord(record, formats) {
  if (!record.is_shortened) return record;
  const whole = await readRecord(call, record, formats);
  const place = `The record at offset ${record.offset} of partition ${record.partition}`;
  if (!whole) throw new Error(`${place} is no longer in the topic.`);
  if (whole.is_shortened) throw new Error(`${place} is too large for the console. Use flotilla consume.`);
  return whole;
}

/** @param {TopicRecord[]} records */
const sizeOf = (records) =>
  records.reduce((sum, record) => sum + record.size_bytes + JSON.stringify(record.headers).length, 0);

/** @type {(count: number, size: number) => void} */
function checkLimits(count, size) {
  if (count <= EXPORT_RECORDS_MAX && size <= EXPORT_BYTES_MAX) return;
  throw new Error(`The console exports at most ${number(EXPORT_RECORDS_MAX)} records and ${bytes(EXPORT_BYTES_MAX)}. ` +
    "Narrow the search or the range, or use flotilla consume.");
}

/**
 * Repeats the query from its start to its end.
 * @param {import("./record-reading.js").Query} query
 * @param {AbortSignal} signal
 * @param {(count: number, progress: number) => void} onProgress
 */
async function allRecords(query, signal, onProgress) {
  const reading = new Reading({ ...query, count: RECORDS_PER_STEP, newest: false });
  /** @type {TopicRecord[]} */
  const found = [];
  let size = 0;
  while (!reading.isDone) {
    await reading.readOn((action, parameters) => call(action, parameters, { signal }), (records) => {
      found.push(...records);
      size += sizeOf(records);
      checkLimits(found.length, size);
      onProgress(found.length, reading.progress);
    }, () => false);
  }
  return { records: found, omissions: reading.omissions };
}

/** @type {(records: TopicRecord[]) => string[]} */
function uncommitted(records) {
  const n = records.filter((record) => record.transaction).length;
  return n === 0 ? [] : [`That includes ${plural(n, "record")} of open or aborted transactions.`];
}

/** @type {(records: TopicRecord[]) => string[]} */
function decodingFailures(records) {
  const reasons = records.map((record) => record.decoded?.value?.reason ?? record.decoded?.key?.reason).filter(Boolean);
  return reasons.length === 0 ? [] : [`${plural(reasons.length, "record")} could not be decoded: ${reasons[0]}`];
}

/**
 * As `flotilla consume -o json` prints it. Decoded JSON is inserted as text, because parsing it would round
 * large numbers.
 * @param {TopicRecord} record
 * @param {Part[]} decodedParts
 */
function jsonLine(record, decodedParts) {
  const { topic, partition, offset, timestamp_ms, key, key_base64, value, value_base64, headers, transaction } = record;
  const members = [JSON.stringify({
    topic, partition, offset, timestamp_ms, key, key_base64, value, value_base64, headers, transaction,
  }).slice(1, -1)];
  for (const part of decodedParts) {
    const shown = shownOf(record, part);
    if (!shown) continue;
    const json = shown.is_json ? shown.text.replace(/[\r\n]/g, "") : JSON.stringify(shown.text);
    members.push(shown.reason
      ? `"${part}_error":${JSON.stringify(shown.reason)}`
      : `"${part}_format":"${shown.format}","${part}_decoded":${json}`);
    if (shown.schema) members.push(`"${part}_schema":${JSON.stringify(shown.schema)}`);
    if (shown.type) members.push(`"${part}_type":${JSON.stringify(shown.type)}`);
  }
  return `{${members.join(",")}}\n`;
}

// What a spreadsheet would take for a formula, a number, a date or a truth value, even in quotes.
const NOT_TEXT = [
  /^[\s\p{Cc}=+\-@'＝＋－＠]/u,
  /^(?=.*\d)[\d\s.,:/%()eE+\-\p{Sc}]+(?:[ap]m)?$/iu,
  /^[\d\s/-]*(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[\d\s,/-]*$/i,
  /^(?:true|false)$/i,
];
const CONVERTED_CHARACTERS_MAX = 400;

/** @param {string} text */
function textCell(text) {
  const isAtRisk = NOT_TEXT.some((pattern) => pattern.test(text.slice(0, CONVERTED_CHARACTERS_MAX)));
  return `"${isAtRisk ? "'" : ""}${text.replaceAll('"', '""')}"`;
}

const CSV_HEADINGS = "topic,partition,offset,timestamp,key,value,headers,key_format,value_format,transaction\r\n";

/** @param {TopicRecord} record */
function csvLine(record) {
  const shown = PARTS.map((part) => shownOf(record, part));
  return `${[
    textCell(record.topic), record.partition, record.offset,
    record.timestamp_ms < 0 ? "" : new Date(record.timestamp_ms).toJSON() ?? record.timestamp_ms,
    ...shown.map((one) => (one ? textCell(one.text) : "")),
    record.headers.length > 0 ? textCell(JSON.stringify(record.headers)) : "",
    ...shown.map((one) => one?.format ?? ""),
    record.transaction ?? "",
  ].join(",")}\r\n`;
}

/** @type {(part: Part) => (records: TopicRecord[]) => any[]} */
const raw = (part) => (records) =>
  records.flatMap((record) => [bytesOf(record, part) ?? "", records.length > 1 ? "\n" : ""]);

/** @type {Record<string, {label: string, extension: string, hint: string, decodes?: boolean,
 *   pieces: (records: TopicRecord[]) => any[]}>} */
const FORMS = {
  json: {
    label: "JSON lines", extension: "jsonl", pieces: (records) => records.map((record) => jsonLine(record, [])),
    hint: "The exact bytes of each record. flotilla produce --input json can write them again.",
  },
  decoded: {
    label: "JSON lines, decoded", extension: "jsonl", decodes: true,
    pieces: (records) => records.map((record) => jsonLine(record, PARTS)),
    hint: "Each line also has key_decoded and value_decoded.",
  },
  csv: {
    label: "CSV", extension: "csv", decodes: true, pieces: (records) => ["\ufeff", CSV_HEADINGS, ...records.map(csvLine)],
    hint: "A cell that a spreadsheet would take for a formula, a number or a date begins with an apostrophe.",
  },
  value: {
    label: "Raw bytes of the value", extension: "bin", pieces: raw("value"),
    hint: "If there are several records, a line feed follows each value.",
  },
  key: {
    label: "Raw bytes of the key", extension: "key.bin", pieces: raw("key"),
    hint: "If there are several records, a line feed follows each key.",
  },
};

/** @type {(done: string, warnings: string[]) => void} */
const report = (done, warnings) => toast([done, ...warnings].join("\n"), warnings.length > 0 ? "warn" : "good");

/** @type {(text: string, done: string, warnings?: string[]) => Promise<void>} */
export async function copyText(text, done, warnings = []) {
  if (!navigator.clipboard) throw new Error("The browser allows copying only over HTTPS or on localhost.");
  await navigator.clipboard.writeText(text);
  report(done, warnings);
}

/** @type {(blob: Blob, name: string) => void} */
function download(blob, name) {
  const href = URL.createObjectURL(blob);
  h("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

/**
 * @param {TopicRecord[]} records at least one
 * @param {object} formats
 * @param {import("./record-reading.js").Query} [query] if `records` are only a part of its result
 * @param {string[]} [listOmissions] of the reading that has found `records`
 */
export function exportRecords(records, formats, query, listOmissions = []) {
  const [{ topic, partition, offset }] = records;
  const isOne = records.length === 1 && !query;
  const closing = new AbortController();
  const progress = h("span", { role: "status" }, "The list is only a part of the result.");
  const scope = select({ name: "scope" }, [
    ["listed", `The ${plural(records.length, "record")} in the list`], ["all", "The whole result"],
  ]);
  const hint = h("span", FORMS.json.hint);
  const problem = h("div");
  const choice = select({ name: "form", onchange: () => fill(hint, FORMS[choice.value].hint) },
    Object.entries(FORMS).map(([name, { label }]) => [name, label]));

  async function content() {
    const { records: chosen, omissions } = query && scope.value === "all"
      ? await allRecords(query, closing.signal, (count, share) =>
        fill(progress, `${plural(count, "record")} at ${Math.floor(share * 100)}%`))
      : { records, omissions: listOmissions };
    checkLimits(chosen.length, sizeOf(chosen));
    const whole = [];
    for (const record of chosen) {
      whole.push(await wholeRecord(record, formats));
      closing.signal.throwIfAborted();
    }
    // Whatever order the list has, producing the file again must keep the order within each partition.
    whole.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
    return {
      count: whole.length,
      blob: new Blob(FORMS[choice.value].pieces(whole), { type: "application/octet-stream" }),
      warnings: [...uncommitted(whole), ...omissions, ...FORMS[choice.value].decodes ? decodingFailures(whole) : []],
    };
  }

  async function copy() {
    const { count, blob, warnings } = await content();
    const text = new TextDecoder("utf-8", { ignoreBOM: choice.value !== "csv" }).decode(await blob.arrayBuffer());
    const isRaw = choice.value === "key" || choice.value === "value";
    if (isRaw && /[\0\ufffd]/.test(text)) throw new Error("These bytes are not text. Download them instead.");
    await copyText(text, `Copied ${plural(count, "record")}.`, warnings);
    form.closest("dialog").close();
  }

  const form = openDialog({
    title: isOne ? `Export offset ${offset} of partition ${partition}`
      : `Export ${query ? "records" : plural(records.length, "record")}`,
    action: "Download",
    content: [query && field("Records", scope, progress), field("Format", choice, hint), problem],
    async submit() {
      fill(problem);
      const { count, blob, warnings } = await content();
      download(blob, `${topic}${isOne ? `-${partition}-${offset}` : ""}.${FORMS[choice.value].extension}`);
      report(`Exported ${plural(count, "record")}.`, warnings);
    },
  });
  form.closest("dialog").addEventListener("close", () => closing.abort());
  form.querySelector("footer [type=submit]").before(
    button("Copy", () => copy().catch((error) => fill(problem, notice(error.message, "bad")))));
}
