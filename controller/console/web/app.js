// The frame of the console: signing in, the navigation, and the page that the address names.
//
// A page is a module in pages/ whose default export has:
//   path      "topics/:topic/:tab?", matched against the address after "#/"
//   nav       {label, icon, order, isForAll}, if the navigation links to it. Without isForAll, the link
//             is shown only to users who have Describe on the cluster.
//   render    (view, parameters); see lib/view.js
import pages from "./pages.js";
import { call, onSessionEnded, onSignedOut, resumeSession, signOut } from "./lib/api.js";
import { reportUnknownOutcome } from "./lib/confirmation.js";
import { h, icon } from "./lib/dom.js";
import { View } from "./lib/view.js";
import { emptyState, notice, showScreen, toast } from "./lib/widgets.js";
import { signIn, signInFromAddress } from "./sign-in.js";
import {
  groupsLine, leaveForNewToken, maySignInUnasked, noteSignOut, renewSession, signInByProxy,
} from "./single-sign-on.js";

// After a change, whatever its outcome, all that the page shows is loaded again at once.
class Page extends View {
  refreshers = [];

  poll(load, everyMs) {
    const refresh = super.poll(load, everyMs);
    this.refreshers.push(refresh);
    return refresh;
  }
}

let main = null;
let view = null;
let session = null;
let seesCluster = true;

function match(pattern, segments) {
  const parts = pattern.split("/");
  const parameters = {};
  if (segments.length > parts.length) return null;
  for (const [i, part] of parts.entries()) {
    if (!part.startsWith(":")) {
      if (part !== segments[i]) return null;
    } else if (i < segments.length) {
      parameters[part.replace(/[:?]/g, "")] = segments[i];
    } else if (!part.endsWith("?")) {
      return null;
    }
  }
  return parameters;
}

const home = () => (seesCluster ? "overview" : "topics");

function addressSegments() {
  try {
    return (location.hash.replace(/^#\/?|\?.*/g, "") || home()).split("/").map(decodeURIComponent);
  } catch {
    return [];
  }
}

// The brokers report the permissions, and they may not know that the controllers treat this user as a
// super user.
function permissionScope(page, parameters) {
  if (!page || session.is_super_user) return null;
  return { topic: parameters.topic, group: parameters.group, subject: parameters.subject };
}

// On a narrow screen the navigation is folded behind a button.
function showMenu(isOpen) {
  document.querySelector("aside .menu").ariaExpanded = String(isOpen);
}

function showPage() {
  if (!main) return;
  const segments = addressSegments();
  const page = pages.find(({ path }) => match(path, segments));
  const parameters = page && match(page.path, segments);
  const wasOnTab = document.activeElement?.closest(".tabs");
  const wasInPage = main.contains(document.activeElement);
  view?.close();
  reportUnknownOutcome();
  view = new Page(main, permissionScope(page, parameters), { seesCluster });
  showMenu(false);
  for (const link of document.querySelectorAll("nav.sections a")) {
    link.ariaCurrent = link.hash === `#/${segments[0]}` ? "page" : null;
  }
  if (page) {
    page.render(view, parameters);
  } else {
    view.heading("Not found");
    view.append(emptyState("There is no page at this address."));
  }
  // The link that had the keyboard focus went with the page before.
  if (wasInPage) ((wasOnTab && main.querySelector(".tabs [aria-current]")) || main).focus({ preventScroll: true });
}

function toggleTheme() {
  const root = document.documentElement;
  root.dataset.theme = root.dataset.theme === "dark" ? "light" : "dark";
  localStorage.setItem("theme", root.dataset.theme);
}

function sidebar() {
  const links = pages.filter(({ nav }) => nav && (seesCluster || nav.isForAll)).sort((a, b) => a.nav.order - b.nav.order);
  const tool = (label, name, onclick) =>
    h("button.icon-button", { title: label, "aria-label": label, onclick }, icon(name));
  return h("aside",
    h("a.brand", { href: `#/${home()}` }, h("img", { src: "logo.svg", alt: "" }), "Flotilla"),
    h("button.icon-button.menu", {
      "aria-label": "Menu", onclick: (event) => showMenu(event.currentTarget.ariaExpanded !== "true"),
    }, icon("menu")),
    h("nav.sections", { "aria-label": "Sections", onclick: () => showMenu(false) }, links.map((page) =>
      h("a", { href: `#/${page.path.split("/")[0]}` }, icon(page.nav.icon), page.nav.label))),
    h("footer",
      h("div.account",
        h("strong", session.sign_in === "token" ? "Local session" : session.user),
        groupsLine(session),
        h("span", `Controller ${session.controller} · v${session.version}+${session.commit}`)),
      tool("Switch between light and dark", "contrast", toggleTheme),
      tool("Sign out", "exit", () => signOut(noteSignOut).catch((error) => toast(error.message, "bad")))));
}

// If no broker can tell, the pages report their own errors.
async function maySeeCluster() {
  if (session.is_super_user || session.sign_in === "token") return true;
  return call("cluster/visible").then((result) => result.is_visible, () => true);
}

// `reason` says why the session before has ended. After the user's own change of password, that session may
// last a moment longer.
async function start(reason, { hasNewPassword = false } = {}) {
  const dialogTitle = document.querySelector("dialog[open]")?.ariaLabel;
  view?.close();
  main = null;
  const previous = session;
  let signInError = await signInFromAddress();
  try {
    session = await resumeSession();
  } catch (error) {
    // The proxy's own session has ended. It can send only a page, and not a call, to the provider.
    if (previous && error.status === 401) location.reload();
    showScreen(h("main.sign-in", notice(error.message, "bad")));
    return;
  }
  // A newly loaded page takes the proxy's present token, which may have other groups or another user.
  if (session.groups ? !previous : session.has_proxy_token && maySignInUnasked()) {
    session = await signInByProxy().catch(async (error) => {
      if (error.status === 401) await leaveForNewToken({ isPageOld: Boolean(previous) });
      signInError = error.message;
      return { ...session, user: null, groups: undefined, has_proxy_token: true };
    });
  }
  const isOtherUser = previous && session.user && session.user !== previous.user;
  if (!session.user || hasNewPassword) session = await signIn(session, signInError ?? reason, hasNewPassword ? "good" : "bad");
  seesCluster = await maySeeCluster();
  if (location.hash === "#/overview") history.replaceState(null, "", `#/${home()}`);
  main = h("main", { tabindex: -1 });
  showScreen(h("div.frame", sidebar(), main));
  showPage();
  if (isOtherUser) toast(`This browser is now signed in as ${session.user}. Any dialog of ${previous.user} was closed.`, "warn");
  else if (dialogTitle && session.groups) toast(`Your session or its groups have changed, so "${dialogTitle}" was closed.`, "warn");
}

addEventListener("hashchange", () => {
  if (location.hash.startsWith("#token=")) location.reload();
  else showPage();
});
addEventListener("changed", () => view?.refreshers.forEach((refresh) => refresh()));
addEventListener("own-password-changed", () => main && !session.groups &&
  start("Your password has changed. Sign in with the new one.", { hasNewPassword: true }));
onSessionEnded(() => renewSession(session));
onSignedOut((reason) => main && start(reason));
start();
