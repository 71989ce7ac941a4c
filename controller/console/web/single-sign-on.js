// Signing in with the token that a proxy adds to each request. The page never sees that token.
import { createSession } from "./lib/api.js";
import { h } from "./lib/dom.js";
import { plural } from "./lib/format.js";
import { showDialog } from "./lib/forms.js";

/**
 * @typedef {{user: string | null, has_proxy_token?: boolean, groups?: string[]}} Session
 * Only a session that began with a token has `groups`.
 */

// Shared by all tabs, so that none of them undoes a sign-out.
const SIGNED_OUT = "signed-out";
// Set for one tab while a new token has not helped, so that the tab does not go in circles.
const VISITED_PROVIDER = "visited-provider";

export function noteSignOut() {
  localStorage.setItem(SIGNED_OUT, "1");
}

export function maySignInUnasked() {
  return localStorage.getItem(SIGNED_OUT) === null;
}

/** @returns {Promise<Session>} */
export async function signInByProxy() {
  const session = await createSession({});
  localStorage.removeItem(SIGNED_OUT);
  sessionStorage.removeItem(VISITED_PROVIDER);
  return session;
}

/**
 * Leaves the page for a new token, and resolves only if it stays. A proxy that cannot refresh a token
 * may go on passing it. oauth2-proxy then needs a new sign-in, and other proxies need a page load.
 * @param {{isAsked?: boolean, isPageOld?: boolean}} options
 */
export async function leaveForNewToken({ isAsked, isPageOld }) {
  const mayVisit = isAsked || sessionStorage.getItem(VISITED_PROVIDER) === null;
  const isOauth2Proxy = () =>
    fetch("/oauth2/auth", { redirect: "manual" }).then(({ status }) => status === 202, () => false);
  if (isAsked) localStorage.removeItem(SIGNED_OUT);
  if (mayVisit && await isOauth2Proxy()) {
    sessionStorage.setItem(VISITED_PROVIDER, "1");
    location.assign(`/oauth2/start?rd=${encodeURIComponent(location.pathname + location.hash)}`);
  } else if (isAsked || isPageOld) {
    location.reload();
  } else {
    return;
  }
  await new Promise(() => {});
}

/**
 * Replaces a session that has ended with its token. Resolves to whether the page can go on as it is.
 * @param {Session} old
 */
export async function renewSession(old) {
  if (!old.groups || !maySignInUnasked()) return false;
  const identity = (/** @type {Session} */ session) => JSON.stringify([session.user, session.groups]);
  return signInByProxy().then((session) => identity(session) === identity(old), () => false);
}

/** @param {Session} session */
export function groupsLine({ user, groups }) {
  if (!groups) return null;
  if (groups.length === 0) return h("span", "No groups");
  const onclick = () => showDialog(`Groups of ${user}`, [
    h("p", "Your identity provider lists them in your token. ACLs name them as ", h("code", "Group:NAME"), "."),
    h("div.group-names", { tabindex: 0, role: "region", "aria-label": "Groups" },
      h("ul", groups.map((name) => h("li", name)))),
  ]);
  return h("button.groups", { type: "button", title: "Show your groups", onclick },
    groups.length === 1 ? groups[0] : plural(groups.length, "group"));
}
