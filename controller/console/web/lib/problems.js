// The problems of the cluster status, with their remedies.
import { h } from "./dom.js";
import { number } from "./format.js";
import { notice } from "./widgets.js";

/**
 * @typedef {{description: string, command: ?string, is_lossy: boolean,
 *   request?: {action: string, args: string[], options: Record<string, string | boolean>}}} Remedy
 * @typedef {{code: string, severity: string, message: string, remedies: Remedy[], omitted: number}} Problem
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
