// Keeps a search in the page's address, so that it survives a reload and can be sent to a colleague.
// It follows the "#", so the browser sends it to no server or proxy as a part of a URL.

// The form has local times. The address has UTC, which means the same to a reader in another zone.
const TIMES = ["time", "until_time"];

/** @param {string} text */
function localTime(text) {
  const time = new Date(text);
  return new Date(time.getTime() - time.getTimezoneOffset() * 60000).toJSON()?.slice(0, 19) ?? "";
}

/** @returns {Record<string, string>} by the names of the form's fields */
export function searchInAddress() {
  const values = Object.fromEntries(new URLSearchParams(location.hash.replace(/^[^?]*/, "")));
  for (const name of TIMES) if (values[name]) values[name] = localTime(values[name]);
  return values;
}

/**
 * Adds an entry to the browser's history, without rendering the page again.
 * @param {Record<string, string>} values
 */
export function putSearchInAddress(values) {
  const query = new URLSearchParams(Object.entries(values).map(([name, value]) =>
    [name, TIMES.includes(name) ? new Date(value).toISOString() : value])).toString();
  const hash = location.hash.replace(/\?.*/, "") + (query && `?${query}`);
  if (hash !== location.hash) history.pushState(null, "", hash);
}
