// Shows a key, a value or the data of a znode as JSON, text or hex. Large contents are paged, so that the browser lays out little at once.
import { parameter } from "./address.js";
import { size } from "./format.js";
import { pageNumber, pager } from "./list.js";
import { h } from "./preact/preact.js";
import { badge, copyButton, muted, notice, switcher } from "./widgets.js";

const PAGE_CHARACTERS = 16384;
const PAGE_BYTES = 2048;
// Indentation grows with the square of the depth. A document that would exceed this is shown as text.
const LAID_OUT_CHARACTERS_MAX = 8e6;
const JSON_TOKEN = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s"{}[\],:]+/g;

const FORMATS = new Map([
  ["AVRO", "Avro"],
  ["PROTOBUF", "Protobuf"],
  ["JSON", "JSON Schema"],
  ["KAFKA", "Kafka's own format"],
  ["INTEGER", "Probably an integer"],
  ["FIELDS", "Probably Protobuf, with fields by number"],
]);

/** @param {string} format */
export function formatName(format) {
  return FORMATS.get(format) ?? format;
}

/** Indents a JSON object or array, or returns null. It works on the text, because parsing would round large numbers. @param {string} text */
export function layOutJson(text) {
  if (!/^\s*[{[]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  let result = "";
  for (const token of text.match(JSON_TOKEN) ?? []) {
    if (token === "{" || token === "[") result += `${token}\n${"  ".repeat(++depth)}`;
    else if (token === "}" || token === "]") result += `\n${"  ".repeat(--depth)}${token}`;
    else if (token === ",") result += `,\n${"  ".repeat(depth)}`;
    else result += token === ":" ? ": " : token;
    if (result.length > LAID_OUT_CHARACTERS_MAX) return null;
  }
  return result;
}

/** The text at a path such as a.b.0, in JSON that may be cut short. @param {string} text @param {string} path */
export function jsonAt(text, path) {
  /** @type {(string | number)[]} */
  const steps = [];
  let [start, last] = [0, ""];
  for (const { 0: token, index } of text.matchAll(JSON_TOKEN)) {
    const step = steps.at(-1);
    if (start && ",]}".includes(token) && steps.join(".") === path) return text.slice(start, index);
    if (token === "{" || token === "[") steps.push(token === "[" ? 0 : "");
    else if (token === "}" || token === "]") steps.pop();
    else if (token === ":") steps.splice(-1, 1, last.slice(1, -1));
    else if (token === "," && typeof step === "number") steps.splice(-1, 1, step + 1);
    if (steps.join(".") === path) start ||= index + 1;
    last = token;
  }
  return steps.length > 0 ? "…" : "";
}

/** Cuts a text into pages, at the end of a line if there is one. @param {string} text */
function textPages(text) {
  const pages = [];
  for (let start = 0; start < text.length;) {
    let page = text.slice(start, start + PAGE_CHARACTERS);
    if (start + page.length < text.length) page = page.slice(0, page.lastIndexOf("\n") + 1) || page.replace(/[\ud800-\udbff]$/, "");
    pages.push(page);
    start += page.length;
  }
  return pages;
}

/** @param {string} page of indented JSON */
function highlight(page) {
  return page.split("\n").map((line, index) => {
    const [, indent, name, value, comma] = /^( *)("(?:[^"\\]|\\.)*": )?(.*?)(,?)$/s.exec(line) ?? [];
    const kind = value.startsWith('"') ? "string" : /^[-\dtfn]/.test(value) && "literal";
    return [index > 0 && "\n", indent, name, kind ? h("span", { class: kind }, value) : value, comma];
  });
}

/** @param {Uint8Array} bytes @param {number} start */
function hexDump(bytes, start) {
  const lines = [];
  for (let at = start; at < Math.min(start + PAGE_BYTES, bytes.length); at += 16) {
    const row = [...bytes.subarray(at, at + 16)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const text = row.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : "·")).join("");
    lines.push([muted(at.toString(16).padStart(8, "0")), `  ${hex.padEnd(47)}  `, muted(text), "\n"]);
  }
  return lines;
}

/** @typedef {{json: string[] | null, text: string[] | null, raw: Uint8Array}} Forms */
/** @type {WeakMap<Bytes, Forms>} */
const knownForms = new WeakMap();

/** @param {Bytes} bytes */
function formsOf(bytes) {
  let forms = knownForms.get(bytes);
  if (!forms) {
    const { text, hex = "", decoded } = bytes;
    const json = decoded ? (layOutJson(decoded) ?? decoded) : text === undefined ? null : layOutJson(text);
    const fromHex = () => new Uint8Array(hex.length / 2).map((_, index) => Number.parseInt(hex.slice(2 * index, 2 * index + 2), 16));
    forms = {
      json: json === null ? null : textPages(json),
      text: text === undefined ? null : textPages(text),
      raw: text === undefined ? fromHex() : new TextEncoder().encode(text),
    };
    knownForms.set(bytes, forms);
  }
  return forms;
}

/** One line, for a table. @param {Bytes | null} bytes */
export function preview(bytes, limit = 300) {
  if (bytes === null) return muted("null");
  if (bytes.hidden !== undefined) return h("span", { class: "muted", title: bytes.hidden }, "hidden");
  if (bytes.decoded) {
    const { decoded, format = "" } = bytes;
    const guess = format === "INTEGER" ? `int${8 * bytes.size} ` : format === "FIELDS" && "fields ";
    return h("code", { title: formatName(format) }, guess && muted(guess), decoded.slice(0, limit), decoded.length > limit && "…");
  }
  if (bytes.size === 0) return muted("empty");
  const text = bytes.text ?? (bytes.hex ?? "").slice(0, limit).replace(/..(?!$)/g, "$& ");
  const isCut = bytes.truncated || text.length > limit;
  return h("code", null, bytes.text === undefined && muted("hex "), text.slice(0, limit), isCut && "…");
}

/** The first page, for a row of a table. @param {Bytes | null} bytes */
export function unfolded(bytes) {
  const json = bytes && formsOf(bytes).json;
  return h("pre", { class: "bytes json" }, json ? [highlight(json[0]), json.length > 1 && "…"] : preview(bytes, PAGE_CHARACTERS));
}

/** Marks a key or a value that was not decoded by its schema. @param {Bytes | null} bytes */
export function problemMark(bytes) {
  return (
    bytes?.problem &&
    h("span", { title: bytes.problem }, badge("warning", bytes.schema_id ? `Schema ${bytes.schema_id}` : "Not decoded"), " ")
  );
}

/** @param {Bytes | null} bytes @param {string} name of the parameter that holds the chosen form */
export function viewer(bytes, name, offersHex = true) {
  if (bytes?.hidden !== undefined) return notice("plain", `Hidden: ${bytes.hidden}`);
  if (!bytes?.size && !bytes?.decoded) return h("p", { class: "card empty" }, bytes ? "Empty" : "Null");
  const { json, text, raw } = formsOf(bytes);
  const choices = [...(json ? [["json", "JSON"]] : []), ...(text ? [["text", "Text"]] : []), ...(offersHex ? [["hex", "Hex"]] : [])];
  const [form] = choices.find(([value]) => value === parameter(name)) ?? choices[0];
  const pages = form === "hex" ? null : form === "json" ? json : text;
  const total = pages?.length ?? Math.ceil(raw.length / PAGE_BYTES);
  const index = Math.min(pageNumber(`${name}.page`), total) - 1;
  const content = !pages ? hexDump(raw, index * PAGE_BYTES) : form === "json" ? highlight(pages[index]) : pages[index];
  const decoded = form === "json" ? bytes.decoded : undefined;
  const extent = bytes.truncated && !decoded ? `the first ${size(raw.length)} of ${size(bytes.size)}` : size(bytes.size);
  return [
    h(
      "div",
      { class: "controls" },
      (offersHex || Boolean(json)) && switcher(name, choices, form),
      copyButton("Copy", () => decoded ?? bytes.text ?? bytes.hex ?? ""),
      pager(`${name}.page`, total, total > 1 ? `${extent}, part ${index + 1} of ${total}` : extent),
    ),
    h("pre", { class: `card bytes ${form}`, tabindex: 0 }, content),
  ];
}
