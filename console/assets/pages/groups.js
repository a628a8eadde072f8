// The groups of every kind, and one group with its lag, members and settings.
import { address, parameter } from "../address.js";
import { changeForm, optionalNumber } from "../change.js";
import { chart } from "../chart.js";
import { compact, count, ranges, UNKNOWN } from "../format.js";
import { List } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { badge, code, field, figures, heading, link, linkButton, muted, notice, section, sum, tabs, toggle } from "../widgets.js";
import { eventsView, lastRebalance } from "./events.js";
import { changeSettingView, settingsView } from "./settings.js";

const TOPICS_OF_MEMBER_MAX = 20;
const MEMBERS_OF_PARTITION_MAX = 10;
const ACTIONS = [
  ["reset", "Reset offsets"],
  ["delete-offsets", "Delete offsets"],
  ["delete", "Delete"],
];
const RESETS = { earliest: "The oldest record", latest: "The end", offset: "An offset", time: "A time" };

/** @type {Record<string, [Tone, string]>} */
const PROBLEMS = {
  idle: ["plain", "No members"],
  no_members: ["warning", "No members"],
  no_progress: ["warning", "No progress"],
  open_transaction: ["warning", "Open transaction"],
  beyond_end: ["warning", "Beyond the end"],
  records_lost: ["critical", "Records lost"],
  no_leader: ["critical", "No leader"],
};
/** @type {Record<string, string>} */
const TRENDS = { rising: "↗ rising", falling: "↘ falling", steady: "→ steady" };

/** @param {{problem: string | null}} holder */
export function problemBadge({ problem }) {
  return problem !== null && badge(...PROBLEMS[problem]);
}

/** @param {Group} group */
function topicsOf({ topics, topics_total }) {
  const links = topics.map((topic, index) => [index > 0 && ", ", link(address(["topics", topic]), topic)]);
  return [links, topics_total > topics.length && muted(` and ${count(topics_total - topics.length)} more`)];
}

/** @type {import("../list.js").Column<Group>[]} */
export const GROUP_COLUMNS = [
  { title: "Group", class: "name", sort: "id", cell: ({ id }) => link(address(["groups", id]), id || "(no name)") },
  { title: "Kind", class: "optional", cell: kind },
  { title: "State", class: "badges", sort: "state", cell: (one) => [state(one), problemBadge(one)] },
  { title: "Members", class: "number optional", sort: "-members", cell: (one) => count(one.members) },
  { title: "Topics", class: "wrap optional", cell: topicsOf },
  { title: "Lag", class: "number badges", sort: "-lag", cell: (one) => sum(count(one.lag), one.lag_partial) },
  { title: "Trend", class: "optional", cell: (one) => muted(one.trend ? TRENDS[one.trend] : UNKNOWN) },
  { title: "Coordinator", class: "number optional", cell: coordinator },
];

/** @param {Group} group */
function state({ state, problem }) {
  return badge(
    state === "Stable" && !problem ? "ok" : ["Stable", "Empty", "Dead", "Unknown", ""].includes(state) ? "plain" : "warning",
    state || "Unknown",
  );
}

/** @param {Group} group */
function kind({ type, protocol }) {
  return protocol && protocol !== type && protocol !== "consumer" ? `${type} (${protocol})` : type;
}

function allGroups() {
  const list = new List("groups");
  const only = parameter("problems") === "1" ? "problems" : null;
  const view = (/** @type {Routes["groups"]} */ { groups }) =>
    list.view(groups, GROUP_COLUMNS, {
      controls: toggle("problems", "Only problems"),
      none: only ? "No listed group has a problem." : undefined,
    });
  return [heading("Groups"), poll("groups", { ...list.query, only }, view)];
}

/** @param {Group} group */
function coordinator({ coordinator }) {
  return coordinator !== null ? link(address(["brokers", coordinator]), `Broker ${coordinator}`) : UNKNOWN;
}

