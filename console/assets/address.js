// The address of a view is the fragment of the URL, such as #/topics/orders/records?from=oldest. It is the only state of navigation.

/** @param {Query} query */
export function queryText(query) {
  const given = Object.entries(query).filter(([, value]) => value !== null && value !== undefined);
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return text ? `?${text.replaceAll("%2F", "/")}` : "";
}

/** @param {(string | number)[]} path @param {Query} query */
export function address(path, query = {}) {
  return `#/${path.map(encodeURIComponent).join("/")}${queryText(query)}`;
}

/** A segment with a stray percent sign is taken as it was typed. @param {string} segment */
function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export function current() {
  const [path, ...rest] = location.hash.replace(/^#\/?/, "").split("?");
  return { path: path ? path.split("/").map(decode) : [], query: Object.fromEntries(new URLSearchParams(rest.join("?"))) };
}

/** The value of a parameter of the current address. @param {string} name @returns {string | undefined} */
export function parameter(name) {
  return current().query[name];
}

/** The current address with some parameters changed. Null removes one. @param {Query} changes */
export function changed(changes) {
  const { path, query } = current();
  return address(path, { ...query, ...changes });
}

/** Changes parameters without a new entry in the browser's history. @param {Query} changes */
export function refine(changes) {
  history.replaceState(null, "", changed(changes));
  dispatchEvent(new Event("hashchange"));
}
