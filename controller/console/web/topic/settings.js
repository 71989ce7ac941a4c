// The tab with a topic's settings.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { durationText, field, openDialog, settingWithUnit } from "../lib/forms.js";
import { settingsTable } from "../lib/settings.js";
import { actionsColumn } from "../lib/table.js";
import { button, card } from "../lib/widgets.js";

const EVERY_MS = 15000;
// The brokers list these only where they are set.
const UNLISTED = ["flotilla.key.schema.validation", "flotilla.value.schema.validation",
  "flotilla.key.subject.name.strategy", "flotilla.value.subject.name.strategy"];

function withUnlisted(rows) {
  const missing = UNLISTED.filter((name) => !rows.some((row) => row.name === name));
  return [...rows, ...missing.map((name) => ({ name, value: "false", source: "default" }))];
}

export function settingsTab(view, topic) {
  // The parts of a dialog that sends `optionsOf(values)`. The table's value may be outdated, so the preview reads it.
  const configuring = (name, optionsOf, done) => ({
    about: { topic },
    async preview(values, { dryRun }) {
      await dryRun("topic/configure", { args: [topic], options: optionsOf(values) });
      const own = (await call("topic/settings", { args: [topic] })).find((row) => row.name === name && isOwn(row));
      return own ? h("p", "This replaces the topic's own value, which is ", h("code", own.value), ".") : h("p", "The topic has no value of its own.");
    },
    submit: (values, change) => change("topic/configure", { args: [topic], options: optionsOf(values) }).then(() => done),
  });

  function edit({ name, value: plain }) {
    const value = name.endsWith(".ms") && /^[1-9]\d*$/.test(plain) ? durationText(plain) : plain;
    openDialog({
      title: name,
      action: "Save",
      content: field("Value", h("input", { name: "value", value, autocomplete: "off" }),
        /\.(ms|bytes)$/.test(name) && "Units are accepted, as in 7d or 64MiB."),
      ...configuring(name, (values) => ({ set: settingWithUnit("Value", `${name}=${values.value.trim()}`) }), `Changed ${name}.`),
    });
  }

  function restore({ name }) {
    openDialog({
      title: name,
      action: "Use the default",
      content: null,
      ...configuring(name, () => ({ unset: name }), `Restored the default of ${name}.`),
    });
  }

  const isOwn = (row) => row.source === "topic";
  const control = (label, onclick) => view.permit(button(label, onclick, { kind: "quiet" }), "topic/configure");
  const list = settingsTable(isOwn, [
    actionsColumn((row) => [isOwn(row) && control("Use default", () => restore(row)), control("Edit", () => edit(row))]),
  ]);
  view.poll(async (load) => {
    list.update(withUnlisted(await load("topic/settings", { args: [topic] })));
  }, EVERY_MS);
  return { node: card(null, list.node) };
}
