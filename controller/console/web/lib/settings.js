// The table of a topic's or a broker's settings.
import { h } from "./dom.js";
import { bytes, duration, sentence } from "./format.js";
import { table, textColumn } from "./table.js";
import { badge } from "./widgets.js";

/** @typedef {{name: string, value: string, source: string}} Setting */

/**
 * The value with a unit, where that is easier to read than the number.
 * @param {Setting} setting
 */
function inUnits({ name, value }) {
  const format = name.endsWith(".ms") ? duration : name.endsWith(".bytes") ? bytes : null;
  if (!format || !/^-?\d+$/.test(value)) return null;
  if (value === "-1" || Number(value) >= 2 ** 63) return "unlimited";
  return Number(value) >= 1000 ? format(Number(value)) : null;
}

/**
 * @param {(setting: Setting) => boolean} isOwn these come first, and stand out
 * @param {object[]} [moreColumns]
 */
export function settingsTable(isOwn, moreColumns = []) {
  const list = table({
    empty: "There are no settings.",
    search: { label: "Filter settings", text: (/** @type {Setting} */ row) => row.name },
    pageSize: 100,
    columns: [
      textColumn("Setting", "name"),
      {
        title: "Value",
        cell: (/** @type {Setting} */ row) => [h("code", row.value), h("span.remark", inUnits(row))],
      },
      {
        ...textColumn("Source", "source"),
        cell: (/** @type {Setting} */ row) => badge(sentence(row.source), isOwn(row) ? "info" : "plain"),
      },
      ...moreColumns,
    ],
  });
  return {
    node: list.node,
    /** @param {Setting[]} settings */
    update: (settings) =>
      list.update(settings.sort((a, b) => Number(isOwn(b)) - Number(isOwn(a)) || a.name.localeCompare(b.name))),
  };
}
