// The tab with the ACLs. Kafka cannot change an ACL, so an edit adds the new ones, and then deletes
// the old one.
import { call, signedInUser } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { plural, sentence } from "../lib/format.js";
import { field, openDialog, select } from "../lib/forms.js";
import { actionsColumn, textColumn } from "../lib/table.js";
import { badge, button, notice } from "../lib/widgets.js";
import { presetFields, presetParameters } from "./acl-presets.js";

/**
 * @typedef {{principal: string, permission: string, operation: string, resource_type: string,
 *   resource_name: string, pattern_type: string, host: string, problem?: string}} Acl
 */

/** @type {Record<string, {label: string, option: string, operations: string[]}>} */
const RESOURCES = {
  Topic: {
    label: "Topic",
    option: "topic",
    operations: ["Read", "Write", "Create", "Delete", "Alter", "Describe", "DescribeConfigs", "AlterConfigs"],
  },
  Group: {
    label: "Group", option: "group", operations: ["Read", "Delete", "Describe", "DescribeConfigs", "AlterConfigs"],
  },
  TransactionalId: {
    label: "Transactional id", option: "transactional-id", operations: ["Write", "Describe", "TwoPhaseCommit"],
  },
  Cluster: {
    label: "Cluster",
    option: "cluster",
    operations: ["Create", "Alter", "Describe", "DescribeConfigs", "AlterConfigs", "ClusterAction", "IdempotentWrite"],
  },
};

/** @param {Acl} acl */
const isPrefixed = (acl) => acl.pattern_type.toLowerCase() === "prefixed";
/** @param {Acl} acl */
const denies = (acl) => acl.permission.toLowerCase() === "deny";

/** @param {Acl} acl */
const identity = (acl) => JSON.stringify(
  [acl.principal, acl.permission, acl.operation, acl.resource_type, acl.resource_name, acl.pattern_type, acl.host]);

/**
 * The parameters of acl/add and acl/delete.
 * @param {Acl} acl
 * @param {string[]} operations
 */
function parametersOf(acl, operations = [acl.operation]) {
  return {
    args: [acl.principal],
    options: {
      [RESOURCES[acl.resource_type].option]: acl.resource_type === "Cluster" || acl.resource_name,
      operation: operations,
      host: acl.host || "*",
      prefixed: isPrefixed(acl),
      deny: denies(acl),
    },
  };
}

/** @param {Acl} acl */
const letsMeAdminister = (acl) => !denies(acl) && acl.resource_type === "Cluster" && ["Alter", "All"].includes(acl.operation) &&
  [signedInUser(), "*"].includes(acl.principal.replace(/^User:/, ""));

/** @param {Acl} removed */
async function lockoutNotice(removed) {
  const isLast = letsMeAdminister(removed) &&
    !(await call("acl/list")).some((/** @type {Acl} */ other) => letsMeAdminister(other) && identity(other) !== identity(removed));
  return isLast && notice("This is the last ACL that gives your user Alter on the cluster. Without it you cannot change ACLs or users, " +
    "and cannot undo this, unless you are a super user or have it through a group.", "warn");
}

/** @param {Acl} [old] */
function aclFields(old) {
  const input = (/** @type {string} */ name, /** @type {object} */ more) =>
    h("input", { name, autocomplete: "off", autocapitalize: "none", ...more });
  const principal = input("principal", { required: true, placeholder: "alice", value: old?.principal });
  const host = input("host", { placeholder: "Any", value: old?.host !== "*" && old?.host });
  const name = input("resource_name", { required: true, value: old?.resource_name });
  const permission = select({ name: "permission" }, [["Allow", "Allow"], ["Deny", "Deny"]]);
  const pattern = select({ name: "pattern_type" }, [["Literal", "The whole name"], ["Prefixed", "A prefix"]]);
  const type = select({ name: "resource_type", onchange: () => showOperations(chosen()) },
    Object.entries(RESOURCES).map(([value, { label }]) => [value, label]));
  const naming = h("div.fields", field("Match", pattern), field("Name", name, "* is every name"));
  const operations = h("div.checks");
  /** @returns {string[]} */
  const chosen = () => [...operations.querySelectorAll(":checked")].map((box) => box.value);

  /** @param {string[]} checked */
  function showOperations(checked) {
    naming.hidden = name.disabled = type.value === "Cluster";
    fill(operations, [...RESOURCES[type.value].operations, "All"].map((value) => h("label.check",
      h("input", { type: "checkbox", name: "operation", value, checked: checked.includes(value) }), value)));
  }

  if (old) {
    type.value = old.resource_type;
    permission.value = denies(old) ? "Deny" : "Allow";
    pattern.value = isPrefixed(old) ? "Prefixed" : "Literal";
  }
  showOperations(old ? [old.operation] : []);
  const custom = h("fieldset.stack",
    h("div.fields", field("Permission", permission), field("Resource", type)),
    naming,
    h("fieldset", h("legend", "Operations"), operations));
  return {
    nodes: [
      h("div.fields", field("Principal", principal, "A user's name, Group:NAME, or * for every user"),
        field("Host", host, "An IP address")),
      !old && presetFields(custom),
      custom,
    ],
    chosen,
  };
}

