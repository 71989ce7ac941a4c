// The sign-in form, and the one-time link.
import { createSession } from "./lib/api.js";
import { h } from "./lib/dom.js";
import { field } from "./lib/forms.js";
import { button, notice, showScreen } from "./lib/widgets.js";
import { leaveForNewToken, signInByProxy } from "./single-sign-on.js";

// The token is in the fragment, which browsers send to no server. Returns why it failed, if it did.
export async function signInFromAddress() {
  const token = /^#token=(.*)/.exec(location.hash)?.[1];
  if (token === undefined) return null;
  history.replaceState(null, "", location.pathname);
  return createSession({ token }).then(() => null, (error) => error.message);
}

function passwordFields() {
  return [
    field("User", h("input", { name: "user", autocomplete: "username", autocapitalize: "none", required: true })),
    field("Password", h("input", {
      name: "password", type: "password", autocomplete: "current-password", required: true,
    })),
  ];
}

function tokenFields() {
  return [
    field("One-time link or token",
      h("input", { name: "token", type: "password", autocomplete: "off", required: true }),
      ["It is in the file ", h("code", "console-url"), " in the controller's data directory."]),
  ];
}

// Resolves to the new session.
export function signIn(server, message, tone) {
  return new Promise((resolve) => {
    const problem = h("div", message && notice(message, tone));
    const submit = h("button.primary", { type: "submit" }, "Sign in");
    async function onsubmit(event) {
      event.preventDefault();
      const values = Object.fromEntries(new FormData(event.target));
      if (values.token) values.token = values.token.trim().replace(/.*#token=/, "");
      submit.disabled = true;
      try {
        resolve(await createSession(values));
      } catch (error) {
        problem.replaceChildren(notice(error.message, "bad"));
        submit.disabled = false;
      }
    }
    const useProxy = () => signInByProxy().then(resolve, (error) => {
      problem.replaceChildren(notice(error.message, "bad"));
      if (error.status === 401) leaveForNewToken({ isAsked: true });
    });
    const form = h("form.card", { onsubmit },
      h("img", { src: "logo.svg", alt: "" }),
      h("h1", "Sign in to Flotilla"),
      server.has_proxy_token && button("Continue with single sign-on", useProxy),
      server.sign_in === "password" ? passwordFields() : tokenFields(),
      problem, submit);
    document.title = "Sign in · Flotilla";
    showScreen(h("main.sign-in", form));
    form.querySelector("input").focus();
  });
}
