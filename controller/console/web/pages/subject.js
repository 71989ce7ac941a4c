// One version of a subject of the schema registry.
import { address, h, link } from "../lib/dom.js";
import { select } from "../lib/forms.js";
import { isJsonDocument, prettyJson } from "../lib/json.js";
import { table } from "../lib/table.js";
import { badge, card, figures } from "../lib/widgets.js";

/**
 * @typedef {{name: string, subject: string, version: number, is_visible: boolean}} Reference
 * @typedef {{topic: string | null, versions: number[], version: number, id: number, type: string,
 *   schema: string, references: Reference[]}} Version
 */

const TYPES = new Map([["AVRO", "Avro"], ["PROTOBUF", "Protobuf"], ["JSON", "JSON Schema"]]);
// Colouring takes an element for each token, which would make the page slow for a huge schema.
const COLOURED_CHARACTERS_MAX = 100000;

/** @param {string} text */
function schemaText(text) {
  const isColoured = text.length <= COLOURED_CHARACTERS_MAX && isJsonDocument(text);
  const element = isColoured ? prettyJson(text) : h("pre.payload", text);
  element.classList.add("schema");
  element.tabIndex = 0;
  return element;
}

/** @param {string} subject @param {Version} shown */
function versionChoice(subject, shown) {
  const numbers = [...new Set([...shown.versions, shown.version])].sort((a, b) => b - a);
  const choice = select({
    "aria-label": "Version",
    onchange: () => { location.hash = address("schemas", subject, choice.value); },
  }, numbers.map((n) => [String(n), `Version ${n}`]));
  choice.value = String(shown.version);
  return choice;
}

/** @param {Version} shown */
function versionBadge({ version, versions }) {
  if (!versions.includes(version)) return badge("Deleted", "warn");
  return versions.every((other) => other <= version) ? badge("Latest", "good") : badge("Older");
}

/** @param {Reference[]} references */
function referenceTable(references) {
  const list = table({
    columns: [
      { title: "Name", cell: (/** @type {Reference} */ r) => h("span.name", { title: r.name }, r.name) },
      {
        title: "Subject",
        cell: (/** @type {Reference} */ r) => (r.is_visible
          ? link(r.subject, "schemas", r.subject, r.version)
          : h("span.name", { title: r.subject }, r.subject)),
      },
      { title: "Version", isNumber: true, cell: (/** @type {Reference} */ r) => String(r.version) },
    ],
  });
  list.update(references);
  return list.node;
}

/**
 * @param {import("../lib/view.js").View} view
 * @param {{subject: string, version?: string}} parameters
 */
function render(view, { subject, version }) {
  const parent = ["Schemas", "schemas"];
  view.heading(subject, { parent });
  view.load(async (/** @type {Function} */ call) => {
    /** @type {Version} */
    const shown = await call("schema/version", { subject, version: Number(version ?? -1) });
    const summary = figures("Type", "Schema id", "Versions", "Topic");
    summary.update({
      Type: TYPES.get(shown.type) ?? shown.type,
      "Schema id": String(shown.id),
      Versions: String(shown.versions.length),
      Topic: shown.topic ? link(shown.topic, "topics", shown.topic) : "–",
    });
    view.heading(subject, { parent, beside: versionBadge(shown), actions: versionChoice(subject, shown) });
    view.append(summary.node);
    if (shown.references.length > 0) view.append(card("References", referenceTable(shown.references)));
    view.append(card("Schema", schemaText(shown.schema)));
  });
}

export default { path: "schemas/:subject/:version?", render };
