// The links by which this cluster copies others, and one link with its problems and its topics.
import { address } from "../address.js";
import { count, plural, size, timeSpan, UNKNOWN } from "../format.js";
import { List } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { badge, code, facts, figures, heading, link, muted, notice, section } from "../widgets.js";

/** @type {Map<string, [Tone, string]>} */
const STATES = new Map([
  ["mirroring", ["ok", "Mirroring"]],
  ["paused", ["warning", "Paused"]],
  ["stopped", ["critical", "Stopped"]],
  ["promoting", ["busy", "Promoting"]],
  ["failing-over", ["busy", "Failing over"]],
  ["promoted", ["plain", "Promoted"]],
  ["failed-over", ["plain", "Failed over"]],
]);

const PROBLEM_TITLES = new Map([
  ["source", "The source"],
  ["topics", "Copying topics"],
  ["settings", "Copying settings"],
  ["groups", "Copying offsets"],
  ["acls", "Copying ACLs"],
  ["quotas", "Copying quotas"],
  ["brokers", "The brokers"],
]);

/** @param {Copy} copy */
function state({ state: name }) {
  return badge(...(STATES.get(name) ?? ["plain", name]));
}

/** After a cut-over nothing is copied, which a dash for an unknown figure would not say. @param {Copy} copy @param {string} text */
function whileCopying({ cut_over }, text) {
  return cut_over ? muted("ended") : text;
}

/** The brokers put commands between backticks. @param {string} text */
function withCommands(text) {
  return text.split(/`(millrace link [^`]*)`/).map((part, index) => (index % 2 ? code(part) : part));
}

/** @param {ClusterLink} one */
function rate(one) {
  return whileCopying(one, one.bytes_per_second === null ? UNKNOWN : `${size(one.bytes_per_second)}/s`);
}

/** @param {ClusterLink} one */
function status(one) {
  return [
    state(one),
    one.problems.length > 0 && badge("warning", plural(one.problems.length, "problem")),
    !one.cut_over && one.lag_records === null && badge("warning", "Lag unknown"),
  ];
}

/** The tab of this page, which only a cluster with links has. @param {boolean} isCurrent */
export function linksTab(isCurrent) {
  const tab = () => h("a", { href: "#/links", "aria-current": isCurrent && "page" }, "Links");
  return poll("links", { limit: 0 }, ({ links }) => (isCurrent || links.total > 0) && tab(), {
    interval: 3000,
    failed: () => isCurrent && tab(),
  });
}

function allLinks() {
  const list = new List("links", "", 20);
  const view = (/** @type {Routes["links"]} */ { links }) =>
    list.view(
      links,
      [
        { title: "Link", class: "name", cell: ({ name }) => link(address(["links", name]), name) },
        { title: "State", class: "badges", cell: status },
        { title: "Source", class: "wrap optional", cell: (one) => code(one.source) },
        { title: "Topics", class: "number optional", cell: (one) => count(one.topics) },
        { title: "Stopped partitions", class: "number optional", cell: (one) => count(one.stopped) },
        { title: "Lag in records", class: "number", cell: (one) => whileCopying(one, count(one.lag_records)) },
        { title: "Lag in time", class: "number optional", cell: (one) => whileCopying(one, timeSpan(one.lag_ms)) },
        { title: "Rate", class: "number optional", cell: rate },
        { title: "Time left", class: "number optional", cell: (one) => whileCopying(one, timeSpan(one.time_left_ms)) },
      ],
      { none: "This cluster has no links." },
    );
  return [heading("Links"), poll("links", list.query, view)];
}

/** @param {Routes["link"]} answer */
function summary({ link: one }) {
  return [
    h("p", null, status(one)),
    one.problems.map(({ kind, message }) => notice("warning", h("strong", null, `${PROBLEM_TITLES.get(kind) ?? kind}: `), message)),
    figures([
      ["Lag in records", whileCopying(one, count(one.lag_records))],
      ["Lag in time", whileCopying(one, timeSpan(one.lag_ms))],
      ["Rate", rate(one)],
      ["Time left", whileCopying(one, timeSpan(one.time_left_ms))],
      ["Topics", count(one.topics)],
      ["Stopped partitions", count(one.stopped), one.stopped > 0 && "critical"],
    ]),
    facts([
      ["Source", code(one.source)],
      ["Its cluster ID", code(one.source_cluster_id)],
      ["Topics", code(one.topic_pattern)],
      ["Groups", one.group_pattern ? code(one.group_pattern) : muted("No offsets are copied.")],
      ["Rate limit", Number(one.rate_limit) > 0 ? `${size(Number(one.rate_limit))}/s` : muted("none")],
    ]),
  ];
}

/** @param {Session} session @param {string} name */
function troubledPartitions(session, name) {
  const list = new List("partitions", "partitions.", 10);
  const view = (/** @type {Routes["link-partitions"]} */ { partitions, with_problem }) =>
    with_problem > 0 &&
    section(
      "Partitions with a problem",
      list.view(partitions, [
        { title: "Partition", class: "name", cell: (one) => [link(address(["topics", one.topic]), one.topic), muted(`-${one.partition}`)] },
        { title: "State", class: "optional", cell: (one) => (one.stopped ? badge("critical", "Stopped") : badge("warning", "Retrying")) },
        { title: "Copied up to", class: "number optional", cell: (one) => count(one.end) },
        { title: "Problem", class: "wrap rest", cell: (one) => withCommands(one.problem) },
      ]),
      partitions.items.some((one) => one.stopped) &&
        h("p", null, muted("Add ", code(`--bootstrap-server ${session.bootstrap}`), " to a command.")),
    );
  // The summary above already shows why the link cannot be read.
  return poll("link-partitions", { ...list.query, name }, view, { failed: () => null });
}

/** @param {Routes["link"]["topics"]["items"][number]} topic */
function remarks({ stopped, waiting_for, late_records, aborted }) {
  return [
    stopped > 0 && `${plural(stopped, "partition")} stopped`,
    waiting_for && `Waits for: ${waiting_for}`,
    late_records && `${plural(late_records, "record")} at the source beyond the cut-over`,
    aborted > 0 && `${plural(aborted, "transaction")} aborted`,
  ].map((remark) => Boolean(remark) && h("div", null, remark));
}

/** @param {Session} session @param {string} name */
function oneLink(session, name) {
  const list = new List("topics");
  const view = (/** @type {Routes["link"]} */ answer) => [
    summary(answer),
    troubledPartitions(session, name),
    section(
      "Topics",
      list.view(answer.topics, [
        { title: "Topic", class: "name", sort: "name", cell: (one) => link(address(["topics", one.name]), one.name) },
        { title: "State", cell: state },
        { title: "Remarks", class: "wrap optional", cell: remarks },
        { title: "Partitions", class: "number optional", cell: (one) => count(one.partitions) },
        { title: "Lag in records", class: "number", sort: "-lag_records", cell: (one) => whileCopying(one, count(one.lag_records)) },
        { title: "Lag in time", class: "number optional", sort: "-lag_ms", cell: (one) => whileCopying(one, timeSpan(one.lag_ms)) },
      ]),
    ),
  ];
  return [heading(`Link ${name}`, [["#/links", "Links"]]), poll("link", { ...list.query, name }, view)];
}

/** @param {Session} session @param {string[]} path */
export function linksPage(session, [name, more]) {
  if (!name) return allLinks();
  return !more && oneLink(session, name);
}
