// The tab with the users that have a password.
import { signedInUser } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { confirmDeletion, field, openDialog } from "../lib/forms.js";
import { obstruct } from "../lib/permissions.js";
import { actionsColumn, textColumn } from "../lib/table.js";
import { badge, button } from "../lib/widgets.js";

/** @typedef {{user: string, mechanisms: string[]}} User */

function passwordFields() {
  const input = (/** @type {string} */ name) =>
    h("input", { name, type: "password", autocomplete: "new-password", required: true });
  const [password, repeated] = [input("password"), input("repeated")];
  return {
    node: h("div.fields", field("Password", password), field("Repeat the password", repeated)),
    value() {
      if (password.value !== repeated.value) throw new Error("The two passwords differ.");
      return password.value;
    },
  };
}

function createUser() {
  const name = h("input", { name: "user", autocomplete: "off", autocapitalize: "none", required: true });
  const password = passwordFields();
  openDialog({
    title: "Create user",
    action: "Create",
    content: [
      field("Name", name, "Where ACLs are enforced, a new user may do nothing until an ACL allows it."),
      password.node,
    ],
    about: {},
    async submit(_, change) {
      const user = name.value.trim();
      await change("user/create", { user, password: password.value() });
      return `Created user ${user}.`;
    },
  });
}

/** @param {string} user */
function changePassword(user) {
  const password = passwordFields();
  openDialog({
    title: "Change password",
    action: "Change password",
    content: [
      h("p", "The old password of ", h("code", user), " stops working for new connections, and the user's " +
        "console sessions end."),
      password.node,
    ],
    about: { user },
    async submit(_, change) {
      await change("user/password", { user, password: password.value() });
      if (user === signedInUser()) dispatchEvent(new Event("own-password-changed"));
      return `User ${user} has a new password.`;
    },
  });
}

/** @param {string} user */
function deleteUser(user) {
  confirmDeletion({
    noun: "user",
    name: user,
    consequence: "Its connections are closed. Its ACLs and quotas remain, and apply to a later user of that name.",
    about: { user },
    async submit(_, change) {
      await change("user/delete", { args: [user] });
      return `Deleted user ${user}.`;
    },
  });
}

/** @type {import("../pages/access.js").Tab} */
export const usersTab = (view) => ({
  action: "user/list",
  creator: view.permit(button("Create user", () => createUser(), { kind: "primary", iconName: "plus" }),
    "user/create"),
  empty: "There are no users with a password.",
  search: { label: "Filter users", text: (/** @type {User} */ row) => row.user },
  sortBy: "User",
  columns: [
    { ...textColumn("User", "user"), cell: (/** @type {User} */ row) => h("span.name", row.user) },
    { title: "Principal", cell: (/** @type {User} */ row) => h("code", `User:${row.user}`) },
    { title: "Mechanisms", cell: (/** @type {User} */ row) => h("div.chips", row.mechanisms.map((m) => badge(m))) },
    actionsColumn((/** @type {User} */ { user }) => [
      view.permit(button("Change password", () => changePassword(user), { kind: "quiet" }), "user/password"),
      view.permit(obstruct(button("Delete", () => deleteUser(user), { kind: "quiet" }),
        user === signedInUser() ? "Only another administrator can delete your own user." : ""), "user/delete"),
    ]),
  ],
});
