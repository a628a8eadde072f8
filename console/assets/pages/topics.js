// The topics, one topic with its views, and the form that creates one.
import { address, parameter } from "../address.js";
import { changeForm, optionalNumber, pairs } from "../change.js";
import { chart } from "../chart.js";
import { compact, count, inUnits, plural, size, UNKNOWN } from "../format.js";
import { List } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { replicaMap } from "../replica_map.js";
import { badge, field, figures, heading, link, linkButton, muted, notice, section, sum, tabs, toggle } from "../widgets.js";
import { eventsView } from "./events.js";
import { problemBadge } from "./groups.js";
import { recordsView, recordView, sendView } from "./records.js";
import { subjectsView } from "./schemas.js";
import { aclsView } from "./security.js";
import { changeSettingView, settingsView } from "./settings.js";

/** @param {Topic} topic */
function health({ offline, refusing, under_replicated, moving, bucket_problems }) {
  const badges = [
    offline > 0 && badge("critical", `${count(offline)} offline`),
    refusing > 0 && badge("critical", "Refuses writes"),
    under_replicated > 0 && badge("warning", `${count(under_replicated)} under-replicated`),
    bucket_problems > 0 && badge("warning", "Bucket problem"),
    Boolean(moving) && badge("busy", `${count(moving)} moving`),
  ].filter(Boolean);
  return badges.length ? badges : badge("ok", "In sync");
}

/** @param {Topic} topic */
function markedName({ name, link: copiedBy }) {
  return [link(address(["topics", name]), name), copiedBy !== null && [" ", badge("busy", "Mirror")]];
}

/** What the topic keeps, as in "7 days" or "compacted, 1 GiB per partition". @param {Topic} topic */
function retention({ cleanup_policy: policy, retention_ms: millis, retention_bytes: bytes }) {
  if (policy === null || millis === null || bytes === null) return UNKNOWN;
  const time = inUnits("retention.ms", millis) || `${millis} ms`;
  const room = inUnits("retention.bytes", bytes) || `${bytes} B`;
  const limits = policy.includes("delete") ? [time, `${room} per partition`].filter((one) => !one.startsWith("no limit")) : [];
  return [...(policy.includes("compact") ? ["compacted"] : []), ...limits].join(", ") || "no limit";
}

/** @param {Topic} topic */
function remoteSize({ tiered, remote_bytes, remote_bytes_partial }) {
  return tiered && sum(size(remote_bytes), remote_bytes_partial);
}

/** The lag of the group that is furthest behind. @param {Topic & TopicLag} topic */
function largestLag({ name, lag, lag_partial, lag_group, groups }) {
  if (lag === null) return groups === 0 ? muted("no group") : UNKNOWN;
  return h("a", { href: address(["topics", name, "groups"]), title: `The group ${lag_group}` }, sum(count(lag), lag_partial));
}

/** @param {Session} session */
function allTopics(session) {
  const list = new List("topics");
  const only = parameter("problems") === "1" ? "problems" : null;
  // A problem of an internal topic is a problem of the cluster, so it is never left out.
  const internal = only || parameter("internal") === "1" ? null : 0;
  const view = (/** @type {Routes["topics"]} */ { topics }) =>
    list.view(
      topics,
      [
        { title: "Topic", class: "name", sort: "name", cell: markedName },
        { title: "Replicas", class: "badges", cell: health },
        { title: "Partitions", class: "number optional", sort: "-partitions", cell: (one) => count(one.partitions) },
        { title: "Replication", class: "number optional", cell: (one) => count(one.replication) },
        { title: "Retention", class: "optional", cell: retention },
        { title: "Records", class: "number optional", sort: "-records", cell: (one) => sum(count(one.records), one.records_partial) },
        { title: "Records/s", class: "number optional", sort: "-rate", cell: (one) => sum(compact(one.rate), one.rate_partial) },
        { title: "Largest lag", class: "number badges", sort: "-lag", cell: largestLag },
        { title: "Size of one copy", class: "number", sort: "-bytes", cell: (one) => sum(size(one.bytes), one.bytes_partial) },
        ...(topics.items.some((one) => one.tiered)
          ? [{ title: "In the bucket", class: "number optional", sort: "-remote_bytes", cell: remoteSize }]
          : []),
      ],
      {
        controls: [toggle("problems", "Only problems and moves"), toggle("internal", "Internal topics")],
        none: only ? "All replicas are in sync, and none is moving." : undefined,
      },
    );
  const create = session.allow_changes && linkButton("#/new-topic", "Create a topic");
  return [heading("Topics", [], create), poll("topics", { ...list.query, only, internal }, view)];
}

