import { h, leaveDialogFor, link } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { table } from "../lib/table.js";
import { badge, button, card, figures } from "../lib/widgets.js";
import { registerSchema } from "../schema/register.js";
import { editSettings, settingFigures } from "../schema/settings.js";

/** @typedef {{name: string, topic: string | null, is_deleted?: boolean}} Subject */

const SUBJECTS_EVERY_MS = 15000;
const NOT_CONFIGURED = "No schema registry is configured. Set schema_registry.listen on each controller, so that " +
  "applications can use the built-in one, or schema_registry.url to read an outside one.";
const ONLY_READABLE = "You see only the subjects of topics that you may read.";
const ONLY_OWN = "You see only the subjects of topics that you may read or write.";

/** @param {string} subject */
function open(subject) {
  leaveDialogFor("schemas", subject);
}

/** @param {import("../lib/view.js").View} view */
function render(view) {
  /** @type {Subject[]} */
  let rows = [];
  /** @type {import("../schema/settings.js").Settings} */
  let settings;
  const summary = figures("Subjects", "Compatibility", "Mode");
  const deleted = h("input", { type: "checkbox", name: "deleted", onchange: show });
  const deletedChoice = h("label.check", deleted, "Show deleted subjects");
  const subjects = table({
    empty: "There are no subjects to show.",
    search: { label: "Filter subjects", text: (/** @type {Subject} */ s) => s.name },
    tools: deletedChoice,
    sortBy: "Subject",
    columns: [
      {
        title: "Subject",
        value: (/** @type {Subject} */ s) => s.name,
        cell: (/** @type {Subject} */ s) => [link(s.name, "schemas", s.name), s.is_deleted && [" ", badge("Deleted", "warn")]],
      },
      {
        title: "Topic",
        value: (/** @type {Subject} */ s) => s.topic ?? "",
        cell: (/** @type {Subject} */ s) => (s.topic ? link(s.topic, "topics", s.topic) : "–"),
      },
    ],
  });

  function show() {
    subjects.update(rows.filter((row) => deleted.checked || !row.is_deleted));
  }

  function showBuiltinControls() {
    summary.node.hidden = deletedChoice.hidden = false;
    view.heading("Schemas", {
      actions: [
        view.permit(button("Settings", () => editSettings(undefined, settings, refresh)), "schema/configure"),
        view.permit(button("Register schema", () => registerSchema(open), { kind: "primary", iconName: "plus" }),
          "schema/register"),
      ],
    });
  }

  summary.node.hidden = deletedChoice.hidden = true;
  view.heading("Schemas");
  view.append(summary.node, card(null, subjects.node));
  const refresh = view.poll(async (/** @type {Function} */ call) => {
    const result = await call("schema/subjects");
    const restriction = !result.sees_all && (result.is_builtin ? ONLY_OWN : ONLY_READABLE);
    view.say("visibility", result.is_configured ? restriction : NOT_CONFIGURED, "info");
    rows = result.subjects ?? [];
    show();
    if (result.is_configured && !result.is_builtin) return;
    settings = await call("schema/settings");
    summary.update({ Subjects: number(rows.filter((row) => !row.is_deleted).length), ...settingFigures(settings) });
    if (summary.node.hidden) showBuiltinControls();
  }, SUBJECTS_EVERY_MS);
}

export default { path: "schemas", nav: { label: "Schemas", icon: "schema", order: 55, isForAll: true }, render };
