// A table that sorts, filters and pages its rows. Only one page is in the document, so it stays
// quick with tens of thousands of rows.
//
// A column has a `title`, a `value(row)` by which it is sorted, and a `cell(row)` or a
// `format(value)` if it is not shown as it is. `isNumber` aligns it to the right.
import { h, icon, patch } from "./dom.js";
import { number, text } from "./format.js";
import { card, emptyState, LOADING, scroller } from "./widgets.js";

const collator = new Intl.Collator(undefined, { numeric: true });

function compare(a, b) {
  if (a == null || b == null) return (a != null) - (b != null);
  return typeof a === "string" ? collator.compare(a, b) : a - b;
}

// A column with the number in `row[key]`.
export function numberColumn(title, key, format = number) {
  return { title, isNumber: true, value: (row) => row[key], format };
}

export function textColumn(title, key) {
  return { title, value: (row) => row[key] };
}

// The column with each row's buttons.
export function actionsColumn(cell) {
  return { title: "Actions", isActions: true, cell };
}

// "1–25 of 300" with its buttons. `onMove` is called after the user turned the page.
export function pager(size, onMove) {
  const move = (label, name, step) => h("button.icon-button", {
    type: "button", "aria-label": label, onclick: () => {
      self.first += step * size;
      onMove();
    },
  }, icon(name));
  const range = h("span");
  const previous = move("Previous page", "left", -1);
  const next = move("Next page", "right", 1);
  const self = {
    first: 0,
    node: h("div.pager", { hidden: true }, range, previous, next),
    update(total) {
      self.first = Math.max(0, Math.min(self.first, Math.floor((total - 1) / size) * size));
      const last = Math.min(self.first + size, total);
      range.textContent = `${number(self.first + 1)}–${number(last)} of ${number(total)}`;
      previous.disabled = self.first === 0;
      next.disabled = last === total;
      self.node.hidden = total <= size;
    },
  };
  return self;
}

// `search` is {label, text(row)}. `onShow` is called after the user chose other rows to see.
// `key(row)` tells the rows apart, so that the keyboard focus stays with its row across a refresh.
// `onOpen(row)` is called after a click on a row, which then needs a button for the keyboard.
/**
 * @param {{columns: any[], empty?: string, search?: any, tools?: any, sortBy?: string, pageSize?: number,
 *   onShow?: () => void, key?: (row: any) => unknown, onOpen?: (row: any) => void, isSortable?: boolean}} options
 */
export function table({ columns, empty, search, tools, sortBy, pageSize = 25, onShow, key, onOpen, isSortable = true }) {
  key ??= (row) => [columns[0].value?.(row), row.partition, row.offset].join();
  let rows = null;
  let order = sortBy && { column: columns.find((column) => column.title === sortBy) };
  if (order) order.isDescending = Boolean(order.column.isNumber);
  const head = h("tr");
  const body = h("tbody");
  const nothing = emptyState(LOADING);
  const pages = pager(pageSize, choose);
  const filter = !search ? null : h("input", {
    type: "search", placeholder: search.label, "aria-label": search.label, oninput: restart,
  });

  function choose() {
    draw();
    onShow?.();
  }

  function restart() {
    pages.first = 0;
    choose();
  }

  function sort(column) {
    const isDescending = order?.column === column ? !order.isDescending : Boolean(column.isNumber);
    order = { column, isDescending };
    restart();
  }

  function heading(column) {
    if (column.isActions) return h("th", { scope: "col" }, h("span.unseen", column.title));
    const direction = order?.isDescending ? "descending" : "ascending";
    return h(column.isNumber ? "th.number" : "th",
      { scope: "col", "aria-sort": order?.column === column && direction },
      column.value && isSortable
        ? h("button", { type: "button", onclick: () => sort(column) }, column.title)
        : column.title);
  }

  function cell(column, row) {
    const content = column.cell ? column.cell(row) : (column.format ?? text)(column.value(row));
    const selector = column.isActions ? "td.row-actions" : column.isNumber ? "td.number" : "td";
    return h(selector, { "data-column": column.title }, content);
  }

  function draw() {
    patch(head, columns.map(heading));
    if (!rows) return;
    const wanted = filter?.value.trim().toLowerCase();
    const found = rows.filter((row) => !wanted || search.text(row).toLowerCase().includes(wanted));
    if (order) {
      const sign = order.isDescending ? -1 : 1;
      found.sort((a, b) => sign * compare(order.column.value(a), order.column.value(b)));
    }
    pages.update(found.length);
    self.shown = found.slice(pages.first, pages.first + pageSize);
    patch(body, self.shown.map((row) =>
      h("tr", { "data-key": key(row), ...onOpen && { onclick: () => onOpen(row) } }, columns.map((column) => cell(column, row)))));
    nothing.textContent = wanted ? "Nothing matches the filter." : empty;
    nothing.hidden = found.length > 0;
  }

  const self = {
    shown: [],
    filterText: () => filter?.value.trim() ?? "",
    node: h("div.table",
      (filter || tools) && h("div.toolbar", filter, tools),
      scroller("Table", h("table.rows", h("thead", head), body)), nothing, pages.node),
    update(newRows = rows, newEmpty = empty) {
      rows = newRows;
      empty = newEmpty;
      draw();
    },
  };
  draw();
  return self;
}

// A short table of figures, for a dialog.
export function previewTable(rows, columns) {
  const list = table({ pageSize: 5, columns });
  list.node.querySelector("table").className = "preview";
  list.update(rows);
  return card(null, list.node);
}
