import { renderQueue } from "../queue/page.js";

/** @type {(view: import("../lib/view.js").View, parameters: {group: string}) => void} */
const render = (view, { group }) => renderQueue(view, "share", group);

export default { path: "queues/share/:group", render };
