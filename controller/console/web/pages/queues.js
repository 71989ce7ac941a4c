import { detailedTable } from "../lib/detailed-table.js";
import { h, link } from "../lib/dom.js";
import { queueFindingsCard } from "../lib/findings.js";
import { isPartOfSqsQueue } from "../lib/groups.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { button, card } from "../lib/widgets.js";
import { createQueue } from "../queue/dialogs.js";
import { age, count, deadLetterTypeText, fullBadge, hasNoDeadLetterQueue, perSecond, queueLink, typeText } from "../queue/figures.js";

const PAGE_SIZE = 10;

function deadLettersCell(queue) {
  if (hasNoDeadLetterQueue(queue)) return h("span.remark", "Not set up");
  // Only the queue's page reads them, to count its own.
  if (queue.dead_letters > 0 && queue.shares_dead_letter_queue) return link(`up to ${count(queue.dead_letters)}`, "queues", queue.type, queue.queue);
  return queue.dead_letters > 0 ? link(count(queue.dead_letters), "queues", queue.type, queue.queue) : count(queue.dead_letters);
}

function queues(view) {
  const list = table({
    empty: "There are no queues that you may see.",
    search: { label: "Filter queues", text: (row) => row.queue },
    sortBy: "Queue",
    key: (row) => `${row.type}/${row.queue}`,
    columns: [
      { ...textColumn("Queue", "queue"), cell: (row) => [queueLink(row), row.full_of && " ", fullBadge(row)] },
      textColumn("Type", "kind"),
      numberColumn("Waiting", "waiting", count),
      numberColumn("In flight", "in_flight", count),
      numberColumn("Delayed", "delayed", count),
      numberColumn("Failed", "failed", count),
      numberColumn("Oldest", "oldest_age_ms", age),
      numberColumn("In", "sent_per_second", perSecond),
      numberColumn("Out", "finished_per_second", perSecond),
      { ...numberColumn("Dead letters", "dead_letters"), cell: deadLettersCell },
    ],
  });
  view.poll(async (call) => {
    const rows = await call("queue/list");
    const targets = new Set(rows.map((row) => row.dead_letter_queue));
    list.update(rows.map((row) =>
      ({ ...row, kind: row.type === "sqs" && targets.has(row.queue) ? deadLetterTypeText(row) : typeText(row) })));
  });
  return list.node;
}

// Most clusters have none besides those of their SQS queues, so the card appears only with the first.
function stagingCard(view) {
  const node = card("Staging topics", detailedTable(view, {
    name: "topic",
    pageSize: PAGE_SIZE,
    empty: "There are no staging topics that you may see.",
    columns: [
      { ...textColumn("Topic", "topic"), cell: (row) => link(row.topic, "queues", row.topic) },
      numberColumn("Partitions", "partitions"),
      numberColumn("Delayed", "delayed"),
      numberColumn("Half", "half"),
    ],
    async list(call) {
      const rows = (await call("topic/list")).filter((row) => row.is_staging && !isPartOfSqsQueue(row.topic));
      node.hidden = rows.length === 0;
      return rows;
    },
    describe: (call, name) => call("staged/list", { args: [name], options: { count: 1 } }),
  }));
  node.hidden = true;
  return node;
}

function render(view) {
  view.heading("Queues", {
    actions: view.permit(button("Create queue", createQueue, { kind: "primary", iconName: "plus" }), "topic/create"),
  });
  view.append(queueFindingsCard(view), card(null, queues(view)));
  if (view.seesCluster) view.append(stagingCard(view));
}

export default { path: "queues", nav: { label: "Queues", icon: "clock", order: 50, isForAll: true }, render };
