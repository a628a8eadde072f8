// The brokers with their load and the map of all replicas, and one broker with its replicas, log directories and settings.
import { address, parameter } from "../address.js";
import { compact, count, percent, size, UNKNOWN } from "../format.js";
import { List, table } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { replicaMap } from "../replica_map.js";
import { badge, code, figures, heading, link, muted, notice, section, sum, tabs, toggle } from "../widgets.js";
import { changeSettingView, settingsView } from "./settings.js";

/** @type {Record<string, [Tone, string]>} */
const DIRECTORY_STATES = {
  online: ["ok", "Online"],
  filling: ["warning", "Filling"],
  nearly_full: ["critical", "Nearly full"],
  offline: ["critical", "Offline"],
  unknown: ["plain", "Unknown"],
};

/** @param {Broker} broker */
function status({ live, controller, holds_retention }) {
  return [
    live ? badge("ok", "Up") : badge("critical", "Down"),
    " ",
    controller && badge("busy", "Controller"),
    holds_retention && badge("warning", "Retention on hold"),
  ];
}

/** @param {Broker} broker */
function endpoint({ host, port }) {
  return host ? code(`${host}:${port}`) : UNKNOWN;
}

/** @param {number} value a share @param {number} low the share from which it warns @param {string} label */
function meter(value, low, label) {
  return h("meter", { class: "optional", value, low, high: 0.9, optimum: 0, "aria-label": label });
}

/** @param {Count} value in percent @param {number} low @param {string} label */
function share(value, low, label) {
  return value === null ? UNKNOWN : [percent(value), " ", meter(value / 100, low, label)];
}

/** @type {import("../list.js").Column<Traffic>[]} */
const TRAFFIC = [
  { title: "Written/s", class: "number", cell: (one) => size(one.in) },
  { title: "Read/s", class: "number", cell: (one) => size(one.out) },
  { title: "Requests/s", class: "number optional", cell: (one) => compact(one.requests) },
];

function load() {
  const whole = parameter("whole");
  const list = new List("brokers", "load.", 20);
  const hot = new List("partitions with traffic", "hot.", 10);
  const byBroker = poll("load", { whole }, ({ brokers }) => {
    const page = list.select(brokers, ({ id }) => String(id));
    return list.view(page, [
      { title: "Broker", cell: ({ id }) => link(address(["brokers", id]), `Broker ${id}`) },
      ...TRAFFIC,
      { title: "Loop busy", class: "number", cell: (one) => share(one.busy, 0.7, "Busy part of the event loop") },
      { title: "Fullest disk", class: "number", cell: (one) => share(one.fill, 0.8, "Used part of the disk") },
    ]);
  });
  const byPartition = poll("hot-partitions", { whole, ...hot.query }, ({ partitions, partial }) => [
    partial && notice("plain", "Traffic is unknown on the brokers with a dash above, and is left out here."),
    (!partial || partitions.total > 0 || hot.search) &&
      hot.view(partitions, [
        { title: "Partition", class: "name", cell: (one) => [link(address(["topics", one.topic]), one.topic), muted(`-${one.partition}`)] },
        { title: "Leader", class: "number", cell: (one) => one.leader ?? UNKNOWN },
        ...TRAFFIC,
      ]),
  ]);
  const span = toggle("whole", "Average over the whole window (by default 15 minutes instead of one)", "hot.page");
  return [section("Load from clients", span, byBroker), section("Hottest partitions", byPartition)];
}

function allBrokers() {
  const list = new List("brokers", "", 20);
  const view = (/** @type {Routes["brokers"]} */ { brokers }) =>
    list.view(brokers, [
      { title: "Broker", cell: ({ id }) => link(address(["brokers", id]), `Broker ${id}`) },
      { title: "Status", class: "badges", cell: status },
      { title: "Address", class: "optional", cell: endpoint },
      { title: "Rack", class: "optional", cell: (one) => one.rack ?? UNKNOWN },
      { title: "Leaders", class: "number", cell: (one) => count(one.leaders) },
      { title: "Replicas", class: "number optional", cell: (one) => count(one.replicas) },
      { title: "Out of sync", class: "number", cell: (one) => (one.out_of_sync ? badge("warning", count(one.out_of_sync)) : 0) },
      { title: "Stored", class: "number optional", cell: (one) => sum(size(one.bytes), one.bytes_partial) },
    ]);
  return [heading("Brokers"), poll("brokers", list.query, view), load(), section("Replicas", replicaMap({}))];
}

/** @param {Routes["broker"]["log_dirs"][number]} directory */
function diskUse({ total_bytes: total, usable_bytes: usable }) {
  if (!total || total < 0 || usable === null) return UNKNOWN;
  return [meter(1 - usable / total, 0.8, "Used part of the disk"), ` ${size(usable)} free of ${size(total)}`];
}

/** @param {Routes["broker"]} answer */
function summary({ broker, log_dirs }) {
  return [
    h("p", { class: "controls" }, status(broker), endpoint(broker), broker.rack && `Rack ${broker.rack}`),
    figures([
      ["Leaders", count(broker.leaders)],
      ["Replicas", count(broker.replicas)],
      ["Out of sync", count(broker.out_of_sync), broker.out_of_sync > 0 && "warning"],
      ["Stored", sum(size(broker.bytes), broker.bytes_partial)],
    ]),
    table(
      log_dirs,
      [
        { title: "Log directory", class: "wrap", cell: (one) => code(one.path) },
        {
          title: "Status",
          class: "badges",
          cell: (one) => [badge(...DIRECTORY_STATES[one.state]), one.error && h("div", null, h("small", null, one.error))],
        },
        { title: "Size", class: "number optional", cell: (one) => size(one.bytes) },
        { title: "Disk", class: "number badges", cell: diskUse },
      ],
      "The log directories are unknown.",
    ),
  ];
}

/** @param {Session} session @param {string[]} path */
export function brokersPage(session, [id, view = ""]) {
  if (!id) return allBrokers();
  if (!/^\d+$/.test(id)) return null;
  const path = ["brokers", id];
  const owner = { broker: Number(id) };
  const top = [
    heading(`Broker ${id}`, [["#/brokers", "Brokers"]]),
    tabs([
      [address(path), "Replicas and disks", view === ""],
      [address([...path, "settings"]), "Settings", view !== ""],
    ]),
  ];
  if (view === "settings") return [top, settingsView(session, owner, path)];
  if (view === "change") return [top, changeSettingView(session, owner, path)];
  return view === "" && [top, poll("broker", { id }, summary), section("Replicas", replicaMap({ broker: id }))];
}
