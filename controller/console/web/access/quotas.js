// The tab with the client quotas. A quota is for a user, a client id, both, or an IP address.
import { fill, h } from "../lib/dom.js";
import { byteRate } from "../lib/format.js";
import { field, openDialog, select } from "../lib/forms.js";
import { actionsColumn, textColumn } from "../lib/table.js";
import { button } from "../lib/widgets.js";

/**
 * @typedef {"user" | "client_id" | "ip"} PartKey
 * @typedef {Record<PartKey, ?string> & {defaults: string[], quota: string, value: number, problem?: string}} Quota
 */

/** @type {{key: PartKey, label: string, noun: string, named: string, byDefault: string}[]} */
const PARTS = [
  { key: "user", label: "User", noun: "user", named: "for-user", byDefault: "default-user" },
  { key: "client_id", label: "Client id", noun: "client id", named: "client-id", byDefault: "default-client-id" },
  { key: "ip", label: "IP address", noun: "IP address", named: "ip", byDefault: "default-ip" },
];
/** @type {Record<string, PartKey[]>} */
const SUBJECTS = {
  "A user": ["user"], "A client id": ["client_id"], "A user's client id": ["user", "client_id"], "An IP address": ["ip"],
};
const FOR_ADDRESSES = "connection_creation_rate";
/** @type {Record<string, {hint: string, format: (value: number) => string}>} */
const QUOTAS = {
  producer_byte_rate: { hint: "Bytes per second, as in 10MiB", format: byteRate },
  consumer_byte_rate: { hint: "Bytes per second, as in 10MiB", format: byteRate },
  request_percentage: { hint: "Percent of the broker's event loop", format: (value) => `${value} %` },
  controller_mutation_rate: { hint: "Partitions created or deleted per second", format: (value) => `${value}/s` },
  [FOR_ADDRESSES]: { hint: "New connections per second", format: (value) => `${value}/s` },
};

/**
 * The options of quota/set and quota/delete that name the quota's clients.
 * @param {Quota} quota
 */
function entityOf(quota) {
  return Object.fromEntries(PARTS.flatMap(({ key, named, byDefault }) =>
    [[named, quota[key]], [byDefault, quota.defaults.includes(key)]]));
}

/** @param {Quota} quota */
function clientsOf(quota) {
  return PARTS.filter(({ key }) => quota[key] !== null || quota.defaults.includes(key)).map(({ key, noun }, i) =>
    [i > 0 && " with ", quota[key] === null ? `the default ${noun}` : [`${noun} `, h("code", quota[key])]]);
}

function addQuota() {
  const subject = select({ name: "subject", onchange: showSubject }, Object.keys(SUBJECTS).map((s) => [s, s]));
  const parts = PARTS.map((part) => {
    const input = h("input", { name: part.key, placeholder: "Default", autocomplete: "off", autocapitalize: "none" });
    return { ...part, input, node: field(part.label, input, `If empty, each ${part.noun} without a quota of its own`) };
  });
  const kind = select({ name: "quota", onchange: showHint }, []);
  const limit = h("input", { name: "limit", required: true, autocomplete: "off" });
  const hint = h("span");

  function showHint() {
    hint.textContent = QUOTAS[kind.value].hint;
  }

  function showSubject() {
    const keys = SUBJECTS[subject.value];
    const before = kind.value;
    for (const part of parts) part.node.hidden = !keys.includes(part.key);
    fill(kind, Object.keys(QUOTAS).filter((name) => (name === FOR_ADDRESSES) === keys.includes("ip"))
      .map((name) => h("option", { value: name, selected: name === before }, name)));
    showHint();
  }

  showSubject();
  openDialog({
    title: "Set quota",
    action: "Set quota",
    content: [
      h("p", "Each broker applies a quota on its own."),
      field("For", subject),
      h("div.fields", parts.map((part) => part.node)),
      h("div.fields", field("Quota", kind), field("Limit", limit, hint)),
    ],
    about: {},
    async submit(_, change) {
      const options = Object.fromEntries(parts.filter((part) => !part.node.hidden).map(({ input, named, byDefault }) =>
        (input.value === "" ? [byDefault, true] : [named, input.value])));
      await change("quota/set", { args: [`${kind.value}=${limit.value.trim()}`], options });
      return "Set the quota.";
    },
  });
}

/** @param {Quota} quota */
function editQuota(quota) {
  const limit = h("input", { name: "limit", required: true, autocomplete: "off", value: quota.value });
  openDialog({
    title: quota.quota,
    action: "Save",
    content: [h("p", "For ", clientsOf(quota), "."), field("Limit", limit, QUOTAS[quota.quota]?.hint)],
    about: {},
    async submit(_, change) {
      await change("quota/set", { args: [`${quota.quota}=${limit.value.trim()}`], options: entityOf(quota) });
      return "Changed the quota.";
    },
  });
}

/** @param {Quota} quota */
function deleteQuota(quota) {
  openDialog({
    title: "Delete quota",
    action: "Delete",
    kind: "danger",
    content: h("p", `This removes the ${quota.quota} of `, clientsOf(quota), "."),
    about: {},
    async submit(_, change) {
      await change("quota/delete", { args: [quota.quota], options: entityOf(quota) });
      return "Deleted the quota.";
    },
  });
}

/** @param {typeof PARTS[number]} part */
function partColumn({ key, label }) {
  const cell = (/** @type {Quota} */ row) => (row[key] !== null
    ? h("span.name", row[key])
    : h("span.remark", row.defaults.includes(key) ? "Default" : "–"));
  return { ...textColumn(label, key), cell };
}

/** @type {import("../pages/access.js").Tab} */
export const quotasTab = (view) => ({
  action: "quota/list",
  creator: view.permit(button("Set quota", () => addQuota(), { kind: "primary", iconName: "plus" }),
    "quota/set"),
  empty: "There are no quotas.",
  search: {
    label: "Filter quotas", text: (/** @type {Quota} */ row) => [row.user, row.client_id, row.ip, row.quota].join(" "),
  },
  sortBy: "User",
  key: (/** @type {Quota} */ row) => JSON.stringify([entityOf(row), row.quota]),
  columns: [
    ...PARTS.map(partColumn),
    {
      ...textColumn("Quota", "quota"),
      cell: (/** @type {Quota} */ row) => [row.quota, row.problem && h("div.problem", row.problem)],
    },
    {
      title: "Limit",
      isNumber: true,
      cell: (/** @type {Quota} */ row) => (QUOTAS[row.quota]?.format ?? String)(row.value),
    },
    actionsColumn((/** @type {Quota} */ row) => [
      view.permit(button("Edit", () => editQuota(row), { kind: "quiet" }), "quota/set"),
      view.permit(button("Delete", () => deleteQuota(row), { kind: "quiet" }), "quota/delete"),
    ]),
  ],
});
