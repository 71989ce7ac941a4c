// The problems of the cluster status, with their remedies.
import { h, link } from "./dom.js";
import { number } from "./format.js";
import { card, notice } from "./widgets.js";

/**
 * @typedef {{description: string, command: ?string, is_lossy: boolean}} Remedy
 * @typedef {{code: string, severity: string, message: string, remedies: Remedy[], omitted: number}} Problem
 * @typedef {Problem & {object_kind: string, topic: ?string, group: ?string}} Finding
 */

/** @param {Remedy} remedy @param {number} index */
export function remedyLine(remedy, index) {
  return h("span", `\n${index ? "Or" : "Remedy"}: `, remedy.is_lossy && h("strong", "(may lose records) "),
    remedy.description, remedy.command && ": ", remedy.command && h("code", remedy.command));
}

/**
 * One notice for each code, which shows its first problem.
 * @param {Problem[]} problems
 */
export function problemNotices(problems) {
  return [...new Set(problems.map((problem) => problem.code))].map((code) => {
    const same = problems.filter((problem) => problem.code === code);
    const others = same.reduce((count, problem) => count + 1 + problem.omitted, -1);
    const [first] = same;
    return notice(h("span", first.message, " (", h("code", code), others ? `, and ${number(others)} more)` : ")",
      ...first.remedies.map(remedyLine)), first.severity === "critical" ? "bad" : "warn");
  });
}

const FINDINGS_SHOWN_PER_CODE = 5;

/** @param {?Problem[]} undecided */
export function undecidedNotices(undecided) {
  return (undecided ?? []).map(({ message, omitted, remedies }) => notice(h("span", "Possibly harmless: ", message,
    omitted ? ` (and ${number(omitted)} more)` : "", ...remedies.map(remedyLine)), "info"));
}

/** @param {Finding} finding */
function findingNotice(finding) {
  const { group, topic } = finding;
  const tab = finding.object_kind === "partition" ? ["partitions"] : [];
  const links = finding.object_kind === "client" ? [link("Clients", "clients")] :
    [group && link(`Group ${group}`, "groups", group), topic && link(`Topic ${topic}`, "topics", topic, ...tab)];
  return notice(h("span", finding.message, " (", h("code", finding.code), ")", ...finding.remedies.map(remedyLine),
    h("span.line", ...links)), "warn");
}

/**
 * A card with the findings about applications, or nothing if there is none.
 * @param {{findings: ?Finding[], undecided: ?Finding[], brokers_without_findings: number[]}} status
 */
export function findingCards({ findings, undecided, brokers_without_findings: unknown }) {
  const all = findings ?? [];
  const lines = [...new Set(all.map((finding) => finding.code))].flatMap((code) => {
    const same = all.filter((finding) => finding.code === code);
    const shown = same.slice(0, FINDINGS_SHOWN_PER_CODE);
    const others = same.reduce((count, finding) => count + 1 + finding.omitted, -shown.length);
    return [...shown.map(findingNotice), ...others ? [h("span.remark", `And ${number(others)} more with ${code}.`)] : []];
  });
  lines.push(...undecidedNotices(undecided));
  if (unknown.length) lines.push(h("span.remark", `Findings are unknown for these brokers: ${unknown.join(", ")}.`));
  return lines.length ? [card("Applications", h("div.stack.findings", ...lines), null)] : [];
}
