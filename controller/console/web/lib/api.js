// Calls to the controller. The actions are listed in controller/console/actions.c.

// Cookies are shared by all ports of a host, but this storage is not.
const CSRF_TOKEN = "csrf-token";

// The controller gives up on an action after 70 s at the latest, unless it is frozen or cut off.
const RESPONSE_MS_MAX = 75000;
const REQUEST_BYTES_MAX = 65536;

let signedOut = () => {};
let renew = async () => false;
let renewal = null; // shared by all calls that find the session ended

export class ApiError extends Error {
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

async function post(name, parameters, { signal, isRefresh } = {}) {
  const headers = {
    "Content-Type": "application/json",
    "X-CSRF-Token": localStorage.getItem(CSRF_TOKEN) ?? "",
  };
  if (isRefresh) headers["X-Background"] = "1"; // it does not count as the user's activity
  const body = new TextEncoder().encode(JSON.stringify(parameters));
  if (body.length > REQUEST_BYTES_MAX) {
    throw new ApiError("This is more than the 64 KiB that the console can send. Use the flotilla command.", 413);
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
  if (!response.ok) throw new ApiError(answer.error, response.status);
  return answer;
}

// An action that got the status 401 has not run, so it can be repeated in a new session.
async function postInSession(name, parameters, options) {
  const csrfToken = localStorage.getItem(CSRF_TOKEN);
  try {
    return await post(name, parameters, options);
  } catch (error) {
    if (error.status !== 401) throw error;
    if (renewal?.csrfToken !== csrfToken) renewal = { csrfToken, isRenewed: renew() };
    if (!await renewal.isRenewed) throw error;
    return post(name, parameters, options);
  }
}

// Resolves to the action's result. `options.onWarning` gets what the command warned of, or "".
export async function call(name, parameters = {}, options = {}) {
  try {
    const answer = await postInSession(name, parameters, options);
    options.onWarning?.(answer.warning);
    return answer.result;
  } catch (error) {
    if (error.status === 401) signedOut();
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

export function resumeSession() {
  return post("session", {});
}

export async function createSession(credentials) {
  const session = await post("login", credentials);
  localStorage.setItem(CSRF_TOKEN, session.csrf_token);
  return session;
}

export async function signOut(onEnded) {
  await call("logout");
  onEnded();
  localStorage.removeItem(CSRF_TOKEN);
  location.reload(); // forgets what the pages remember of this user's data
}
