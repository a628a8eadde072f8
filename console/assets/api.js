// Calls to the console's routes. A failure of any kind is returned as a problem, so that the page can show it in place.
import { queryText } from "./address.js";

const TOKEN = "millrace.token";
const TIMEOUT_MS = 30000;

/** A browser may forbid storage. The values then last until the page is closed. @type {Map<string, string>} */
const unstored = new Map();

/** @param {string} name */
export function recall(name) {
  try {
    return unstored.get(name) ?? localStorage.getItem(name);
  } catch {
    return null;
  }
}

/** @param {string} name @param {string} value */
export function remember(name, value) {
  try {
    localStorage.setItem(name, value);
  } catch {
    unstored.set(name, value);
  }
}

/** Keeps a token that is given alone or in the printed address. @param {string} text */
export function keepToken(text) {
  remember(TOKEN, /(?:^|token=)([0-9a-f]+)$/i.exec(text.trim())?.[1] ?? "");
}

let needsToken = false;

/** @param {string} url @param {RequestInit} options @returns {Promise<Answer<any>>} */
async function call(url, options = {}) {
  const token = needsToken && recall(TOKEN);
  const headers = { ...options.headers, ...(token ? { Authorization: `Bearer ${token}` } : {}) };
  try {
    // A relative URL would inherit a user and a password from the page's address, which fetch refuses.
    const absolute = new URL(url, location.origin + location.pathname);
    const response = await fetch(absolute, { ...options, headers, signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (response.status === 401 && needsToken) dispatchEvent(new Event("token-refused"));
    const body = await response.json().catch(() => null);
    if (body) return body.error ? { error: body.error } : { data: body };
    return { error: { kind: "failed", message: `The console's answer, with status ${response.status}, cannot be read.` } };
  } catch {
    return { error: { kind: "disconnected", message: `Check that "millrace console" still runs at ${location.host}.` } };
  }
}

/** @template {keyof Routes} R @param {R} route @param {Query} query @returns {Promise<Answer<Routes[R]>>} */
export function get(route, query = {}) {
  return call(`api/${route}${queryText(query)}`);
}

/** @param {string} route @param {object} body @returns {Promise<Answer<Outcome>>} */
export function post(route, body) {
  return call(`api/${route}`, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) });
}

/** Whether the same call may succeed in a moment. @param {Problem} problem */
export function isTransient({ kind }) {
  return ["unreachable", "busy", "disconnected", "failed"].includes(kind);
}

/** Finds out whether this browser may use the console. @returns {Promise<Answer<Session>>} */
export async function openSession() {
  // The first call has no token, because a token would replace the header of a login.
  needsToken = false;
  let access = await get("access");
  needsToken = access.data?.needs === "token";
  if (needsToken) access = await get("access");
  if (access.error) return access;
  return needsToken && !access.data.ok ? { error: { kind: "token", message: "" } } : get("session");
}
