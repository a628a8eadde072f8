// What the operator reports: conditions, a roll node by node, and rebalances with their plans.
import { address } from "../address.js";
import { ago, count, duration, percent, size, UNKNOWN } from "../format.js";
import { List, table } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { badge, code, facts, heading, link, muted, section } from "../widgets.js";

/** The tones of the phases of nodes, rolls and rebalances. Any other phase is work in progress. @type {Record<string, Tone>} */
const PHASES = {
  Running: "ok",
  Completed: "ok",
  Idle: "plain",
  Stopped: "plain",
  Waiting: "warning",
  Deferred: "warning",
  Blocked: "warning",
  Stalled: "critical",
  Stuck: "critical",
  Lost: "critical",
};

/** @param {string} name */
function phase(name) {
  return name ? badge(PHASES[name] ?? "busy", name) : UNKNOWN;
}

/** Four conditions are good when true. The others exist only while they apply. @param {Condition} condition @returns {Tone} */
function toneOf({ type, status }) {
  if (["Ready", "Available", "Console", "Balanced"].includes(type)) return status === "True" ? "ok" : "warning";
  if (["Stalled", "Refused", "Lost"].includes(type)) return "critical";
  return /^(Reconciling|Draining|Changing|Replacing)/.test(type) ? "busy" : "warning";
}

/** @param {Condition[]} all */
function conditions(all) {
  return table(
    all,
    [
      { title: "Condition", cell: (one) => badge(toneOf(one), one.status === "True" ? one.type : `${one.type}: ${one.status}`) },
      { title: "Reason", class: "optional", cell: (one) => one.reason },
      { title: "Message", class: "wrap rest", cell: (one) => one.message },
      { title: "Since", class: "number optional", cell: (one) => ago(one.since) },
    ],
    "The operator has not reported any conditions yet.",
  );
}

/** @param {number} done @param {number} total @param {string} label */
function progress(done, total, label) {
  return [h("progress", { max: total || 1, value: done, "aria-label": label }), ` ${count(done)} of ${count(total)} ${label}`];
}

/** @param {Rollout} rollout */
function roll({ phase: name, reason, done, total, waiting_for, last_progress }) {
  if (!name || name === "Idle") return h("p", null, muted("No roll is under way."));
  return facts([
    ["Roll", [phase(name), " ", reason]],
    ["Progress", progress(done, total, "nodes")],
    ["Waits for", waiting_for || muted("nothing")],
    ["Last progress", ago(last_progress)],
  ]);
}

/** @param {OperatorNode} node */
function nodeRemarks({ conditions }) {
  const remarks = conditions.filter((one) => toneOf(one) !== "ok").map((one) => one.message || one.reason);
  return [...new Set(remarks)].map((remark) => h("div", null, remark));
}

/** @param {Rebalance} rebalance */
function moves({ moves }) {
  const [done, total] = moves.split("/").map(Number);
  return moves ? progress(done, total, "moves") : muted("not started");
}

/** A rebalance has no progress until it is approved. @param {Rebalance} rebalance */
function bytesLeft({ moves, bytes, bytes_left }) {
  return moves ? bytes_left : bytes;
}

/** @param {Rebalance} rebalance */
function timeLeft({ seconds_left }) {
  return seconds_left === null ? UNKNOWN : duration(seconds_left);
}

/** @param {Rebalance[]} all */
function rebalances(all) {
  const list = new List("rebalances", "rebalances.", 10);
  return list.view(
    list.select(all, (one) => one.name),
    [
      { title: "Rebalance", class: "name", cell: ({ name }) => link(address(["operator", "rebalances", name]), name) },
      { title: "Mode", class: "optional", cell: (one) => one.mode },
      { title: "Reason", class: "wrap optional", cell: (one) => one.reason },
      { title: "Phase", cell: (one) => phase(one.phase) },
      { title: "Progress", cell: moves },
      { title: "Left to copy", class: "number optional", cell: (one) => size(bytesLeft(one)) },
      { title: "Time left", class: "number", cell: timeLeft },
    ],
  );
}

