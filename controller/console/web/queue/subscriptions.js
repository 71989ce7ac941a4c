// Shows and changes the subscriptions of a queue, and lists those of a topic.
import { isGoneOrDenied } from "../lib/detailed-table.js";
import { h, link } from "../lib/dom.js";
import { number, sentence } from "../lib/format.js";
import { field, openDialog, select } from "../lib/forms.js";
import { actionsColumn, numberColumn, table, textColumn } from "../lib/table.js";
import { button, card } from "../lib/widgets.js";

/**
 * @typedef {{queue: string, topic: string, filter: ?string, filter_on: string, delivery: string, lag: ?number}} Subscription
 * @typedef {import("../lib/view.js").View} View
 */

const EVERY_MS = 3000;

const COLUMNS = [
  { title: "Filter", cell: (/** @type {Subscription} */ row) => (row.filter ? [h("code", row.filter), ` on the ${row.filter_on}`] : "Every record") },
  { ...textColumn("Delivery", "delivery"), format: sentence },
  numberColumn("Lag", "lag", (/** @type {?number} */ lag) => (lag === null ? "Unknown" : number(lag))),
];

/** @type {(queue: string, present: ?Subscription, onChanged: () => void) => void} */
function subscribe(queue, present, onChanged) {
  const scope = /** @type {HTMLSelectElement} */ (select({ name: "scope" }, [["headers", "Headers or message attributes"], ["body", "JSON body"]]));
  scope.value = present?.filter_on ?? "headers";
  const parametersOf = (/** @type {any} */ values) => ({
    args: [queue, values.topic.trim()],
    options: { filter: values.filter.trim() || "{}", "filter-on": values.scope },
  });
  openDialog({
    title: present ? "Change subscription" : "Subscribe to a topic",
    action: present ? "Save" : "Subscribe",
    content: [
      field("Topic", h("input", {
        name: "topic", value: present?.topic ?? "", readonly: Boolean(present), required: true, autocomplete: "off", autocapitalize: "none",
      })),
      field("Filter", h("textarea", { name: "filter", rows: 4, spellcheck: "false", placeholder: '{"kind": ["paid"]}' }, present?.filter ?? ""),
        "In the filter language of Amazon SNS. Without one, the queue gets every record"),
      field("Apply it to", scope),
    ],
    about: { topic: queue },
    async preview(values, { dryRun }) {
      const { outcome } = await dryRun("queue/subscribe", parametersOf(values));
      if (outcome === "subscribed") return h("p", "The queue gets the records that are written from now on.");
      return h("p", outcome === "changed" ? "This replaces the subscription's filter, for the records that are written from now on." : "Nothing changes.");
    },
    async submit(values, change) {
      const { topic, outcome } = await change("queue/subscribe", parametersOf(values));
      onChanged();
      return outcome === "subscribed" ? `Subscribed to ${topic}.` : "Saved the subscription.";
    },
  });
}

/** @type {(row: Subscription, onChanged: () => void) => void} */
function unsubscribe({ queue, topic }, onChanged) {
  const parameters = { args: [queue, topic] };
  openDialog({
    title: "Unsubscribe",
    action: "Unsubscribe",
    kind: "danger",
    content: h("p", `The queue gets no records that are written to ${topic} from now on. It still gets the earlier ones.`),
    about: { topic: [queue, topic] },
    preview: (_, { dryRun }) => dryRun("queue/unsubscribe", parameters).then(() => h("span")),
    async submit(_, change) {
      await change("queue/unsubscribe", parameters);
      onChanged();
      return `Unsubscribed from ${topic}.`;
    },
  });
}

// The card is hidden from a user who may not describe the queue's settings.
/** @type {(view: View, queue: string) => HTMLElement} */
export function subscriptionsCard(view, queue) {
  const permitted = (/** @type {string} */ label, /** @type {string} */ action, /** @type {() => void} */ onClick) =>
    view.permit(button(label, onClick), action);
  const list = table({
    empty: "No topic feeds this queue.",
    pageSize: 10,
    columns: [
      { ...textColumn("Topic", "topic"), cell: (/** @type {Subscription} */ row) => link(row.topic, "topics", row.topic) },
      ...COLUMNS,
      actionsColumn((/** @type {Subscription} */ row) => [
        permitted("Change", "queue/subscribe", () => subscribe(queue, row, refresh)),
        permitted("Unsubscribe", "queue/unsubscribe", () => unsubscribe(row, refresh)),
      ]),
    ],
  });
  const node = card("Subscriptions", list.node, permitted("Subscribe to a topic", "queue/subscribe", () => subscribe(queue, null, refresh)));
  node.hidden = true;
  const refresh = view.poll(async (/** @type {Function} */ load) => {
    const rows = await load("queue/subscriptions", { args: [queue] }).catch((/** @type {Error} */ error) => {
      if (!isGoneOrDenied(error)) throw error;
      return null;
    });
    node.hidden = !rows;
    list.update(rows ?? []);
  }, EVERY_MS);
  return node;
}

// The card appears with the topic's first subscriber.
/** @type {(view: View, topic: string) => HTMLElement} */
export function subscribersCard(view, topic) {
  const list = table({
    pageSize: 10,
    columns: [{ ...textColumn("Queue", "queue"), cell: (/** @type {Subscription} */ row) => link(row.queue, "queues", "sqs", row.queue) }, ...COLUMNS],
  });
  const node = card("Subscribed queues", list.node);
  node.hidden = true;
  // The list of groups beside it reports a coordinator that does not respond.
  view.poll(async (/** @type {Function} */ load) => {
    const rows = await load("queue/subscriptions", { options: { topic } }).catch(() => null);
    if (!rows && !node.hidden) return;
    node.hidden = !rows?.length;
    list.update(rows ?? []);
  }, EVERY_MS);
  return node;
}
