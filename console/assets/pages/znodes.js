// The tree of znodes beside the data, the stat, the ACL and the owner of the chosen one.
import { address } from "../address.js";
import { viewer } from "../bytes.js";
import { count, moment, size } from "../format.js";
import { List } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { badge, code, facts, heading, link, muted, notice, section } from "../widgets.js";

const INDENT_MAX = 8;
/** @type {Record<string, string>} */
const PERMISSIONS = { c: "create", d: "delete", r: "read", w: "write", a: "admin" };

/** @param {string[]} path @param {number} depth @param {Child[]} details */
function branch(path, depth, className = "", ...details) {
  const attributes = { href: address(["znodes", ...path]), "aria-current": className === "open chosen" && "true" };
  const style = { paddingLeft: `${0.5 + Math.min(depth, INDENT_MAX)}rem` };
  return h("li", { class: className, style }, h("a", attributes, path.at(-1) ?? "/"), details);
}

/** Shows the ancestors of the znode, the znode, and one page of its children. @param {string[]} path */
function tree(path) {
  const list = new List("children", "", 25);
  const ancestors = [[], ...path.map((_, index) => path.slice(0, index + 1))].map((one, depth) =>
    branch(one, depth, depth === path.length ? "open chosen" : "open"),
  );
  const view = (/** @type {Routes["znodes"]} */ { children }) => {
    const rows = children.items.map(({ name, children: below, ephemeral }) =>
      branch(
        [...path, name],
        path.length + 1,
        below ? "closed" : "",
        ephemeral && badge("plain", "ephemeral"),
        Boolean(below) && muted(count(below)),
      ),
    );
    const empty = rows.length === 0 && h("li", { class: "empty" }, list.emptyText(children, "It has no children."));
    return [
      (children.total > 0 || Boolean(list.search)) && list.toolbar(children),
      h("ul", { class: "card tree" }, ancestors, rows, empty),
    ];
  };
  return poll("znodes", { path: `/${path.join("/")}`, ...list.query }, view, { interval: 2000 });
}

/** @param {NonNullable<Routes["znode"]["owner"]>} owner */
function ownerFacts({ session, server, client, broker }) {
  return facts([
    ["Session", code(session)],
    ["Created on server", server],
    [
      "Client",
      [
        broker !== null && [link(address(["brokers", broker]), `Broker ${broker}`), " "],
        client ? code(client) : broker === null && muted("unknown"),
      ],
    ],
  ]);
}

/** @param {Routes["znode"]} znode */
function details({ data, redacted, stat, acl, owner }) {
  const isUnreadable = data === null && stat.bytes > 0;
  const list = new List("entries", "acl.", 10);
  const [toolbar, entries] = list.view(
    list.select(acl, ({ scheme, id }) => `${scheme} ${id}`),
    [
      { title: "Scheme", cell: (one) => one.scheme },
      { title: "ID", class: "wrap", cell: (one) => code(one.id) },
      { title: "Permissions", class: "wrap", cell: (one) => [...one.permissions].map((letter) => PERMISSIONS[letter]).join(", ") },
    ],
    { none: "The ACL cannot be read." },
  );
  return [
    section(
      "Data",
      redacted && notice("plain", "The secrets in this znode are hidden."),
      isUnreadable ? muted("The data cannot be read.") : viewer(data, "data"),
    ),
    owner && section("Owner of this ephemeral znode", ownerFacts(owner)),
    section(
      "Stat",
      facts([
        ["Created", moment(stat.ctime)],
        ["Modified", moment(stat.mtime)],
        ["Children", count(stat.children)],
        ["Size", size(stat.bytes)],
        ["Versions", `data ${stat.version}, children ${stat.cversion}, ACL ${stat.aversion}`],
        ["Zxids", ["created ", code(stat.czxid), ", data ", code(stat.mzxid), ", children ", code(stat.pzxid)]],
      ]),
    ),
    section("ACL", (acl.length > list.limit || Boolean(list.search)) && toolbar, entries),
  ];
}

/** @param {SubmitEvent & {target: HTMLFormElement}} event */
function goToPath(event) {
  event.preventDefault();
  const path = String(new FormData(event.target).get("path"));
  location.assign(address(["znodes", ...path.split("/").filter(Boolean)]));
}

/** @param {Session} session @param {string[]} segments */
export function znodesPage(session, segments) {
  if (!session.has_zookeeper)
    return [heading("Znodes"), notice("plain", "Start the console with ", code("--zookeeper"), " to see znodes.")];
  const path = segments.filter(Boolean);
  const text = `/${path.join("/")}`;
  const jump = h(
    "form",
    { class: "controls", onSubmit: goToPath },
    h("input", { type: "text", name: "path", "aria-label": "Path of a znode", placeholder: "Go to a path", required: true }),
    h("button", null, "Go"),
  );
  return [
    path.length ? heading(text, [["#/znodes", "Znodes"]], jump) : heading("Znodes", [], jump),
    h("div", { class: "split" }, tree(path), poll("znode", { path: text }, details, { interval: 3000 })),
  ];
}
