// The frame of the console: signing in, the navigation, and the page that the address names.
//
// A page is a module in pages/ whose default export has:
//   path      "topics/:topic/:tab?", matched against the address after "#/"
//   nav       {label, icon, order}, if the navigation links to it
//   render    (view, parameters); see lib/view.js
import pages from "./pages.js";
import { onSignedOut, resumeSession, signOut } from "./lib/api.js";
import { h, icon } from "./lib/dom.js";
import { View } from "./lib/view.js";
import { emptyState, notice, toast } from "./lib/widgets.js";
import { signIn, signInFromAddress } from "./sign-in.js";

let main = null;
let view = null;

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

function addressSegments() {
  try {
    return (location.hash.replace(/^#\/?/, "") || "overview").split("/").map(decodeURIComponent);
  } catch {
    return [];
  }
}

function showPage() {
  if (!main) return;
  const segments = addressSegments();
  view?.close();
  view = new View(main);
  for (const link of document.querySelectorAll("nav.sections a")) {
    link.ariaCurrent = link.hash === `#/${segments[0]}` ? "page" : null;
  }
  for (const page of pages) {
    const parameters = match(page.path, segments);
    if (parameters) return page.render(view, parameters);
  }
  view.heading("Not found");
  view.append(emptyState("There is no page at this address."));
}

function toggleTheme() {
  const root = document.documentElement;
  root.dataset.theme = root.dataset.theme === "dark" ? "light" : "dark";
  localStorage.setItem("theme", root.dataset.theme);
}

function sidebar(session) {
  const links = pages.filter((page) => page.nav).sort((a, b) => a.nav.order - b.nav.order);
  const tool = (label, name, onclick) =>
    h("button.icon-button", { title: label, "aria-label": label, onclick }, icon(name));
  return h("aside",
    h("a.brand", { href: "#/overview" }, h("img", { src: "logo.svg", alt: "" }), "Flotilla"),
    h("nav.sections", links.map((page) =>
      h("a", { href: `#/${page.path.split("/")[0]}` }, icon(page.nav.icon), page.nav.label))),
    h("footer",
      h("div.account",
        h("strong", session.sign_in === "token" ? "Local session" : session.user),
        h("span", `Controller ${session.controller} · v${session.version}+${session.commit}`)),
      tool("Switch between light and dark", "contrast", toggleTheme),
      tool("Sign out", "exit", () => signOut().catch((error) => toast(error.message, "bad")))));
}

async function start() {
  view?.close();
  main = null;
  const tokenError = await signInFromAddress();
  let session;
  try {
    session = await resumeSession();
  } catch (error) {
    document.body.replaceChildren(h("div.sign-in", notice(error.message, "bad")));
    return;
  }
  if (!session.user) session = await signIn(session, tokenError);
  main = h("main");
  document.body.replaceChildren(h("div.frame", sidebar(session), main));
  showPage();
}

addEventListener("hashchange", () => {
  if (location.hash.startsWith("#token=")) location.reload();
  else showPage();
});
onSignedOut(() => main && start());
start();
