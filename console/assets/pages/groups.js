// The groups of every kind, and one group with its lag, members and settings.
import { address, parameter } from "../address.js";
import { changeForm, optionalNumber } from "../change.js";
import { chart } from "../chart.js";
import { compact, count, ranges, UNKNOWN } from "../format.js";
import { List } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { badge, code, field, figures, heading, link, linkButton, muted, section, tabs } from "../widgets.js";
import { changeSettingView, settingsView } from "./settings.js";

const TOPICS_OF_MEMBER_MAX = 20;
const RESETS = { earliest: "The oldest record", latest: "The end", offset: "An offset", time: "A time" };

/** @param {Group} group */
function state({ state }) {
  return badge(state === "Stable" ? "ok" : ["Empty", "Dead", "Unknown", ""].includes(state) ? "plain" : "warning", state || "Unknown");
}

/** @param {Group} group */
function kind({ type, protocol }) {
  return protocol && protocol !== type && protocol !== "consumer" ? `${type} (${protocol})` : type;
}

function allGroups() {
  const list = new List("groups");
  const view = (/** @type {Routes["groups"]} */ { groups }) =>
    list.view(groups, [
      { title: "Group", class: "name", sort: "id", cell: ({ id }) => link(address(["groups", id]), id || "(no name)") },
      { title: "Kind", class: "optional", cell: kind },
      { title: "State", sort: "state", cell: state },
      { title: "Members", class: "number optional", sort: "-members", cell: (one) => count(one.members) },
      { title: "Lag", class: "number", sort: "-lag", cell: (one) => count(one.lag) },
      { title: "Coordinator", class: "number optional", cell: coordinator },
    ]);
  return [heading("Groups"), poll("groups", list.query, view)];
}

/** @param {Group} group */
function coordinator({ coordinator }) {
  return coordinator >= 0 ? link(address(["brokers", coordinator]), `Broker ${coordinator}`) : UNKNOWN;
}

/** @param {string} id */
function lagView(id) {
  const list = new List("partitions");
  /** @param {Routes["group"]["offsets"]["items"][number]} one */
  const position = ({ topic, partition, committed: at }) =>
    at === null ? UNKNOWN : link(address(["topics", topic, "records"], { from: "offset", at, partition }), count(at));
  return poll("group", { id, ...list.query }, ({ group, assignor, history, offsets }) => [
    figures([
      ["State", state(group)],
      ["Kind", kind(group)],
      ["Members", count(group.members)],
      ["Lag", count(group.lag)],
      ["Assignor", assignor || UNKNOWN],
      ["Coordinator", coordinator(group)],
    ]),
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
            cell: (one) => [link(address(["topics", one.topic]), one.topic), muted(`-${one.partition}`)],
          },
          {
            title: "Member",
            class: "key optional",
            cell: ({ member }) => (member ? link(address(["groups", id, "members"], { q: member }), member) : muted("none")),
          },
          { title: group.type === "share" ? "Start offset" : "Committed", class: "number", cell: position },
          { title: "End offset", class: "number optional", cell: (one) => count(one.end) },
          { title: "Lag", class: "number", sort: "-lag", cell: (one) => count(one.lag) },
        ],
        { none: "The group has no offsets and no assigned partitions." },
      ),
    ),
  ]);
}

/** @param {Member} member */
function assignment({ assignment }) {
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
      { title: "Assigned partitions", class: "wrap", cell: assignment },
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

/** @param {Session} session @param {string} group */
function resetView(session, group) {
  const options = Object.entries(RESETS).map(([value, text]) => h("option", { value }, text));
  const topics = poll(
    "group",
    { id: group, limit: 500 },
    ({ offsets }) => {
      const names = [...new Set(offsets.items.map((one) => one.topic))].map((value) => h("option", { value }));
      return h("datalist", { id: "topics" }, names);
    },
    { interval: Infinity, failed: () => null },
  );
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
  return h("div", null, form, topics);
}

/** @param {Session} session @param {string[]} path */
export function groupsPage(session, [id, view = ""]) {
  // The empty string is a valid ID of a group.
  if (id === undefined) return allGroups();
  const path = ["groups", id];
  const content = new Map([
    ["", () => lagView(id)],
    ["members", () => membersView(id)],
    ["reset", () => resetView(session, id)],
    ["settings", () => settingsView(session, { group: id }, path)],
    ["change", () => changeSettingView(session, { group: id }, path)],
  ]).get(view);
  const reset = session.allow_changes && view !== "reset" && linkButton(address([...path, "reset"]), "Reset offsets");
  return (
    content && [
      heading(id || "(no name)", [["#/groups", "Groups"]], reset),
      tabs([
        [address(path), "Lag", view === "" || view === "reset"],
        [address([...path, "members"]), "Members", view === "members"],
        [address([...path, "settings"]), "Settings", view === "settings" || view === "change"],
      ]),
      content(),
    ]
  );
}
