// The tab that browses and searches a topic's records: the newest, from a position on, or live.
import { arrange, fill, h, icon } from "../lib/dom.js";
import { bytes, number, plural } from "../lib/format.js";
import { button, card, emptyState, LOADING, notice, scroller } from "../lib/widgets.js";
import { putSearchInAddress, searchInAddress } from "./record-address.js";
import { exportRecords } from "./record-export.js";
import { formatFields } from "./record-formats.js";
import { queryForm } from "./record-query.js";
import { Reading } from "./record-reading.js";
import { recordHeadings, recordRow } from "./record-row.js";

/**
 * @typedef {import("./record-content.js").TopicRecord} TopicRecord
 * @typedef {import("./record-reading.js").Call} Call
 */

const TAIL_EVERY_MS = 1000;
const ROWS_MAX = 2000;
const TAIL_RECORDS_MAX = 500; // of one refresh
const TAIL_BYTES_MAX = 16 << 20;
const PARTIAL = "Not all partitions were read yet, because there are many or their records are large. " +
  "Load more, or choose a partition.";
const NO_CURSOR = "This topic has too many partitions to follow them all. Choose a partition.";
const SKIPPED = "More records arrived than the live tail can show, so it has left out the older ones. " +
  "Search pages through all of them, and Export has the whole result.";
const BAD_ADDRESS = "The search in this address is incomplete or invalid, so the newest records are shown.";

/**
 * What was shown when the user followed the link of a record, so that going back does not repeat a long search.
 * @type {?{address: string, reading: Reading, records: TopicRecord[]}}
 */
let leftBehind = null;

/** @type {(a: TopicRecord, b: TopicRecord) => number} */
const byTime = (a, b) => a.timestamp_ms - b.timestamp_ms || a.partition - b.partition || a.offset - b.offset;

/** @type {(reading: Reading, shown: number, state: string) => string} */
function statusText(reading, shown, state) {
  if (!reading.isSearch) return `${plural(shown, "record")}, ${reading.query.newest ? "newest" : "oldest"} first`;
  const found = `${number(shown)} ${shown === 1 ? "match" : "matches"}`;
  if (reading.isDone) return `${found} · searched all ${bytes(reading.scannedBytes)}`;
  return `${found} · ${state === "reading" ? "searching," : "stopped at"} ${Math.floor(reading.progress * 100)}%`;
}

/** @type {(reading: Reading, state: string, isLive: boolean) => string} */
function emptyText(reading, state, isLive) {
  if (state === "failed") return "Not available. The reason is shown above.";
  if (state === "reading") return reading.isSearch ? "Searching…" : LOADING;
  if (isLive) return "Waiting for records…";
  if (!reading.isDone) return "Nothing was found so far.";
  return reading.isSearch ? "No record matches." : "There are no records here.";
}

