// The difference between two schemas, line by line.
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { emptyState } from "../lib/widgets.js";
import { readableText } from "./text.js";

/**
 * @typedef {{tag: "span" | "del" | "ins", text: string}} Line
 * @typedef {{schema: string, references: import("./text.js").Reference[]}} Compared
 */

const CONTEXT_LINES = 4;
const SHOWN_LINES_MAX = 5000;
// Finding the common lines takes a table of the old lines by the new ones.
const CELLS_MAX = 16e6;

/** @type {(tag: Line["tag"], texts: string[]) => Line[]} */
const tagged = (tag, texts) => texts.map((text) => ({ tag, text }));

// A member that is added to JSON gives the line before it a comma, which is no change of that line.
/** @param {string} line */
const keyOf = (line) => line.replace(/,$/, "");

/**
 * Keeps a longest common subsequence. Texts that are too long for that count as replaced.
 * @type {(before: string[], after: string[]) => Line[]}
 */
function align(before, after) {
  const width = after.length + 1;
  if ((before.length + 1) * width > CELLS_MAX) return [...tagged("del", before), ...tagged("ins", after)];
  const [a, b] = [before.map(keyOf), after.map(keyOf)];
  const common = new Uint16Array((a.length + 1) * width);
  const at = (/** @type {number} */ i, /** @type {number} */ j) => common[i * width + j];
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      common[i * width + j] = a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
    }
  }
  /** @type {Line[]} */
  const lines = [];
  let i = 0, j = 0;
  while (i < a.length && j < b.length) {
    const tag = a[i] === b[j] ? "span" : at(i + 1, j) >= at(i, j + 1) ? "del" : "ins";
    lines.push({ tag, text: tag === "del" ? before[i] : after[j] });
    if (tag !== "ins") i++;
    if (tag !== "del") j++;
  }
  return [...lines, ...tagged("del", before.slice(i)), ...tagged("ins", after.slice(j))];
}

/** @type {(before: string[], after: string[]) => Line[]} */
function compare(before, after) {
  const shorter = Math.min(before.length, after.length);
  let head = 0, tail = 0;
  while (head < shorter && keyOf(before[head]) === keyOf(after[head])) head++;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  return [
    ...tagged("span", after.slice(0, head)),
    ...align(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    ...tagged("span", after.slice(after.length - tail)),
  ];
}

/** @param {Compared} version */
function linesOf({ schema, references }) {
  return [
    ...references.map((r) => `Reference ${r.name}: version ${r.version} of ${r.subject}`),
    ...readableText(schema).trimEnd().split(/\r?\n/),
  ];
}

/** @type {(before: Compared, after: Compared) => HTMLElement} */
export function schemaDiff(before, after) {
  const lines = compare(linesOf(before), linesOf(after));
  const isChanged = (/** @type {Line} */ line) => line.tag !== "span";
  if (!lines.some(isChanged)) return emptyState("The texts are the same.");
  const rows = [];
  let next = 0; // the first line that is neither shown nor counted in a gap
  for (let i = 0; i < lines.length && rows.length < SHOWN_LINES_MAX; i++) {
    if (!lines.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).some(isChanged)) continue;
    if (i > next) rows.push(h("span.gap", plural(i - next, "unchanged line")));
    rows.push(h(lines[i].tag, lines[i].text));
    next = i + 1;
  }
  const rest = lines.slice(next);
  if (rest.length > 0) {
    rows.push(h("span.gap", rest.some(isChanged) ? "Further changes are not shown" : plural(rest.length, "unchanged line")));
  }
  return h("pre.payload.diff", { tabindex: 0 }, rows);
}
