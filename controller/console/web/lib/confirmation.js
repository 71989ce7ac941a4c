// The only way in which a page changes something. The controller refuses a change that comes from `call`.
//
// 1. When a dialog opens, it pins the objects that it is about (controller/console/pins.h).
// 2. Each change carries those pins, and an id. The controller runs it only if the objects are still the same,
//    and it would destroy nothing of a kind that the preview has not shown (controller/cli/client/stakes.h).
// 3. The outcome is done, not done, or unknown. A repeated change has the same id, so that the controller
//    responds with the first outcome (controller/console/outcomes.h).
// 4. The user gets the outcome and every warning, wherever they are by then. An unknown outcome is also
//    reported after a new sign-in or a reload, unless the user has closed its dialog.
import { call, controllerIncarnation } from "./api.js";
import { toast } from "./widgets.js";

/**
 * @typedef {Partial<Record<"topic" | "mirror" | "subject" | "user", string | string[] | false | null>>} About
 * @typedef {(action: string, parameters?: object) => Promise<any>} Change
 */

const UNKNOWN = "It is unknown whether the change was made.";
const EARLIER = "The earlier attempt may have taken effect.";
const UNKNOWN_CHANGE = "unknown-change"; // in the tab's storage: the title of the open dialog

/** @param {?string} title of the open dialog whose outcome is unknown, or null once the user has closed it */
export function noteUnknownOutcome(title) {
  if (title === null) sessionStorage.removeItem(UNKNOWN_CHANGE);
  else sessionStorage.setItem(UNKNOWN_CHANGE, title);
}

// Reports the unknown outcome of a dialog that has gone with its page.
export function reportUnknownOutcome() {
  const title = sessionStorage.getItem(UNKNOWN_CHANGE);
  noteUnknownOutcome(null);
  if (title !== null) toast(`${title}: ${UNKNOWN} Check before you repeat it.`, "bad", { staysUntilClosed: true });
}

/** The lines that a command has warned of. @param {string} text */
export const warningLines = (text) => text.split("\n").filter(Boolean).map((line) => line.replace(/^warning: /, ""));

export class Confirmation {
  /** @type {Map<string, Promise<object[]>>} by their objects */
  #pins = new Map();
  /** @type {Map<string, {id: string, incarnation: ?string}>} the changes that are done or may be, by their request */
  #attempts = new Map();
  /** @type {Set<string>} */
  warnings = new Set();
  hasUnknownOutcome = false;
  /** @type {Record<string, object | undefined>} those of the shown preview, by its actions */
  stakes = {};
  /** @type {object | undefined} */
  #refusedStakes;

  /** Resolves to the objects' pins, as of the first call for them. @param {About} about */
  pin(about) {
    const objects = Object.entries(about).flatMap(([kind, names]) => [names].flat().filter(Boolean).map((name) => ({ kind, name })));
    const key = JSON.stringify(objects);
    const pins = this.#pins.get(key) ?? (objects.length > 0 ? call("pins", { objects }) : Promise.resolve([]));
    this.#pins.set(key, pins);
    pins.catch(() => this.#pins.delete(key));
    return pins;
  }

  /**
   * The stakes that a refusal has named count as shown, or a queue that is empty now and then might never be deleted.
   * @param {object} [refusedStakes]
   */
  unpin(refusedStakes) {
    this.#pins.clear();
    this.#refusedStakes = refusedStakes;
  }

  /** @param {string} action */
  #shownStakes(action) {
    return this.stakes[action] && { ...this.#refusedStakes, ...this.stakes[action] };
  }

  /** @type {(about: About, action: string, parameters?: object) => Promise<any>} */
  async change(about, action, parameters = {}) {
    const pins = await this.pin(about);
    const request = JSON.stringify([action, parameters]);
    const attempt = this.#attempts.get(request) ??
      { id: crypto.getRandomValues(new Uint32Array(3)).join("-"), incarnation: controllerIncarnation() };
    const isRepeated = this.#attempts.has(request);
    // A controller that has restarted does not know the change.
    if (attempt.incarnation !== controllerIncarnation()) {
      throw new Error(`${UNKNOWN} Close the dialog, and check before you repeat it.`);
    }
    this.#attempts.set(request, attempt);
    try {
      const result = await call(action, { stakes: this.#shownStakes(action), ...parameters, pins, change_id: attempt.id }, {
        isConfirmed: true,
        isRepeated,
        onWarning: (/** @type {string} */ text) => warningLines(text).forEach((line) => this.warnings.add(line)),
      });
      if (this.hasUnknownOutcome && !isRepeated) this.warnings.add(EARLIER);
      return result;
    } catch (/** @type {any} */ error) {
      if (error.isOutcomeUnknown) error.message = `${UNKNOWN}\n${error.message}`;
      else if (this.hasUnknownOutcome) error.message += `\n${EARLIER}`;
      // The refusal of a repeat, as by a proxy, says nothing about the first attempt.
      if (error.isFinal || !(isRepeated || error.isOutcomeUnknown)) this.#attempts.delete(request);
      this.hasUnknownOutcome ||= error.isOutcomeUnknown;
      throw error;
    } finally {
      dispatchEvent(new Event("changed"));
    }
  }

  /** @type {(message: string, tone?: string) => void} */
  report(message, tone = this.warnings.size > 0 ? "warn" : "good") {
    toast([message, ...this.warnings].join("\n"), tone, { staysUntilClosed: tone === "bad" && this.hasUnknownOutcome });
  }
}

/**
 * For a button whose change needs no dialog, because another button undoes it.
 * @type {(submit: (change: Change) => Promise<string>) => Promise<void>}
 */
export function changeAtOnce(submit) {
  const confirmation = new Confirmation();
  return submit((action, parameters) => confirmation.change({}, action, parameters))
    .then((message) => confirmation.report(message), (error) => confirmation.report(error.message, "bad"));
}
