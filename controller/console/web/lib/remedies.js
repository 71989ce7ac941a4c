// A finding's remedies, with a button for each command that the console can run or show.
import { call } from "./api.js";
import { address, h } from "./dom.js";
import { duration } from "./format.js";
import { durationText, field, Objection, openDialog } from "./forms.js";
import { button, notice, toast } from "./widgets.js";

export const LAG_LIMIT = "flotilla.lag.limit.ms";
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

/** The limit that is set, as the command line takes it. @type {(name: string, isSqs: boolean) => Promise<string>} */
async function ownLagLimit(name, isSqs) {
  const ms = isSqs ? (await call("queue/settings", { args: [name], options: { sqs: true } })).settings[LAG_LIMIT]
    : (await call("group/settings", { args: [name] }))
      .find((/** @type {{name: string, source: string}} */ row) => row.name === LAG_LIMIT && row.source === "group")?.value;
  return ms === undefined ? "default" : Number(ms) < 0 ? "off" : durationText(ms);
}

/** @type {(name: string, suggestion?: string, isSqs?: boolean) => Promise<void>} */
export async function setLagLimit(name, suggestion = "", isSqs = false) {
  const value = suggestion || await ownLagLimit(name, isSqs).catch(() => "");
  openDialog({
    title: "Set the lag limit",
    action: "Set the limit",
    content: [
      h("p", isSqs ? "The queue " : "The group ", h("code", name), " is listed while its oldest unread record has waited longer than this. " +
        "Where records expire, the limit is at most 80 % of their retention."),
      field("Limit", h("input", { name: "limit", value, required: true, autocomplete: "off" }),
        "A duration such as 30m or 25h, off, or default."),
    ],
    about: { topic: isSqs && name },
    async submit({ limit }, change) {
      await change(isSqs ? "queue/configure" : "group/configure", { args: [name], options: { "lag-limit": limit.trim(), sqs: isSqs || undefined } });
      return "Set the lag limit.";
    },
  });
}

/** @type {(id: string, chosenStartMs?: number) => void} */
export function abortTransaction(id, chosenStartMs) {
  openDialog({
    title: "Abort the transaction",
    action: "Abort",
    kind: "danger",
    content: h("p", "The records of the open transaction of ", h("code", id),
      " are discarded. Its producer is fenced, and must be restarted."),
    about: {}, // the coordinator compares the start time
    async preview(_, { keep }) {
      const open = keep(await call("transaction/describe", { args: [id] }));
      if (open.state !== "Ongoing") throw new Objection(`It has no transaction to abort. Its state is ${open.state}.`, "plain");
      chosenStartMs ??= open.start_time_ms;
      return [
        open.start_time_ms !== chosenStartMs && notice("The transaction that you chose has ended. This is a later one.", "warn"),
        h("p", `It has been open for ${duration(open.open_ms)}.`),
      ];
    },
    async submit(_, change, open) {
      await change("transaction/abort", { args: [id], options: { "start-time": open.start_time_ms } });
      return "Aborted the transaction.";
    },
  });
}

/**
 * The status knows only the producer's number, so this looks up its id.
 * @type {(view: import("./view.js").View, producerId: number) => HTMLElement}
 */
function transactionRow(view, producerId) {
  const name = h("code", `producer ${producerId}`);
  const find = async () => (await call("transaction/list", { options: { open: true } }))
    .find((/** @type {{producer_id: number}} */ row) => row.producer_id === producerId)?.transactional_id;
  const abort = () => find().then(
    (id) => (id ? abortTransaction(id) : toast("That producer has no open transaction that you may see.", "warn")),
    (error) => toast(error.message, "bad"));
  const control = button("Abort the transaction", abort, { kind: "quiet-danger" });
  find().then((id) => {
    if (!id) return;
    name.replaceChildren(id);
    view.guardFor({ transactional_id: id })(control, "transaction/abort");
  }, () => {});
  return h("li", h("div", "The open transaction belongs to ", name), control);
}

/** @type {(remedy: import("./problems.js").Remedy, guard: (control: any, action: string) => any) => any} */
function remedyButton({ request, command, description }, guard) {
  if (!request) return null;
  const { action, ...parameters } = request;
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
    about: { topic: action === "group/delete-offsets" && parameters.args[1] },
    preview: kind === "danger" ? (_, { dryRun }) => dryRun(action, parameters).then(() => null) : undefined,
    submit: (_, change) => change(action, parameters).then(() => "Done. The finding ends when the brokers see the effect."),
  })), action);
}

/** @type {(view: import("./view.js").View, finding: import("./findings.js").Finding) => any} */
export function remedyList(view, { remedies, group, topic, wait }) {
  const guard = view.guardFor({ group: group ?? undefined, topic: topic ?? undefined });
  return h("ul.remedies", { "aria-label": "Remedies" },
    wait?.cause === "transaction" && wait.producer_id != null && transactionRow(view, wait.producer_id),
    remedies.map((remedy) => h("li",
      h("div", remedy.description.replace(/^./, (first) => first.toUpperCase()), remedy.command && h("code", remedy.command)),
      remedyButton(remedy, guard))));
}
