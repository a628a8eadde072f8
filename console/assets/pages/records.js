// The records of a topic, one record, and the form that sends one.
import { address, changed, current, queryText, refine } from "../address.js";
import { get, isTransient } from "../api.js";
import { formatName, jsonAt, preview, problemMark, unfolded, viewer } from "../bytes.js";
import { changeForm, optionalNumber, pairs } from "../change.js";
import { Export, unexaminedWarning } from "../export.js";
import { count, moment, plural, size, UNKNOWN } from "../format.js";
import { List, table } from "../list.js";
import { poll } from "../poll.js";
import { Component, h } from "../preact/preact.js";
import { badge, code, copyButton, facts, field, heading, link, linkButton, muted, notice, notices, section } from "../widgets.js";

const PAGE_RECORDS = 50;
const LIVE_RECORDS = 100;
const WARNINGS_MAX = 8;
const LIVE_INTERVAL_MS = 500;
const RETRY_MS = 2000;
const HOUR_MS = 3600000;
const STARTS = { newest: "Newest", live: "Live", oldest: "Oldest", offset: "From an offset", time: "From a time" };

/** @type {Record<string, [Tone, string]>} */
const TRANSACTIONS = {
  committed: ["plain", "Committed"],
  aborted: ["critical", "Aborted"],
  open: ["warning", "Open"],
  unknown: ["warning", "May be open"],
};

const EXAMPLES = [
  ["value.customer.name = Ann", "Put a text with spaces or signs in quotes."],
  ["value.total >= 100 and key != 7", "Join conditions with and, or, not and parentheses."],
  ["value.items.sku contains lamp", "Any element of a list may match; items[0] is the first."],
  ["not header.trace-id exists", "A comparison with a missing field is false."],
  ["value = null", "This finds tombstones."],
];
const REASONS_MAX = 3;

/** Counts the submissions of an unchanged selection, each of which reads the records again. */
let repeats = 0;

/** @param {string} topic @param {number | string} partition @param {number | string} offset */
function recordAddress(topic, partition, offset) {
  return address(["topics", topic, "records", partition, offset]);
}

/** Marks a record that consumers with read_committed do not get, or not yet. @param {KafkaRecord} record */
function transactionMark({ transaction }) {
  return transaction && transaction !== "committed" && [badge(...TRANSACTIONS[transaction]), " "];
}

/** Why some of the records are not decoded. @param {KafkaRecord[]} records */
function reasons(records) {
  const first = new Map();
  for (const { key, value, partition, offset } of records) {
    for (const [name, part] of Object.entries({ key, value })) {
      if (part?.problem && !first.has(part.problem))
        first.set(part.problem, `The ${name} at offset ${offset} of partition ${partition} is not decoded. ${part.problem}`);
    }
  }
  return [...first.values()].slice(0, REASONS_MAX);
}

/** @typedef {{topic: string, one: KafkaRecord}} FoldProps */
/** @typedef {{isOpen?: boolean}} FoldState */

/** A value on one line, which unfolds. @extends {Component<FoldProps, FoldState>} */
class Fold extends Component {
  render() {
    const { topic, one } = this.props;
    const query = { topic, partition: one.partition, offset: one.offset };
    const onToggle = (/** @type {{target: HTMLDetailsElement}} */ { target }) => this.setState({ isOpen: target.open });
    const whole = this.state.isOpen && poll("record", query, ({ record }) => unfolded(record.value), { interval: Infinity });
    return h("details", { onToggle }, h("summary", null, transactionMark(one), problemMark(one.value), preview(one.value)), whole);
  }
}

/** @param {string} title such as value.items[0].sku @returns {import("../list.js").Column<KafkaRecord>} */
function fieldColumn(title) {
  const part = title.startsWith("key.") ? "key" : "value";
  const path = title.replace(/\[(\d+)\]/g, ".$1").replace(/^(key|value)\./, "");
  return { title, class: "key", cell: (one) => code(jsonAt(one[part]?.decoded ?? one[part]?.text ?? "", path)) };
}

/** @param {Bytes | null} part */
function shortFormat(part) {
  return part && (part.schema_id && part.format !== "FIELDS" && part.format ? formatName(part.format) : part.hex ? "Bytes" : "Text");
}

/**
 * @typedef {object} Reading
 * @property {KafkaRecord[]} records the oldest first
 * @property {{earlier: string | null, later: string, atEnd: boolean}} [edges] the cursors before and after the records
 * @property {number} scanned
 * @property {number} skipped
 * @property {number} unexamined
 * @property {boolean} isReading
 * @property {Problem} [problem]
 * @property {string[]} [warnings]
 */

/** @typedef {{topic: string, query: Record<string, string>}} FeedProps */

/**
 * Reads one page of records, which takes several calls if a filter matches few. In the live view it keeps the newest records.
 * @extends {Component<FeedProps, Reading>}
 */