/** @param {string} id */
function lagView(id) {
  const list = new List("partitions");
  /** @param {Routes["group"]["offsets"]["items"][number]} one */
  const position = ({ topic, partition, committed: at }) =>
    at === null ? UNKNOWN : link(address(["topics", topic, "records"], { from: "offset", at, partition }), count(at));
  /** @param {{members: string[]}} one */
  const readers = ({ members }) => {
    const shown = members
      .slice(0, MEMBERS_OF_PARTITION_MAX)
      .map((one) => h("div", null, link(address(["groups", id, "members"], { q: one }), one)));
    return [shown, members.length > shown.length && muted(`and ${count(members.length - shown.length)} more`)];
  };
  return poll("group", { id, ...list.query }, ({ group, assignor, history, offsets }) => [
    group.problem !== null && notice(PROBLEMS[group.problem][0], group.explanation),
    figures([
      ["State", state(group)],
      ["Kind", kind(group)],
      ["Members", count(group.members)],
      ["Lag", sum(count(group.lag), group.lag_partial)],
      ["Assignor", assignor || UNKNOWN],
      ["Coordinator", coordinator(group)],
    ]),
    lastRebalance(id),
    chart({ title: "Lag in records", time: history.time, format: compact, series: [{ tone: "busy", values: history.lag }] }),
    section(
      "Offsets",
      list.view(
        offsets,
        [
          {
            title: "Partition",
            class: "name",
            sort: "topic",
            cell: (one) => [link(address(["topics", one.topic]), one.topic), muted(`-${one.partition}`), " ", problemBadge(one)],
          },
          {
            title: "Members",
            class: "key optional",
            cell: (one) => (one.members.length ? readers(one) : muted(group.members === null ? UNKNOWN : "none")),
          },
          { title: group.type === "share" ? "Start offset" : "Committed", class: "number", cell: position },
          { title: "End offset", class: "number optional", cell: (one) => count(one.end) },
          {
            title: "Lag",
            class: "number",
            sort: "-lag",
            cell: (one) => [count(one.lag), Boolean(one.lost) && h("div", null, muted(`${count(one.lost)} lost`))],
          },
        ],
        { none: group.members === null ? "No offsets of the group are known." : "The group has no offsets and no assigned partitions." },
      ),
    ),
  ]);
}

/** @param {Member["assignment"]} assignment */
export function partitionsByTopic(assignment) {
  const topics = assignment
    .slice(0, TOPICS_OF_MEMBER_MAX)
    .map(({ topic, partitions }) => h("div", null, link(address(["topics", topic]), topic), ` ${ranges(partitions)}`));
  const more = assignment.length - topics.length;
  return topics.length ? [topics, more > 0 && muted(`and ${count(more)} more topics`)] : muted("none");
}

