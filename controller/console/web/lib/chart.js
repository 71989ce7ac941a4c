// Line charts with events on them. Time that no point covers is a gap, and no line crosses it.
import { fill, h, svg } from "./dom.js";
import { eventSummary, eventTone, periods, worstTone } from "./events.js";
import { clock, dateTimeSeconds, zone } from "./format.js";
import { card } from "./widgets.js";

/**
 * @typedef {import("./events.js").ClusterEvent} ClusterEvent
 * @typedef {{time: number, duration_ms?: number, follows_gap?: boolean, is_partial?: boolean,
 *   [key: string]: any}} Point
 * @typedef {(value: number) => number} Scale
 */

const REMEMBERED_MS = 10 * 60000;
const SPAN_MS_MIN = 30000;
const GAP_MS_MIN = 60000; // between two refreshes, or after the last point
const HEIGHTS = { low: 126, normal: 190 };
const MARGIN = { top: 10, right: 6, bottom: 32, left: 72 };
const GRID_LINES = 4;
const GRID_STEPS = [1, 2, 3, 5, 10, 15, 20, 30, 50, 75, 100, 150, 200, 250, 400, 500];
const TICK_SECONDS = [10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200];
const TICK_WIDTH = 70;
const MARK_WIDTH = 9; // closer events share a mark
const TIP_EVENTS = 4;

// Appends a point, and forgets those that no chart shows any more.
export function remember(points, values) {
  const time = Date.now();
  points.push({ time, ...values, follows_gap: time - points.at(-1)?.time > GAP_MS_MIN });
  while (points[0].time < time - REMEMBERED_MS) points.shift();
  return points;
}

// The smallest round step with which the grid covers `max`. `base` is 1024 for bytes.
function gridStep(max, base) {
  const least = Math.max(max / GRID_LINES, 1);
  const unit = base ** Math.floor(Math.log(least) / Math.log(base));
  return unit * [...GRID_STEPS, base].find((step) => step * unit >= least);
}

/** @param {Point} point */
export const startOf = (point) => point.time - (point.duration_ms ?? 0);

/** @type {(start: number, end: number, x: Scale, height: number) => any[]} */
function timeAxis(start, end, x, height) {
  const least = ((end - start) * TICK_WIDTH) / (x(end) - x(start));
  const step = 1000 * (TICK_SECONDS.find((seconds) => seconds * 1000 >= least) ?? 86400);
  const shift = new Date(end).getTimezoneOffset() * 60000;
  const nodes = [svg("text", { x: 12, y: height - 4 }, zone(end))];
  for (let time = Math.ceil((start - shift) / step) * step + shift; time <= end; time += step) {
    nodes.push(svg("line.grid", { x1: x(time), x2: x(time), y1: MARGIN.top, y2: height - MARGIN.bottom }),
      x(end) - x(time) > TICK_WIDTH / 4 &&
        svg("text", { x: x(time), y: height - 4, "text-anchor": "middle" }, clock(time).slice(0, step < 60000 ? 8 : 5)));
  }
  return nodes;
}

/** @type {(points: Point[], key: string) => Point[][]} the stretches that are drawn as one line each */
function stretches(points, key) {
  /** @type {Point[][]} */
  const all = [];
  points.forEach((point, i) => {
    const previous = points[i - 1];
    if (point[key] == null) return;
    if (point.follows_gap || previous?.[key] == null) all.push([{ ...point, time: startOf(point) }]);
    else if (point.is_partial !== previous.is_partial) all.push([previous]);
    all[all.length - 1].push(point);
  });
  return all;
}

/** @type {(points: Point[], start: number, end: number) => number[][]} */
function gapsOf(points, start, end) {
  const inner = points.slice(1).flatMap((point, i) => (point.follows_gap ? [[points[i].time, startOf(point)]] : []));
  const outer = points.length ? [[start, startOf(points[0])], [points[points.length - 1].time, end]] : [[start, end]];
  return [...inner, ...outer.filter(([from, to]) => to - from > GAP_MS_MIN)];
}

/** @type {(events: ClusterEvent[], x: Scale) => {at: number, events: ClusterEvent[]}[]} */
function marksOf(events, x) {
  const marks = [];
  for (const event of events) {
    const last = marks.at(-1);
    if (last && x(event.time_ms) - last.at < MARK_WIDTH) last.events.push(event);
    else marks.push({ at: x(event.time_ms), events: [event] });
  }
  return marks;
}

/**
 * @param {string} title
 * @param {{key: string, label: string, tone?: string}[]} series
 * @param {{format: Function, base?: number, isLow?: boolean, onZoom?: (start: number, end: number) => void}} options
 */
