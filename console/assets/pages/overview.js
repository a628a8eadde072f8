// Is the cluster healthy, and if not, what is wrong?
import { address } from "../address.js";
import { chart } from "../chart.js";
import { clock, compact, count, plural, size } from "../format.js";
import { List, table } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { replicaMap } from "../replica_map.js";
import { badge, code, figures, heading, link, muted, section, sum } from "../widgets.js";
import { ageFigure } from "./backup.js";
import { GROUP_COLUMNS } from "./groups.js";

export const HEALTH = { ok: "Healthy", warning: "Degraded", critical: "Critical" };
const BROKERS_WITHOUT_SEARCH = 12;

/** @type {Record<string, [href: string, text: string] | undefined>} */
const PROBLEM_VIEWS = {
  brokers: [address(["brokers"], { "map.problems": 1 }), "Show brokers"],
  topics: [address(["topics"], { problems: 1 }), "Show topics"],
  groups: [address(["groups"], { problems: 1 }), "Show groups"],
  links: [address(["links"]), "Show links"],
  backup: [address(["backup"]), "Show the backup"],
};

/** @param {Routes["overview"]} overview */
function verdict({ health, problems, cluster_id, sampled_at }) {
  const items = problems.map(({ message, view, subject }) => {
    const target = PROBLEM_VIEWS[view];
    return h("li", null, message, " ", subject === null ? target && link(...target) : link(address([view, subject]), "Details"));
  });
  return h(
    "div",
    { class: `verdict ${health}`, key: "verdict" },
    h(
      "div",
      { role: "status" },
      h("strong", null, HEALTH[health]),
      h("ul", null, items.length ? items : h("li", null, "All brokers are up, and every partition has a leader and all replicas in sync.")),
    ),
    h("small", null, cluster_id && ["Cluster ", code(cluster_id), " · "], clock(sampled_at)),
  );
}

/** The lists leave out what is internal, unless it is asked for. @param {number} all @param {number} internal */
function withInternal(all, internal) {
  return [count(all - internal), internal > 0 && h("small", null, ` and ${count(internal)} internal`)];
}

/** @param {Routes["overview"]["groups"]} groups */
function consumers({ total, total_partial, behind }) {
  return [
    h(
      "p",
      null,
      link("#/groups", sum(plural(total, "group"), total_partial)),
      behind.length > 0 && muted(". These are the furthest behind."),
    ),
    total > 0 && table(behind, GROUP_COLUMNS, "None of the listed groups is behind."),
  ];
}

/** @param {Routes["overview"]} overview */
function totals({ counts, brokers, backup }) {
  const up = brokers.filter((broker) => broker.live).length;
  return figures([
    ["Brokers up", `${up} of ${brokers.length}`, up < brokers.length && "warning"],
    ["Topics", withInternal(counts.topics, counts.internal_topics)],
    ["Partitions", withInternal(counts.partitions, counts.internal_partitions)],
    ["Under-replicated", count(counts.under_replicated), Boolean(counts.under_replicated) && "warning"],
    ["Offline", count(counts.offline), Boolean(counts.offline) && "critical"],
    ["Moving", count(counts.moving), Boolean(counts.moving) && "busy"],
    ["Stored in all replicas", sum(size(counts.bytes), counts.bytes_partial)],
    ...(backup ? [ageFigure("Age of the backup", backup)] : []),
  ]);
}

/** @param {Routes["overview"]["history"]} history */
function charts({ time, ...values }) {
  return h(
    "div",
    { class: "charts", key: "charts" },
    chart({
      title: "Records per second",
      time,
      format: compact,
      series: [{ tone: "busy", values: values.records_per_second, partial: values.records_partial }],
    }),
    chart({
      title: "Bytes per second",
      time,
      format: size,
      scale: "bytes",
      series: [{ tone: "busy", values: values.bytes_per_second, partial: values.bytes_partial }],
    }),
    chart({
      title: "Partitions",
      time,
      format: compact,
      scale: "steps",
      series: [
        { label: "under-replicated", tone: "warning", values: values.under_replicated },
        { label: "offline", tone: "critical", values: values.offline },
      ],
    }),
  );
}

/** @param {Tone} tone @param {Child} name @param {Child} role @param {Child[]} lines */
function server(tone, name, role, ...lines) {
  const details = lines.map((line) => h("small", null, line));
  return h("li", { class: `card server ${tone}` }, h("div", null, h("strong", null, name), role), details);
}

/** @param {Broker} broker */
function brokerCard({ id, host, port, live, controller, leaders, replicas, out_of_sync }) {
  return server(
    live ? (out_of_sync ? "warning" : "ok") : "critical",
    link(address(["brokers", id]), `Broker ${id}`),
    live ? controller && badge("busy", "Controller") : badge("critical", "Down"),
    host ? code(`${host}:${port}`) : "Address unknown",
    [`Leads ${count(leaders)} of ${plural(replicas, "replica")}`, live && out_of_sync > 0 && `, ${count(out_of_sync)} out of sync`],
  );
}

/** @param {Broker[]} brokers */
function racks(brokers) {
  const list = new List("brokers", "brokers.", BROKERS_WITHOUT_SEARCH);
  const sorted = brokers.toSorted((a, b) => (a.rack ?? "").localeCompare(b.rack ?? "") || a.id - b.id);
  const page = list.select(sorted, ({ id, host, rack }) => `${id} ${host} ${rack ?? ""}`);
  const hasRacks = brokers.some((broker) => broker.rack);
  const groups = [...new Set(page.items.map((broker) => broker.rack))].map((rack) => {
    const cards = page.items.filter((broker) => broker.rack === rack).map(brokerCard);
    const title = hasRacks && h("h3", null, rack ? `Rack ${rack}` : "Rack not known");
    return h("div", { class: "rack" }, title, h("ul", { class: "servers" }, cards));
  });
  const needsToolbar = brokers.length > BROKERS_WITHOUT_SEARCH || page.items.length < brokers.length;
  return [needsToolbar && list.toolbar(page), h("div", { class: "racks", key: "racks" }, groups)];
}

/** @param {Routes["ensemble"]} ensemble */
function members({ members }) {
  const cards = members.map(({ address, mode, error, refuses_word, zxid, znodes, connections }) => {
    // A server that does not allow the four-letter word may well be serving.
    if (!mode && refuses_word) return server("plain", code(address), badge("plain", "Unknown"), error);
    if (!mode) return server("critical", code(address), badge("critical", "Not serving"), error);
    const tone = mode === "read-only" ? "warning" : "ok";
    const role = badge(mode === "leader" ? "busy" : tone === "ok" ? "plain" : tone, mode[0].toUpperCase() + mode.slice(1));
    return server(tone, code(address), role, [`${count(znodes)} znodes, `, plural(connections, "connection"), zxid && `, zxid ${zxid}`]);
  });
  return h("ul", { class: "servers" }, cards);
}

/** @param {Session} session */
export function overviewPage(session) {
  const withoutEnsemble = h("p", null, muted("Start the console with ", code("--zookeeper"), " to see the ensemble and its znodes."));
  return [
    h("div", { class: "unseen" }, heading("Overview")),
    poll("overview", {}, (overview, isStale) => [
      !isStale && verdict(overview),
      totals(overview),
      charts(overview.history),
      section("Brokers", racks(overview.brokers)),
      section("Consumers", consumers(overview.groups)),
    ]),
    section("Ensemble", session.has_zookeeper ? poll("ensemble", {}, members) : withoutEnsemble),
    section("Replicas", replicaMap({ internal: 0 }, 10)),
  ];
}
