// The choice of how a topic's keys and values are decoded. The browser remembers it for each topic.
import { field, select } from "../lib/forms.js";

// By the names of controller/decode/format.h.
const LABELS = new Map([
  ["auto", "Detect"], ["text", "Text"], ["json", "JSON"], ["hex", "Hex"],
  ["int8", "Int8"], ["int16", "Int16"], ["int32", "Int32"], ["int64", "Int64"],
  ["uint8", "Uint8"], ["uint16", "Uint16"], ["uint32", "Uint32"], ["uint64", "Uint64"],
  ["float32", "Float32"], ["float64", "Float64"], ["uuid", "UUID"], ["msgpack", "MessagePack"],
  ["avro", "Avro"], ["protobuf", "Protobuf"], ["json-schema", "JSON Schema"],
  ["consumer-offsets", "Consumer offsets"], ["transaction-state", "Transaction state"],
]);

/** @param {string} format */
export const formatLabel = (format) => LABELS.get(format) ?? format;

/**
 * @param {string} topic
 * @param {() => void} onChange
 * @param {Record<string, string>} [given] formats that win over the remembered ones
 */
export function formatFields(topic, onChange, given = {}) {
  const [key, value] = ["key_format", "value_format"].map((name) => {
    const stored = `${name} ${topic}`;
    const choice = select({
      name,
      onchange() {
        if (choice.value === "auto") localStorage.removeItem(stored);
        else localStorage.setItem(stored, choice.value);
        onChange();
      },
    }, [...LABELS]);
    const remembered = given[name] ?? localStorage.getItem(stored) ?? "";
    if (LABELS.has(remembered)) choice.value = remembered;
    return choice;
  });
  return {
    nodes: [field("Key format", key), field("Value format", value)],
    parameters: () => ({ key_format: key.value, value_format: value.value }),
    chosen: () => Object.fromEntries([key, value].filter((c) => c.value !== "auto").map((c) => [c.name, c.value])),
  };
}
