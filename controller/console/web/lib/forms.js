// Form fields and dialogs.
import { call } from "./api.js";
import { Confirmation, noteUnknownOutcome, warningLines } from "./confirmation.js";
import { fill, h, keepFocusNear } from "./dom.js";
import { inWordsOfForm } from "./form-errors.js";
import { button, notice } from "./widgets.js";

const PREVIEW_DELAY_MS = 300;
// As in common/config/quantity.c. "M" could mean months.
const TIME_UNIT = /^(?!M$)([dhmsw]|ms|msec|(day|hr|hour|min|minute|sec|second|millisecond|week)s?)$/i;

export function field(label, control, hint) {
  return h("label.field", h("span", label), control, hint && h("small", hint));
}

// `choices` is a list of [value, label].
export function select(attributes, choices) {
  return h("select", attributes, choices.map(([value, label]) => h("option", { value }, label)));
}

// The number in a field, or undefined if it is empty.
export function optionalNumber(text) {
  return text ? Number(text) : undefined;
}

export function nonEmptyLines(text) {
  return text.split("\n").map((line) => line.trim()).filter(Boolean);
}

// A duration as the command line takes it.
export function durationText(ms) {
  const units = [["d", 86400000], ["h", 3600000], ["m", 60000], ["s", 1000]];
  const [letter, size] = Number(ms) === 0 ? units.at(-1) : units.find(([, unit]) => BigInt(ms) % BigInt(unit) === 0n) ?? ["ms", 1];
  return `${BigInt(ms) / BigInt(size)}${letter}`;
}

// Returns NAME=VALUE. Kafka would take "7" as milliseconds, which is rarely meant, and may delete every record.
export function settingWithUnit(label, setting) {
  const number = /\.ms\s*=\s*\+?(0*[1-9]\d*)\s*$/.exec(setting)?.[1];
  if (number) throw new Error(`"${label}" needs a unit, as in ${number}d, ${number}h or ${number}ms.`);
  if (/^\s*retention\.ms\s*=\s*\+?0+\s*$/.test(setting)) {
    throw new Error(`"${label}" of 0 keeps no records. Write -1 for unlimited, or 0ms if you mean it.`);
  }
  const unit = /\.ms\s*=\s*[\d.]+\s*([a-zA-Z]+)\s*$/.exec(setting)?.[1];
  if (unit && !TIME_UNIT.test(unit)) throw new Error(`"${label}" has the unknown unit ${unit}. Use ms, s, m (minutes), h, d or w, as in 30d.`);
  return setting;
}

// The field in which the user types the name of what an action destroys.
export function nameConfirmation(name) {
  const input = h("input", { name: "confirmation", autocomplete: "off", autocapitalize: "none", required: true });
  return {
    node: field(["Type ", h("code", name), " to confirm"], input),
    clear: () => (input.value = ""),
    check() {
      // A text field cannot hold the line breaks that a group's name may have.
      if (input.value !== name.replace(/[\r\n]/g, "")) throw new Error("The name does not match.");
    },
  };
}

// A preview throws this to block the form, and to show more than a sentence about why.
export class Objection extends Error {
  /** @param {string} message @param {string} tone @param {any} [details] */
  constructor(message, tone, details) {
    super(message);
    this.content = [notice(message, tone), details];
  }
}

const valuesOf = (form) => Object.fromEntries(new FormData(form));

