// The compatibility level and the mode, of one subject or of the whole registry.
import { h } from "../lib/dom.js";
import { field, openDialog, select } from "../lib/forms.js";

/**
 * @typedef {{own: ?string, effective: string}} Setting
 * @typedef {{compatibility: Setting, mode: Setting}} Settings
 * @typedef {Record<string, [label: string, meaning: string]>} Choices
 */

/** @type {Choices} */
export const LEVELS = {
  BACKWARD: ["Backward", "Consumers with a new schema must be able to read records of the latest version."],
  BACKWARD_TRANSITIVE: ["Backward transitive", "Consumers with a new schema must be able to read records of every version."],
  FORWARD: ["Forward", "Consumers with the latest version must be able to read records of a new schema."],
  FORWARD_TRANSITIVE: ["Forward transitive", "Consumers with any version must be able to read records of a new schema."],
  FULL: ["Full", "A new schema and the latest version must be able to read each other's records."],
  FULL_TRANSITIVE: ["Full transitive", "A new schema and every version must be able to read each other's records."],
  NONE: ["None", "Any valid schema is accepted, even one that breaks consumers."],
};

/** @type {Choices} */
export const MODES = {
  READWRITE: ["Read and write", "Schemas can be registered and deleted."],
  READONLY: ["Read-only", "Versions and the compatibility level cannot change."],
  READONLY_OVERRIDE: ["Read-only override", "As the registry's mode, it also overrides the mode of each subject."],
  IMPORT: ["Import", "Only schemas that bring their own id are accepted, without a compatibility check."],
};

/**
 * For `figures`.
 * @param {Settings} settings
 */
export function settingFigures({ compatibility, mode }) {
  /** @type {(choices: Choices, setting: Setting) => unknown[]} */
  const shown = (choices, { own, effective }) => [choices[effective][0], own !== effective && "from the registry"];
  return { Compatibility: shown(LEVELS, compatibility), Mode: shown(MODES, mode) };
}

/** @type {(name: string, label: string, choices: Choices, setting: Setting, canInherit: boolean) => HTMLElement} */
function settingField(name, label, choices, setting, canInherit) {
  const meaning = h("span");
  const explain = () => { meaning.textContent = choices[choice.value]?.[1] ?? "The registry's setting applies."; };
  const choice = select({ name, onchange: explain }, [
    ...(canInherit ? [["", "As the registry"]] : []),
    ...Object.entries(choices).map(([value, [text]]) => [value, text]),
  ]);
  choice.value = setting.own ?? "";
  explain();
  return field(label, choice, meaning);
}

/** @type {(subject: string | undefined, settings: Settings, onChanged: () => void) => void} */
export function editSettings(subject, settings, onChanged) {
  openDialog({
    title: subject ? `Settings of ${subject}` : "Settings of the registry",
    action: "Save",
    content: [
      !subject && h("p", "They apply to every subject that has no settings of its own."),
      settingField("compatibility", "Compatibility", LEVELS, settings.compatibility, Boolean(subject)),
      settingField("mode", "Mode", MODES, settings.mode, Boolean(subject)),
    ],
    about: {},
    async submit(values, change) {
      // The level cannot change while the mode is read-only.
      /** @type {(keyof Settings)[]} */
      const order = settings.mode.effective.startsWith("READONLY") ? ["mode", "compatibility"] : ["compatibility", "mode"];
      for (const setting of order.filter((name) => values[name] !== (settings[name].own ?? ""))) {
        await change("schema/configure", { subject, setting, value: values[setting] });
        settings[setting].own = values[setting] || null;
        onChanged();
      }
      return "Saved the settings.";
    },
  });
}
