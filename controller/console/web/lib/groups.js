// What the pages about consumer groups share.
import { badge } from "./widgets.js";

// The share group and the staging topic that an SQS queue is built from. Its own page shows their messages.
export const isPartOfSqsQueue = (name) => /.\.sqs(-delayed)?$/.test(name);

// The workers of an SQS queue are no members, so its group always has the state Empty.
// "Stable" describes only the membership, so it is green only if the group has no finding.
export function groupBadge({ state, type, group, findings }) {
  if (type === "share" && isPartOfSqsQueue(group)) return badge("SQS queue");
  const tone = { Stable: findings?.length ? "plain" : "good", Empty: "plain", Dead: "plain" }[state] ?? "warn";
  return badge(state.replace(/([a-z])([A-Z])/g, (_, a, b) => `${a} ${b.toLowerCase()}`), tone);
}

export function topicsOf(group) {
  return [...new Set(group.partitions.map((partition) => partition.topic))];
}