// Keeps the result of `preview(values)` in `place`. The form can be submitted only while the preview of
// its present values is shown, so that the user has seen what will happen.
function watchPreview(form, confirm, place, changes, preview) {
  let previewed = null, timer, turn = 0, plan;
  const inputs = () => JSON.stringify({ ...valuesOf(form), confirmation: null });
  const block = (reason) => Object.assign(confirm, { disabled: reason !== "", title: reason });

  async function load(asked) {
    const warnings = [], stakes = {};
    let result;
    const dryRun = async (action, parameters) => (result = await call(action,
      { ...parameters, options: { ...parameters?.options, "dry-run": true } },
      { onWarning: (text) => warnings.push(...warningLines(text)), onStakes: (noted) => (stakes[action] = noted) }));
    const keep = (shown) => (result = shown);
    const [content, reason] = await preview(valuesOf(form), { dryRun, keep }).then((shown) => [shown, ""],
      (error) => [error.content ?? notice(inWordsOfForm(form, error.message), "bad"), error.message]);
    if (asked !== turn) return;
    plan = result;
    changes.stakes = stakes;
    fill(place, warnings.length > 0 && notice(inWordsOfForm(form, warnings.join("\n")), "warn"), content);
    block(reason);
  }

  function update(delayMs) {
    if (inputs() === previewed) return;
    previewed = inputs();
    turn++;
    clearTimeout(timer);
    const isComplete = [...form.elements].every((e) => e.name === "confirmation" || !e.willValidate || e.validity.valid);
    block(isComplete ? "The preview is not ready yet." : "Fill in the fields first.");
    if (!isComplete || !place.hasChildNodes()) fill(place, isComplete && h("p", "Preparing the preview…"));
    if (isComplete) timer = setTimeout(load, delayMs, turn);
  }

  for (const type of ["input", "change"]) form.addEventListener(type, () => update(PREVIEW_DELAY_MS));
  update(0);
  return {
    plan: () => plan,
    reload() {
      previewed = null;
      update(0);
    },
  };
}

