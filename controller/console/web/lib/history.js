// The charts of the cluster, a broker, a topic or a group, with the events of the same time.
import { chart, startOf } from "./chart.js";
import { h, patch } from "./dom.js";
import { eventsTable } from "./events.js";
import { byteRate, dateTimeSeconds, duration, plural, rate } from "./format.js";
import { button, card } from "./widgets.js";

/** @typedef {import("./chart.js").Point} Point */

const EVERY_MS = 10000;
const MINUTE_MS = 60000;
const SPANS = { "15 min": 15 * MINUTE_MS, "1 h": 60 * MINUTE_MS, "6 h": 360 * MINUTE_MS, "24 h": 1440 * MINUTE_MS };

/** @type {Parameters<typeof chart>[]} */
const TRAFFIC = [
  ["Throughput", [{ key: "produced_bytes", label: "In" }, { key: "fetched_bytes", label: "Out" }],
    { format: byteRate, base: 1024 }],
  ["Records", [{ key: "produced_records", label: "In" }], { format: rate }],
];

// Only the history has these, and only for the cluster and its brokers.
/** @type {Parameters<typeof chart>[]} */
const REQUESTS = [
  ["Write latency", [{ key: "mean_write_ms", label: "Mean" }, { key: "slowest_write_ms", label: "Slowest" }],
    { format: duration }],
  ["Errors", [{ key: "other_errors", label: "Ordinary" }, { key: "rejections", label: "Rejections", tone: "bad" }],
    { format: rate }],
];

// The choice holds for all pages.
let chosenSpanMs = SPANS["6 h"];

/** @type {(stored: Point[], live: Point[], skewMs: number) => Point[]} */
function continued(stored, live, skewMs) {
  const last = stored.at(-1)?.time ?? 0;
  const newer = live.map((point) => ({ ...point, time: point.time + skewMs })).filter((point) => point.time > last);
  if (newer.length > 0) newer[0].follows_gap = newer[0].time - last > MINUTE_MS;
  return [...stored, ...newer];
}

/** @param {{omitted_events: number, dropped_before_ms: number}} history */
function missingEvents({ omitted_events: omitted, dropped_before_ms: droppedMs }) {
  if (omitted > 0) return `${plural(omitted, "earlier event")} not listed`;
  return droppedMs > 0 ? `Events before ${dateTimeSeconds(droppedMs)} may be missing` : "";
}

/**
 * @param {import("./view.js").View} view
 * @param {{topic?: string, broker?: number, group?: string}} scope
 * @param {Point[]} live the page's own measurements, which continue the history; call `update` after each
 */
export function historyCharts(view, scope, live = [], kinds = TRAFFIC) {
  /** @type {{span_ms: number, until_ms?: number}} */
  let wanted = { span_ms: chosenSpanMs };
  /** @type {{range: typeof wanted, points: Point[], events: import("./events.js").ClusterEvent[], skewMs: number}} */
  let shown = { range: wanted, points: [], events: [], skewMs: 0 };
  /** @type {(start: number, end: number) => void} */
  const onZoom = (start, end) => choose({ span_ms: Math.max(end - start, 2 * MINUTE_MS), until_ms: end });
  const all = kinds === TRAFFIC && !scope.topic ? [...kinds, ...REQUESTS] : kinds;
  const charts = all.map(([title, series, options]) =>
    chart(title, series, { ...options, onZoom, isLow: all.length > kinds.length }));
  const ranges = h("div.ranges", { role: "group", "aria-label": "Time range" });
  const list = eventsTable(() => update());
  const remark = h("span.remark");
  // Events of one millisecond may lie on both sides of the cut.
  const earlier = button("Show earlier", () => choose({ ...wanted, until_ms: shown.events[0].time_ms + 1 }), { kind: "quiet" });
  earlier.hidden = true;
  list.node.classList.add("events");

  /** @param {typeof wanted} range */
  function choose(range) {
    wanted = range;
    if (!range.until_ms) chosenSpanMs = range.span_ms;
    refresh();
  }

  function update() {
    const { range, events, skewMs } = shown;
    const end = range.until_ms ?? Date.now() + skewMs;
    const points = continued(shown.points, live, skewMs).filter((point) => point.time <= end);
    // A young cluster fills the width with what it has.
    const oldest = Math.min(points.length ? startOf(points[0]) : end, events[0]?.time_ms ?? end);
    const start = Math.max(end - range.span_ms, range.until_ms ? 0 : oldest);
    const frame = { start, end, events: events.filter(list.passes) };
    charts.forEach((one, i) => one.update(i < kinds.length ? points : shown.points, frame));
    patch(ranges, [
      h("span.remark", range.until_ms
        ? `${dateTimeSeconds(start)} to ${dateTimeSeconds(end)}` : "Drag across a chart to zoom in."),
      ...Object.entries(SPANS).map(([label, ms]) => h("button.plain", {
        type: "button", "aria-pressed": String(!range.until_ms && range.span_ms === ms),
        onclick: () => choose({ span_ms: ms }),
      }, label)),
    ]);
  }

  const refresh = view.poll(async (/** @type {Function} */ call) => {
    const range = wanted;
    // The rest of the page works without a history, as under an older controller leader.
    const history = await call("history", { ...scope, ...range }).catch((/** @type {Error} */ error) => {
      remark.textContent = `The history is unavailable: ${error.message}`;
    });
    list.node.hidden = !history && shown.events.length === 0;
    if (!history) return;
    shown = { range, points: history.points, events: history.events, skewMs: history.wall_ms - Date.now() };
    list.update([...history.events].reverse());
    remark.textContent = missingEvents(history);
    earlier.hidden = history.omitted_events === 0;
    update();
  }, EVERY_MS);
  update();
  const events = kinds === TRAFFIC ? card("Events", list.node, h("div.actions", remark, earlier)) : remark;
  return {
    node: h("div.stack", ranges, h(charts.length > 1 ? "div.columns.charts" : "div", charts.map((one) => one.node)), events),
    events, // a page may move it
    update,
  };
}
