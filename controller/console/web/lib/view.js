// One visit of a page. It ends when the user goes elsewhere, and so do its requests and refreshes.
import { call } from "./api.js";
import { fill, h, link } from "./dom.js";
import { notice } from "./widgets.js";

// A refresh that took long is repeated less often, so that open consoles cannot keep a large
// cluster busy.
const REST_PER_WORK = 8;
const REST_MS_MAX = 30000;

export class View {
  #abort = new AbortController();
  #header = h("header.page");
  #notices = h("div.notices");
  #body = h("div.stack");
  #messages = new Map();

  constructor(main) {
    fill(main, this.#header, this.#notices, this.#body);
    scrollTo(0, 0);
  }

  close() {
    this.#abort.abort();
    for (const dialog of document.querySelectorAll("dialog")) dialog.remove();
  }

  // `parent` is the [label, path] of the list that the page belongs to.
  heading(title, { parent, beside, actions } = {}) {
    document.title = `${title} · Flotilla`;
    fill(this.#header,
      h("div.title", parent && h("div.parent", link(...parent)),
        h("div.line", h("h1", { title }, title), beside)),
      h("div.actions", actions));
  }

  append(...elements) {
    this.#body.append(...elements);
  }

  // Shows a message above the page until it is replaced or cleared under the same key.
  say(key, message, tone = "bad") {
    if (message) this.#messages.set(key, [message, tone]);
    else if (!this.#messages.delete(key)) return;
    const distinct = new Map(this.#messages.values());
    fill(this.#notices, [...distinct].map((entry) => notice(...entry)));
  }

  // Runs `load(call)` and shows its failure, if any. Resolves to whether it succeeded.
  async load(load, isRefresh = false) {
    const { signal } = this.#abort;
    try {
      await load((name, parameters, { isWarningShown = true } = {}) => call(name, parameters, {
        signal, isRefresh, onWarning: (warning) => isWarningShown && this.say(name, warning, "warn"),
      }));
      this.say(load, null);
      return true;
    } catch (error) {
      if (!signal.aborted) this.say(load, error.message);
      return false;
    }
  }

  // Runs `load(call)` now and then again and again, but not while the tab is hidden. Returns a
  // function that makes it run again at once.
  poll(load, everyMs = 2000) {
    let timer, isRunning = false, isWanted = false;
    const run = async (isRefresh) => {
      if (this.#abort.signal.aborted) return;
      clearTimeout(timer);
      isRunning = true;
      isWanted = false;
      const started = performance.now();
      if (!isRefresh || !document.hidden) await this.load(load, isRefresh);
      isRunning = false;
      const restMs = Math.min((performance.now() - started) * REST_PER_WORK, REST_MS_MAX);
      timer = setTimeout(run, isWanted ? 0 : Math.max(everyMs, restMs), !isWanted);
    };
    run(false);
    return () => {
      if (isRunning) isWanted = true;
      else run(false);
    };
  }
}
