import { h } from "../lib/dom.js";
import { sentence } from "../lib/format.js";
import { table, textColumn } from "../lib/table.js";
import { badge, card, tabs } from "../lib/widgets.js";

const EVERY_MS = 10000;

function resource(acl) {
  const isPrefix = acl.pattern_type.toLowerCase() === "prefixed";
  return [h("code", acl.resource_name), isPrefix && h("span.remark", "as a prefix")];
}

const TABS = {
  users: {
    action: "user/list",
    empty: "There are no users with a password. Add one with flotilla user create.",
    search: { label: "Filter users", text: (row) => row.user },
    sortBy: "User",
    columns: [
      { ...textColumn("User", "user"), cell: (row) => h("span.name", row.user) },
      { title: "Principal", cell: (row) => h("code", `User:${row.user}`) },
      { title: "Mechanisms", cell: (row) => h("div.chips", row.mechanisms.map((m) => badge(m))) },
    ],
  },
  acls: {
    action: "acl/list",
    empty: "There are no ACLs. Add one with flotilla acl add.",
    search: { label: "Filter ACLs", text: (row) => Object.values(row).join(" ") },
    sortBy: "Principal",
    columns: [
      { ...textColumn("Principal", "principal"), cell: (row) => h("span.name", row.principal) },
      {
        ...textColumn("Permission", "permission"),
        cell: ({ permission }) =>
          badge(sentence(permission), permission.toLowerCase() === "allow" ? "good" : "bad"),
      },
      textColumn("Operation", "operation"),
      textColumn("Resource", "resource_type"),
      { ...textColumn("Name", "resource_name"), cell: resource },
      { ...textColumn("Host", "host"), format: (host) => (host === "*" ? "Any" : host) },
    ],
  },
};

function render(view, { tab }) {
  const name = Object.hasOwn(TABS, tab) ? tab : "users";
  const list = table(TABS[name]);
  view.heading("Users and ACLs");
  view.append(tabs({ users: "Users", acls: "ACLs" }, name, "access"), card(null, list.node));
  view.poll(async (call) => list.update(await call(TABS[name].action)), EVERY_MS);
}

export default {
  path: "access/:tab?", nav: { label: "Users and ACLs", icon: "shield", order: 70 }, render,
};
