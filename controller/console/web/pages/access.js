// Users, ACLs and quotas.
import { aclsTab } from "../access/acls.js";
import { quotasTab } from "../access/quotas.js";
import { usersTab } from "../access/users.js";
import { table } from "../lib/table.js";
import { card, tabs } from "../lib/widgets.js";

/**
 * A tab returns the action that lists its rows, the button that adds one, and the options of its table.
 * @typedef {import("../lib/view.js").View} View
 * @typedef {(view: View) => {action: string, creator: Element} & Parameters<typeof table>[0]} Tab
 */

const EVERY_MS = 10000;
/** @type {Record<string, Tab>} */
const TABS = { users: usersTab, acls: aclsTab, quotas: quotasTab };
const LABELS = { users: "Users", acls: "ACLs", quotas: "Quotas" };

/**
 * @param {View} view
 * @param {{tab: string}} parameters
 */
function render(view, { tab }) {
  const name = Object.hasOwn(TABS, tab) ? tab : "users";
  const { action, creator, ...options } = TABS[name](view);
  const list = table(options);
  view.heading("Access", { actions: creator });
  view.append(tabs(LABELS, name, "access"), card(null, list.node));
  view.poll(async (/** @type {Function} */ call) => list.update(await call(action)), EVERY_MS);
}

export default { path: "access/:tab?", nav: { label: "Access", icon: "shield", order: 70 }, render };
