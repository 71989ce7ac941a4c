// The dialogs that change a topic.
import { h, leaveDialogFor } from "../lib/dom.js";
import { number } from "../lib/format.js";
import {
  confirmDeletion, field, nonEmptyLines, openDialog, optionalNumber, select, settingWithUnit,
} from "../lib/forms.js";

const PARTITIONS_MAX = 10000;

export function createTopic() {
  openDialog({
    title: "Create topic",
    action: "Create",
    content: [
      field("Name", h("input", { name: "topic", required: true, autocomplete: "off", autocapitalize: "none" }),
        "Letters, digits, dots, underscores and hyphens"),
      h("div.fields",
        field("Partitions", h("input", {
          name: "partitions", type: "number", min: 1, max: PARTITIONS_MAX, placeholder: "Default",
        })),
        field("Replicas", h("input", {
          name: "replication", type: "number", min: 1, max: 5, placeholder: "Default",
        }))),
      h("div.fields",
        field("Cleanup policy", select({ name: "policy" }, [
          ["", "Default"], ["delete", "Delete"], ["compact", "Compact"],
          ["compact,delete", "Compact and delete"],
        ])),
        field("Retention", h("input", { name: "retention", placeholder: "Default, or 7d, 12h, -1" }))),
      field("Other settings", h("textarea", {
        name: "settings", rows: 2, placeholder: "max.message.bytes=4MiB",
      }), "One NAME=VALUE per line"),
    ],
    about: {},
    async submit({ topic, partitions, replication, policy, retention, settings }, change) {
      const config = nonEmptyLines(settings).map((line) => settingWithUnit("Other settings", line));
      if (policy) config.push(`cleanup.policy=${policy}`);
      if (retention) config.push(settingWithUnit("Retention", `retention.ms=${retention.trim()}`));
      const created = await change("topic/create", {
        args: [topic],
        options: {
          partitions: optionalNumber(partitions), replication: optionalNumber(replication), config,
        },
      });
      leaveDialogFor("topics", topic);
      return `Created topic ${created.topic}.`;
    },
  });
}

export function growTopic(topic, partitions) {
  openDialog({
    title: "Add partitions",
    action: "Add partitions",
    content: [
      h("p", "Existing records do not move, so new records with the same key may go to another " +
        "partition. The number of partitions cannot be reduced again."),
      field("New number of partitions", h("input", {
        name: "total", type: "number", required: true,
        min: partitions + 1, max: PARTITIONS_MAX, value: partitions + 1,
      })),
    ],
    about: { topic },
    preview: ({ total }, { dryRun }) => dryRun("topic/grow", { args: [topic, total] }).then(() => null),
    async submit({ total }, change) {
      const grown = await change("topic/grow", { args: [topic, total] });
      return `Topic ${topic} now has ${number(grown.partitions)} partitions.`;
    },
  });
}

export function deleteTopic(topic) {
  confirmDeletion({
    noun: "topic",
    name: topic,
    consequence: topic.startsWith("__")
      ? "This is an internal topic. Deleting it loses the state that the cluster keeps in it, " +
        "such as the offsets of all consumer groups."
      : "Clients lose access at once, and all of the topic's records are lost.",
    about: { topic },
    preview: (_, { dryRun }) => dryRun("topic/delete", { args: [topic] }).then(() => null),
    async submit(_, change) {
      await change("topic/delete", { args: [topic] });
      leaveDialogFor("topics");
      return `Deleted topic ${topic}.`;
    },
  });
}
