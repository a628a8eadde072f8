// The lines in which two texts differ.
import { plural } from "./format.js";
import { pageNumber, pager } from "./list.js";
import { h } from "./preact/preact.js";
import { badge, notice } from "./widgets.js";

const EDITS_MAX = 2000;
const STEPS_MAX = 2e7;
const CONTEXT_LINES = 4;
const PAGE_LINES = 500;
// The name of an Avro record or field, a property of a JSON Schema, or a block of Protobuf.
const NAMING = /^ *(?:"name": "(.*)"|"(?!(?:type|properties)")(.*)": \{$|(?:message|enum|oneof) (\w+))/;

/** @typedef {[sign: "+" | "-" | " " | "…" | "@", text: string]} Line */

/** Whether the furthest path to diagonal k adds a line. @param {Int32Array} row of d - 1 edits @param {number} index of k in row d */
function adds(row, index) {
  return index === 0 || (index < row.length && row[index - 1] < row[index]);
}

/** Myers' search. Row d holds how far d edits get on each diagonal. It is null past the limits. @param {string[]} a @param {string[]} b */
function search(a, b) {
  const rows = [];
  let previous = new Int32Array(1);
  for (let d = 0, steps = 0; d <= EDITS_MAX && steps < STEPS_MAX; d++) {
    const row = new Int32Array(d + 1);
    for (let index = 0; index <= d; index++) {
      const k = 2 * index - d;
      let x = adds(previous, index) ? previous[index] : previous[index - 1] + 1;
      for (; x < a.length && a[x] === b[x - k]; x++) steps++;
      if (x === a.length && x - k === b.length) return rows;
      row[index] = x;
    }
    rows.push(row);
    previous = row;
  }
  return null;
}

/** A comma at the end of a line is no difference, because it only says that another line follows. @param {string[]} a @param {string[]} b */
export function compareLines(a, b) {
  const bare = (/** @type {string} */ line) => line.replace(/,$/, "");
  const rows = search(a.map(bare), b.map(bare));
  if (!rows) return null;
  /** @type {Line[]} */
  const lines = [];
  let [x, y] = [a.length, b.length];
  for (const row of rows.toReversed()) {
    const index = (x - y + row.length) / 2;
    const isAdded = adds(row, index);
    for (const start = isAdded ? row[index] : row[index - 1] + 1; x > start; x--) lines.push([" ", b[--y]]);
    lines.push(isAdded ? ["+", b[--y]] : ["-", a[--x]]);
  }
  while (y > 0) lines.push([" ", b[--y]]);
  return lines.reverse();
}

/** Leaves out the lines that are far from a change, and puts the path of its field before each. @param {Line[]} lines */
function aroundChanges(lines) {
  /** @type {Line[]} */
  const shown = [];
  /** The names of the open blocks, by their depth. @type {(string | undefined)[]} */
  const names = [];
  for (const [index, line] of lines.entries()) {
    const [sign, text] = line;
    const depth = text.search(/\S/) >> 1;
    const path = sign !== " " && lines[index - 1]?.[0] === " " && names.slice(0, depth).filter(Boolean).join(".");
    if (path) shown.push(["@", path]);
    const [, own, member, block] = NAMING.exec(text) ?? [];
    if (own && depth > 0) names[depth - 1] = own;
    if (depth >= 0) names[depth] = member ?? block;
    const isNear = lines.slice(Math.max(index - CONTEXT_LINES, 0), index + CONTEXT_LINES + 1).some(([sign]) => sign !== " ");
    if (isNear) shown.push(line);
    else if (shown.at(-1)?.[0] !== "…") shown.push(["…", ""]);
  }
  return shown;
}

/** @param {string} before @param {string} after */
export function difference(before, after) {
  const all = compareLines(before.split("\n"), after.split("\n"));
  if (!all) return notice("plain", "The versions differ in too many lines to be compared here.");
  const [added, removed] = ["+", "-"].map((wanted) => all.filter(([sign]) => sign === wanted).length);
  if (added + removed === 0) return notice("plain", "The versions do not differ.");
  const lines = aroundChanges(all);
  const pages = Math.ceil(lines.length / PAGE_LINES);
  const page = Math.min(pageNumber("page"), pages);
  const shown = lines
    .slice((page - 1) * PAGE_LINES, page * PAGE_LINES)
    .map(([sign, text]) => h(sign === "+" ? "ins" : sign === "-" ? "del" : "span", null, `${sign} ${text}`));
  return [
    h(
      "div",
      { class: "controls" },
      badge("ok", `${plural(added, "line")} added`),
      badge("critical", `${plural(removed, "line")} removed`),
      pages > 1 && pager("page", pages, `part ${page} of ${pages}`),
    ),
    h("pre", { class: "card bytes difference", tabindex: 0 }, shown),
  ];
}
