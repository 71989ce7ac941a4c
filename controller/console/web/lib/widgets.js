// Small parts that the pages share. A tone is "good", "warn", "bad", "info" or "plain".
import { address, h, icon, link, patch } from "./dom.js";

const TOAST_MS = 6000;
export const LOADING = "Loading…";

export function badge(label, tone = "plain") {
  return h(`span.badge.${tone}`, label);
}

// The servers' messages put backticks around a command.
/** @param {any} message */
const withCommands = (message) => (typeof message === "string"
  ? message.split(/`(flotilla [^`]*)`/).map((part, i) => (i % 2 ? h("code", part) : part)) : message);

// A message may begin with a name, so its case is never changed.
export function notice(message, tone) {
  return h(`div.notice.${tone}`, { role: tone === "bad" ? "alert" : "status" },
    icon(tone === "good" ? "check" : "alert"), h("span", withCommands(message)));
}

// The newest message is on top. It replaces only a message of success, or one with the same text.
export function toast(message, tone = "good", { staysUntilClosed = false } = {}) {
  const stack = document.querySelector(".toast") ?? document.body.appendChild(h("div.toast"));
  const element = notice(message, tone);
  function remove() {
    element.remove();
    if (!stack.hasChildNodes()) stack.remove();
  }
  for (const older of [...stack.children]) if (older.matches(".good") || older.textContent === message) older.remove();
  if (tone !== "good") element.append(h("button.icon-button", { "aria-label": "Dismiss", onclick: remove }, icon("cross")));
  stack.prepend(element);
  if (!staysUntilClosed) setTimeout(remove, tone === "good" ? TOAST_MS : 3 * TOAST_MS);
}

// Replaces all that the window shows, except the toasts.
export function showScreen(screen) {
  document.body.replaceChildren(screen, ...document.querySelectorAll(".toast"));
}

export function card(title, content, beside) {
  return h("section.card", title && h("header", h("h2", title), beside), content);
}

export function emptyState(message) {
  return h("div.empty", message);
}

// A box that scrolls sideways if it must, also by keyboard.
export function scroller(label, content) {
  return h("div.scroll", { tabindex: 0, role: "group", "aria-label": label }, content);
}

/** @type {(label: any, onclick: Function, options?: {kind?: string, iconName?: string}) => any} */
export function button(label, onclick, { kind = "plain", iconName } = {}) {
  return h(`button.${kind}`, { type: "button", onclick }, iconName && icon(iconName), label);
}

// A row of headline numbers. update({label: value or [value, remark]}) sets some of them.
export function figures(...labels) {
  const values = new Map(labels.map((label) => [label, "–"]));
  const node = h("dl.figures.card");
  function update(changes) {
    for (const entry of Object.entries(changes)) values.set(...entry);
    patch(node, [...values].map(([label, shown]) => {
      const [value, remark] = [shown].flat();
      return h("div", { "data-figure": label }, h("dt", label),
        h("dd", h("strong", value), remark && h("span", remark)));
    }));
  }
  update({});
  return { node, update };
}

export function meter(fraction, label, tone = "info") {
  const percent = Math.round(Math.min(Math.max(fraction, 0), 1) * 100);
  return h("div.meter", h(`progress.${tone}`, { max: 100, value: percent, "aria-label": label }), h("span", label));
}

// `labels` maps the last segment of each tab's address to its label.
export function tabs(labels, current, ...segments) {
  return h("nav.tabs", { "aria-label": "Parts of this page" }, Object.entries(labels).map(([name, label]) =>
    h("a", { href: address(...segments, name), "aria-current": name === current && "page" },
      label)));
}

// A link to the first of these topics or groups, and the number of the others.
export function someLinks(names, section, ...tab) {
  const [first, ...others] = names;
  return first === undefined ? "–" : h("div.some", link(first, section, first, ...tab),
    others.length > 0 && h("span.remark", { title: others.join(", ") }, `+${others.length}`));
}

// A name with a second, quieter line.
export function twoLines(first, second) {
  return h("div.two-lines", h("div", first), second && h("small", second));
}
