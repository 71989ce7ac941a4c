// One client: its libraries, topics and groups, and the errors that it was sent.
import { clientTable, lastSeen, pollClients, refusalsCard } from "../lib/clients.js";
import { h, link } from "../lib/dom.js";
import { byteRate, text } from "../lib/format.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { badge, card } from "../lib/widgets.js";

/** @typedef {import("../lib/clients.js").ClientError} ClientError */

/** @type {(title: string, key: string, section: string) => object} */
const linkColumn = (title, key, section) =>
  ({ ...textColumn(title, key), format: (/** @type {?string} */ name) => (name ? link(name, section, name) : text(name)) });

/** @type {(view: import("../lib/view.js").View, parameters: Record<string, string>) => void} */
function render(view, { address, principal, id = "" }) {
  const clients = clientTable("one");
  const refusals = refusalsCard();
  const errors = table({
    empty: "The client was sent no error in the last hour.",
    pageSize: 10,
    key: (/** @type {ClientError} */ row) => JSON.stringify([row.request, row.cause, row.topic, row.group]),
    columns: [
      { ...textColumn("Error", "cause"), cell: (/** @type {ClientError} */ row) => badge(row.cause, row.is_rejection ? "bad" : "plain") },
      textColumn("Request", "request"),
      linkColumn("Topic", "topic", "topics"),
      linkColumn("Group", "group", "groups"),
      { title: "Latest message", cell: (/** @type {ClientError} */ row) => h("div.event-text", text(row.message)) },
      numberColumn("Times", "count"),
      lastSeen,
    ],
  });
  const topics = table({
    empty: "It has written and read no topic.",
    pageSize: 10,
    columns: [linkColumn("Topic", "topic", "topics"), numberColumn("Writes", "written_bytes_per_second", byteRate),
      numberColumn("Reads", "read_bytes_per_second", byteRate), lastSeen],
  });
  const groups = table({ empty: "It has used no group.", pageSize: 10, columns: [linkColumn("Group", "group", "groups"), lastSeen] });
  view.heading(id || principal, { parent: ["Clients", "clients"], beside: h("span.remark", `${principal} at ${address}`) });
  view.append(card(null, clients.node), refusals.node,
    card("Errors in the last hour", errors.node, h("span.remark", "Grey errors are normal during elections and rebalances.")),
    h("div.columns", card("Topics", topics.node), card("Groups", groups.node)));
  pollClients(view, undefined, (found) => {
    /** @param {{address: string, principal: string, client_id: ?string}} row */
    const isThis = (row) => row.address === address && row.principal === principal && (row.client_id ?? "") === id;
    const own = found.clients.filter(isThis);
    clients.update(own);
    refusals.update(found.refusals.filter(isThis));
    errors.update(own.flatMap((row) => row.errors).sort((a, b) => Number(b.is_rejection) - Number(a.is_rejection)));
    topics.update(own.flatMap((row) => row.topics ?? []));
    groups.update(own.flatMap((row) => row.groups));
  }, () => id || address);
}

export default { path: "clients/:address/:principal/:id?", render };
