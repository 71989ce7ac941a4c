// The dialog that produces a record, either a new one or an edited copy. The controller encodes
// what is typed (controller/console/view_produce.c).
import { call } from "../lib/api.js";
import { h, icon } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { field, openDialog, optionalNumber, select } from "../lib/forms.js";
import { prettyJson } from "../lib/json.js";
import { button, notice, toast } from "../lib/widgets.js";

/**
 * @typedef {Record<string, any>} Holder a record or a header, as `flotilla consume -o json` prints it
 * @typedef {{format: string, text: string, schema?: string, type?: string}} Shown
 */

const NULL = "null";
// A topic that deduplicates rejects this header from the console, and a copy is a new record.
const DEDUP_ID = "flotilla-dedup-id";
const SCHEMA = "registry";
const SCHEMA_FORMATS = ["avro", "protobuf", "json-schema"];
// A request has 64 KiB, and what the user leaves alone is sent in base64.
const COPIED_BYTES_MAX = 47 * 1024;
const TOO_LARGE = "The console can send only about 47 KiB, and this record is larger. Shorten it, or use " +
  "flotilla consume and flotilla produce.";
const TEXT_AS_HEX = "Text with carriage returns or other control characters is edited as hex, because a text field " +
  "would change them. Choosing another format does not convert the digits.";
/** @type {Record<string, string>} */
const FORMATS = {
  text: "Text", json: "JSON", hex: "Hex", int8: "Int8", int16: "Int16", int32: "Int32", int64: "Int64",
  uint8: "Uint8", uint16: "Uint16", uint32: "Uint32", uint64: "Uint64", float32: "Float32", float64: "Float64",
  uuid: "UUID", msgpack: "MessagePack (from JSON)",
};

/**
 * @param {Holder} holder
 * @param {string} name
 * @returns {?string} the field's bytes, one in each character
 */
function bytesOf(holder, name) {
  const base64 = holder[`${name}_base64`];
  if (base64 !== undefined) return atob(base64);
  if (holder[name] == null) return null;
  return Array.from(new TextEncoder().encode(holder[name]), (byte) => String.fromCharCode(byte)).join("");
}

/**
 * How a field of the original is offered for editing. A text field would drop or change control
 * characters, so such bytes are edited as hex.
 * @param {Holder} holder
 * @param {string} name
 * @param {boolean} hasLines
 * @param {?Shown} [shown]
 * @returns {Shown}
 */
