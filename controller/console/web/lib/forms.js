// Form fields and dialogs.
import { fill, h } from "./dom.js";
import { button, notice } from "./widgets.js";

export function field(label, control, hint) {
  return h("label.field", h("span", label), control, hint && h("small", hint));
}

// `choices` is a list of [value, label].
export function select(attributes, choices) {
  return h("select", attributes, choices.map(([value, label]) => h("option", { value }, label)));
}

// The number in a field, or undefined if it is empty.
export function optionalNumber(text) {
  return text ? Number(text) : undefined;
}

export function nonEmptyLines(text) {
  return text.split("\n").map((line) => line.trim()).filter(Boolean);
}

// Opens a modal form. It closes when `submit(values)` succeeds, and shows its failure otherwise.
export function openDialog({ title, content, action, kind = "primary", submit }) {
  const problem = h("div");
  const confirm = h(`button.${kind}`, { type: "submit" }, action);
  const form = h("form", {
    async onsubmit(event) {
      event.preventDefault();
      confirm.disabled = true;
      try {
        await submit(Object.fromEntries(new FormData(form)));
        dialog.close();
      } catch (error) {
        fill(problem, notice(error.message, "bad"));
        confirm.disabled = false;
      }
    },
  }, h("h2", title), content, problem, h("footer", button("Cancel", () => dialog.close()), confirm));
  const dialog = h("dialog", { "aria-label": title, onclose: () => dialog.remove() }, form);
  document.body.append(dialog);
  dialog.showModal();
  return form;
}

// Asks the user to type the name of what is deleted.
export function confirmDeletion({ noun, name, consequence, submit }) {
  openDialog({
    title: `Delete ${noun}`,
    action: "Delete",
    kind: "danger",
    content: [
      h("p", consequence),
      field(["Type ", h("code", name), " to confirm"],
        h("input", { name: "confirmation", autocomplete: "off", required: true })),
    ],
    submit({ confirmation }) {
      // A text field cannot hold the line breaks that a group's name may have.
      if (confirmation !== name.replace(/[\r\n]/g, "")) throw new Error("The name does not match.");
      return submit();
    },
  });
}

// The fields that choose a position in a topic. `kinds` names the choices, in order.
export function positionFields(kinds) {
  const all = {
    newest: "Newest", beginning: "Beginning", end: "End", offset: "Offset", time: "Time",
  };
  const offset = h("input", { name: "offset", type: "number", min: 0, required: true });
  const time = h("input", { name: "time", type: "datetime-local", step: 1, required: true });
  const extras = { offset: field("Offset", offset), time: field("Time (local)", time) };
  const kind = select({ name: "position", onchange: show }, kinds.map((k) => [k, all[k]]));
  function show() {
    for (const [name, element] of Object.entries(extras)) {
      element.hidden = element.querySelector("input").disabled = name !== kind.value;
    }
  }
  show();
  return {
    nodes: [field("Position", kind), extras.offset, extras.time],
    // As the CLI's --from and --to take it, or "newest".
    value() {
      if (kind.value === "time") return new Date(time.value).toISOString();
      return kind.value === "offset" ? offset.value : kind.value;
    },
  };
}