class Feed extends Component {
  /** Each start and stop changes this number, which ends the loop that was reading. */
  run = 0;

  componentWillMount() {
    this.setState({ records: [], scanned: 0, skipped: 0, unexamined: 0, isReading: true });
  }

  componentDidMount() {
    this.read();
  }

  componentWillUnmount() {
    this.run += 1;
  }

  get isLive() {
    return this.props.query.from === "live";
  }

  get isFiltered() {
    return Boolean(this.props.query.q || this.props.query.where);
  }

  get readsBackward() {
    const { from = "newest", before, after } = this.props.query;
    return !this.isLive && !after && (Boolean(before) || from === "newest");
  }

  get isComplete() {
    const { records, edges } = this.state;
    return records.length >= PAGE_RECORDS || Boolean(this.readsBackward ? edges?.earlier === null : edges?.atEnd);
  }

  request() {
    const { topic, query } = this.props;
    const { edges, records } = this.state;
    const common = {
      topic,
      partition: query.partition,
      q: query.q,
      where: query.where,
      limit: PAGE_RECORDS - (this.isLive ? 0 : records.length),
    };
    if (this.isLive) return { ...common, from: edges ? "live" : "newest", cursor: edges?.later };
    const cursor = this.readsBackward ? (edges?.earlier ?? query.before) : (edges?.later ?? query.after);
    if (!cursor) return { ...common, from: query.from, at: query.at };
    // The time is the start of a partition that had no leader when the cursor was made.
    return { ...common, from: this.readsBackward ? "before" : "cursor", cursor, at: query.from === "time" ? query.at : null };
  }

  async read() {
    const run = ++this.run;
    this.setState({ isReading: true });
    while (run === this.run) {
      const answer = document.hidden && this.state.edges ? null : await get("records", this.request());
      if (run !== this.run) return;
      const pause = answer ? this.take(answer) : LIVE_INTERVAL_MS;
      if (pause === null) return this.stop();
      await new Promise((resolve) => setTimeout(resolve, pause));
    }
  }

  /** Returns the pause before the next call, or null if there is none. @param {Answer<Routes["records"]>} answer */
  take({ data, error }) {
    this.setState({ problem: error });
    if (error) return isTransient(error) ? RETRY_MS : null;
    const { records, edges, scanned, skipped, unexamined, warnings = [] } = this.state;
    const after = { later: data.cursor, atEnd: data.at_end };
    const first = edges ?? { ...after, earlier: data.earlier };
    this.setState({
      records: this.readsBackward ? [...data.records, ...records] : [...records, ...data.records].slice(-LIVE_RECORDS),
      edges: this.readsBackward ? { ...first, earlier: data.earlier } : { ...first, ...after },
      scanned: scanned + data.scanned,
      skipped: skipped + data.skipped,
      unexamined: unexamined + data.unexamined,
      // The live view shows the present state. A page keeps the warnings of all the calls that have filled it.
      warnings: this.isLive ? data.warnings : [...new Set([...warnings, ...(data.warnings ?? [])])].slice(0, WARNINGS_MAX),
    });
    if (this.isLive) return LIVE_INTERVAL_MS;
    return this.wantsMore(edges) ? 0 : null;
  }

  /** A call that has not moved the cursor is not repeated. @param {Reading["edges"]} before the edges before that call */
  wantsMore(before) {
    const { records, edges } = this.state;
    const hasMoved = edges?.earlier !== before?.earlier || edges?.later !== before?.later;
    return hasMoved && !this.isComplete && (this.isFiltered || records.length === 0);
  }

  stop() {
    this.run += 1;
    this.setState({ isReading: false });
  }

  /** @param {NonNullable<Reading["edges"]>} edges */
  progress({ earlier, later, atEnd }) {
    const { records, scanned, skipped, isReading } = this.state;
    const onClick = () => (isReading ? this.stop() : this.read());
    if (this.isLive) {
      return [
        h("button", { type: "button", onClick }, isReading ? "Pause" : "Resume"),
        badge(isReading ? "ok" : "plain", isReading ? "Live" : "Paused"),
        skipped > 0 && muted(`Skipped ${plural(skipped, "record")} to keep up.`),
      ];
    }
    return [
      muted(plural(records.length, "record"), this.isFiltered && ` found in ${count(scanned)} searched`),
      this.isFiltered && !this.isComplete && h("button", { type: "button", onClick }, isReading ? "Stop searching" : "Search on"),
      h(
        "span",
        { class: "pager" },
        earlier && linkButton(changed({ before: earlier, after: null }), "‹ Earlier"),
        !atEnd && linkButton(changed({ after: later, before: null }), "Later ›"),
      ),
    ];
  }

