// Saves the selected records as a file. The console writes the lines, and the browser only collects them.
import { get, isTransient } from "./api.js";
import { count, plural, size } from "./format.js";
import { Component, h } from "./preact/preact.js";
import { muted, notice, notices } from "./widgets.js";

const RECORDS_MAX = 100000;
const BYTES_MAX = 128 * 2 ** 20;
const WARNINGS_MAX = 8;
const RETRIES_MAX = 3;
const RETRY_MS = 2000;
const URL_LIFETIME_MS = 60000;

/** @param {Query} query */
async function readPage(query) {
  for (let retries = 0; ; retries++) {
    const answer = await get("records", query);
    if (!answer.error || !isTransient(answer.error) || retries === RETRIES_MAX) return answer;
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/** The pages of one export. From the newest records it reads backward, so that a cut file has the newest ones. */
class Collection {
  /** @type {Blob[]} */
  pages = [];
  head = "";
  records = 0;
  bytes = 0;
  unexamined = 0;
  undecoded = 0;
  reason = "";
  /** @type {string | null} */
  cursor = null;
  /** Why records are missing. @type {Set<string>} */
  gaps = new Set();
  isFinished = false;

  /** @param {string} topic @param {Record<string, string>} query @param {string} format */
  constructor(topic, { from = "newest", at, partition, q, where }, format) {
    this.isBackward = from === "newest" || from === "live";
    this.selection = { topic, from: this.isBackward ? "newest" : from, at, partition, q, where, export: format };
  }

  get name() {
    return `${this.selection.topic}${this.gaps.size || this.unexamined ? ".partial" : ""}.${this.selection.export}`;
  }

  /** @param {string} why */
  cut(why) {
    this.gaps = new Set([why, ...this.gaps]);
    this.isFinished = true;
  }

  request() {
    const { selection, cursor } = this;
    const place = cursor && { cursor, from: this.isBackward ? "before" : "cursor", at: selection.from === "time" ? selection.at : null };
    return { ...selection, ...place, limit: RECORDS_MAX - this.records };
  }

  /** @param {Answer<Routes["records"]>} answer whose records are lines */
  take({ data, error }) {
    if (error) return this.cut(error.message);
    const page = new Blob([data.records.join("")]);
    this.pages.push(page);
    this.head = data.head;
    this.records += data.records.length;
    this.bytes += page.size;
    this.unexamined += data.unexamined;
    this.undecoded += data.undecoded;
    this.reason ||= data.undecoded_reason;
    for (const warning of data.warnings ?? []) if (this.gaps.size < WARNINGS_MAX) this.gaps.add(warning);
    const before = this.cursor;
    this.cursor = this.isBackward ? data.earlier : data.cursor;
    if (this.isBackward ? data.earlier === null : data.at_end) this.isFinished = true;
    else if (this.cursor === before) this.cut("The remaining records cannot be read.");
    else if (this.records >= RECORDS_MAX || this.bytes >= BYTES_MAX) {
      this.cut(`The export was cut at its limit. The ${this.isBackward ? "earlier" : "later"} records were not read.`);
    }
  }

  save() {
    const anchor = document.createElement("a");
    anchor.href = URL.createObjectURL(
      new Blob([this.head, ...(this.isBackward ? this.pages.toReversed() : this.pages)], { type: "application/octet-stream" }),
    );
    anchor.download = this.name;
    anchor.click();
    setTimeout(() => URL.revokeObjectURL(anchor.href), URL_LIFETIME_MS);
    this.pages = [];
  }
}

/** @param {number} unexamined */
export function unexaminedWarning(unexamined) {
  return unexamined > 0
    ? [`The filter could not examine ${plural(unexamined, "record")} with a key or a value that is not decoded or is not JSON.`]
    : [];
}

/** @typedef {{topic: string, query: Record<string, string>}} ExportProps */
/** @typedef {{collection?: Collection}} ExportState */

/** @extends {Component<ExportProps, ExportState>} */
export class Export extends Component {
  isGone = false;

  componentWillUnmount() {
    this.isGone = true;
  }

  /** @param {string} format */
  async start(format) {
    const collection = new Collection(this.props.topic, this.props.query, format);
    this.setState({ collection });
    while (!collection.isFinished) {
      const answer = await readPage(collection.request());
      if (this.isGone) return;
      collection.take(answer);
      this.setState({});
    }
    if (collection.records > 0) collection.save();
  }

  /** @param {Collection} collection */
  report({ records, bytes, name, gaps, unexamined, undecoded, reason }) {
    const warnings = [...gaps, ...unexaminedWarning(unexamined)];
    if (undecoded > 0) warnings.push(`The file has ${plural(undecoded, "record")} that could not be decoded. One reason: ${reason}`);
    const saved = records ? `Saved ${plural(records, "record")} (${size(bytes)}) as ${name}.` : "No record was exported.";
    return [notice(records && !warnings.length ? "ok" : "plain", saved), notices(undefined, warnings)];
  }

  render() {
    const { collection } = this.state;
    /** @param {string} label @param {() => void} onClick */
    const button = (label, onClick) => h("button", { type: "button", onClick }, label);
    const controls =
      collection && !collection.isFinished
        ? [
            button("Stop and save", () => collection.cut("You have stopped the export.")),
            muted(`${plural(collection.records, "record")} so far`),
          ]
        : [
            button("JSON Lines", () => this.start("jsonl")),
            button("CSV", () => this.start("csv")),
            muted(
              `Exports all pages of this selection, up to ${count(RECORDS_MAX)} records or ${size(BYTES_MAX)}. Only JSON Lines keeps every byte.`,
            ),
          ];
    return h(
      "article",
      { class: "card stack export" },
      h("div", { class: "controls" }, controls),
      collection?.isFinished && this.report(collection),
    );
  }
}
