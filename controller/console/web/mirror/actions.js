// The buttons that change a mirror. Each is offered only in the states in which it can succeed.
import { call } from "../lib/api.js";
import { address, h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { confirmDeletion, field, nameConfirmation, openDialog, select } from "../lib/forms.js";
import { button, toast } from "../lib/widgets.js";

/**
 * @typedef {import("../lib/mirrors.js").Mirror} Mirror
 * @typedef {import("../lib/mirrors.js").MirrorTopic} MirrorTopic
 * @typedef {{view: import("../lib/view.js").View, name: string, latest: () => Mirror, onChange: () => void}} Subject
 */

/**
 * @param {Subject} subject
 * @param {string} action
 * @param {string} done
 * @param {{topics?: string[], options?: object}} [more]
 */
async function change(subject, action, done, { topics = [], options } = {}) {
  await call(`mirror/${action}`, { args: [subject.name, ...topics], options });
  toast(done);
  subject.onChange();
}

/** @param {Error} error */
const showFailure = (error) => toast(error.message, "bad");

/** @param {Subject} subject */
function promote(subject) {
  const drill = /** @type {HTMLInputElement} */ (h("input", { type: "checkbox", name: "leave_source_writable" }));
  openDialog({
    title: "Promote the topics",
    action: "Promote",
    content: [h("p", "Stop the source's producers. The topics become writable here once the source has stood " +
      "still for ten seconds and everything is copied. After that, the copying cannot be resumed."),
    h("label.check", drill, "Leave a Flotilla primary writable. Only the CLI can make it read-only.")],
    submit: () => change(subject, "promote", "The promotion has begun.",
      { options: drill.checked ? { "leave-source-writable": true } : {} }),
  });
}

/** @param {Subject} subject */
function failOver(subject) {
  const lag = subject.latest().lag_offsets;
  openDialog({
    title: "Fail over",
    action: "Fail over",
    kind: "danger",
    content: h("p", "The topics become writable at once. Records that have not been copied stay at the source, " +
      `and consumers may repeat some work. The last known lag is ${lag == null ? "unknown" : plural(lag, "offset")}.`),
    confirmation: nameConfirmation(subject.name),
    submit: () => change(subject, "failover", "The topics are writable."),
  });
}

/** @param {Subject} subject */
function remove({ name }) {
  confirmDeletion({
    noun: "mirror",
    name,
    consequence: "Its topics remain. Group offsets are no longer copied, and the source is no longer watched.",
    async submit() {
      await call("mirror/delete", { args: [name] });
      toast("Deleted the mirror.");
      location.hash = address("mirrors");
    },
  });
}

/** @param {Subject} subject */
export function mirrorButtons(subject) {
  const mirror = subject.latest();
  /** @type {(label: string, action: string, onclick: () => void, kind?: string) => Element} */
  const control = (label, action, onclick, kind) =>
    subject.view.permit(button(label, onclick, { kind }), `mirror/${action}`);
  /** @type {(label: string, action: string, done: string, options?: object) => Element} */
  const direct = (label, action, done, options) =>
    control(label, action, () => change(subject, action, done, { options }).catch(showFailure));
  if (mirror.state === "promoted") return [control("Delete", "delete", () => remove(subject), "quiet-danger")];
  const isPromoting = mirror.state === "promoting" || mirror.topics.some((t) => t.state === "promoting");
  const isPaused = mirror.is_paused || mirror.topics.some((t) => t.state === "paused");
  return [
    control("Fail over", "failover", () => failOver(subject), "quiet-danger"),
    isPromoting && direct("Cancel promotion", "promote", "Cancelled the promotion.", { cancel: true }),
    isPaused && direct("Resume", "resume", "Resumed the mirror."),
    !mirror.is_paused && !isPromoting && direct("Pause", "pause", "Paused the mirror."),
    !isPaused && mirror.state !== "blocked" && (mirror.state !== "promoting" || mirror.is_held) &&
      control("Promote", "promote", () => promote(subject), "primary"),
  ];
}

/**
 * @param {Subject} subject
 * @param {MirrorTopic} topic
 */
export function repairButton(subject, { topic, state, reason }) {
  if (state !== "blocked" || (reason !== "diverged" && reason !== "tombstones_missed")) return null;
  return subject.view.permit(button("Repair", () => openDialog({
    title: `Repair ${topic}`,
    action: "Repair",
    kind: "danger",
    content: field("The copy differs from the source", select({ name: "repair" }, [
      ["keep", "Keep the copy as it is, and go on"],
      ["recopy", "Delete the copy, and copy the topic again"],
    ])),
    submit: (/** @type {{repair: string}} */ { repair }) =>
      change(subject, "resume", `Resumed ${topic}.`, { topics: [topic], options: { [repair]: true } }),
  }), { kind: "quiet" }), "mirror/resume");
}
