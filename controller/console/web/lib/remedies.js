// A finding's remedies, with a button for each command that the console can run or show.
import { call } from "./api.js";
import { address, h } from "./dom.js";
import { change, field, openDialog } from "./forms.js";
import { button, toast } from "./widgets.js";

/** @typedef {{args: string[], options: Record<string, string | boolean>}} Parameters */

const FLAGS = ["cluster", "deny", "prefixed", "default-client-id", "open", "clients", "sqs"];
/** @type {Record<string, [string, string]>} the label and the kind of the button that confirms */
const CHANGES = {
  "acl/add": ["Add the ACL", "primary"],
  "acl/delete": ["Delete the ACL", "danger"],
  "quota/set": ["Set the quota", "primary"],
  "group/delete-offsets": ["Delete the offsets", "danger"],
};
/** @type {Record<string, (name: string) => string[]>} the label, and then the address */
const PAGES = {
  "topic/config": (topic) => ["Open the settings", "topics", topic, "settings"],
  "topic/describe": (topic) => ["Open its clients", "topics", topic, "clients"],
  "group/describe": (group) => ["Open the group", "groups", group],
  "transaction/list": () => ["Open the transactions", "transactions"],
  "queue/config": (queue) => ["Open the queue", "queues", "sqs", queue],
  "queue/list": () => ["Open the queues", "queues"],
  "cluster/connections": () => ["Open the clients", "clients"],
  "user/password": () => ["Open the users", "access", "users"],
};

/** @type {(words: string[]) => Parameters} */
function parametersOf([...words]) {
  /** @type {Parameters} */
  const parsed = { args: [], options: {} };
  for (let word; (word = words.shift()) !== undefined;) {
    if (word === "--") parsed.args.push(...words.splice(0));
    else if (!word.startsWith("--")) parsed.args.push(word);
    else parsed.options[word.slice(2)] = FLAGS.includes(word.slice(2)) || (words.shift() ?? "");
  }
  return parsed;
}

/** @type {(name: string, suggestion?: string, isSqs?: boolean) => void} */
export function setLagLimit(name, suggestion = "", isSqs = false) {
  openDialog({
    title: "Set the lag limit",
    action: "Set the limit",
    content: [
      h("p", isSqs ? "The queue " : "The group ", h("code", name), " is listed while its oldest unread record has waited longer than this. " +
        "Where records expire, the limit is at most 80 % of their retention."),
      field("Limit", h("input", { name: "limit", value: suggestion, required: true, autocomplete: "off" }),
        "A duration such as 30m or 25h, off, or default."),
    ],
    submit: ({ limit }) => change(isSqs ? "queue/configure" : "group/configure",
      { args: [name], options: { "lag-limit": limit.trim(), sqs: isSqs || undefined } }, "Set the lag limit."),
  });
}

/** @param {string} id */
export function abortTransaction(id) {
  openDialog({
    title: "Abort the transaction",
    action: "Abort",
    kind: "danger",
    content: h("p", "The records of the open transaction of ", h("code", id),
      " are discarded. Its producer is fenced, and must be restarted."),
    submit: () => change("transaction/abort", { args: [id] }, "Aborted the transaction."),
  });
}

/** The status knows only the producer's number, so this looks up its id. @param {number} producerId */
function transactionRow(producerId) {
  const name = h("code", `producer ${producerId}`);
  const find = async () => (await call("transaction/list", { options: { open: true } }))
    .find((/** @type {{producer_id: number}} */ row) => row.producer_id === producerId)?.transactional_id;
  find().then((id) => id && name.replaceChildren(id), () => {});
  const abort = () => find().then(
    (id) => (id ? abortTransaction(id) : toast("That producer has no open transaction that you may see.", "warn")),
    (error) => toast(error.message, "bad"));
  return h("li", h("div", "The open transaction belongs to ", name), button("Abort the transaction", abort, { kind: "quiet-danger" }));
}

/** @type {(remedy: import("./problems.js").Remedy, guard: (control: any, action: string) => any) => any} */
function remedyButton({ arguments: words, command, description }, guard) {
  if (!words) return null;
  const action = `${words[1]}/${words[2]}`;
  const parameters = parametersOf(words.slice(3));
  const { args: [name], options: { "lag-limit": limit, sqs } } = parameters;
  if (limit) return guard(button("Set the lag limit", () => setLagLimit(name, String(limit), Boolean(sqs))), "group/configure");
  if (PAGES[action]) {
    const [label, ...segments] = PAGES[action](name);
    return h("a", { href: address(...segments) }, label);
  }
  if (!CHANGES[action]) return null;
  const [label, kind] = CHANGES[action];
  return guard(button(label, () => openDialog({
    title: label, action: label, kind,
    content: [h("p", `Remedy: ${description}.`), h("p", h("code", command))],
    submit: () => change(action, parameters, "Done. The finding ends when the brokers see the effect."),
  })), action);
}

/** @type {(view: import("./view.js").View, finding: import("./findings.js").Finding) => any} */
export function remedyList(view, { remedies, group, topic, wait }) {
  const guard = view.guardFor({ group: group ?? undefined, topic: topic ?? undefined });
  return h("ul.remedies", { "aria-label": "Remedies" },
    wait?.cause === "transaction" && wait.producer_id != null && transactionRow(wait.producer_id),
    remedies.map((remedy) => h("li",
      h("div", remedy.description.replace(/^./, (first) => first.toUpperCase()), remedy.command && h("code", remedy.command)),
      remedyButton(remedy, guard))));
}
