// The buttons that change a mirror. Each is offered only in the states in which it can succeed, and is
// disabled for a user whom the controllers would deny.
import { call } from "../lib/api.js";
import { address, h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { confirmDeletion, field, openDialog, select } from "../lib/forms.js";
import { button, toast } from "../lib/widgets.js";

/**
 * @typedef {import("../lib/mirrors.js").Mirror} Mirror
 * @typedef {import("../lib/mirrors.js").MirrorTopic} MirrorTopic
 * @typedef {{name: string, latest: () => Mirror, onChange: () => void}} Subject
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

export const DENIAL = "Changing a mirror needs the Alter permission on the cluster, which you lack.";

/**
 * @param {Subject} subject
 * @param {HTMLButtonElement} element
 */
function permitted(subject, element) {
  return subject.latest().may_alter ? element : Object.assign(element, { disabled: true, title: DENIAL });
}

/** @param {Error} error */
const showFailure = (error) => toast(error.message, "bad");

/** @param {Subject} subject */
function promote(subject) {
  openDialog({
    title: "Promote the topics",
    action: "Promote",
    content: h("p", "Stop the source's producers. The topics become writable here once the source has stood " +
      "still for ten seconds and everything is copied. After that, the copying cannot be resumed."),
    submit: () => change(subject, "promote", "The promotion has begun."),
  });
}

/** @param {Subject} subject */
function failOver(subject) {
  const lag = subject.latest().lag_offsets;
  openDialog({
    title: "Fail over",
    action: "Fail over",
    kind: "danger",
    content: [
      h("p", "The topics become writable at once. Records that have not been copied stay at the source, " +
        `and consumers may repeat some work. The last known lag is ${lag == null ? "unknown" : plural(lag, "offset")}.`),
      field(["Type ", h("code", subject.name), " to confirm"],
        h("input", { name: "confirmation", autocomplete: "off", required: true })),
    ],
    submit(/** @type {{confirmation: string}} */ { confirmation }) {
      if (confirmation !== subject.name) throw new Error("The name does not match.");
      return change(subject, "failover", "The topics are writable.");
    },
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
function buttonsOfState(subject) {
  const mirror = subject.latest();
  if (mirror.state === "promoted") return [button("Delete", () => remove(subject), { kind: "quiet-danger" })];
  const isPromoting = mirror.state === "promoting" || mirror.topics.some((t) => t.state === "promoting");
  const isPaused = mirror.is_paused || mirror.topics.some((t) => t.state === "paused");
  /** @type {(label: string, action: string, done: string, options?: object) => Element} */
  const direct = (label, action, done, options) =>
    button(label, () => change(subject, action, done, { options }).catch(showFailure));
  return [
    button("Fail over", () => failOver(subject), { kind: "quiet-danger" }),
    isPromoting && direct("Cancel promotion", "promote", "Cancelled the promotion.", { cancel: true }),
    isPaused && direct("Resume", "resume", "Resumed the mirror."),
    !mirror.is_paused && !isPromoting && direct("Pause", "pause", "Paused the mirror."),
    !isPaused && mirror.state !== "blocked" && (mirror.state !== "promoting" || mirror.is_held) &&
      button("Promote", () => promote(subject), { kind: "primary" }),
  ];
}

/** @param {Subject} subject */
export function mirrorButtons(subject) {
  return buttonsOfState(subject).filter(Boolean).map((element) => permitted(subject, element));
}

/**
 * @param {Subject} subject
 * @param {MirrorTopic} topic
 */
export function repairButton(subject, { topic, state, reason }) {
  if (state !== "blocked" || (reason !== "diverged" && reason !== "tombstones_missed")) return null;
  return permitted(subject, button("Repair", () => openDialog({
    title: `Repair ${topic}`,
    action: "Repair",
    kind: "danger",
    content: field("The copy differs from the source", select({ name: "repair" }, [
      ["keep", "Keep the copy as it is, and go on"],
      ["recopy", "Delete the copy, and copy the topic again"],
    ])),
    submit: (/** @type {{repair: string}} */ { repair }) =>
      change(subject, "resume", `Resumed ${topic}.`, { topics: [topic], options: { [repair]: true } }),
  }), { kind: "quiet" }));
}
