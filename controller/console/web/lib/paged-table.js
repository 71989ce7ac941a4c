// A table of messages of which the server sends one page at a time. A page begins at a message, so
// that it stays in place while earlier ones come and go.
import { isGoneOrDenied } from "./detailed-table.js";
import { h, icon } from "./dom.js";
import { table } from "./table.js";
import { emptyState } from "./widgets.js";

export const PAGE_ROWS = 20;
const ID_PATTERN = "([\\w.\\-]+:)?\\d{1,9}-\\d{1,18}";
const UNFINISHED = "Nothing was found so far. The next page searches on.";

/**
 * `load` resolves to the rows from `start` on, and to the start of the next page if there is one.
 * The start may also be an id that the user has typed. The other options are those of a table.
 * @param {import("./view.js").View} view
 * @param {{load: (call: any, start?: string) => Promise<{rows: any[], next: ?string}>, everyMs?: number}
 *   & Parameters<typeof table>[0]} options
 */
export function pagedTable(view, { load, everyMs, ...options }) {
  /** @type {{start?: string, id?: string}[]} the pages that have led here, and last this one */
  let trail = [{}];
  /** @type {?string} */
  let next = null;
  /** @param {typeof trail} pages */
  function go(pages) {
    trail = pages;
    next = null;
    refresh();
  }
  /** @type {(label: string, name: string, onclick: () => void) => HTMLElement} */
  const move = (label, name, onclick) => h("button.icon-button", { type: "button", "aria-label": label, onclick }, icon(name));
  const previous = move("Previous page", "left", () => trail.length > 1 && go(trail.slice(0, -1)));
  const forward = move("Next page", "right", () => next && go([...trail, { start: next }]));
  const wanted = h("input", {
    type: "search", name: "id", placeholder: "Go to ID", "aria-label": "Go to ID", pattern: ID_PATTERN,
    title: "PARTITION-OFFSET, or TOPIC:PARTITION-OFFSET", autocomplete: "off",
  });
  /** @param {Event} event */
  function find(event) {
    event.preventDefault();
    go(wanted.value ? [{}, { id: wanted.value }] : [{}]);
  }
  const place = h("span", { role: "status" });
  const footer = h("div.pager", { hidden: true }, place, h("form", { onsubmit: find }, wanted), previous, forward);
  const list = table({ ...options, pageSize: PAGE_ROWS, isSortable: false });
  const failure = emptyState("");
  failure.hidden = true;
  list.node.classList.add("dense");

  /** @type {(rows: any[], id?: string) => string} */
  function placeText(rows, id) {
    const isMissing = id && !rows.some((row) => id === row.id || id === `${row.topic}:${row.id}`);
    if (isMissing) return `${id} is not in this list`;
    const page = trail[1]?.id ? `From ${trail[1].id}, page ${trail.length - 1}` : `Page ${trail.length}`;
    return `${page}, ${next ? "more follow" : "the last"}`;
  }

  const refresh = view.poll(async (/** @type {Function} */ call) => {
    const asked = trail, page = asked[asked.length - 1];
    try {
      const found = await load(call, page.start ?? page.id);
      if (asked !== trail) return;
      next = found.next;
      list.update(found.rows, next ? UNFINISHED : trail.length > 1 ? "No more follow." : options.empty);
      place.textContent = placeText(found.rows, page.id);
      failure.textContent = "";
    } catch (error) {
      if (!isGoneOrDenied(error)) throw error;
      list.update([]);
      failure.textContent = /** @type {Error} */ (error).message;
      place.textContent = "";
    }
    // A disabled button would lose the keyboard focus.
    previous.ariaDisabled = String(trail.length === 1);
    forward.ariaDisabled = String(!next);
    footer.hidden = trail.length === 1 && !next && !footer.contains(document.activeElement);
    failure.hidden = failure.textContent === "";
    list.node.hidden = !failure.hidden;
  }, everyMs);
  return { node: [list.node, failure, footer], refresh, restart: () => go([{}]) };
}