function clusterView() {
  const list = new List("nodes", "", 25);
  return poll("operator", list.query, ({ namespace, name, ensemble, nodes, ...cluster }) => [
    section(`KafkaCluster ${namespace}/${name}`, conditions(cluster.conditions), roll(cluster.rollout)),
    ensemble && section(`CoordinatorEnsemble ${ensemble.name}`, conditions(ensemble.conditions), roll(ensemble.rollout)),
    section(
      "Nodes",
      !cluster.knows_nodes
        ? h("p", null, muted("The nodes cannot be read."))
        : list.view(nodes, [
            { title: "Node", cell: (one) => (one.role === "broker" ? link(address(["brokers", one.id]), one.name) : one.name) },
            { title: "Role", class: "optional", cell: (one) => `${one.role} ${one.id}` },
            { title: "Phase", cell: (one) => phase(one.phase) },
            { title: "Remarks", class: "wrap rest", cell: nodeRemarks },
            { title: "Rack", class: "optional", cell: (one) => one.rack || UNKNOWN },
            { title: "Version", class: "optional", cell: (one) => one.version || UNKNOWN },
            { title: "Container restarts", class: "number optional", cell: (one) => count(one.restarts) },
            { title: "Last restart", class: "optional", cell: (one) => one.last_restart_reason || UNKNOWN },
          ]),
    ),
    section(
      "Rebalances",
      cluster.knows_rebalances ? rebalances(cluster.rebalances) : h("p", null, muted("The rebalances cannot be read.")),
    ),
  ]);
}

/** A broker that the plan empties has no figures after it. @param {Routes["rebalance"]} plan */
function beforeAndAfter({ before, after }) {
  const list = new List("brokers", "brokers.", 20);
  /** @param {string} title @param {PlannedFigure} name @param {(value: Count) => string} format */
  function column(title, name, format) {
    const later = (/** @type {number} */ id) => after?.find((one) => one.id === id)?.[name] ?? null;
    const cell = (/** @type {PlannedBroker} */ one) => [muted(format(one[name] ?? null), " → "), format(later(one.id))];
    return { title, class: "number", cell };
  }
  const page = list.select(before ?? [], ({ id }) => String(id));
  return list.view(page, [
    { title: "Before → after", cell: ({ id }) => link(address(["brokers", id]), `Broker ${id}`) },
    column("Leaders", "leaders", count),
    column("Replicas", "replicas", count),
    column("In/s, with replication", "bytesIn", size),
    column("Out/s, with replication", "bytesOut", size),
    column("Loop busy", "busyPercent", percent),
    column("Disks full", "fillPercent", percent),
  ]);
}

/** @param {string} name */
function rebalanceView(name) {
  const list = new List("moves");
  const status = poll("operator", { limit: 1 }, (answer) => {
    const one = answer.rebalances.find((rebalance) => rebalance.name === name);
    return (
      one && [
        facts([
          ["Phase", [phase(one.phase), " ", one.blocked]],
          ["Mode", one.mode],
          ["Reason", one.reason || UNKNOWN],
          ["Rates", one.load || UNKNOWN],
          ["Progress", moves(one)],
          ["Left to copy", `${size(bytesLeft(one))} of ${size(one.bytes)}`],
          ["Time left", timeLeft(one)],
          ["Before", one.before || UNKNOWN],
          ["After", one.after || UNKNOWN],
        ]),
        conditions(one.conditions),
      ]
    );
  });
  const view = (/** @type {Routes["rebalance"]} */ plan) => [
    plan.before && h("section", { key: "figures", id: "planned-brokers" }, beforeAndAfter(plan)),
    list.view(plan.moves, [
      { title: "Partition", class: "name", cell: (one) => [link(address(["topics", one.topic]), one.topic), muted(`-${one.partition}`)] },
      { title: "From brokers", cell: (one) => code(one.from.join(", ")) },
      { title: "To brokers", cell: (one) => code(one.to.join(", ")) },
    ]),
  ];
  return [status, section("Plan", poll("rebalance", { name, ...list.query }, view, { interval: 5000 }))];
}

/** @param {Session} _ @param {string[]} path */
export function operatorPage(_, [view, name]) {
  if (!view) return [heading("Operator"), clusterView()];
  return view === "rebalances" && Boolean(name) && [heading(`Rebalance ${name}`, [["#/operator", "Operator"]]), rebalanceView(name)];
}
