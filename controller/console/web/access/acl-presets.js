// The part of the ACL dialog that stands for `flotilla acl add --producer` and `--consumer`.
import { fill, h } from "../lib/dom.js";
import { field, select } from "../lib/forms.js";

/** @type {Record<string, string>} */
const MEANINGS = {
  producer: "Allows Write, Describe and Create on the topic, and Write and Describe on the transactional id.",
  consumer: "Allows Read and Describe on the topic, and Read on the group.",
};

/**
 * A disabled fieldset is neither validated nor submitted.
 * @type {(fieldset: HTMLElement, isShown: boolean) => void}
 */
function showFieldset(fieldset, isShown) {
  Object.assign(fieldset, { hidden: !isShown, disabled: !isShown });
}

/** @param {HTMLElement} custom the fieldset that a preset replaces */
export function presetFields(custom) {
  /** @type {(name: string, required: boolean) => HTMLElement} */
  const input = (name, required) => h("input", { name, required, autocomplete: "off", autocapitalize: "none" });
  const meaning = h("p");
  const choice = select({ name: "preset", onchange: show },
    [["", "None: choose the operations"], ["producer", "Producer"], ["consumer", "Consumer"]]);
  const group = h("fieldset", field("Group", input("group", true)));
  const transactionalId = h("fieldset",
    field("Transactional id", input("transactional_id", false), "Only for a producer that uses transactions"));
  const names = h("fieldset.stack",
    field("Topic", input("topic", true), "* is every topic"), group, transactionalId,
    field("Match", select({ name: "match" }, [["Literal", "The whole name"], ["Prefixed", "A prefix"]]),
      "It applies to both names."),
    meaning);

  function show() {
    showFieldset(custom, !choice.value);
    showFieldset(names, Boolean(choice.value));
    showFieldset(group, choice.value === "consumer");
    showFieldset(transactionalId, choice.value === "producer");
    fill(meaning, MEANINGS[choice.value]);
  }

  show();
  return [field("Preset", choice), names];
}

/**
 * The parameters of acl/add.
 * @param {Record<string, string>} values of the dialog
 */
export function presetParameters({ preset, principal, host, topic, group, transactional_id, match }) {
  return {
    args: [principal],
    options: {
      [preset]: true,
      topic,
      group,
      "transactional-id": transactional_id || undefined,
      host: host || "*",
      prefixed: match === "Prefixed",
    },
  };
}