/** @param {string} group */
function membersView(group) {
  const list = new List("members");
  return poll("members", { group, ...list.query }, ({ members }) =>
    list.view(members, [
      { title: "Member", class: "wrap", cell: (one) => [code(one.id), one.instance && h("div", null, muted(`Instance ${one.instance}`))] },
      { title: "Client", class: "wrap optional", cell: (one) => one.client },
      { title: "Host", class: "optional", cell: (one) => code(one.host.replace(/^\//, "")) },
      { title: "Assigned partitions", class: "wrap", cell: (one) => partitionsByTopic(one.assignment) },
    ]),
  );
}

/** @param {Outcome} outcome */
function newOffsets({ offsets = [] }) {
  const list = new List("partitions", "", 10);
  return list.view(
    list.select(offsets, (one) => String(one.partition)),
    [
      { title: "Partition", cell: (one) => one.partition },
      { title: "Old offset", class: "number", cell: (one) => count(one.from) },
      { title: "New offset", class: "number", cell: (one) => count(one.to) },
    ],
  );
}

/** @param {string} group */
function topicChoices(group) {
  return poll(
    "group",
    { id: group, limit: 500 },
    ({ offsets }) => {
      const names = [...new Set(offsets.items.map((one) => one.topic))].map((value) => h("option", { value }));
      return h("datalist", { id: "topics" }, names);
    },
    { interval: Infinity, failed: () => null },
  );
}

/** @param {Session} session @param {string} group */
function deleteOffsetsView(session, group) {
  const form = changeForm(session, {
    route: "delete-offsets",
    title: "Delete offsets",
    action: "Delete the offsets",
    initial: { topic: parameter("topic") ?? "" },
    fields: (control) => [
      field("Topic", control("input", "topic", { type: "text", list: "topics", required: true })),
      field("Partition", control("input", "partition", { type: "number", min: 0, placeholder: "All" })),
    ],
    body: ({ topic, partition }) => ({ group, topic: topic.trim(), partition: optionalNumber(partition) }),
    next: () => ["#/groups", "Show the groups"],
  });
  return h("div", null, form, topicChoices(group));
}

/** @param {Session} session @param {string} group */
function deleteView(session, group) {
  return changeForm(session, {
    route: "delete-group",
    title: "Delete this group",
    action: "Delete the group",
    initial: {},
    previewsAtOnce: true,
    fields: () => muted("The group loses its offsets in all topics. It must have no members."),
    body: () => ({ group }),
    next: () => ["#/groups", "Show the groups"],
  });
}

/** @param {Session} session @param {string} group */
function resetView(session, group) {
  const options = Object.entries(RESETS).map(([value, text]) => h("option", { value }, text));
  const form = changeForm(session, {
    route: "reset-offsets",
    title: "Reset offsets",
    action: "Reset the offsets",
    initial: { topic: parameter("topic") ?? "", to: "earliest" },
    fields: (control, { to }) => [
      field("Topic", control("input", "topic", { type: "text", list: "topics", required: true })),
      field("Partition", control("input", "partition", { type: "number", min: 0, placeholder: "All" })),
      field("Reset to", control("select", "to", {}, options)),
      to === "offset" && field("Offset", control("input", "offset", { type: "number", min: 0, required: true })),
      to === "time" && field("Local time", control("input", "time", { type: "datetime-local", step: 1, required: true })),
    ],
    body: ({ topic, partition, to, offset, time }, preview) => ({
      group,
      topic: topic.trim(),
      partition: optionalNumber(partition),
      to,
      at: to === "time" ? new Date(time).getTime() : to === "offset" ? Number(offset) : undefined,
      offsets: preview?.offsets?.map((one) => one.to),
    }),
    details: newOffsets,
    next: () => [address(["groups", group]), "Show the group"],
  });
  return h("div", null, form, topicChoices(group));
}

/** @param {Session} session @param {string[]} path */
export function groupsPage(session, [id, view = ""]) {
  // The empty string is a valid ID of a group.
  if (id === undefined) return allGroups();
  const path = ["groups", id];
  const content = new Map([
    ["", () => lagView(id)],
    ["members", () => membersView(id)],
    ["events", () => eventsView({ group: id })],
    ["reset", () => resetView(session, id)],
    ["delete-offsets", () => deleteOffsetsView(session, id)],
    ["delete", () => deleteView(session, id)],
    ["settings", () => settingsView(session, { group: id }, path)],
    ["change", () => changeSettingView(session, { group: id }, path)],
  ]).get(view);
  const actions = ACTIONS.map(([name, text]) => view !== name && linkButton(address([...path, name]), text));
  return (
    content && [
      heading(id || "(no name)", [["#/groups", "Groups"]], session.allow_changes && actions),
      tabs([
        [address(path), "Lag", view === "" || view === "reset"],
        [address([...path, "members"]), "Members", view === "members"],
        [address([...path, "events"]), "Events", view === "events"],
        [address([...path, "settings"]), "Settings", view === "settings" || view === "change"],
      ]),
      content(),
    ]
  );
}
