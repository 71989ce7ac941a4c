// One record, whole. This is where a record's link leads.
import { fill, h } from "../lib/dom.js";
import { bytes, dateTime, number } from "../lib/format.js";
import { card, emptyState, LOADING, notice } from "../lib/widgets.js";
import { recordContent } from "../topic/record-content.js";
import { formatFields } from "../topic/record-formats.js";
import { readRecord } from "../topic/record-reading.js";
import { recordActions, transactionNotice } from "../topic/record-row.js";

const ABSENT = "There is no record at this offset. It may have been deleted or compacted away, or it may not be " +
  "written yet. The markers of transactions take offsets too.";
const TOO_LARGE = "This record is too large for the console, so only a part of it is shown. Use flotilla consume.";

/** @type {(view: import("../lib/view.js").View, parameters: Record<string, string>) => void} */
function render(view, { topic, partition, offset }) {
  const parent = [topic, "topics", topic];
  if (!/^\d{1,5}$/.test(partition) || !/^\d{1,15}$/.test(offset)) {
    view.heading("Not found", { parent });
    view.append(emptyState("The partition and the offset in this address must be numbers."));
    return;
  }
  let loads = 0;
  const place = { topic, partition: Number(partition), offset: Number(offset) };
  const actions = h("div.actions");
  const facts = h("span.found");
  const content = h("div.record-page", emptyState(LOADING));
  const formats = formatFields(topic, () => view.load(load));
  view.heading(`Partition ${place.partition}, offset ${number(place.offset)}`, { parent, actions });
  view.append(card(null, [h("div.results", facts, h("div.result-tools", formats.nodes)), content]));

  /** @param {import("../topic/record-reading.js").Call} call */
  async function load(call) {
    const mine = ++loads;
    const record = await readRecord(call, place, formats.parameters());
    if (mine !== loads) return;
    fill(facts, record && `${dateTime(record.timestamp_ms)} · ${bytes(record.size_bytes)}`);
    fill(actions, record && recordActions(record, { view, formats: formats.parameters }));
    fill(content, record
      ? [transactionNotice(record), record.is_shortened && notice(TOO_LARGE, "warn"), recordContent(record)]
      : emptyState(ABSENT));
  }

  view.load(load);
}

export default { path: "topics/:topic/records/:partition/:offset", render };
