import { link } from "../lib/dom.js";
import { table } from "../lib/table.js";
import { card, emptyState } from "../lib/widgets.js";

/** @typedef {{name: string, topic: string | null}} Subject */

const SUBJECTS_EVERY_MS = 15000;
const NOT_CONFIGURED = "No schema registry is configured. To read Avro, Protobuf and JSON Schema " +
  "records, set schema_registry.url in the configuration file of each controller.";
const ONLY_READABLE = "You see only the subjects of topics that you may read.";

/** @param {import("../lib/view.js").View} view */
function render(view) {
  const subjects = table({
    empty: "There are no subjects to show.",
    search: { label: "Filter subjects", text: (/** @type {Subject} */ s) => s.name },
    sortBy: "Subject",
    columns: [
      {
        title: "Subject",
        value: (/** @type {Subject} */ s) => s.name,
        cell: (/** @type {Subject} */ s) => link(s.name, "schemas", s.name),
      },
      {
        title: "Topic",
        value: (/** @type {Subject} */ s) => s.topic ?? "",
        cell: (/** @type {Subject} */ s) => (s.topic ? link(s.topic, "topics", s.topic) : "–"),
      },
    ],
  });
  view.heading("Schemas");
  view.append(card(null, subjects.node));

  view.poll(async (/** @type {Function} */ call) => {
    const result = await call("schema/subjects");
    if (!result.is_configured) return subjects.node.replaceWith(emptyState(NOT_CONFIGURED));
    view.say("visibility", result.sees_all ? null : ONLY_READABLE, "info");
    subjects.update(result.subjects);
  }, SUBJECTS_EVERY_MS);
}

export default { path: "schemas", nav: { label: "Schemas", icon: "schema", order: 55, isForAll: true }, render };
