// The dialog that deletes a version or a subject. What was deleted once can be deleted permanently.
import { call } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { nameConfirmation, openDialog } from "../lib/forms.js";

const SOFT = "It is left out of listings and compatibility checks. Its ids still resolve, so existing records stay readable.";
const PERMANENT = "Records that were written with it can never be decoded again, unless another version has the same id. " +
  "This cannot be undone.";

/**
 * @param {{subject: string, version?: number, is_permanent: boolean}} target
 * @param {() => void} onDeleted
 */
export function deleteSchema(target, onDeleted) {
  const { subject, version, is_permanent: isPermanent } = target;
  const what = `${version ? `version ${version} of` : "subject"} ${subject}${isPermanent ? " permanently" : ""}`;
  openDialog({
    title: `Delete ${what}`,
    action: "Delete",
    kind: "danger",
    content: h("p", isPermanent ? PERMANENT : SOFT),
    confirmation: nameConfirmation(subject),
    about: { subject },
    async preview() {
      const { versions, all_versions: all = versions } = await call("schema/version", { subject, version: version ?? -1 });
      const shown = isPermanent ? all : versions;
      return h("p", `The subject now has ${plural(shown.length, "version")}: ${shown.join(", ")}.`);
    },
    async submit(_, change) {
      await change("schema/delete", target);
      onDeleted();
      return `Deleted ${what}.`;
    },
  });
}
