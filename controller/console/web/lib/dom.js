// Builds elements. Strings only ever become text nodes or attribute values, so no data is parsed as
// markup; the content security policy makes the browser reject any attempt to do so.

// The event handlers of each element, by type, so that patch can hand them to another element.
const handlers = new WeakMap();

function dispatch(event) {
  return handlers.get(this)?.[event.type]?.(event);
}

function listen(element, byType) {
  handlers.set(element, byType);
  for (const type of Object.keys(byType)) element.addEventListener(type, dispatch);
}

function build(element, classes, content) {
  element.classList.add(...classes);
  if (content[0]?.constructor === Object) {
    for (const [name, value] of Object.entries(content.shift())) {
      if (name.startsWith("on")) listen(element, { ...handlers.get(element), [name.slice(2)]: value });
      else if (value === true) element.setAttribute(name, "");
      else if (value !== false && value != null) element.setAttribute(name, value);
    }
  }
  return fill(element, content);
}

// h("a.brand", {href: "#/"}, "text", child, [more]). Children that are null or false are left out.
export function h(selector, ...content) {
  const [tag, ...classes] = selector.split(".");
  return build(document.createElement(tag), classes, content);
}

export function svg(selector, ...content) {
  const [tag, ...classes] = selector.split(".");
  return build(document.createElementNS("http://www.w3.org/2000/svg", tag), classes, content);
}

export function fill(element, ...content) {
  const children = content.flat(Infinity).filter((c) => c !== false && c !== "" && c != null);
  element.replaceChildren(...children);
  return element;
}

// Returns a function to call after a removal. If the focused element has gone, the keyboard continues in its
// table or page, and not at the top of the window.
export function keepFocusNear() {
  const focused = document.activeElement;
  const place = focused?.parentElement?.closest("[tabindex]");
  return () => focused?.isConnected === false && place?.focus({ preventScroll: true });
}

// Makes `nodes` the children of `parent`. Moving an element would take the keyboard focus from it, so
// the others move around the one that has it.
export function arrange(parent, nodes) {
  const wanted = new Set(nodes);
  const restoreFocus = keepFocusNear();
  for (const child of [...parent.childNodes]) if (!wanted.has(child)) child.remove();
  restoreFocus();
  let next = parent.firstChild;
  for (const node of nodes) {
    const stays = node === next || (node.parentNode === parent && node.contains(document.activeElement));
    if (stays) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

// A focused control must never turn into another one, so its label is a part of its identity.
function identity(node) {
  const label = node.nodeName === "BUTTON" || node.nodeName === "A" ? node.textContent : "";
  return `${node.nodeName} ${node.dataset?.key ?? label}`;
}

function assimilate(old, model) {
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== model.data) old.data = model.data;
    return old;
  }
  for (const name of old.getAttributeNames()) if (!model.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of model.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  if (handlers.has(old) || handlers.has(model)) listen(old, handlers.get(model) ?? {});
  patch(old, [...model.childNodes]);
  return old;
}

// Like fill for a list of new elements, but changes the present ones to match them, so that a refresh
// keeps the focus and the selection. A `data-key` says which elements correspond. The given elements
// may never enter the document, so their handlers must not refer to them.
export function patch(parent, models) {
  const present = new Map();
  for (const child of parent.childNodes) {
    if (!present.get(identity(child))?.push(child)) present.set(identity(child), [child]);
  }
  arrange(parent, models.filter(Boolean).map((model) => {
    const old = present.get(identity(model))?.shift();
    return old ? assimilate(old, model) : model;
  }));
}

export function address(...segments) {
  return `#/${segments.map(encodeURIComponent).join("/")}`;
}

// Shows the page that follows a dialog's change, unless the user has left that dialog while it was saving.
export function leaveDialogFor(...segments) {
  if (document.querySelector("dialog[open] [type=submit][aria-disabled=true]")) location.hash = address(...segments);
}

const NAME_END_LENGTH = 14;

// A name that lacks room loses its middle, because generated names differ at their ends.
export function shortName(text) {
  const letters = [...String(text)];
  if (letters.length <= 2 * NAME_END_LENGTH) return text;
  return h("span.shortened", { title: text }, h("span", letters.slice(0, -NAME_END_LENGTH).join("")),
    h("span", letters.slice(-NAME_END_LENGTH).join("")));
}

export function link(text, ...segments) {
  return h("a.name", { href: address(...segments), title: text }, shortName(text));
}

const ICONS = {
  overview: "M4 4h7v8H4zM15 4h5v4h-5zM15 12h5v8h-5zM4 16h7v4H4z",
  server: "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01",
  layers: "M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 16.5l9 5 9-5",
  people: "M9 11a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7M2.5 20a6.5 6 0 0 1 13 0" +
    "M16 4.3a3.5 3.5 0 0 1 0 6.4M18 14.6a6 6 0 0 1 3.5 5.4",
  plug: "M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4",
  arrows: "M4 8h15M15 4l4 4-4 4M20 16H5M9 12l-4 4 4 4",
  shield: "M12 3l8 3v6c0 4.5-3.5 7.5-8 9-4.5-1.5-8-4.5-8-9V6z",
  contrast: "M12 21a9 9 0 1 0 0-18 9 9 0 0 0 0 18M12 3v18M12 9l5-4M12 15l8-6.5M12 20l8.5-7",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  bucket: "M4 7a8 3 0 1 0 16 0A8 3 0 1 0 4 7l2 11a6 2.5 0 0 0 12 0l2-11",
  clock: "M12 21a9 9 0 1 0 0-18 9 9 0 0 0 0 18M12 7v5l3.5 2",
  exit: "M10 4H5v16h5M10 12h10M16 8l4 4-4 4",
  plus: "M12 5v14M5 12h14",
  play: "M7 5l12 7-12 7z",
  pause: "M8 5v14M16 5v14",
  check: "M5 12.5l4.5 4.5L19 7.5",
  alert: "M12 4l9 16H3zM12 10v4M12 17h.01",
  cross: "M6 6l12 12M18 6L6 18",
  dots: "M4 12a1 1 0 1 0 2 0 1 1 0 1 0-2 0M11 12a1 1 0 1 0 2 0 1 1 0 1 0-2 0M18 12a1 1 0 1 0 2 0 1 1 0 1 0-2 0",
  menu: "M4 7h16M4 12h16M4 17h16",
  commit: "M12 16a4 4 0 1 0 0-8 4 4 0 0 0 0 8M3 12h5M16 12h5",
  schema: "M9 4C5 4 8 11 4 12c4 1 1 8 5 8M15 4c4 0 1 7 5 8-4 1-1 8-5 8",
  left: "M14 6l-6 6 6 6",
  right: "M10 6l6 6-6 6",
};

export function icon(name) {
  return svg("svg.icon", { viewBox: "0 0 24 24", "aria-hidden": "true" },
    svg("path", { d: ICONS[name] }));
}
