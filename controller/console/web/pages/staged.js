// The pending delayed and half messages of one staging topic.
import { call } from "../lib/api.js";
import { address, h } from "../lib/dom.js";
import { dateTime, dateTimeSeconds, number, sentence } from "../lib/format.js";
import { showDialog } from "../lib/forms.js";
import { PAGE_ROWS, pagedTable } from "../lib/paged-table.js";
import { actionsColumn, numberColumn, textColumn } from "../lib/table.js";
import { badge, button, card, figures, toast } from "../lib/widgets.js";
import { decisionButton } from "../queue/staged-decision.js";
import { recordContent, shortenedNotice } from "../topic/record-row.js";

const TONES = { delayed: "info", half: "warn", committed: "good" };

const content = (record) => [shortenedNotice(record), recordContent(record)];

async function read(topic, id) {
  const { record, state, due_ms: dueMs } = await call("staged/show", { args: [topic, id] });
  showDialog(`Message ${id}`, [
    dueMs !== null && h("p", `${state === "half" ? "Its next check is" : "It is due"} at ${dateTime(dueMs)}.`),
    record ? content(record) : h("p", "Its record is no longer in the topic."),
  ]);
}

function render(view, { topic }) {
  const summary = figures("Delayed", "Half", "Next due");
  const control = (label, action, open) => view.permit(
    button(label, () => open().catch((error) => toast(error.message, "bad")), { kind: "quiet" }), action);
  const decider = (row, name) => decisionButton(view, topic, row.id, name);
  const messages = pagedTable(view, {
    empty: "No message is pending.",
    async load(load, start) {
      if (start && !start.includes(":")) {
        const message = await load("staged/show", { args: [topic, start] });
        return { rows: [message], next: message.due_ms === null ? null : `${message.due_ms}:${message.id}` };
      }
      const page = await load("staged/list", { args: [topic], options: { count: PAGE_ROWS, after: start } });
      return { rows: page.messages, next: page.next };
    },
    columns: [
      textColumn("Id", "id"),
      { ...textColumn("State", "state"), cell: (row) => badge(sentence(row.state), TONES[row.state]) },
      { ...textColumn("Delivery or next check", "due_ms"), format: dateTime },
      numberColumn("Checks", "checks"),
      actionsColumn((row) => [
        control("Read", "record/read", () => read(topic, row.id)),
        row.state === "half" && decider(row, "commit"),
        row.state !== "committed" && decider(row, "cancel"),
      ]),
    ],
  });
  view.heading(topic, {
    parent: ["Queues", "queues"],
    actions: button("Records and settings", () => (location.hash = address("topics", topic))),
  });
  view.append(summary.node, card("Pending messages", messages.node));

  view.poll(async (load) => {
    const page = await load("staged/list", { args: [topic], options: { count: 1 } });
    summary.update({
      Delayed: [number(page.delayed), "wait for their time"],
      Half: [number(page.half), "wait for a decision"],
      "Next due": dateTimeSeconds(page.messages[0]?.due_ms).split(/ (.*)/, 2).reverse(),
    });
  });
}

export default { path: "queues/:topic", render };
