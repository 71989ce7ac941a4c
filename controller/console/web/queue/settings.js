// Shows and changes a queue's settings.
import { isGoneOrDenied } from "../lib/detailed-table.js";
import { h, patch } from "../lib/dom.js";
import { duration, number } from "../lib/format.js";
import { durationText, field, openDialog } from "../lib/forms.js";
import { LAG_LIMIT } from "../lib/remedies.js";
import { button, card } from "../lib/widgets.js";
import { parametersOf } from "./figures.js";

/**
 * @typedef {import("./figures.js").Queue} Queue
 * @typedef {{queue: string, type: Queue["type"], dead_letter_queue: ?string, max_attempts: ?number,
 *   visibility_timeout_ms?: number, delay_ms?: number, retention_ms?: ?number,
 *   deduplicate_by?: string, deduplication_scope?: string, settings: Record<string, string>}} Settings
 */

const SETTINGS_EVERY_MS = 10000;
/** @type {Record<string, string>} what an empty field stands for */
const DEFAULTS = {
  "max-attempts": "5", "visibility-timeout": "30s", "delay": "0s", "retention": "never", "deduplicate-by": "id", "deduplication-scope": "queue",
};

/** @param {Settings} s @returns {[string, string, string, string][]} the option, the label, the value and a hint */
function fieldsOf(s) {
  /** @type {[string, string, string, string][]} */
  const common = [
    ["dead-letters", "Dead-letter queue", s.dead_letter_queue ?? "", "It is created if it is missing. Empty: none"],
    ["max-attempts", "Attempts", String(s.max_attempts ?? ""), "Before a message moves there"],
  ];
  if (s.type === "share") return common;
  if (s.deduplicate_by && s.deduplication_scope) {
    common.push(["deduplicate-by", "Deduplicate by", s.deduplicate_by, "id, or content to compare the bodies of messages without an id"],
      ["deduplication-scope", "Deduplication scope", s.deduplication_scope, "queue, or group to compare only within a message group"]);
  }
  return [
    ...common,
    ["visibility-timeout", "Visibility timeout", durationText(s.visibility_timeout_ms ?? 0), "How long a received message stays hidden"],
    ["delay", "Delay", durationText(s.delay_ms ?? 0), "Of each new message, up to 15m"],
    ["retention", "Retention", s.retention_ms ? durationText(s.retention_ms) : "", "Older messages expire. Empty: never"],
  ];
}

// Only what the user has changed is sent, so that no other change is undone.
/** @type {(s: Settings, values: Record<string, string>) => Record<string, string | boolean>} */
function optionsOf(s, values) {
  /** @type {Record<string, string | boolean>} */
  const options = {};
  for (const [option, , before] of fieldsOf(s)) {
    const value = values[option].trim();
    if (value === before) continue;
    if (value) options[option] = value;
    else if (option === "dead-letters") options["no-dead-letters"] = true;
    else if (option !== "max-attempts" || values["dead-letters"].trim() || !s.dead_letter_queue) options[option] = DEFAULTS[option];
  }
  return options;
}

/** @type {(s: Settings, onChanged: () => void) => void} */
function edit(s, onChanged) {
  openDialog({
    title: `Settings of ${s.queue}`,
    action: "Save",
    content: fieldsOf(s).map(([name, label, value, hint]) =>
      field(label, h("input", { name, value, placeholder: DEFAULTS[name], autocomplete: "off", autocapitalize: "none" }), hint)),
    about: { topic: s.type === "sqs" && s.queue },
    async preview(values, { dryRun }) {
      const { retention } = optionsOf(s, values);
      if (retention) await dryRun("queue/configure", parametersOf(s, { retention }));
      return h("span");
    },
    async submit(values, change) {
      const options = optionsOf(s, values);
      if (Object.keys(options).length === 0) return "No setting was changed.";
      await change("queue/configure", parametersOf(s, options));
      onChanged();
      return "Saved the settings.";
    },
  });
}

/** @param {Settings} s @returns {[string, any][]} */
function factsOf(s) {
  const { [LAG_LIMIT]: limit, ...others } = s.settings;
  return [
    ["Dead-letter queue", s.dead_letter_queue ?? "None"],
    ["Attempts", s.max_attempts && number(s.max_attempts)],
    ["Visibility timeout", s.type === "sqs" && duration(s.visibility_timeout_ms)],
    ["Delay", s.type === "sqs" && (s.delay_ms ? duration(s.delay_ms) : "None")],
    ["Retention", s.type === "sqs" && (s.retention_ms ? duration(s.retention_ms) : "Until finished")],
    ["Deduplicate by", s.deduplicate_by],
    ["Deduplication scope", s.deduplication_scope],
    ["Lag limit", limit && (Number(limit) < 0 ? "Off" : duration(Number(limit)))],
    ...Object.entries(others),
  ];
}

// The card is hidden from a user who may not describe the settings.
/** @type {(view: import("../lib/view.js").View, queue: Queue, onChanged: () => void) => HTMLElement} */
export function settingsCard(view, queue, onChanged) {
  /** @type {?Settings} */
  let settings = null;
  const facts = h("dl.facts.queue-settings");
  const action = button("Edit settings", () => settings && edit(settings, onChanged));
  const node = card("Settings", facts, view.permit(action, queue.type === "sqs" ? "topic/configure" : "group/configure"));
  node.hidden = true;
  view.poll(async (/** @type {Function} */ load) => {
    settings = await load("queue/settings", parametersOf(queue)).catch((/** @type {Error} */ error) => {
      if (!isGoneOrDenied(error)) throw error;
      return null;
    });
    node.hidden = !settings;
    if (!settings) return;
    patch(facts, factsOf(settings).filter(([, value]) => value).flatMap(([name, value]) => [h("dt", name), h("dd", value)]));
  }, SETTINGS_EVERY_MS);
  return node;
}