/** @param {Acl} [old] */
function editAcl(old) {
  const fields = aclFields(old);
  openDialog({
    title: old ? "Edit ACL" : "Add ACLs",
    action: old ? "Save" : "Add",
    content: fields.nodes,
    about: {},
    preview: old && letsMeAdminister(old) ? () => lockoutNotice(old) : undefined,
    async submit(/** @type {Acl & Record<string, string>} */ typed, change) {
      const operations = fields.chosen();
      if (!typed.preset && operations.length === 0) throw new Error("Choose at least one operation.");
      /** @type {Acl[]} */
      const added = await change("acl/add", typed.preset ? presetParameters(typed) : parametersOf(typed, operations));
      if (old && !added.map(identity).includes(identity(old))) {
        await change("acl/delete", parametersOf(old)).catch((error) => {
          throw Object.assign(error, { message: `The new ACL was added. Deleting the old one failed: ${error.message}` });
        });
      }
      return old ? "Changed the ACL." : `Added ${plural(added.length, "ACL")}.`;
    },
  });
}

/** @param {Acl} acl */
function resource(acl) {
  return [
    h("code", acl.resource_name),
    isPrefixed(acl) && h("span.remark", "as a prefix"),
    acl.problem && h("div.problem", acl.problem),
  ];
}

/** @param {Acl} acl */
function deleteAcl(acl) {
  openDialog({
    title: "Delete ACL",
    action: "Delete",
    kind: "danger",
    content: h("p", `It ${denies(acl) ? "denies" : "allows"} `, h("code", acl.principal),
      ` the operation ${acl.operation} on the ${RESOURCES[acl.resource_type].label.toLowerCase()} `,
      isPrefixed(acl) && "names that begin with ", h("code", acl.resource_name),
      acl.host !== "*" && ` from ${acl.host}`, "."),
    about: {},
    preview: (_, { dryRun }) => dryRun("acl/delete", parametersOf(acl)).then(() => lockoutNotice(acl)),
    async submit(_, change) {
      await change("acl/delete", parametersOf(acl));
      return "Deleted the ACL.";
    },
  });
}

/** @type {import("../pages/access.js").Tab} */
export const aclsTab = (view) => ({
  action: "acl/list",
  creator: view.permit(button("Add ACLs", () => editAcl(), { kind: "primary", iconName: "plus" }), "acl/add"),
  empty: "There are no ACLs.",
  search: { label: "Filter ACLs", text: (/** @type {Acl} */ row) => Object.values(row).join(" ") },
  sortBy: "Principal",
  key: identity,
  columns: [
    { ...textColumn("Principal", "principal"), cell: (/** @type {Acl} */ row) => h("span.name", row.principal) },
    {
      ...textColumn("Permission", "permission"),
      cell: (/** @type {Acl} */ row) => badge(sentence(row.permission), denies(row) ? "bad" : "good"),
    },
    textColumn("Operation", "operation"),
    textColumn("Resource", "resource_type"),
    { ...textColumn("Name", "resource_name"), cell: resource },
    { ...textColumn("Host", "host"), format: (/** @type {string} */ host) => (host === "*" ? "Any" : host) },
    // Kafka's API also stores ACLs for delegation tokens and users, which have no effect here.
    actionsColumn((/** @type {Acl} */ row) => Object.hasOwn(RESOURCES, row.resource_type) && [
      view.permit(button("Edit", () => editAcl(row), { kind: "quiet" }), "acl/add"),
      view.permit(button("Delete", () => deleteAcl(row), { kind: "quiet" }), "acl/delete"),
    ]),
  ],
});
