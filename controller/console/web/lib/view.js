// One visit of a page. It ends when the user goes elsewhere, and so do its requests and refreshes.
import { call } from "./api.js";
import { fill, h, link, patch } from "./dom.js";
import { duration } from "./format.js";
import { denial, Permissions } from "./permissions.js";
import { LOADING, notice } from "./widgets.js";

// A refresh that took long is repeated less often, so that open consoles cannot keep a large
// cluster busy.
const REST_PER_WORK = 8;
const REST_MS_MAX = 30000;
// A refresh that is this much overdue makes the page show the age of its figures.
const OVERDUE_MS = 10000;
const PERMISSIONS_EVERY_MS = 10000;

export class View {
  #abort = new AbortController();
  #header = h("header.page");
  #notices = h("div.notices");
  #body = h("div.stack");
  #messages = new Map();
  #age = h("span.age.badge.warn", { hidden: true });
  #clock = setInterval(() => this.#showAge(), 1000);
  #polls = []; // {everyMs, loadedAt, hasFailed}
  #firstLoads = 0; // running
  #failed = new Set(); // the loads whose last run failed
  #scope;
  #permissions = null;
  // Says why controls are disabled. A page may replace it, to say so elsewhere than at its top.
  explainPermissions = (text) => this.say(Permissions, text, "plain");

  // `scope` holds the parameters of the action `permissions`, or is null if the user may do everything.
  // `seesCluster` says whether the user has Describe on the cluster.
  constructor(main, scope, { seesCluster }) {
    this.seesCluster = seesCluster;
    this.#scope = scope;
    fill(main, this.#header, this.#notices, this.#body);
    scrollTo(0, 0);
  }

  close() {
    clearInterval(this.#clock);
    this.#abort.abort();
    for (const dialog of document.querySelectorAll("dialog")) {
      dialog.close(); // ends what the dialog is doing
      dialog.remove();
    }
  }

  // `parent` is the [label, path] of the list that the page belongs to.
  heading(title, { parent, beside, actions } = {}) {
    document.title = `${title} · Flotilla`;
    fill(this.#header,
      h("div.title", parent && h("div.parent", link(...parent)),
        h("div.line", h("h1", { title }, title), beside, this.#age)),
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
    patch(this.#notices, [...distinct].map((entry) => notice(...entry)));
  }

  // Returns the button, and keeps it disabled while the user would be denied the action.
  permit(control, action) {
    if (!this.#scope) return control;
    this.#permissions ??= this.#watchPermissions();
    this.#permissions.guard(control, action);
    this.explainPermissions(this.#permissions.summary());
    return control;
  }

  // Like permit, for the controls of a dialog about another topic or group than the page's.
  guardFor(scope) {
    const denied = this.#scope && call("permissions", scope).catch(() => ({}));
    return (control, action) => {
      denied?.then(({ [action]: missing }) => missing && Object.assign(control, { disabled: true, title: denial(missing) }));
      return control;
    };
  }

  // A failure leaves the controls as they are. The page's own requests report its cause.
  #watchPermissions() {
    const permissions = new Permissions();
    const { signal } = this.#abort;
    const ask = async (isRefresh) => {
      const denied = !(isRefresh && document.hidden) &&
        await call("permissions", this.#scope, { signal, isRefresh }).catch(() => null);
      if (signal.aborted) return;
      if (denied) permissions.update(denied);
      if (denied) this.explainPermissions(permissions.summary());
      setTimeout(ask, PERMISSIONS_EVERY_MS, true);
    };
    ask(false);
    return permissions;
  }

  #showAge() {
    const now = Date.now();
    const ages = this.#polls.filter(({ everyMs, loadedAt, hasFailed }) =>
      loadedAt !== null && (hasFailed || now - loadedAt > everyMs + OVERDUE_MS)).map((poll) => now - poll.loadedAt);
    this.#age.hidden = ages.length === 0;
    this.#age.textContent = ages.length > 0 ? `Figures from ${duration(Math.ceil(Math.max(...ages) / 1000) * 1000)} ago` : "";
  }

  // Once a load has failed and no other is about to fill the page, nothing may still claim to be loading.
  #giveUpPlaceholders() {
    if (this.#failed.size === 0 || this.#firstLoads > 0) return;
    for (const placeholder of this.#body.querySelectorAll(".empty")) {
      if (placeholder.textContent === LOADING) placeholder.textContent = "Not available. The reason is shown above.";
    }
  }

  // Runs `load(call)` and shows its failure, if any. Resolves to whether it succeeded.
  async load(load, isRefresh = false) {
    const { signal } = this.#abort;
    if (!isRefresh) this.#firstLoads++;
    try {
      await load((name, parameters, { isWarningShown = true } = {}) => call(name, parameters, {
        signal, isRefresh, onWarning: (warning) => isWarningShown && this.say(name, warning, "warn"),
      }));
      this.say(load, null);
      this.#failed.delete(load);
      return true;
    } catch (error) {
      if (!signal.aborted) this.say(load, error.message);
      this.#failed.add(load);
      return false;
    } finally {
      if (!isRefresh) this.#firstLoads--;
      this.#giveUpPlaceholders();
    }
  }

  // Runs `load(call)` now and then again and again, but not while the tab is hidden. Returns a
  // function that makes it run again at once.
  poll(load, everyMs = 2000) {
    let timer, isRunning = false, isWanted = false;
    const state = { everyMs, loadedAt: null, hasFailed: false };
    this.#polls.push(state);
    const run = async (isRefresh) => {
      if (this.#abort.signal.aborted) return;
      clearTimeout(timer);
      isRunning = true;
      isWanted = false;
      const started = performance.now();
      if (!isRefresh || !document.hidden) {
        state.hasFailed = !await this.load(load, isRefresh);
        if (!state.hasFailed) state.loadedAt = Date.now();
        this.#showAge();
      }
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
