// The controller explains a mistake with the CLI's options. A form has fields instead.

/** @type {[RegExp, string][]} */
const REWORDINGS = [
  [/(?:[;,] see| \(see:) flotilla [a-z -]+ --help\)?$/, ""],
  [/ \(--force \w+ it anyway\)$/, ""],
  [/write --[\w-]+ '\*' without --prefixed$/, 'set Name to * and Match to "The whole name"'],
  [/write --[\w-]+ (.+) --prefixed$/, 'set Name to $1 and Match to "A prefix"'],
  [/with --prefixed$/, 'and set Match to "A prefix"'],
  [/repeat --[\w-]+ for each$/, "add ACLs for each"],
  [/omit --host$/, "leave Host empty"],
  [/use --default-[\w-]+$/, "leave the field empty"],
];

/** @type {Record<string, string>} the fields whose name is not that of their option */
const FIELDS = {
  "to": "position", "offsets": "position", "config": "settings", "set": "value", "lag-limit": "limit",
  "dead-letters": "target", "max-attempts": "attempts", "visibility-timeout": "visibility",
  "deduplicate-by": "duplicates", "for-user": "user", "client-id": "client_id", "transactional-id": "transactional_id",
};

/** @type {(form: HTMLFormElement, option: string) => string | null | undefined} */
const labelOf = (form, option) =>
  form.querySelector(`.field:has([name="${option}"], [name="${FIELDS[option]}"]) > span`)?.textContent;

/**
 * A command that the message recommends keeps its options.
 * @type {(form: HTMLFormElement, message: string) => string}
 */
export function inWordsOfForm(form, message) {
  return message.split("\n").map((line) => REWORDINGS.reduce((text, [option, words]) => text.replace(option, words), line)
    .replace(/flotilla .*|(?<![^\s(])--([a-z-]+)/g, (text, option) => {
      const label = option && labelOf(form, option);
      return label ? `"${label}"` : text;
    })).join("\n");
}
