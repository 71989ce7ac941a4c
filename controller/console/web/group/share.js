// The cards that only a share group has: its unfinished records and its dead letters.
import { h, link } from "../lib/dom.js";
import { dateTimeSeconds, duration, plural, sentence } from "../lib/format.js";
import { openDialog } from "../lib/forms.js";
import { PAGE_ROWS, pagedTable } from "../lib/paged-table.js";
import { actionsColumn, numberColumn, textColumn } from "../lib/table.js";
import { badge, button, card } from "../lib/widgets.js";
import { preview, recordContent, shortenedNotice } from "../topic/record-row.js";
import { replayMany } from "./replay.js";

const DEAD_LETTERS_EVERY_MS = 10000; // a listing reads the dead-letter topic to count them
const TONES = { acquired: "info", leased: "info", backing_off: "warn", archiving: "bad" };

const words = (name) => sentence(name.replaceAll("_", " "));

const placeColumns = () => [
  { ...textColumn("Topic", "topic"), cell: (row) => link(row.topic, "topics", row.topic) },
  numberColumn("Partition", "partition"),
  numberColumn("Offset", "offset"),
  numberColumn("Attempts", "attempts"),
];

function pendingCard(view, group) {
  const records = pagedTable(view, {
    empty: "No record is at a worker or waits for a retry.",
    columns: [
      ...placeColumns(),
      { ...textColumn("Status", "status"), cell: (row) => badge(words(row.status), TONES[row.status]) },
      numberColumn("Lock or retry in", "due_in_ms", duration),
      textColumn("Holder", "member_id"),
    ],
    async load(load, start) {
      const found = await load("group/pending", { args: [group], options: { count: PAGE_ROWS + 1, start } },
        { isWarningShown: false });
      const rows = found.map((row) => ({ ...row, id: `${row.partition}-${row.offset}` })), next = rows[PAGE_ROWS];
      return { rows: rows.slice(0, PAGE_ROWS), next: next && `${next.topic}:${next.id}` };
    },
  });
  return card("Pending records", records.node);
}

function replay(group, letter) {
  const { topic, partition, offset } = letter;
  openDialog({
    title: `Replay offset ${offset} of ${topic}-${partition}`,
    action: "Replay",
    isWide: true,
    content: [
      h("p", "This moves the dead letter back. Only this group gets it."),
      shortenedNotice(letter),
      recordContent(letter),
    ],
    about: { topic },
    async submit(_, change) {
      const result = await change("dlq/replay", { args: [group], options: { id: letter.id, topic, partition, offset } });
      return result.replayed > 0 ? "Replayed the record." : "The record is already back, or its dead letter was deleted.";
    },
  });
}

// Other groups may share the topic, so the card says whose dead letters it counts.
function deadLettersCard(view, group) {
  const remark = h("span.remark");
  const replayAll = view.permit(button("Replay many", () => replayMany(group, replayAll.dataset.topic)), "dlq/replay");
  replayAll.hidden = true;
  const letters = pagedTable(view, {
    empty: "This group has no dead letters.",
    everyMs: DEAD_LETTERS_EVERY_MS,
    columns: [
      textColumn("ID", "id"),
      ...placeColumns(),
      { ...textColumn("Reason", "reason"), format: words },
      { ...textColumn("Failed at", "timestamp_ms"), format: dateTimeSeconds },
      { title: "Value", cell: (row) => h("div.clamped.letter", preview(row, "value")) },
      actionsColumn((row) => view.permit(button("Replay", () => replay(group, row), { kind: "quiet" }), "dlq/replay")),
    ],
    async load(load, start) {
      const list = await load("dlq/list", { args: [group], options: { count: PAGE_ROWS, start } });
      remark.textContent = `${list.is_total_partial ? "At least " : ""}${plural(list.total, "dead letter")} of this group in ` +
        `${list.dead_letter_topic}${start ? " from this page on" : ""}`;
      replayAll.hidden = list.total === 0 && !start && !list.next;
      replayAll.dataset.topic = list.dead_letter_topic;
      return { rows: list.records.map((row) => ({ ...row, holder: list.dead_letter_topic })), next: list.next };
    },
  });
  return card("Dead letters", letters.node, h("div.actions", remark, replayAll));
}

export function shareCards(view, group) {
  return [deadLettersCard(view, group), pendingCard(view, group)];
}