  render() {
    const { topic, query } = this.props;
    const { records, edges, problem, warnings = [], unexamined, isReading } = this.state;
    const isNewestFirst = this.isLive || (query.from ?? "newest") === "newest";
    const empty = this.isLive
      ? "Waiting for records."
      : isReading
        ? "Searching."
        : this.isFiltered
          ? "No records match."
          : "There are no records here.";
    /** @type {import("../list.js").Column<KafkaRecord>[]} */
    const columns = [
      { title: "Time", class: "optional", cell: (one) => muted(moment(one.timestamp)) },
      { title: "Partition", class: "number", cell: (one) => one.partition },
      { title: "Offset", class: "number", cell: (one) => link(recordAddress(topic, one.partition, one.offset), one.offset) },
      {
        title: "Key",
        class: records.some((one) => one.key?.format === "KAFKA") ? "key long" : "key",
        cell: (one) => [problemMark(one.key), preview(one.key)],
      },
      ...(query.columns?.match(/[^\s,]+/g) ?? []).map(fieldColumn),
      { title: "Value", class: "wide", cell: (one) => h(Fold, { key: `${one.partition} ${one.offset}`, topic, one }) },
      { title: "Headers", class: "number optional", cell: (one) => (one.headers_total ?? one.headers.length) || muted(UNKNOWN) },
      { title: "Size", class: "number optional", cell: (one) => size(one.value?.size ?? null) },
      { title: "Format", class: "optional", cell: (one) => shortFormat(one.value) },
    ];
    return h(
      "div",
      { class: "stack feed", "aria-busy": !edges && !problem && "true" },
      notices(problem, [...warnings, ...unexaminedWarning(unexamined), ...reasons(records)]),
      edges && [h("p", { class: "controls" }, this.progress(edges)), table(isNewestFirst ? records.toReversed() : records, columns, empty)],
    );
  }
}

/** @typedef {{topic: string, query: Record<string, string>}} SelectionProps */

/** The form that chooses which records are read. @extends {Component<SelectionProps, Record<string, string>>} */
class Selection extends Component {
  componentWillMount() {
    this.fill(this.props.query);
  }

  /** @param {{query: Record<string, string>}} props */
  componentWillReceiveProps({ query }) {
    if (queryText(query) !== queryText(this.props.query)) this.fill(query);
  }

  /** @param {Record<string, string>} query */
  fill({ from = "newest", partition = "", q = "", where = "", columns = "", at = "" }) {
    const time = moment(from === "time" && at ? Number(at) : Date.now() - HOUR_MS).slice(0, 19);
    this.setState({ from, partition, q, where, columns, offset: from === "offset" ? at : "", time: time.replace(" ", "T") });
  }

  show() {
    const { from, partition, q, where, columns, offset, time } = this.state;
    const at = from === "offset" ? offset : from === "time" ? new Date(time).getTime() : null;
    const target = address(["topics", this.props.topic, "records"], {
      from,
      at,
      partition: partition || null,
      q: q || null,
      where: where.trim() || null,
      columns: columns || null,
    });
    if (target !== location.hash) return location.assign(target);
    repeats += 1;
    refine({});
  }

  render() {
    const { from, panel } = this.state;
    const { topic, query } = this.props;
    /** @param {string} name */
    const opener = (name) =>
      h(
        "button",
        { type: "button", "aria-expanded": String(panel === name), onClick: () => this.setState({ panel: panel === name ? "" : name }) },
        name,
      );
    /** @param {string} name @param {object} attributes */
    const input = (name, attributes) => {
      const onInput = (/** @type {{target: HTMLInputElement}} */ { target }) => this.setState({ [name]: target.value });
      return h("input", { name, value: this.state[name], onInput, ...attributes });
    };
    /** @param {{target: HTMLSelectElement}} event */
    const onChange = ({ target }) => {
      this.setState({ from: target.value }, () => ["offset", "time"].includes(target.value) || this.show());
    };
    /** @param {Event} event */
    const onSubmit = (event) => {
      event.preventDefault();
      this.show();
    };
    const options = Object.entries(STARTS).map(([value, text]) => h("option", { value }, text));
    const form = h(
      "form",
      { class: "controls selection", onSubmit },
      field("Start", h("select", { name: "from", value: from, onChange }, options)),
      from === "offset" && field("Offset", input("offset", { type: "number", min: 0, required: true })),
      from === "time" && field("Local time", input("time", { type: "datetime-local", step: 1, required: true })),
      field("Partition", input("partition", { type: "number", min: 0, placeholder: "All" })),
      field("Text", input("q", { type: "search", maxlength: 1000, placeholder: "In key, value or headers" })),
      field(
        "Filter by field",
        input("where", { type: "search", maxlength: 1000, autocapitalize: "off", placeholder: "value.total > 100 and key = 7" }),
      ),
      field("Columns", input("columns", { type: "text", maxlength: 200, autocapitalize: "off", placeholder: "value.id, value.total" })),
      h("button", { class: "primary" }, "Show"),
      h("span", { class: "pager" }, opener("Examples"), opener("Export")),
    );
    return h(
      "div",
      { class: "stack" },
      form,
      panel === "Examples" &&
        table(
          EXAMPLES,
          [
            { title: "Filter by field", class: "wrap", cell: ([filter]) => code(filter) },
            { title: "Remark", class: "wrap", cell: ([, remark]) => remark },
          ],
          "",
        ),
      panel === "Export" && h(Export, { key: `export ${queryText(query)}`, topic, query }),
    );
  }
}

