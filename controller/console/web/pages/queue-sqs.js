import { renderQueue } from "../queue/page.js";

// An SQS queue has the name of its topic, on which the permissions are checked.
/** @type {(view: import("../lib/view.js").View, parameters: {topic: string}) => void} */
const render = (view, { topic }) => renderQueue(view, "sqs", topic);

export default { path: "queues/sqs/:topic", render };
