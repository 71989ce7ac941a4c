// The buttons that change a mirror. Each is offered only in the states in which it can succeed.
import { call } from "../lib/api.js";
import { changeAtOnce } from "../lib/confirmation.js";
import { h, leaveDialogFor } from "../lib/dom.js";
import { duration, plural } from "../lib/format.js";
import { confirmDeletion, field, nameConfirmation, openDialog, select } from "../lib/forms.js";
import { obstruct } from "../lib/permissions.js";
import { button } from "../lib/widgets.js";

/**
 * @typedef {import("../lib/mirrors.js").Mirror} Mirror
 * @typedef {import("../lib/mirrors.js").MirrorTopic} MirrorTopic
 * @typedef {{view: import("../lib/view.js").View, name: string, latest: () => Mirror}} Subject
 */

/** @param {Subject} subject */
function promote(subject) {
  const drill = /** @type {HTMLInputElement} */ (h("input", { type: "checkbox", name: "leave_source_writable" }));
  const parameters = () => ({ args: [subject.name], options: { "leave-source-writable": drill.checked } });
  openDialog({
    title: "Promote the topics",
    action: "Promote",
    content: [h("p", "Stop the source's producers. The topics become writable here once the source has stood " +
      "still for ten seconds and everything is copied. After that, the copying cannot be resumed."),
    h("label.check", drill, "Leave a Flotilla primary writable. Only the CLI can make it read-only.")],
    about: { mirror: subject.name },
    preview: (_, { dryRun }) => dryRun("mirror/promote", parameters()).then(() => null),
    submit: (_, change) => change("mirror/promote", parameters()).then(() => "The promotion has begun."),
  });
}

/** @param {Subject} subject */
function followLoss({ name }) {
  openDialog({
    title: "Resume without the source's topics",
    action: "Resume",
    kind: "danger",
    content: null,
    confirmation: nameConfirmation(name),
    about: { mirror: name },
    preview: (_, { dryRun }) => dryRun("mirror/resume", { args: [name] }).then(() => null),
    submit: (_, change) => change("mirror/resume", { args: [name] }).then(() => "Resumed the mirror."),
  });
}

/**
 * A paused partition reports no lag in offsets. The controllers watch its end at the source, unless the
 * whole mirror is paused. Then only the age of the copy is known.
 * @param {{records_age_ms: ?number, topics: {state: string, partitions: Record<string, ?number>[]}[]}} mirror
 */
function lagText({ topics, records_age_ms: ageMs }) {
  const lags = topics.filter(({ state }) => state !== "promoted").flatMap((topic) => topic.partitions)
    .map(({ lag_offsets: lag, source_end_offset: source, end_offset: end }) =>
      lag ?? (source === null || end === null ? null : Math.max(source - end, 0)));
  const known = lags.filter((lag) => lag !== null);
  if (known.length === 0 && lags.length > 0) return ageMs === null ? "unknown" : `up to ${duration(ageMs)}`;
  return `${known.length < lags.length ? "at least " : ""}${plural(known.reduce((sum, lag) => sum + lag, 0), "offset")}`;
}

/** @param {Subject} subject */
function failOver({ name }) {
  openDialog({
    title: "Fail over",
    action: "Fail over",
    kind: "danger",
    content: h("p", "The topics become writable at once. Records that have not been copied stay at the source, " +
      "and consumers may repeat some work."),
    confirmation: nameConfirmation(name),
    about: { mirror: name },
    async preview(_, { dryRun }) {
      await dryRun("mirror/failover", { args: [name] });
      const mirror = await call("mirror/status", { args: [name], options: { partitions: true } });
      return h("p", `The last known lag is ${lagText(mirror)}.`);
    },
    submit: (_, change) => change("mirror/failover", { args: [name] }).then(() => "The topics are writable."),
  });
}

/** @param {Subject} subject */
function remove({ name }) {
  confirmDeletion({
    noun: "mirror",
    name,
    consequence: "Its topics remain. Group offsets are no longer copied, and the source is no longer watched.",
    about: { mirror: name },
    async submit(_, change) {
      await change("mirror/delete", { args: [name] });
      leaveDialogFor("mirrors");
      return "Deleted the mirror.";
    },
  });
}

/** @param {Subject} subject */
export function mirrorButtons(subject) {
  const mirror = subject.latest();
  /** @type {(label: string, action: string, onclick: () => void, kind?: string) => HTMLButtonElement} */
  const control = (label, action, onclick, kind) =>
    subject.view.permit(button(label, onclick, { kind }), `mirror/${action}`);
  /** @type {(label: string, action: string, done: string, options?: object) => Element} */
  const direct = (label, action, done, options) => control(label, action, () => changeAtOnce(
    // No loss was shown, so the controller refuses the change if there is one.
    (change) => change(`mirror/${action}`, { args: [subject.name], options, stakes: {} }).then(() => done)));
  if (mirror.state === "promoted") return [control("Delete", "delete", () => remove(subject), "quiet-danger")];
  const isPromoting = mirror.state === "promoting" || mirror.topics.some((t) => t.state === "promoting");
  const isPaused = mirror.is_paused || mirror.topics.some((t) => t.state === "paused");
  const hasLostAll = mirror.is_paused && mirror.reason === "source_deleted";
  return [
    control("Fail over", "failover", () => failOver(subject), "quiet-danger"),
    isPromoting && direct("Cancel promotion", "promote", "Cancelled the promotion.", { cancel: true }),
    isPaused && !hasLostAll && direct("Resume", "resume", "Resumed the mirror."),
    hasLostAll && control("Resume anyway", "resume", () => followLoss(subject), "quiet-danger"),
    !mirror.is_paused && !isPromoting && direct("Pause", "pause", "Paused the mirror."),
    !isPaused && mirror.state !== "blocked" && (mirror.state !== "promoting" || mirror.is_held) &&
      obstruct(control("Promote", "promote", () => promote(subject), "primary"), mirror.reason === "source_unreachable"
        ? "A promotion needs the source, which does not respond. If it is lost, fail over." : ""),
  ];
}

/**
 * @param {Subject} subject
 * @param {MirrorTopic} topic
 */
export function repairButton(subject, { topic, state, reason }) {
  if (state !== "blocked" || (reason !== "diverged" && reason !== "tombstones_missed")) return null;
  const parameters = (/** @type {string} */ repair) => ({ args: [subject.name, topic], options: { [repair]: true } });
  return subject.view.permit(button("Repair", () => openDialog({
    title: `Repair ${topic}`,
    action: "Repair",
    kind: "danger",
    content: field("The copy differs from the source", select({ name: "repair" }, [
      ["keep", "Keep the copy as it is, and go on"],
      ["recopy", "Delete the copy, and copy the topic again"],
    ])),
    confirmation: nameConfirmation(topic),
    about: { mirror: subject.name, topic },
    preview: ({ repair }, { dryRun }) => dryRun("mirror/resume", parameters(repair))
      .then(() => repair === "recopy" && h("p", "Records that the source no longer has are permanently lost.")),
    submit: ({ repair }, change) => change("mirror/resume", parameters(repair)).then(() => `Resumed ${topic}.`),
  }), { kind: "quiet" }), "mirror/resume");
}
