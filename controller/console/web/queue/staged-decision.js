// The button that commits or discards one message of a staging topic.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { openDialog } from "../lib/forms.js";
import { button } from "../lib/widgets.js";
import { recordContent, shortenedNotice } from "../topic/record-row.js";

const DECISIONS = {
  commit: { label: "Commit", kind: "primary", done: "committed", effect: "It will be delivered." },
  cancel: { label: "Discard", kind: "danger", done: "discarded", effect: "It will never be delivered." },
};

/** @type {(view: import("../lib/view.js").View, topic: string, id: string, name: keyof typeof DECISIONS) => HTMLElement} */
export function decisionButton(view, topic, id, name) {
  const { label, kind, done, effect } = DECISIONS[name];
  const open = () => openDialog({
    title: `${label} message ${id}`,
    action: label,
    kind,
    isWide: true,
    content: h("p", `${effect} This cannot be undone.`),
    about: { topic },
    async preview() {
      const { record } = await call("staged/show", { args: [topic, id] });
      return record && [shortenedNotice(record), recordContent(record)];
    },
    async submit(_, change) {
      const [{ result }] = await change(`staged/${name}`, { args: [topic, id] });
      return `The message was ${result === "unchanged" ? "already " : ""}${done}.`;
    },
  });
  return view.permit(button(label, open, { kind: "quiet" }), `staged/${name}`);
}
