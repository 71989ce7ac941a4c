// Line charts of the last minutes. A point is {time, ...values}, with the time in milliseconds.
import { fill, h, svg } from "./dom.js";
import { clock } from "./format.js";
import { card } from "./widgets.js";

const HISTORY_MS = 10 * 60000;
const SPAN_MS_MIN = 30000;
const HEIGHT = 168;
const MARGIN = { top: 10, right: 6, bottom: 24, left: 72 };
const GRID_LINES = 4;
const GRID_STEPS = [1, 2, 3, 5, 10, 15, 20, 30, 50, 75, 100, 150, 200, 250, 400, 500];

// Appends a point, and forgets those that no chart shows any more.
export function remember(points, values) {
  const time = Date.now();
  points.push({ time, ...values });
  while (points[0].time < time - HISTORY_MS) points.shift();
  return points;
}

// The smallest round step with which the grid covers `max`. `base` is 1024 for bytes.
function gridStep(max, base) {
  const least = Math.max(max / GRID_LINES, 1);
  const unit = base ** Math.floor(Math.log(least) / Math.log(base));
  return unit * [...GRID_STEPS, base].find((step) => step * unit >= least);
}

function line(points, x, y) {
  return points.map((p, i) => `${i ? "L" : "M"}${x(p).toFixed(1)},${y(p).toFixed(1)}`).join("");
}

// `series` is a list of {key, label}. Returns {node, update(points)}.
export function chart(title, series, { format, base = 1000 }) {
  let points = [];
  let pointerX = null;
  const legend = h("div.legend");
  const plot = h("div.plot", {
    onpointermove(event) {
      pointerX = event.clientX - plot.getBoundingClientRect().left;
      draw();
    },
    onpointerleave() {
      pointerX = null;
      draw();
    },
  });

  function grid(width, step, y) {
    return Array.from({ length: GRID_LINES + 1 }, (_, i) => [
      svg("line.grid", { x1: MARGIN.left, x2: width, y1: y(i * step), y2: y(i * step) }),
      svg("text", { x: MARGIN.left - 10, y: y(i * step) + 4, "text-anchor": "end" },
        format(i * step)),
    ]);
  }

  function curves(x, y, marked) {
    return series.map(({ key }, i) => {
      const path = line(points, x, (point) => y(point[key]));
      return svg(`g.series-${i}`,
        svg("path.area", { d: `${path}V${y(0)}H${x(points[0])}Z` }),
        svg("path.line", { d: path }),
        svg("circle", { cx: x(marked), cy: y(marked[key]), r: 3 }));
    });
  }

  function draw() {
    const width = Math.max(plot.clientWidth - MARGIN.right, 2 * MARGIN.left);
    const end = points.at(-1)?.time ?? Date.now();
    const start = Math.min(points[0]?.time ?? end, end - SPAN_MS_MIN);
    const step = gridStep(Math.max(0, ...points.flatMap((p) => series.map((s) => p[s.key]))), base);
    const bottom = HEIGHT - MARGIN.bottom;
    const x = ({ time }) => MARGIN.left + ((time - start) / (end - start)) * (width - MARGIN.left);
    const y = (value) => bottom - (value / (step * GRID_LINES)) * (bottom - MARGIN.top);
    const distance = (point) => Math.abs(x(point) - (pointerX ?? width));
    const marked = points.reduce((a, b) => (distance(a) < distance(b) ? a : b), points[0]);
    const times = [[start, "start"], [(start + end) / 2, "middle"], [end, "end"]];
    fill(plot, svg("svg", { height: HEIGHT, role: "img", "aria-label": title },
      grid(width, step, y),
      times.map(([time, anchor]) =>
        svg("text", { x: x({ time }), y: HEIGHT - 4, "text-anchor": anchor }, clock(time))),
      marked && pointerX !== null &&
        svg("line.cursor", { x1: x(marked), x2: x(marked), y1: MARGIN.top, y2: bottom }),
      marked && curves(x, y, marked)));
    fill(legend, marked && pointerX !== null && h("span", clock(marked.time)),
      series.map(({ key, label }, i) =>
        h(`span.series-${i}`, h("i"), label, h("strong", format(marked?.[key])))));
  }

  new ResizeObserver(draw).observe(plot);
  return {
    node: card(title, plot, legend),
    update(newPoints) {
      points = newPoints;
      draw();
    },
  };
}
