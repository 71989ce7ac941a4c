// The tab with a topic's settings.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { bytes, duration, sentence } from "../lib/format.js";
import { field, openDialog } from "../lib/forms.js";
import { table, textColumn } from "../lib/table.js";
import { badge, button, card, toast } from "../lib/widgets.js";

// The value with a unit, where that is easier to read than the number.
function inUnits({ name, value }) {
  const format = name.endsWith(".ms") ? duration : name.endsWith(".bytes") ? bytes : null;
  if (!format || !/^-?\d+$/.test(value)) return null;
  if (value === "-1" || Number(value) >= 2 ** 63) return "unlimited";
  return Number(value) >= 1000 ? format(Number(value)) : null;
}

export function settingsTab(view, topic) {
  async function load(get) {
    const settings = await get("topic/settings", { args: [topic] });
    list.update(settings.sort((a, b) => (b.source === "topic") - (a.source === "topic")));
  }

  async function change(options, done) {
    await call("topic/configure", { args: [topic], options });
    toast(done);
    view.load(load);
  }

  function edit({ name, value }) {
    openDialog({
      title: name,
      action: "Save",
      content: field("Value", h("input", { name: "value", value, autocomplete: "off" }),
        /\.(ms|bytes)$/.test(name) && "Units are accepted, as in 7d or 64MiB."),
      submit: (values) => change({ set: `${name}=${values.value.trim()}` }, `Changed ${name}.`),
    });
  }

  function restore({ name, value }) {
    openDialog({
      title: name,
      action: "Use the default",
      content: h("p", "This removes the topic's own value, which is ", h("code", value), "."),
      submit: () => change({ unset: name }, `Restored the default of ${name}.`),
    });
  }

  const list = table({
    search: { label: "Filter settings", text: (row) => row.name },
    pageSize: 100,
    columns: [
      textColumn("Setting", "name"),
      { title: "Value", cell: (row) => [h("code", row.value), h("span.remark", inUnits(row))] },
      {
        ...textColumn("Source", "source"),
        cell: (row) => badge(sentence(row.source), row.source === "topic" ? "info" : "plain"),
      },
      {
        title: "",
        isNumber: true,
        cell: (row) => [
          row.source === "topic" && button("Use default", () => restore(row), { kind: "quiet" }),
          button("Edit", () => edit(row), { kind: "quiet" }),
        ],
      },
    ],
  });
  view.load(load);
  return { node: card(null, list.node) };
}
