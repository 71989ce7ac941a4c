// Calls to the controller. The actions are listed in controller/console/actions.c.

// Cookies are shared by all ports of a host, but this storage is not.
const CSRF_TOKEN = "csrf-token";

// The controller gives up on an action after 70 s at the latest, unless it is frozen or cut off.
const RESPONSE_MS_MAX = 75000;
// Beyond this, the controller closes the connection without reading the request.
const REQUEST_BYTES_MAX = 512 * 1024;

// This tab keeps its own copy, so that the controller rejects it once another tab has signed in.
let csrfToken = localStorage.getItem(CSRF_TOKEN);
let user = null;
let incarnation = null; // of the controller's process, which remembers the outcomes of changes
let signedOut = () => {};
let renew = async () => false;
let renewal = null; // shared by all calls that find the session ended

export class ApiError extends Error {
  // `answer` is the controller's own response. Without one, or after a timeout, a change may have taken effect.
  constructor(message, status, answer) {
    super(message?.replace(/^warning: /gm, ""));
    this.status = status;
    this.isStale = Boolean(answer?.is_stale);
    this.stakes = answer?.stakes;
    this.isFinal = Boolean(answer?.is_final); // a change with the same id would only get this response again
    this.result = answer?.result; // of the part of a change that was made
    this.isOutcomeUnknown = status === 0 || status === 504 || (status >= 500 && !answer);
  }
}

async function post(name, parameters, { signal, isRefresh, isConfirmed, token = csrfToken } = {}) {
  const headers = {
    "Content-Type": "application/json",
    "X-CSRF-Token": token ?? "",
  };
  if (!isConfirmed) headers["X-Read-Only"] = "1"; // only lib/confirmation.js makes changes
  if (isRefresh) headers["X-Background"] = "1"; // it does not count as the user's activity
  const body = new TextEncoder().encode(JSON.stringify(parameters));
  if (body.length > REQUEST_BYTES_MAX) {
    throw new ApiError("This is more than the console can send. Use the flotilla command.", 413);
  }
  const limits = [AbortSignal.timeout(RESPONSE_MS_MAX), signal].filter(Boolean);
  let response, text;
  try {
    response = await fetch(`api/${name}`, {
      method: "POST", headers, body, redirect: "manual", signal: AbortSignal.any(limits),
    });
    text = await response.text();
  } catch (error) {
    throw signal?.aborted ? error : new ApiError("The controller does not respond.", 0);
  }
  const type = response.headers.get("Content-Type") ?? "";
  const answer = type === "application/json" && text ? JSON.parse(text) : { error: text };
  // The controller redirects no call, sends no HTML, and gives each 401 a reason in JSON.
  if (response.type === "opaqueredirect" || (response.status === 401 && (type !== "application/json" || !answer.error))) {
    throw new ApiError("Your session at the sign-on proxy has ended. Reload the page.", 401);
  }
  if (type.startsWith("text/html")) {
    throw new ApiError(`A proxy responded instead of the controller, with status ${response.status}. Reload the page.`,
      response.status);
  }
  if (!response.ok) throw new ApiError(answer.error, response.status, type === "application/json" ? answer : null);
  return answer;
}

// Takes over the session that another tab has begun, unless that is another user's.
async function joinSession() {
  const session = await post("session", {}, { token: localStorage.getItem(CSRF_TOKEN) });
  if (session.user !== user) throw new ApiError("Another tab has signed in as another user.", 401);
  ({ incarnation } = session);
  csrfToken = localStorage.getItem(CSRF_TOKEN);
}

// An action that got the status 401 or 403 has not run, so it can be repeated in a new session of its user.
async function postInSession(name, parameters, options) {
  const sent = csrfToken;
  try {
    return await post(name, parameters, options);
  } catch (error) {
    if (options.isRepeated) throw error; // a new session may not know the first attempt
    if (error.status === 403 && sent !== localStorage.getItem(CSRF_TOKEN)) {
      await joinSession();
    } else {
      if (error.status !== 401) throw error;
      if (renewal?.sent !== sent) renewal = { sent, isRenewed: renew() };
      if (!await renewal.isRenewed) throw error;
    }
    return post(name, parameters, options);
  }
}

export const controllerIncarnation = () => incarnation;
export const signedInUser = () => user;

// Resolves to the action's result. `options.onWarning` gets what the command warned of, or "".
export async function call(name, parameters = {}, options = {}) {
  try {
    const answer = await postInSession(name, parameters, options);
    options.onWarning?.(answer.warning);
    options.onStakes?.(answer.stakes);
    return answer.result;
  } catch (error) {
    if (error.status === 401) signedOut(error.message);
    throw error;
  }
}

export function onSignedOut(handler) {
  signedOut = handler;
}

// The handler resolves to whether it has begun a new session of the same user.
export function onSessionEnded(handler) {
  renew = handler;
}

export async function resumeSession() {
  csrfToken = localStorage.getItem(CSRF_TOKEN);
  const session = await post("session", {});
  ({ user, incarnation } = session);
  return session;
}

export async function createSession(credentials) {
  const session = await post("login", credentials);
  localStorage.setItem(CSRF_TOKEN, session.csrf_token);
  ({ user, incarnation, csrf_token: csrfToken } = session);
  return session;
}

export async function signOut(onEnded) {
  await call("logout");
  onEnded();
  localStorage.removeItem(CSRF_TOKEN);
  location.reload(); // forgets what the pages remember of this user's data
}
