// Shows JSON indented and coloured. It works on the text, because parsing and printing it again
// would round large numbers and drop repeated keys.
import { h } from "./dom.js";

const TOKEN = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g;
const ESCAPE = /\\u[dD][89abAB]\p{AHex}{2}\\u[dD][c-fC-F]\p{AHex}{2}|\\u\p{AHex}{4}|\\[\\/]/gu;
// As stays_escaped in common/base/json_scan.c, so that a search finds what is shown.
const KEPT_ESCAPED = /[\p{Cc}\p{Cs}\u2028-\u202e\u2066-\u2069]/u;
const INDENT_MAX = 40;

export function isJsonDocument(text) {
  try {
    return /^\s*[{["]/.test(text) && JSON.parse(text) !== undefined;
  } catch {
    return false;
  }
}

/** @param {string} json or a piece of it */
export function withoutNeedlessEscapes(json) {
  return json.replace(ESCAPE, (escape) => {
    const character = JSON.parse(`"${escape}"`);
    return KEPT_ESCAPED.test(character) ? escape : JSON.stringify(character).slice(1, -1);
  });
}

function kindOf(token, next) {
  if (token.startsWith('"')) return next === ":" ? "key" : "string";
  return /^[tfn]/.test(token) ? "literal" : "numeral";
}

// `text` must be valid JSON.
export function prettyJson(text) {
  const tokens = text.match(TOKEN);
  const out = h("pre.payload");
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, INDENT_MAX))}`;
  tokens.forEach((token, i) => {
    if ("{[".includes(token)) {
      depth++;
      out.append(token + ("}]".includes(tokens[i + 1]) ? "" : newLine()));
    } else if ("}]".includes(token)) {
      depth--;
      out.append(("{[".includes(tokens[i - 1]) ? "" : newLine()) + token);
    } else if (token === "," || token === ":") {
      out.append(token + (token === "," ? newLine() : " "));
    } else {
      out.append(h(`span.json-${kindOf(token, tokens[i + 1])}`, token));
    }
  });
  return out;
}
