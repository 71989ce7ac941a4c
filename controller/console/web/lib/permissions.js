// Disables the controls whose action the user would be denied, and says why. The permissions that
// each action needs are listed in controller/console/view_permissions.c.

/** @typedef {{operation: string, resource: string}} Permission */

const inWords = new Intl.ListFormat("en-GB");

/**
 * "the Write and Delete permissions on the topic"
 * @param {Permission[]} permissions
 */
function named(permissions) {
  return inWords.format([...new Set(permissions.map((p) => p.resource))].map((resource) => {
    const operations = new Set(permissions.filter((p) => p.resource === resource).map((p) => p.operation));
    return `the ${inWords.format(operations)} permission${operations.size > 1 ? "s" : ""} ` +
      `on the ${resource.toLowerCase()}`;
  }));
}

/** @param {Permission} permission */
export const denial = (permission) => `This needs ${named([permission])}, which you lack.`;

/**
 * Disables a control for another reason than a permission, or with "" enables it again.
 * @type {(control: HTMLButtonElement, reason: string) => HTMLButtonElement}
 */
export function obstruct(control, reason) {
  control.dataset.obstacle = reason;
  const title = control.dataset.denial || reason;
  control.disabled = title !== "";
  if (title) control.title = title;
  else control.removeAttribute("title");
  return control;
}

export class Permissions {
  /** @type {Record<string, Permission>} */
  #denied = {};
  /** @type {Set<string>} */
  #actions = new Set();

  /** @param {HTMLButtonElement} control */
  #apply(control) {
    const missing = this.#denied[control.dataset.action ?? ""];
    control.dataset.denial = missing ? denial(missing) : "";
    obstruct(control, control.dataset.obstacle ?? "");
  }

  /**
   * @param {HTMLButtonElement} control
   * @param {string} action
   */
  guard(control, action) {
    this.#actions.add(action);
    control.dataset.action = action;
    this.#apply(control);
  }

  /** @param {Record<string, Permission>} denied the result of the action `permissions` */
  update(denied) {
    this.#denied = denied;
    for (const control of document.querySelectorAll("button")) {
      if (control.dataset.action) this.#apply(control);
    }
  }

  // A touch screen or a keyboard cannot reach the title of a disabled button.
  summary() {
    const missing = [...this.#actions].map((action) => this.#denied[action]).filter(Boolean);
    return missing.length > 0 && `Some controls are disabled, because you lack ${named(missing)}.`;
  }
}