export function chart(title, series, { format, base = 1000, isLow, onZoom }) {
  const height = isLow ? HEIGHTS.low : HEIGHTS.normal, bottom = height - MARGIN.bottom;
  /** @type {(selector: string, x1: number, x2: number, y?: number, height?: number) => any} */
  const band = (selector, x1, x2, y = MARGIN.top, extent = bottom - MARGIN.top) =>
    svg(selector, { x: Math.min(x1, x2), width: Math.max(Math.abs(x2 - x1), 1), y, height: extent });
  /** @type {Point[]} */
  let points = [];
  /** @type {ClusterEvent[]} */
  let events = [];
  let end = Date.now(), start = end - SPAN_MS_MIN, width = 0;
  let pointerX = null, dragX = null;
  const within = (/** @type {number} */ at) => Math.min(Math.max(at, MARGIN.left), width);
  /** @type {Scale} */
  const x = (time) => within(MARGIN.left + ((time - start) / (end - start)) * (width - MARGIN.left));
  /** @type {Scale} */
  const timeAt = (at) => Math.round(start + ((at - MARGIN.left) / (width - MARGIN.left)) * (end - start));
  const legend = h("div.legend");
  const picture = svg("svg", { height, role: "img", "aria-label": title });
  const tip = h("div.tip", { hidden: true });
  const plot = h("div.plot", {
    onpointermove(event) {
      pointerX = within(event.clientX - plot.getBoundingClientRect().left);
      draw();
    },
    onpointerleave() {
      pointerX = dragX = null;
      draw();
    },
    onpointerdown() {
      if (onZoom) dragX = pointerX;
    },
    onpointerup() {
      if (dragX !== null && Math.abs(pointerX - dragX) > MARK_WIDTH) {
        onZoom(timeAt(Math.min(dragX, pointerX)), timeAt(Math.max(dragX, pointerX)));
      }
      dragX = null;
    },
  }, picture, tip);

  function grid(step, y) {
    return Array.from({ length: GRID_LINES + 1 }, (_, i) => [
      svg("line.grid", { x1: MARGIN.left, x2: width, y1: y(i * step), y2: y(i * step) }),
      svg("text", { x: MARGIN.left - 10, y: y(i * step) + 4, "text-anchor": "end" },
        format(i * step)),
    ]);
  }

  function curves(y, marked) {
    return series.map(({ key, tone }, i) => svg(`g.${tone ?? `series-${i}`}`,
      stretches(points, key).map((stretch) => {
        const path = `M${stretch.map((p) => `${x(p.time).toFixed(1)},${y(p[key]).toFixed(1)}`).join("L")}`;
        return svg(stretch[1].is_partial ? "g.partial" : "g",
          svg("path.area", { d: `${path}V${bottom}H${x(stretch[0].time)}Z` }), svg("path.line", { d: path }));
      }),
      marked?.[key] != null && svg("circle", { cx: x(marked.time), cy: y(marked[key]), r: 3 })));
  }

  /** @type {(near: ClusterEvent[], marked?: Point) => void} */
  function showTip(near, marked) {
    fill(tip, h("strong", dateTimeSeconds(timeAt(pointerX))),
      !marked && h("div", "Nothing was measured at this time."),
      marked?.is_partial && h("div", "A broker did not report, so its part may be missing."),
      near.slice(0, TIP_EVENTS).map(eventSummary),
      near.length > TIP_EVENTS && h("div.remark", `and ${near.length - TIP_EVENTS} more; drag to zoom in`));
    tip.style.left = `${Math.max(Math.min(pointerX - tip.offsetWidth / 2, width - tip.offsetWidth), 0)}px`;
  }

  function draw() {
    width = Math.max(plot.clientWidth - MARGIN.right, 2 * MARGIN.left);
    const step = gridStep(Math.max(0, ...points.flatMap((p) => series.map((s) => p[s.key] ?? 0))), base);
    const y = (value) => bottom - (value / (step * GRID_LINES)) * (bottom - MARGIN.top);
    const time = timeAt(pointerX ?? width);
    const gaps = gapsOf(points, start, end);
    const isInGap = gaps.some(([from, to]) => from <= time && time <= to && to !== points.at(-1)?.time);
    const marked = isInGap ? undefined : points.find((point) => point.time >= time) ?? points.at(-1);
    const marks = marksOf(events, x);
    const near = marks.filter((mark) => pointerX !== null && Math.abs(mark.at - pointerX) < MARK_WIDTH);
    fill(picture, grid(step, y), timeAxis(start, end, x, height),
      gaps.map(([from, to]) => band("rect.gap", x(from), x(to))),
      periods(events, start, end).map(({ event, from, to }) =>
        band(`rect.period.${eventTone(event)}`, x(from), x(to), bottom + 7, 3)),
      curves(y, marked),
      marks.map((mark) => svg(`g.mark.${worstTone(mark.events)}`,
        near.includes(mark) && svg("line", { x1: mark.at, x2: mark.at, y1: MARGIN.top, y2: bottom }),
        svg("path", { d: `M${mark.at},${bottom + 2}l5,8h-10z` }))),
      dragX !== null && band("rect.selection", dragX, pointerX),
      pointerX !== null && svg("line.cursor", { x1: pointerX, x2: pointerX, y1: MARGIN.top, y2: bottom }));
    fill(legend, series.map(({ key, label, tone }, i) =>
      h(`span.${tone ?? `series-${i}`}`, h("i"), label, h("strong", format(marked?.[key])))));
    tip.hidden = pointerX === null;
    if (!tip.hidden) showTip(near.flatMap((mark) => mark.events), marked);
  }

  new ResizeObserver(draw).observe(plot);
  return {
    node: card(title, plot, legend),
    /** @type {(points: Point[], frame?: {start?: number, end?: number, events?: ClusterEvent[]}) => void} */
    update(newPoints, frame = {}) {
      points = newPoints;
      events = frame.events ?? [];
      end = frame.end ?? points.at(-1)?.time ?? Date.now();
      start = Math.min(frame.start ?? points[0]?.time ?? end, end - SPAN_MS_MIN);
      draw();
    },
  };
}
