// What the pages about consumer groups share.
import { badge } from "./widgets.js";

export function groupBadge({ state }) {
  const tone = { Stable: "good", Empty: "plain", Dead: "plain" }[state] ?? "warn";
  return badge(state.replace(/([a-z])([A-Z])/g, (_, a, b) => `${a} ${b.toLowerCase()}`), tone);
}

export function topicsOf(group) {
  return [...new Set(group.partitions.map((partition) => partition.topic))];
}
