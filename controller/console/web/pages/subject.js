// One version of a subject of the schema registry, or its difference from another version.
import { address, fill, h, leaveDialogFor, link } from "../lib/dom.js";
import { select } from "../lib/forms.js";
import { menu } from "../lib/menu.js";
import { table } from "../lib/table.js";
import { badge, button, card, figures } from "../lib/widgets.js";
import { deleteSchema } from "../schema/deletion.js";
import { schemaDiff } from "../schema/diff.js";
import { registerSchema } from "../schema/register.js";
import { editSettings, settingFigures } from "../schema/settings.js";
import { schemaText, TYPES } from "../schema/text.js";

/**
 * @typedef {import("../lib/view.js").View} View
 * @typedef {import("../schema/settings.js").Settings} Settings
 * @typedef {import("../schema/text.js").Reference} Reference
 * @typedef {import("../schema/text.js").Version & {subject: string}} Version
 */

const EVERY_MS = 5000;

/**
 * Choices of [number, label], the newest first.
 * @type {(shown: Version, prefix: string) => string[][]}
 */
function versionOptions({ version, versions, all_versions: all = versions }, prefix) {
  return [...new Set([...all, version])].sort((a, b) => b - a)
    .map((n) => [String(n), `${prefix} ${n}${versions.includes(n) ? "" : " (deleted)"}`]);
}

/** @type {(shown: Version, base?: string) => HTMLElement} */
function versionChoices(shown, base) {
  const { subject } = shown, own = String(shown.version);
  const others = versionOptions(shown, "Compare with version").filter(([n]) => n !== own);
  const version = select({
    name: "version", "aria-label": "Version",
    onchange: () => { location.hash = address("schemas", subject, version.value); },
  }, versionOptions(shown, "Version"));
  const compared = select({
    name: "base", "aria-label": "Comparison",
    onchange: () => { location.hash = address(...["schemas", subject, own, compared.value].filter(Boolean)); },
  }, [["", "No comparison"], ...others]);
  version.value = own;
  compared.value = base ?? "";
  return h("div.actions", version, others.length > 0 && compared);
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

/** @type {(shown: Version, settings?: Settings) => HTMLElement} */
function summaryOf(shown, settings) {
  const values = {
    Type: TYPES.get(shown.type) ?? shown.type,
    "Schema id": String(shown.id),
    Versions: String(shown.versions.length),
    Topic: shown.topic ? link(shown.topic, "topics", shown.topic) : "–",
    ...(settings && settingFigures(settings)),
  };
  const summary = figures(...Object.keys(values));
  summary.update(values);
  summary.node.classList.add("of-schemas");
  return summary.node;
}

/** @type {(shown: Version, other?: Version) => HTMLElement} */
function schemaCard(shown, other) {
  if (!other) return card("Schema", schemaText(shown.schema), versionChoices(shown));
  const [older, newer] = [shown, other].sort((a, b) => a.version - b.version);
  return card(`Changes from version ${older.version} to ${newer.version}`, schemaDiff(older, newer),
    versionChoices(shown, String(other.version)));
}

/** @type {(view: View, shown: Version, settings: Settings, reload: () => void) => HTMLElement[]} */
function actionsOf(view, shown, settings, reload) {
  const { subject, version, versions } = shown;
  const lacking = h("p.remark");
  const showList = () => leaveDialogFor("schemas");
  function showLatest() {
    if (location.hash === address("schemas", subject)) reload();
    else leaveDialogFor("schemas", subject);
  }
  /** @type {(label: string, target: {version?: number, is_permanent: boolean}, then: () => void) => HTMLElement} */
  const deleter = (label, target, then) => view.permit(button(target.is_permanent ? `${label} permanently` : label,
    () => deleteSchema({ subject, ...target }, then), { kind: "quiet-danger" }), "schema/delete");
  view.explainPermissions = (/** @type {string} */ text) => fill(lacking, text);
  return [
    view.permit(button("New version", () => registerSchema(showLatest, shown), { iconName: "plus" }), "schema/register"),
    menu("More actions", [
      view.permit(button("Settings", () => editSettings(subject, settings, reload)), "schema/configure"),
      deleter("Delete version", { version, is_permanent: !versions.includes(version) },
        shown.all_versions?.length === 1 ? showList : showLatest),
      deleter("Delete subject", { is_permanent: versions.length === 0 }, showList),
      lacking,
    ]),
  ];
}

/**
 * @param {View} view
 * @param {{subject: string, version?: string, base?: string}} parameters
 */
function render(view, { subject, version, base }) {
  const parent = ["Schemas", "schemas"];
  const content = h("div.stack");
  let drawn = "";

  /** @param {Function} call */
  async function load(call) {
    /** @type {(n?: string) => Promise<Version>} */
    const read = async (n) => ({ subject, ...await call("schema/version", { subject, version: Number(n ?? -1) }) });
    const shown = await read(version);
    const other = base ? await read(base) : undefined;
    const settings = shown.is_builtin && await call("schema/settings", { subject });
    // Drawing again would close the menu, and clear the selection.
    const state = JSON.stringify([shown, other, settings]);
    if (state === drawn) return;
    drawn = state;
    view.heading(subject, {
      parent, beside: versionBadge(shown), actions: settings && actionsOf(view, shown, settings, () => refresh()),
    });
    fill(content, summaryOf(shown, settings),
      shown.references.length > 0 && card("References", referenceTable(shown.references)), schemaCard(shown, other));
  }

  view.heading(subject, { parent });
  view.append(content);
  const refresh = view.poll(load, EVERY_MS);
}

export default { path: "schemas/:subject/:version?/:base?", render };
