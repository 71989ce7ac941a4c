// The recent clients of the cluster or of one topic, and what the brokers have refused them.
import { h, link } from "./dom.js";
import { byteRate, duration, number, rate, text } from "./format.js";
import { remedyLine } from "./problems.js";
import { numberColumn, table, textColumn } from "./table.js";
import { card, someLinks } from "./widgets.js";

/**
 * @typedef {{request: string, cause: string, topic: ?string, group: ?string, message: ?string, count: number,
 *   is_rejection: boolean}} ClientError
 * @typedef {{principal: string, address: string, client_id: ?string}} Identity
 * @typedef {Identity & {software: ?string, protocol: string, connections: number, topics?: {topic: string}[],
 *   groups: {group: string}[], errors: ClientError[], is_writer?: boolean, is_reader?: boolean}} Client
 * @typedef {Identity & {object: string, message: string, remedies: import("./problems.js").Remedy[]}} Refusal
 */

export const CLIENTS_EVERY_MS = 3000;
const TRUNCATED = "The brokers have listed only their busiest clients. The filter finds the others by client id, user or address.";

export const lastSeen = numberColumn("Last seen", "idle_ms", (/** @type {number} */ ms) =>
  (ms < 2000 ? "now" : `${duration(Math.round(ms / 1000) * 1000)} ago`));

/** @param {Client} client */
const identity = (client) => [client.principal, client.address, client.client_id, client.software].join(" ");

/** @param {Client} client */
const role = (client) => (client.is_writer && client.is_reader ? "Both" : client.is_writer ? "Writer" : "Reader");

const topicsOf = (/** @type {Client} */ client) => (client.topics ?? []).map(({ topic }) => topic);
const groupsOf = (/** @type {Client} */ client) => client.groups.map(({ group }) => group);
const total = (/** @type {ClientError[]} */ errors) => errors.reduce((sum, error) => sum + error.count, 0);

/** @param {Client} client */
function errorsCell({ errors }) {
  const rejections = errors.filter((error) => error.is_rejection);
  const title = errors.map(({ cause, topic, group }) => [cause, topic ?? group].filter(Boolean).join(" on ")).join("\n");
  if (rejections.length === 0) return h("span.remark", { title }, text(errors.length ? `${number(total(errors))} ordinary` : null));
  const [{ cause, count, topic, group }, ...others] = rejections;
  return h("div.cause.rejected", { title }, h("div", cause),
    h("div", `${number(count)}×`, (topic ?? group) && ` on ${topic ?? group}`, others.length > 0 && `, +${others.length}`));
}

/** @type {(title: string, value: (client: Client) => ?string) => object} */
const nameColumn = (title, value) => ({
  title, value, cell: (/** @type {Client} */ row) => h("span.name.plain-name", { title: value(row) }, text(value(row))),
});

/**
 * @param {"all" | "topic" | "one"} scope
 * @param {() => void} [onShow]
 */
export function clientTable(scope, onShow) {
  const who = [
    {
      ...textColumn("Client id", "client_id"),
      cell: (/** @type {Client} */ row) => link(row.client_id ?? "(none)", "clients", row.address, row.principal, row.client_id ?? ""),
    },
    nameColumn("User", (row) => row.principal.replace(/^User:/, "")),
    nameColumn("Address", (row) => row.address),
  ];
  const library = nameColumn("Library", (row) => row.software);
  const groups = { title: "Groups", cell: (/** @type {Client} */ row) => someLinks(groupsOf(row), "groups") };
  const list = table({
    empty: "No recent client is known.",
    key: identity,
    onShow,
    search: scope !== "one" && {
      label: "Filter clients",
      text: (/** @type {Client} */ row) =>
        [identity(row), ...topicsOf(row), ...groupsOf(row), ...row.errors.map((error) => error.cause)].join(" "),
    },
    columns: [
      ...{
        all: [...who, groups, { title: "Topics", cell: (/** @type {Client} */ row) => someLinks(topicsOf(row), "topics", "clients") }],
        topic: [...who, library, groups, { title: "Role", value: role }],
        one: [textColumn("Library", "software"), {
          ...numberColumn("Connections", "connections"),
          cell: (/** @type {Client} */ row) => (row.protocol === "http" ? "HTTP" : number(row.connections)),
        }, numberColumn("Requests", "requests_per_second", rate)],
      }[scope],
      numberColumn("Writes", "written_bytes_per_second", byteRate),
      numberColumn("Reads", "read_bytes_per_second", byteRate),
      { title: "Errors", value: (/** @type {Client} */ row) => -total(row.errors), cell: errorsCell },
      lastSeen,
    ],
  });
  list.node.classList.add("dense", scope === "one" ? "client" : "clients");
  return list;
}

export function refusalsCard() {
  const cell = (/** @type {Refusal} */ row) => h("div.refusal", row.message, ...row.remedies.map(remedyLine));
  const list = table({
    pageSize: 5,
    key: (/** @type {Refusal} */ row) => row.object,
    columns: [{ ...textColumn("What happened", "message"), cell }, numberColumn("Times", "count"), lastSeen],
  });
  const node = card("Refused or throttled in the last hour", list.node);
  node.hidden = true;
  return {
    node,
    update(/** @type {Refusal[]} */ refusals) {
      list.update(refusals);
      node.hidden = refusals.length === 0;
    },
  };
}

/**
 * @param {import("./view.js").View} view
 * @param {string | undefined} topic
 * @param {(found: {clients: Client[], refusals: Refusal[]}) => void} onLoad
 * @param {() => string} searched what to look for among the clients that the brokers have left out
 */
export function pollClients(view, topic, onLoad, searched) {
  return view.poll(async (/** @type {(action: string, parameters: object) => Promise<any>} */ call) => {
    const found = await call("clients", { topic });
    const search = found.is_truncated && searched();
    if (search) {
      const more = await call("clients", { topic, search });
      const all = new Map([...found.clients, ...more.clients].map((client) => [identity(client), client]));
      Object.assign(found, { clients: [...all.values()], is_truncated: more.is_truncated });
    }
    const unknown = found.unknown_brokers.join(", ");
    view.say("unknown clients", unknown && `The clients of these brokers are unknown: ${unknown}.`, "warn");
    view.say("truncated clients", found.is_truncated && TRUNCATED, "plain");
    onLoad(found);
  }, CLIENTS_EVERY_MS);
}

/**
 * @param {import("./view.js").View} view
 * @param {string} [topic]
 */
export function clientsPanel(view, topic) {
  const clients = clientTable(topic === undefined ? "all" : "topic", () => refresh());
  const refusals = refusalsCard();
  const refresh = pollClients(view, topic, (found) => {
    clients.update(found.clients);
    refusals.update(found.refusals);
  }, clients.filterText);
  return {
    node: h("div.stack", card("Recent clients", clients.node), refusals.node, h("p.remark",
      "The busiest clients come first. Rates cover the last 20 seconds, and errors the last hour. " +
      "A broker lists a client for a day, or until it restarts.")),
  };
}
