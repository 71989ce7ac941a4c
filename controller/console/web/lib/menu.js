// A button that reveals further buttons. Escape, a choice, or a click or the focus elsewhere closes it.
import { h, icon } from "./dom.js";

/** @type {(label: string, content: HTMLElement[]) => HTMLElement} */
export function menu(label, content) {
  const opener = h("button", {
    type: "button", title: label, "aria-label": label, "aria-expanded": "false", onclick: () => show(items.hidden),
  }, icon("dots"));
  const items = h("div.menu-items", { hidden: true }, content);
  const node = h("div.menu-place", {
    onkeydown: (/** @type {KeyboardEvent} */ event) => event.key === "Escape" && close(),
  }, opener, items);

  /** @param {Event} event */
  function closeIfOutside(event) {
    if (!node.contains(event.target)) show(false);
  }

  /** @param {boolean} isOpen */
  function show(isOpen) {
    items.hidden = !isOpen;
    opener.ariaExpanded = String(isOpen);
    for (const type of ["pointerdown", "focusin"]) {
      if (isOpen) document.addEventListener(type, closeIfOutside);
      else document.removeEventListener(type, closeIfOutside);
    }
  }

  function close() {
    show(false);
    opener.focus();
  }

  // This runs before the item's own handler, so that a dialog returns the focus to the opener.
  items.addEventListener("click", close, { capture: true });
  return node;
}