/** @type {(view: import("../lib/view.js").View, topic: string) => {node: HTMLElement, onProduced: () => void}} */
export function recordsTab(view, topic) {
  /** @type {Reading} */
  let reading;
  /** @type {"reading" | "resting" | "failed"} */
  let state = "resting";
  let run = 0; // a step of an earlier run is dropped
  let isLive = false;
  let hasOverflowed = false;
  let hasSkipped = false; // in a live tail
  /** @type {ReturnType<typeof recordRow>[]} */
  let rows = [];
  const live = button("Live tail", toggleLive);
  const form = queryForm([h("button.primary", { type: "submit" }, "Search"), live], () => search(false));
  const formats = formatFields(topic, () => form.isComplete() && search(isLive), searchInAddress());
  const context = { view, formats: formats.parameters, onProduced };
  const status = h("span.found", { role: "status" });
  const progress = h("progress.info", { max: 1, "aria-label": "Progress of the search" });
  const toggle = button("Stop", () => (state === "reading" ? stop() : view.load(readOn)));
  const exporter = button("Export", () => exportRecords(rows.map((row) => row.record), formats.parameters(),
    reading.isDone && !hasOverflowed && !hasSkipped ? undefined : reading.query, reading.omissions));
  const more = button("Load more", () => state !== "reading" && view.load(readOn));
  const remarks = h("div.remarks");
  const body = h("tbody", { onclick: rememberOnLink });
  const nothing = emptyState(LOADING);
  const footer = h("div.pager", h("span"), more);

  function showRemarks() {
    const texts = [
      isLive && reading.hasBegun && !reading.cursor && NO_CURSOR,
      !reading.isSearch && reading.isPartial && state === "resting" && PARTIAL,
      ...reading.omissions,
      reading.isThrottled && state === "reading" && "Your quota slows this down.",
      hasSkipped && SKIPPED,
      hasOverflowed && `Only the ${number(ROWS_MAX)} records that were loaded last are kept.`,
    ].filter(Boolean);
    if (texts.join("") !== remarks.textContent) fill(remarks, texts.map((text) => notice(text, "plain")));
  }

  function show() {
    arrange(body, rows.flatMap((row) => row.elements));
    Object.assign(nothing, { hidden: rows.length > 0, textContent: emptyText(reading, state, isLive) });
    status.textContent = (hasSkipped ? `The newest ${number(rows.length)}` : statusText(reading, rows.length, state)) + (isLive ? " · live" : "");
    Object.assign(progress, { hidden: !reading.isSearch || reading.isDone || hasSkipped, value: reading.progress });
    Object.assign(toggle, { hidden: progress.hidden, textContent: state === "reading" ? "Stop" : "Continue" });
    exporter.disabled = rows.length === 0;
    footer.hidden = reading.isDone || isLive || hasSkipped || rows.length === 0;
    more.ariaDisabled = String(state === "reading");
    showRemarks();
  }

  /** @type {(records: TopicRecord[], place: "first" | "last") => void} */
  function add(records, place) {
    const added = records.map((record) => recordRow(record, context));
    hasOverflowed ||= place === "last" && rows.length + added.length > ROWS_MAX;
    hasSkipped ||= place === "first" && rows.length + added.length > ROWS_MAX;
    rows = place === "first" ? [...added, ...rows].slice(0, ROWS_MAX) : [...rows, ...added].slice(-ROWS_MAX);
    // A search does not advance through all partitions at the same pace.
    if (reading.isSearch) rows.sort((a, b) => (reading.query.newest ? -1 : 1) * byTime(a.record, b.record));
    show();
  }

  /** @param {Call} call */
  async function readOn(call) {
    const mine = ++run;
    state = "reading";
    show();
    try {
      await reading.readOn(call, (records) => add(records, "last"), () => run !== mine);
      if (run === mine) state = "resting";
    } catch (error) {
      if (run !== mine) return;
      state = "failed";
      throw error;
    } finally {
      show();
    }
  }

  /** @param {Call} call */
  async function readNews(call) {
    const followed = reading;
    const news = new Reading({ ...followed.query, count: TAIL_RECORDS_MAX, cursor: followed.cursor });
    const isCancelled = () => reading !== followed || !isLive;
    /** @type {TopicRecord[]} */
    const found = [];
    const isFull = () => found.reduce((sum, record) => sum + record.size_bytes, 0) > TAIL_BYTES_MAX;
    await news.readOn(call, (records) => found.push(...records), () => isCancelled() || isFull());
    if (isCancelled()) return;
    followed.cursor = news.cursor;
    followed.undecoded ??= news.undecoded;
    followed.undecodedRecords += news.undecodedRecords;
    followed.hidesAborted ||= news.hidesAborted;
    // The earlier rows go as well, so that the list never has a gap.
    if (!news.isDone) {
      hasSkipped = true;
      rows = [];
      stop();
    }
    showRemarks();
    if (found.length > 0) add(found, "first");
  }

  function stop() {
    run++;
    state = "resting";
    show();
  }

  /** @param {boolean} value */
  function setLive(value) {
    isLive = value;
    fill(live, icon(isLive ? "pause" : "play"), isLive ? "Pause" : "Live tail");
  }

  function toggleLive() {
    if (!isLive) return search(true);
    setLive(false);
    show();
  }

  /** @param {boolean} goesLive */
  function start(goesLive) {
    setLive(goesLive);
    reading = new Reading({ topic, ...form.parameters({ isLive }), ...formats.parameters() });
    rows = [];
    hasOverflowed = hasSkipped = false;
    view.load(readOn);
  }

  /** @param {boolean} goesLive */
  function search(goesLive) {
    view.say(BAD_ADDRESS, null);
    putSearchInAddress({ ...form.changedValues(), ...formats.chosen() });
    start(goesLive);
  }

  function onProduced() {
    if (!isLive && !reading.isSearch && form.isComplete()) start(false);
  }

  /** @param {Event} event */
  function rememberOnLink(event) {
    if (event.target instanceof HTMLAnchorElement && !isLive && !hasSkipped) {
      leftBehind = { address: location.hash, reading, records: rows.map((row) => row.record) };
    }
  }

  if (!form.restore(searchInAddress())) view.say(BAD_ADDRESS, BAD_ADDRESS, "warn");
  if (leftBehind?.address === location.hash && leftBehind.reading.isSearch) {
    setLive(false);
    reading = leftBehind.reading;
    add(leftBehind.records, "last");
  } else {
    start(false);
  }
  leftBehind = null;
  view.poll((/** @type {Call} */ call) => isLive && reading.cursor && readNews(call), TAIL_EVERY_MS);
  return {
    node: card(null, h("div.table", form.node,
      h("div.results", h("div.progress", toggle, progress, status), h("div.result-tools", formats.nodes, exporter)),
      remarks,
      scroller("Records", h("table.records", h("thead", h("tr", recordHeadings())), body)), nothing, footer)),
    onProduced,
  };
}