/** @param {string} topic */
export function recordsView(topic) {
  const { query } = current();
  const feed = h(Feed, { key: `feed ${repeats} ${queryText(query)}`, topic, query });
  return h("div", { class: "stack" }, h(Selection, { topic, query }), feed);
}

/** @param {KafkaRecord} record */
function headersView({ headers, headers_total = headers.length }) {
  if (headers.length === 0) return h("p", { class: "card empty" }, "None");
  const list = new List("headers", "headers.", 20);
  return list.view(
    list.select(headers, ({ key, value }) => `${key} ${value?.text ?? ""}`),
    [
      { title: "Name", class: "wrap", cell: (one) => code(one.key.slice(0, 1000)) },
      { title: "Value", class: "wrap", cell: (one) => preview(one.value, 4000) },
    ],
    { controls: headers_total > headers.length && muted(`The record has ${count(headers_total)} headers.`) },
  );
}

/** @param {string} topic @param {Bytes | null} bytes @param {"key" | "value"} name */
function partView(topic, bytes, name) {
  const { format, type, schema_id: id, problem } = bytes ?? {};
  const schema = id && link(address(["schema", id], { subject: `${topic}-${name}` }), `Schema ${id}`);
  return [
    Boolean(format || id) &&
      h("p", { class: "controls meaning" }, format && badge("plain", formatName(format)), type && code(type), schema),
    problem && notice("warning", problem),
    viewer(bytes, name),
  ];
}

/** @param {string} topic @param {string} partition @param {string} offset */
export function recordView(topic, partition, offset) {
  const records = ["topics", topic, "records"];
  const view = (/** @type {Routes["record"]} */ { record }) => [
    facts([
      ["Partition", record.partition],
      ["Offset", record.offset],
      ["Transaction", record.transaction ? badge(...TRANSACTIONS[record.transaction]) : muted("none")],
      ["Timestamp", [moment(record.timestamp), record.timestamp !== null && muted(` (${record.timestamp})`)]],
    ]),
    section("Key", partView(topic, record.key, "key")),
    section("Value", partView(topic, record.value, "value")),
    section("Headers", headersView(record)),
  ];
  return [
    heading(
      `Record ${offset} of partition ${partition}`,
      [
        ["#/topics", "Topics"],
        [address(["topics", topic]), topic],
        [address(records), "Records"],
      ],
      linkButton(address(records, { from: "offset", at: offset, partition }), "Read on from here"),
      copyButton("Copy the link", () => location.href),
    ),
    poll("record", { topic, partition, offset }, view, { interval: Infinity }),
  ];
}

/** @param {Session} session @param {string} topic */
export function sendView(session, topic) {
  const encodings = [h("option", { value: "" }, "By the topic's schemas, if it has any"), h("option", { value: "1" }, "Plain text")];
  return changeForm(session, {
    route: "send-record",
    title: "Send a record",
    action: "Send the record",
    initial: {},
    fields: (control, { plain }) => [
      field("Key", control("input", "key", { type: "text", placeholder: "None" })),
      field("Value", control("textarea", "value", { rows: 6 }), "A record with a key and no value is a tombstone."),
      field("Headers", control("textarea", "headers", { rows: 2 }), "One name=value on each line."),
      field("Partition", control("input", "partition", { type: "number", min: 0, placeholder: "Chosen by the key" })),
      Boolean(session.registry) && [
        field("Encoding", control("select", "plain", {}, encodings)),
        !plain && field("Subject of the value", control("input", "subject", { type: "text", placeholder: `${topic}-value` })),
        !plain && field("Protobuf message", control("input", "message", { type: "text", placeholder: "The first one" })),
      ],
    ],
    body: ({ key, value, headers, partition, plain, subject, message }) => ({
      topic,
      ...(plain ? { plain: true } : { subject, message }),
      partition: optionalNumber(partition),
      key: key || null,
      value: value || (key ? null : ""),
      headers: pairs(headers).map(([name, text]) => ({ key: name, value: text })),
    }),
    next: (_, { partition = 0, offset = 0 }) => [recordAddress(topic, partition, offset), "Show the record"],
  });
}