/** @param {Routes["topic"]} answer */
function summary({ topic, history, bucket_problems }) {
  /** @type {[string, Child][]} */
  const remote = topic.tiered ? [["In the bucket", remoteSize(topic)]] : [];
  return [
    topic.link !== null &&
      notice(
        "busy",
        "This topic is a mirror. The link ",
        link(address(["links", topic.link]), topic.link),
        " copies it, and clients cannot write to it.",
      ),
    topic.refusing > 0 &&
      notice("critical", `Writes with acks=all are refused in ${plural(topic.refusing, "partition")} with too few replicas in sync.`),
    bucket_problems.map(({ partition, broker, message }) =>
      notice("warning", `Partition ${partition} on broker ${broker} has a problem with the bucket: `, message),
    ),
    figures([
      ["Partitions", count(topic.partitions)],
      ["Replication", count(topic.replication)],
      ["Under-replicated", count(topic.under_replicated), topic.under_replicated > 0 && "warning"],
      ["Offline", count(topic.offline), topic.offline > 0 && "critical"],
      ["Records", sum(count(topic.records), topic.records_partial)],
      [topic.tiered ? "Local size" : "Size of one copy", sum(size(topic.bytes), topic.bytes_partial)],
      ...remote,
      ["Retention", retention(topic)],
    ]),
    chart({
      title: "Records per second",
      time: history.time,
      format: compact,
      series: [{ tone: "busy", values: history.records_per_second }],
    }),
    section("Replicas", replicaMap({ topic: topic.name })),
  ];
}

/** @param {string} name */
function readers(name) {
  const list = new List("groups");
  const view = (/** @type {Routes["topic"]} */ { groups }) =>
    list.view(
      groups,
      [
        { title: "Group", class: "name", cell: ({ id }) => link(address(["groups", id]), id) },
        { title: "Problem", cell: problemBadge },
        { title: "Lag in this topic", class: "number", cell: (one) => sum(count(one.lag), one.lag_partial) },
      ],
      { none: "No group has offsets in this topic." },
    );
  return poll("topic", { ...list.query, name }, view);
}

/** @param {Session} session @param {string} topic */
function deleteView(session, topic) {
  return changeForm(session, {
    route: "delete-topic",
    title: "Delete this topic",
    action: "Delete the topic",
    initial: {},
    previewsAtOnce: true,
    fields: () =>
      muted(
        "Its records, its settings and the offsets of all groups in it are deleted. Its ACLs and schemas stay. ",
        "The preview names only the groups that the console's login may describe.",
      ),
    body: (_, preview) => ({ topic, topic_id: preview?.topic_id }),
    next: () => ["#/topics", "Show the topics"],
  });
}

/** @param {Session} session @param {string[]} path */
export function topicsPage(session, [name, view = "", partition, offset]) {
  if (!name) return allTopics(session);
  const path = ["topics", name];
  if (view === "records" && offset !== undefined) return recordView(name, partition, offset);
  const content = new Map([
    ["", () => poll("topic", { name }, summary)],
    ["records", () => recordsView(name)],
    ["send", () => sendView(session, name)],
    ["groups", () => readers(name)],
    ["schemas", () => subjectsView(name)],
    ["acls", () => aclsView({ topic: name })],
    ["events", () => eventsView({ topic: name })],
    ["delete", () => deleteView(session, name)],
    ["settings", () => settingsView(session, { topic: name }, path)],
    ["change", () => changeSettingView(session, { topic: name }, path)],
  ]).get(view);
  const send = session.allow_changes && view !== "send" && linkButton(address([...path, "send"]), "Send a record");
  const remove = session.allow_changes && view !== "delete" && linkButton(address([...path, "delete"]), "Delete");
  return (
    content && [
      heading(name, [["#/topics", "Topics"]], send, remove),
      tabs([
        [address(path), "Partitions", view === ""],
        [address([...path, "records"]), "Records", view === "records" || view === "send"],
        [address([...path, "groups"]), "Groups", view === "groups"],
        [address([...path, "schemas"]), "Schemas", view === "schemas"],
        [address([...path, "acls"]), "ACLs", view === "acls"],
        [address([...path, "events"]), "Events", view === "events"],
        [address([...path, "settings"]), "Settings", view === "settings" || view === "change"],
      ]),
      content(),
    ]
  );
}

/** @param {Session} session */
export function newTopicPage(session) {
  const number = { type: "number", min: 1, placeholder: "The broker's default" };
  const form = changeForm(session, {
    route: "create-topic",
    action: "Create the topic",
    initial: {},
    fields: (control) => [
      field("Name", control("input", "name", { type: "text", required: true })),
      field("Partitions", control("input", "partitions", number)),
      field("Replication factor", control("input", "replication", number)),
      field("Settings", control("textarea", "settings", { rows: 3 }), "One name=value on each line, such as retention.ms=86400000."),
    ],
    body: ({ name, partitions, replication, settings }) => ({
      name: name.trim(),
      partitions: optionalNumber(partitions),
      replication: optionalNumber(replication),
      settings: Object.fromEntries(pairs(settings).map(([key, value]) => [key, value.trim()])),
    }),
    next: ({ name }) => [address(["topics", name.trim()]), "Show the topic"],
  });
  return [heading("Create a topic", [["#/topics", "Topics"]]), form];
}