function editable(holder, name, hasLines, shown) {
  const bytes = bytesOf(holder, name);
  if (bytes === null) return { format: NULL, text: "" };
  if (shown && SCHEMA_FORMATS.includes(shown.format)) {
    const text = hasLines ? prettyJson(shown.text).textContent : shown.text;
    // The JSON of an Avro union names its own branch.
    return { format: SCHEMA, text, schema: shown.schema, type: shown.format === "protobuf" ? shown.type : undefined };
  }
  const isTextual = !shown || shown.format === "text" || shown.format === "json";
  if (shown && !isTextual && Object.hasOwn(FORMATS, shown.format)) return shown;
  const text = holder[name];
  if (isTextual && text !== undefined && !/\p{Cc}/u.test(text.replace(hasLines ? /[\t\n]/g : /\t/g, ""))) {
    return { format: shown?.format ?? "text", text };
  }
  return { format: "hex", text: Array.from(bytes, (c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join(" ") };
}

/**
 * The fields that choose a schema of the registry.
 * @param {{name: string, label: string, subject?: string}} part
 * @param {Shown} initial
 */
function schemaFields({ name, label, subject }, initial) {
  /** @type {(suffix: "schema" | "type", placeholder: string) => HTMLInputElement} */
  const input = (suffix, placeholder) => h("input", {
    name: `${name}_${suffix}`, value: initial[suffix], placeholder, autocomplete: "off", autocapitalize: "none",
  });
  const inputs = [input("schema", `${subject}:latest`), input("type", "The first")];
  return {
    node: h("div.fields", field(`${label} schema`, inputs[0], "An id, a subject or SUBJECT:VERSION"),
      field(`${label} message`, inputs[1], "Only for Protobuf")),
    isUntouched: () => inputs.every((one) => one.value === one.defaultValue),
    parameters: () => Object.fromEntries(inputs.map((one) => [one.name, one.value.trim()])),
  };
}

/**
 * A text control and the choice of its format. With a `subject`, the format can be a schema.
 * @param {{name: string, label: string, nullLabel: string, control: HTMLInputElement, original?: Holder,
 *   shown?: ?Shown, isNullIfEmpty?: boolean, subject?: string}} options
 */
function editor({ name, label, nullLabel, control, original, shown, isNullIfEmpty, subject }) {
  const hasLines = control.tagName === "TEXTAREA";
  const initial = original ? editable(original, name, hasLines, shown) : { format: "text", text: "" };
  const format = select({ name: `${control.name}_format`, "aria-label": `${label} format`, onchange: adapt },
    [...(subject ? [[SCHEMA, "Schema (from JSON)"]] : []), ...Object.entries(FORMATS), [NULL, nullLabel]]);
  const schema = schemaFields({ name, label, subject }, initial);
  function adapt() {
    control.disabled = format.value === NULL;
    schema.node.hidden = format.value !== SCHEMA;
  }
  format.value = initial.format;
  control.value = initial.text;
  const untouched = control.value;
  adapt();
  return {
    control,
    format,
    schemaNode: schema.node,
    // Chooses the topic's schema if it has one, unless the user has begun meanwhile.
    async suggestSchema() {
      const latest = await call("schema/version", { subject }).catch(() => null);
      if (!latest?.versions.length || control.value !== "" || format.value !== initial.format) return;
      format.value = SCHEMA;
      adapt();
    },
    isTextAsHex: initial.format === "hex" && (shown?.format === "text" || shown?.format === "json"),
    // The parameters of record/produce. What the user left alone keeps its exact bytes.
    parameters() {
      if (format.value === NULL) return {};
      if (original && format.value === initial.format && control.value === untouched && schema.isUntouched()) {
        return { [`${name}_base64`]: btoa(bytesOf(original, name) ?? "") };
      }
      if (isNullIfEmpty && control.value === "") return {};
      const typed = { [name]: control.value, [`${name}_format`]: format.value };
      if (format.value !== SCHEMA) return typed;
      // With the original bytes, the fields that the user left alone keep their branches of Avro's unions.
      const fits = original && original.size_bytes + new Blob([JSON.stringify(typed)]).size <= COPIED_BYTES_MAX;
      return { ...typed, ...schema.parameters(), ...fits && { [`${name}_original_base64`]: btoa(bytesOf(original, name) ?? "") } };
    },
  };
}

/** @param {Holder[]} originals */
function headersEditor(originals) {
  /** @type {Map<Element, () => Holder>} */
  const headers = new Map();
  const rows = h("div.header-rows");
  const adder = button("Add header", () => add().focus(), { kind: "quiet", iconName: "plus" });

  /** @param {Holder} [original] */
  function add(original) {
    const input = (/** @type {string} */ name, /** @type {string} */ label) => h("input", {
      name: `header_${name}`, "aria-label": `Header ${label.toLowerCase()}`, placeholder: label, autocomplete: "off",
    });
    const name = Object.assign(input("name", "Name"), { value: original?.key ?? "" });
    const untouched = name.value;
    const value = editor({ name: "value", label: "Header", nullLabel: "Null", control: input("value", "Value"), original });
    const remover = h("button.icon-button", {
      type: "button", "aria-label": "Remove the header", onclick() {
        headers.delete(row);
        row.remove();
        adder.focus();
      },
    }, icon("cross"));
    const row = h("div.header-row", name, value.control, value.format, remover);
    headers.set(row, () => {
      if (original && name.value === untouched) {
        return { key_base64: btoa(bytesOf(original, "key") ?? ""), ...value.parameters() };
      }
      if (name.value === "") throw new Error("A header has no name. Name it or remove it.");
      return { key: name.value, ...value.parameters() };
    });
    rows.append(row);
    return name;
  }

  for (const original of originals) add(original);
  return {
    node: h("fieldset", h("legend", "Headers"), rows, adder),
    parameters: () => [...headers.values()].map((read) => read()),
  };
}

/**
 * @param {string} topic
 * @param {() => void} [onProduced]
 * @param {Holder} [original] the whole record that is copied
 * @param {{key?: ?Shown, value?: ?Shown}} [shown] how the page shows its key and value
 */
export function produceRecord(topic, onProduced, original, shown = {}) {
  if (original?.is_shortened) {
    toast("This record is too large to edit here. Use flotilla consume and flotilla produce.", "bad");
    return;
  }
  const key = editor({
    name: "key", label: "Key", nullLabel: "No key", original, shown: shown.key, isNullIfEmpty: true, subject: `${topic}-key`,
    control: h("input", { name: "key", placeholder: "None", autocomplete: "off", spellcheck: "false" }),
  });
  const value = editor({
    name: "value", label: "Value", nullLabel: "Tombstone (no value)", original, shown: shown.value, subject: `${topic}-value`,
    control: h("textarea", { name: "value", rows: 8, spellcheck: "false" }),
  });
  const headers = headersEditor((original?.headers ?? []).filter((/** @type {Holder} */ one) => one.key !== DEDUP_ID));
  const isInternal = [shown.key, shown.value]
    .some((one) => one && !Object.hasOwn(FORMATS, one.format) && !SCHEMA_FORMATS.includes(one.format));
  if (!original) for (const part of [key, value]) part.suggestSchema();
  const partition = h("input", {
    name: "partition", type: "number", min: 0, placeholder: "By key, or any", value: original?.partition,
  });
  // Another key usually belongs in another partition.
  const forgetPartition = () => partition.value === String(original?.partition) && (partition.value = "");
  for (const control of [key.control, key.format, key.schemaNode]) {
    control.addEventListener("input", forgetPartition, { once: true });
  }
  openDialog({
    title: original ? `Produce a copy of offset ${number(original.offset)}` : "Produce record",
    action: "Produce",
    isWide: true,
    content: [
      original?.size_bytes > COPIED_BYTES_MAX && notice(TOO_LARGE, "warn"),
      isInternal && notice("The console cannot encode this record's format, so it is edited as bytes.", "plain"),
      (key.isTextAsHex || value.isTextAsHex) && notice(TEXT_AS_HEX, "plain"),
      h("div.typed", field("Key", key.control), key.format),
      key.schemaNode,
      h("div.typed", field("Value", value.control), value.format),
      value.schemaNode,
      headers.node,
      h("div.fields", field("Partition", partition,
        original && "The original stays in the topic. Editing the key clears this field, so that the new key decides.")),
    ],
    about: { topic },
    fitsAnyState: true,
    async submit(_, change) {
      const written = await change("record/produce", {
        topic,
        partition: optionalNumber(partition.value),
        ...key.parameters(),
        ...value.parameters(),
        headers: headers.parameters(),
      });
      onProduced?.();
      return `Produced to partition ${written.partition} at offset ${number(written.offset)}.`;
    },
  });
}
