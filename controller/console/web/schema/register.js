// The dialog that registers a schema. Its preview explains an incompatibility before anything changes.
import { call } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { field, nonEmptyLines, Objection, openDialog, select } from "../lib/forms.js";
import { notice } from "../lib/widgets.js";
import { schemaDiff } from "./diff.js";
import { LEVELS, MODES } from "./settings.js";
import { readableText, TYPES } from "./text.js";

/**
 * @typedef {import("./text.js").Version} Version
 * @typedef {{subject: string, type: string, schema: string, references: string}} Values
 */

const TYPES_BY_ENDING = new Map([["avsc", "AVRO"], ["proto", "PROTOBUF"], ["json", "JSON"]]);

/** @param {string} line */
function parseReference(line) {
  const parts = /^(.+?)\s*=\s*(.+):(\d+)$/.exec(line);
  if (!parts) throw new Error(`The reference "${line}" must have the form NAME=SUBJECT:VERSION.`);
  return { name: parts[1], subject: parts[2], version: Number(parts[3]) };
}

/** @param {Values} values */
function submissionOf({ subject, type, schema, references }) {
  return { subject: subject.trim(), type, schema, references: nonEmptyLines(references).map(parseReference) };
}

/** @param {string} problem as in "RULE at Order.note: the explanation" */
function problemItem(problem) {
  const parts = /^([A-Z_]+) at (.+?): (.*)$/s.exec(problem);
  return h("li", parts ? [h("code", parts[2]), h("span", parts[3]), h("small", parts[1])] : problem);
}

/** @type {(subject: string) => Promise<?Version>} */
async function latestOf(subject) {
  const latest = await call("schema/version", { subject }).catch((error) => {
    if (error.status !== 404) throw error;
  });
  return latest?.versions.length > 0 ? latest : null;
}

/** @param {Values} values */
async function preview(values) {
  const submission = submissionOf(values), { subject } = submission;
  const verdict = await call("schema/check", submission);
  if (verdict.version) throw new Objection(`This schema is version ${verdict.version} already.`, "info");
  const [settings, latest] = await Promise.all([call("schema/settings", { subject }), latestOf(subject)]);
  const mode = settings.mode.effective, level = settings.compatibility.effective;
  if (mode !== "READWRITE") throw new Error(`The mode is ${MODES[mode][0]}. ${MODES[mode][1]}`);
  const changes = latest && h("div.card", h("header", h("h3", `Changes since version ${latest.version}`)),
    schemaDiff(latest, submission));
  const rule = `The compatibility level is ${LEVELS[level][0]}. ${LEVELS[level][1]}`;
  if (!verdict.is_compatible) {
    throw new Objection(`The schema is incompatible. ${rule}`, "bad", [h("ul.problems", verdict.problems.map(problemItem)), changes]);
  }
  if (!latest) return notice("The schema is valid, and will be the subject's only version.", "good");
  return [level === "NONE" ? notice(rule, "warn") : notice(`The schema is compatible (${LEVELS[level][0]}).`, "good"), changes];
}

/**
 * Windows PowerShell saves UTF-16. Bytes of any other encoding are an error, and are not replaced.
 * @type {(file: File) => Promise<string>}
 */
async function textOf(file) {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = bytes[0] === 0xff ? "utf-16le" : bytes[0] === 0xfe ? "utf-16be" : "utf-8";
  return new TextDecoder(encoding, { fatal: true }).decode(bytes);
}

/** @type {(schema: HTMLTextAreaElement, type: HTMLSelectElement, problem: HTMLElement) => HTMLElement} */
function fileButton(schema, type, problem) {
  const input = h("input", {
    type: "file", accept: ".avsc,.proto,.json", hidden: true, async onchange() {
      const [file] = input.files;
      if (!file) return;
      const text = await textOf(file).catch(() => null);
      input.value = ""; // so that the same file can be chosen again after an edit
      fill(problem, text === null && notice(`${file.name} cannot be read as text. Save it as UTF-8.`, "bad"));
      problem.hidden = text !== null;
      if (text === null) return;
      schema.value = text;
      type.value = TYPES_BY_ENDING.get(file.name.toLowerCase().split(".").at(-1)) ?? type.value;
      schema.dispatchEvent(new Event("input", { bubbles: true }));
    },
  });
  return h("span.file-choice", h("button.quiet", { type: "button", onclick: () => input.click() }, "Open a file"), input);
}

/**
 * @param {(subject: string) => void} onRegistered
 * @param {Version & {subject: string}} [model] the version that a new one starts from
 */
export function registerSchema(onRegistered, model) {
  const type = select({ name: "type" }, [...TYPES]);
  const schema = h("textarea", { name: "schema", rows: 10, required: true, spellcheck: "false", autofocus: Boolean(model) },
    model && readableText(model.schema));
  const references = model?.references.map((r) => `${r.name}=${r.subject}:${r.version}`).join("\n");
  const fileProblem = h("div", { hidden: true });
  type.value = model?.type ?? "AVRO";
  openDialog({
    title: model ? "New version" : "Register schema",
    action: "Register",
    isWide: true,
    content: [
      h("div.fields",
        field("Subject", h("input", {
          name: "subject", required: true, autocomplete: "off", autocapitalize: "none", placeholder: "orders-value",
          value: model?.subject, readonly: Boolean(model),
        }), !model && "Serializers use TOPIC-value and TOPIC-key."),
        field("Type", type)),
      h("div.typed", field("Schema", schema), fileButton(schema, type, fileProblem)),
      fileProblem,
      h("details", { open: Boolean(references) }, h("summary", "References"),
        field("One NAME=SUBJECT:VERSION on each line", h("textarea", {
          name: "references", rows: 2, spellcheck: "false", placeholder: "customer.proto=customers-value:1",
        }, references))),
    ],
    about: ({ subject }) => ({ subject: subject.trim() }),
    preview,
    async submit(values, change) {
      const submission = submissionOf(values);
      const { response } = await change("schema/register", submission);
      onRegistered(submission.subject);
      return `Registered the schema with id ${response.id}.`;
    },
  });
}
