// The cards that only a share group has: its unfinished records and its dead letters.
import { isGoneOrDenied } from "../lib/detailed-table.js";
import { h, link } from "../lib/dom.js";
import { dateTimeSeconds, duration, number, plural, sentence } from "../lib/format.js";
import { openDialog } from "../lib/forms.js";
import { actionsColumn, numberColumn, table, textColumn } from "../lib/table.js";
import { badge, button, card, emptyState } from "../lib/widgets.js";
import { preview, recordContent, shortenedNotice } from "../topic/record-row.js";
import { replayMany } from "./replay.js";

const PENDING_MAX = 500;
const DEAD_LETTERS_MAX = 100;
const DEAD_LETTERS_EVERY_MS = 10000; // a listing reads the whole dead-letter topic
const TONES = { acquired: "info", leased: "info", backing_off: "warn", archiving: "bad" };

const words = (name) => sentence(name.replaceAll("_", " "));

const placeColumns = () => [
  { ...textColumn("Topic", "topic"), cell: (row) => link(row.topic, "topics", row.topic) },
  numberColumn("Partition", "partition"),
  numberColumn("Offset", "offset"),
  numberColumn("Attempts", "attempts"),
];

function pendingCard(view, group) {
  const remark = h("span.remark");
  const records = table({
    empty: "No record is at a worker or waits for a retry.",
    pageSize: 10,
    columns: [
      ...placeColumns(),
      { ...textColumn("Status", "status"), cell: (row) => badge(words(row.status), TONES[row.status]) },
      numberColumn("Lock or retry in", "due_in_ms", duration),
      textColumn("Holder", "member_id"),
    ],
  });
  view.poll(async (load) => {
    const rows = await load("group/pending", { args: [group], options: { count: PENDING_MAX } },
      { isWarningShown: false });
    remark.textContent = rows.length === PENDING_MAX ? `The first ${number(PENDING_MAX)}` : "";
    records.update(rows);
  });
  return card("Pending records", records.node, remark);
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
      const result = await change("dlq/replay", { args: [group], options: { topic, partition, offset } });
      return result.replayed > 0 ? "Replayed the record." : "The record is already back, or its dead letter was deleted.";
    },
  });
}

// Other groups may share the topic, so the card says whose dead letters it counts.
function deadLettersCard(view, group) {
  const remark = h("span.remark");
  const failure = emptyState();
  const replayAll = view.permit(button("Replay many", () => replayMany(group, replayAll.dataset.topic)), "dlq/replay");
  failure.hidden = replayAll.hidden = true;
  const letters = table({
    empty: "This group has no dead letters.",
    pageSize: 10,
    columns: [
      ...placeColumns(),
      { ...textColumn("Reason", "reason"), format: words },
      { ...textColumn("Failed at", "timestamp_ms"), format: dateTimeSeconds },
      { title: "Value", cell: (row) => h("div.clamped.letter", preview(row, "value")) },
      actionsColumn((row) => view.permit(button("Replay", () => replay(group, row), { kind: "quiet" }), "dlq/replay")),
    ],
  });
  view.poll(async (load) => {
    try {
      const list = await load("dlq/list", { args: [group], options: { count: DEAD_LETTERS_MAX } });
      remark.textContent = `${plural(list.total, "dead letter")} of this group in ${list.dead_letter_topic}` +
        (list.total > list.records.length ? `; the oldest ${list.records.length} are shown` : "");
      letters.update(list.records);
      failure.textContent = "";
      replayAll.hidden = list.total === 0;
      replayAll.dataset.topic = list.dead_letter_topic;
    } catch (error) {
      if (!isGoneOrDenied(error)) throw error;
      remark.textContent = "";
      failure.textContent = error.message;
      replayAll.hidden = true;
    }
    failure.hidden = failure.textContent === "";
    letters.node.hidden = !failure.hidden;
  }, DEAD_LETTERS_EVERY_MS);
  return card("Dead letters", [letters.node, failure], h("div.actions", remark, replayAll));
}

export function shareCards(view, group) {
  return [deadLettersCard(view, group), pendingCard(view, group)];
}
