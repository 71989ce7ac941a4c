// One mirror: the state and lag of its topics, the state of its groups, and what is not copied.
import { h, link, patch } from "../lib/dom.js";
import { bytes, number, plural } from "../lib/format.js";
import { LAG_COLUMNS, behind, prose, stateBadge, words } from "../lib/mirrors.js";
import { numberColumn, table, textColumn } from "../lib/table.js";
import { card, figures, twoLines } from "../lib/widgets.js";
import { mirrorButtons, repairButton } from "../mirror/actions.js";

/**
 * @typedef {import("../lib/mirrors.js").Mirror} Mirror
 * @typedef {import("../lib/mirrors.js").MirrorTopic} MirrorTopic
 * @typedef {import("../lib/mirrors.js").MirrorGroup} MirrorGroup
 */

/** @param {MirrorTopic} topic */
function reason(topic) {
  const [first, ...rest] = [
    topic.detail || (topic.reason && words(topic.reason)),
    topic.remedy,
    topic.lost_offsets > 0 && `The source deleted ${plural(topic.lost_offsets, "offset")} before they were copied`,
    topic.uncopied_offsets > 0 && `The source received ${plural(topic.uncopied_offsets, "offset")} after the promotion`,
  ].filter(Boolean);
  return first && prose(first, rest.join(". "));
}

/** @param {import("../mirror/actions.js").Subject} subject */
function topicsTable(subject) {
  return table({
    empty: "The mirror has no topics yet.",
    search: { label: "Filter topics", text: (/** @type {MirrorTopic} */ t) => `${t.topic} ${t.state}` },
    columns: [
      { ...textColumn("Topic", "topic"), cell: (/** @type {MirrorTopic} */ t) => link(t.topic, "topics", t.kept_as ?? t.topic) },
      { ...textColumn("State", "state"), cell: stateBadge },
      ...LAG_COLUMNS,
      numberColumn("Size", "size_bytes", bytes),
      { title: "Reason", cell: (/** @type {MirrorTopic} */ t) => [reason(t), repairButton(subject, t)] },
    ],
  });
}

function groupsTable() {
  return table({
    empty: "No group has been copied yet.",
    pageSize: 10,
    columns: [
      { ...textColumn("Group", "group"), cell: (/** @type {MirrorGroup} */ g) => link(g.group, "groups", g.group) },
      { ...textColumn("State", "state"), cell: stateBadge },
      numberColumn("Offsets", "offsets"),
      numberColumn("Members at the source", "source_members"),
      { title: "Reason", cell: (/** @type {MirrorGroup} */ g) => g.detail && prose(g.detail) },
    ],
  });
}

/** @param {Mirror} mirror */
function omissions(mirror) {
  return [
    ...mirror.late_topics.map((subject) => ({ subject, why: "It came too late for this mirror" })),
    ...mirror.notes.map((why) => ({ subject: "The mirror", why })),
    ...(mirror.schemas?.findings ?? []).map(({ detail }) => ({ subject: "Schemas", why: detail })),
    ...mirror.topics.flatMap((t) => t.skipped_settings.map((why) => ({ subject: t.topic, why }))),
  ];
}

/** @param {Mirror} mirror */
function failoverAges(mirror) {
  /** @type {(ms: ?number) => [string, string]} */
  const age = (ms) => [behind(ms), ms == null ? "unknown" : "if you failed over now"];
  return {
    "Age of records": age(mirror.records_age_ms),
    "Age of offsets": age(mirror.offsets_age_ms),
    "Age of metadata": age(mirror.metadata_age_ms),
  };
}

/** @param {MirrorTopic} topic */
const needsAttention = (topic) => Number(Boolean(topic.reason) || topic.uncopied_offsets > 0);

/**
 * @param {import("../lib/view.js").View} view
 * @param {{mirror: string}} parameters
 */
function render(view, { mirror: name }) {
  /** @type {Mirror} */
  let mirror;
  const subject = { view, name, latest: () => mirror };
  const state = h("div.line");
  const actions = h("div.actions");
  const source = h("span.remark");
  const groupsRemark = h("span.remark");
  const summary = figures("Topics", "Lag", "Behind", "Copied");
  const ages = figures("Age of records", "Age of offsets", "Age of metadata");
  const topics = topicsTable(subject);
  const groups = groupsTable();
  const omitted = table({
    pageSize: 10,
    columns: [
      textColumn("Subject", "subject"),
      { title: "Reason", cell: (/** @type {{why: string}} */ row) => twoLines(row.why) },
    ],
  });
  const omittedCard = card("Not copied", omitted.node);
  omittedCard.hidden = true;
  view.heading(name, { parent: ["Mirrors", "mirrors"], beside: state, actions });
  view.append(summary.node, ages.node, card("Topics", topics.node, source),
    card("Groups", groups.node, groupsRemark), omittedCard);

  view.poll(async (/** @type {Function} */ call) => {
    mirror = await call("mirror/status", { args: [name] });
    const { topics_blocked: blocked, topics_promoted: promoted } = mirror;
    const noLag = mirror.state === "promoted" ? "the copying has ended" : "unknown for some topics";
    patch(state, [stateBadge(mirror)]);
    patch(actions, mirrorButtons(subject));
    view.say("problem", mirror.problem, mirror.state === "blocked" || mirror.reason ? "bad" : "warn");
    summary.update({
      Topics: [number(mirror.topic_count),
        blocked > 0 ? `${number(blocked)} blocked` : promoted > 0 && `${number(promoted)} promoted`],
      Lag: [number(mirror.lag_offsets), mirror.lag_offsets == null ? noLag : "offsets"],
      Behind: [behind(mirror.lag_ms), mirror.lag_ms == null ? noLag : "since last caught up"],
      Copied: [bytes(mirror.size_bytes), "without replicas"],
    });
    ages.update(failoverAges(mirror));
    ages.node.hidden = mirror.state === "promoted";
    source.textContent = `From ${mirror.source.bootstrap}`;
    groupsRemark.textContent = mirror.groups_detail ?? (mirror.are_groups_complete ? "" : "The list may be incomplete");
    topics.update([...mirror.topics].sort((a, b) => needsAttention(b) - needsAttention(a)));
    groups.update([...mirror.groups].sort((a, b) => Number(Boolean(b.conflict)) - Number(Boolean(a.conflict))));
    omitted.update(omissions(mirror));
    omittedCard.hidden = omitted.shown.length === 0;
  });
}

export default { path: "mirrors/:mirror", render };