function showModal(title, content, isWide) {
  const restoreFocus = keepFocusNear();
  function onclose() {
    dialog.remove();
    if (document.activeElement === document.body) restoreFocus();
  }
  const dialog = h(isWide ? "dialog.wide" : "dialog", { "aria-label": title, onclose }, content);
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/**
 * Opens a modal form, which closes when `submit` succeeds, and shows its failure otherwise.
 *
 * `submit` gets the function that makes changes, and resolves to a message that it has made from their results.
 * It also gets the plan: what the shown preview has last got from `dryRun`, or has given to `keep`.
 * `about` names the objects that must stay the same until then, and is required for a change. If one does not, a
 * preview shows the new state. Without a preview the dialog stays refused, unless `fitsAnyState`.
 * @typedef {import("./confirmation.js").About} About
 * @typedef {import("./confirmation.js").Change} Change
 * @param {{title: string, content: any, action: string, kind?: string, dismissal?: string, isWide?: boolean,
 *   about?: About | ((values: any) => About), fitsAnyState?: boolean, confirmation?: ReturnType<typeof nameConfirmation>,
 *   preview?: (values: any, tools: {dryRun: Change, keep: (plan: any) => any}) => Promise<any>,
 *   submit: (values: any, change: Change, plan: any) => Promise<string | void>}} options
 */
export function openDialog({
  title, content, action, submit, kind = "primary", dismissal = "Cancel", isWide, about, fitsAnyState, preview, confirmation,
}) {
  let isSubmitting = false;
  const changes = new Confirmation();
  const objects = (values) => (typeof about === "function" ? about(values) : about);
  const problem = h("div");
  const previewPlace = h("div.preview-place", { "aria-live": "polite" });
  const confirm = h(`button.${kind}`, { type: "submit" }, action);
  const dismiss = button(dismissal, close);

  function close() {
    if (dialog.open) noteUnknownOutcome(null);
    dialog.close();
  }

  // A browser ignores a prevented "cancel" event if Escape is pressed repeatedly.
  function allowDismissal(isAllowed) {
    dismiss.disabled = !isAllowed;
    dialog.setAttribute("closedby", isAllowed ? "closerequest" : "none");
  }

  function showFailure(error) {
    const message = inWordsOfForm(form, error.message);
    if (!dialog.open) return about && changes.report(`${title}: ${message}`, "bad");
    const mayDouble = error.isOutcomeUnknown && error.isFinal;
    const advice = error.isOutcomeUnknown && (mayDouble
      ? `Check that first, because "${action} anyway" may make the change twice.`
      : `You can choose ${action} again, which does not make the change twice.`);
    if (error.isOutcomeUnknown) confirm.textContent = mayDouble ? `${action} anyway` : action;
    if (changes.hasUnknownOutcome) noteUnknownOutcome(title);
    fill(problem, notice([message, advice, ...changes.warnings].filter(Boolean).join("\n"), "bad")).scrollIntoView({ block: "nearest" });
    if (changes.hasUnknownOutcome) dismiss.textContent = "Close";
    if (error.isStale && (preview || fitsAnyState)) {
      changes.unpin(error.stakes);
      changes.pin(objects(valuesOf(form)));
      confirmation?.clear();
    }
    if (error.status >= 400 && error.status < 500) previews?.reload();
  }

  async function onsubmit(event) {
    event.preventDefault();
    if (isSubmitting || confirm.disabled) return;
    const values = valuesOf(form);
    // A disabled button would lose the keyboard focus.
    confirm.ariaDisabled = isSubmitting = true;
    allowDismissal(!about); // it could not stop the change
    fill(problem);
    try {
      confirmation?.check();
      const message = await submit(values, about && ((name, parameters) => changes.change(objects(values), name, parameters)), previews?.plan());
      if (about) changes.report(message);
      close();
    } catch (error) {
      showFailure(error);
      confirm.ariaDisabled = isSubmitting = false;
      allowDismissal(true);
    }
  }

  const form = h("form", { onsubmit }, h("h2", title), content, previewPlace, confirmation?.node, problem, h("footer", dismiss, confirm));
  const dialog = showModal(title, form, isWide);
  dialog.addEventListener("cancel", (event) => (dismiss.disabled ? event.preventDefault() : noteUnknownOutcome(null)));
  if (typeof about === "object") {
    dialog.ariaBusy = true;
    changes.pin(about).catch(() => {}).then(() => (dialog.ariaBusy = false));
  }
  const previews = preview && watchPreview(form, confirm, previewPlace, changes, async (values, tools) => {
    await changes.pin(objects(values) ?? {});
    return preview(values, tools);
  });
  return form;
}

// Opens a dialog that only shows something.
export function showDialog(title, content) {
  showModal(title, h("form", { method: "dialog" }, h("h2", title), content, h("footer", h("button", "Close"))), true);
}

/**
 * Asks the user to type the name of what is deleted.
 * @param {{noun: string, name: string, consequence: string} & Pick<Parameters<typeof openDialog>[0], "about" | "preview" | "submit">} options
 */
export function confirmDeletion({ noun, name, consequence, ...options }) {
  openDialog({
    title: `Delete ${noun}`,
    action: "Delete",
    kind: "danger",
    content: h("p", consequence),
    confirmation: nameConfirmation(name),
    ...options,
  });
}

// The fields that choose a position in a topic. `kinds` names the choices, in order.
export function positionFields(kinds, label = "Position") {
  const all = {
    newest: "Newest", beginning: "Beginning", end: "End", offset: "Offset", time: "Time",
  };
  const offset = h("input", { name: "offset", type: "number", min: 0, required: true });
  const time = h("input", { name: "time", type: "datetime-local", step: 1, required: true });
  const extras = { offset: field("Offset", offset), time: field("Time (local)", time) };
  const kind = select({ name: "position", onchange: show }, kinds.map((k) => [k, all[k]]));
  function show() {
    for (const [name, element] of Object.entries(extras)) {
      element.hidden = element.querySelector("input").disabled = name !== kind.value;
    }
  }
  show();
  return {
    nodes: [field(label, kind), extras.offset, extras.time],
    // As the CLI's --from and --to take it, or "newest".
    value() {
      if (kind.value === "time") return new Date(time.value).toISOString();
      return kind.value === "offset" ? offset.value : kind.value;
    },
  };
}
