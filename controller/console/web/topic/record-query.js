// The form that says which records of a topic to show.
import { h } from "../lib/dom.js";
import { field, optionalNumber, positionFields, select } from "../lib/forms.js";

/** @type {(name: string, placeholder: string) => HTMLInputElement} */
const textInput = (name, placeholder) => h("input", {
  name, placeholder, type: "search", maxlength: 1024, autocomplete: "off", autocapitalize: "none", spellcheck: "false",
});

/** @type {(name: string, label: string) => HTMLElement} */
const checkbox = (name, label) => h("label.check", h("input", { name, type: "checkbox" }), label);

/** @type {(label: string, control: HTMLElement) => HTMLElement} */
function wideField(label, control) {
  const element = field(label, control);
  element.classList.add("wide");
  return element;
}

// The end of the range, which is exclusive.
function untilFields() {
  const { nodes, value } = positionFields(["end", "offset", "time"], "Until");
  const labels = ["Until", "Before offset", "Before (local time)"];
  nodes.forEach((node, i) => {
    node.firstChild.textContent = labels[i];
    node.querySelector("[name]").name = ["until", "until_offset", "until_time"][i];
  });
  return { nodes, value };
}

/**
 * `onChange` is called when the user submits the form, or changes anything but a text.
 * @param {HTMLElement[]} buttons
 * @param {() => void} onChange
 */
export function queryForm(buttons, onChange) {
  const position = positionFields(["newest", "beginning", "offset", "time"]);
  const until = untilFields();
  const inUse = h("span.badge.info", { hidden: true });
  const more = h("details", h("summary", "More options", inUse),
    h("div.query-fields",
      wideField("Key is", textInput("key", "Text, integer or UUID")),
      wideField("Header", textInput("header", "name or name=value")),
      wideField("Field of the value", textInput("field", "One test, such as total>100")),
      until.nodes,
      field("Count", select({ name: "count" }, [50, 100, 250, 500].map((n) => [n, n])))),
    h("div.query-checks",
      checkbox("pattern", "Search text and key are patterns (RE2)"),
      checkbox("ignore_case", "Ignore case"),
      checkbox("aborted", "Show aborted records")));
  const form = h("form.query", {
    role: "search",
    /** @param {Event} event */
    onsubmit(event) {
      event.preventDefault();
      onChange();
    },
    /** @param {any} event */
    onchange: ({ target }) => target.type !== "search" && isComplete() && onChange(),
  }, h("div.query-fields.first",
    wideField("Search", textInput("text", "Search keys, values and headers")),
    position.nodes,
    field("Partition", h("input", { name: "partition", type: "number", min: 0, placeholder: "All" })),
    h("div.actions", buttons)), more);
  // The browser cannot point to an invalid field in a closed section.
  more.addEventListener("invalid", () => (more.open = true), true);

  function isComplete() {
    return [...form.elements].every((control) => !control.willValidate || control.validity.valid);
  }

  const allValues = () => /** @type {Record<string, string>} */ (Object.fromEntries(new FormData(form)));
  const defaults = allValues();

  function showInUse() {
    const values = allValues();
    const used = ["key", "header", "field", "pattern", "ignore_case", "aborted", "until"]
      .filter((name) => values[name] !== defaults[name]).length;
    Object.assign(inUse, { hidden: used === 0, textContent: `${used} in use` });
    form.classList.toggle("narrowed", values.partition !== "" || values.position !== defaults.position);
  }

  /** @param {Record<string, string>} values */
  function setValues(values) {
    for (const control of form.querySelectorAll("[name]")) {
      if (control.type === "checkbox") control.checked = values[control.name] === "on";
      else control.value = values[control.name] ?? defaults[control.name] ?? "";
      control.dispatchEvent(new Event("change")); // it shows the fields of a position, and does not bubble
    }
  }

  return {
    node: form,
    isComplete,
    changedValues: () =>
      Object.fromEntries(Object.entries(allValues()).filter(([name, value]) => value && value !== defaults[name])),
    /**
     * Returns false, and leaves the defaults, if a field does not accept its value.
     * @param {Record<string, string>} values
     */
    restore(values) {
      setValues(values);
      const isValid = isComplete() && [...form.querySelectorAll("[name]")].every((control) =>
        control.value !== "" || !(values[control.name] || defaults[control.name]));
      if (!isValid) setValues({});
      showInUse();
      more.open = !inUse.hidden;
      return isValid;
    },
    /** @param {{isLive: boolean}} options a live tail has no position and no end */
    parameters({ isLive }) {
      const values = allValues();
      const from = isLive ? "newest" : position.value();
      showInUse();
      const conditions = {
        [values.pattern ? "grep-key-regex" : "grep-key"]: values.key,
        [values.pattern ? "grep-any-regex" : "grep-any"]: values.text,
        "grep-header": values.header,
        "grep-field": values.field,
      };
      return {
        filter: Object.fromEntries(Object.entries(conditions).filter(([, text]) => text)),
        ignore_case: Boolean(values.ignore_case),
        aborted: Boolean(values.aborted),
        partition: optionalNumber(values.partition),
        count: Number(values.count),
        newest: from === "newest",
        from: from === "newest" ? undefined : from,
        until: isLive ? undefined : until.value(),
      };
    },
  };
}
