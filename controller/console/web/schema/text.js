// The text of a schema, as it is shown, compared and edited.
import { h } from "../lib/dom.js";
import { isJsonDocument, prettyJson } from "../lib/json.js";

/**
 * @typedef {{name: string, subject: string, version: number, is_visible?: boolean}} Reference
 * Only the built-in registry gives `all_versions`, which include the deleted ones.
 * @typedef {{topic: string | null, versions: number[], all_versions?: number[], version: number, id: number,
 *   type: string, schema: string, references: Reference[], is_builtin?: boolean}} Version
 */

export const TYPES = new Map([["AVRO", "Avro"], ["PROTOBUF", "Protobuf"], ["JSON", "JSON Schema"]]);
// Colouring takes an element for each token, which would make the page slow for a huge schema.
const COLOURED_CHARACTERS_MAX = 100000;

/** @type {(text: string) => string} */
export const readableText = (text) => (isJsonDocument(text) ? prettyJson(text).textContent : text);

/** @param {string} text */
export function schemaText(text) {
  const isColoured = text.length <= COLOURED_CHARACTERS_MAX && isJsonDocument(text);
  const element = isColoured ? prettyJson(text) : h("pre.payload", text);
  element.classList.add("schema");
  element.tabIndex = 0;
  return element;
}
