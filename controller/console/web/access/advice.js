// The controller explains a rule that can never match with the CLI's options. The forms have fields instead.

/** @type {[RegExp, string][]} */
const REWORDINGS = [
  [/ \(--force \w+ it anyway\)$/, ""],
  [/write --[\w-]+ '\*' without --prefixed$/, 'set Name to * and Match to "The whole name"'],
  [/write --[\w-]+ (.+) --prefixed$/, 'set Name to $1 and Match to "A prefix"'],
  [/with --prefixed$/, 'and set Match to "A prefix"'],
  [/repeat --[\w-]+ for each$/, "add ACLs for each"],
  [/omit --host$/, "leave Host empty"],
  [/use --default-[\w-]+$/, "leave the field empty"],
];

/**
 * Throws the error again, with advice that names the fields of the form.
 * @param {Error} error
 * @returns {never}
 */
export function rethrowForForm(error) {
  error.message = REWORDINGS.reduce((text, [option, words]) => text.replace(option, words), error.message);
  throw error;
}
