// The timeline of the cluster, of a topic or of a group.
import { address, parameter } from "../address.js";
import { moment } from "../format.js";
import { List } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { badge, heading, link, muted, notice, toggle } from "../widgets.js";

const INTERVAL_MS = 2000;

/** @param {BrokerEvent} event */
function severity({ loss, level }) {
  if (loss) return badge("critical", "Loss");
  return level === "error" ? badge("critical", "Error") : level === "warning" && badge("warning", "Warning");
}

/** @param {BrokerEvent} event */
function subjects({ topic, group }) {
  return [
    topic && link(address(["topics", topic, "events"]), "Topic"),
    topic && group && ", ",
    group && link(address(["groups", group, "events"]), "Group"),
  ];
}

/** @param {{topic?: string, group?: string}} subject */
export function eventsView(subject) {
  // To a broker, the empty name means all groups.
  if (subject.group === "")
    return notice("plain", "The events of the group without a name are on the page ", link("#/events", "Events"), ".");
  const list = new List("events");
  const only = parameter("problems") === "1" ? "problems" : null;
  const view = (/** @type {Routes["events"]} */ { events, since }) => [
    list.view(
      events,
      [
        { title: "Time", cell: (one) => moment(one.time).slice(0, -4) },
        { title: "Event", class: "wide wrap", cell: (one) => [severity(one), " ", one.text] },
        { title: "More about", class: "optional", cell: subjects },
        { title: "Seen by", class: "number optional", cell: (one) => link(address(["brokers", one.broker]), `Broker ${one.broker}`) },
      ],
      { controls: toggle("problems", "Only warnings and losses"), none: "No event is known." },
    ),
    h(
      "small",
      null,
      "Brokers keep their latest events in memory, and show only what the console's login may describe. ",
      since !== null && `For the time before ${moment(since).slice(0, -4)}, also read their logs.`,
    ),
  ];
  return poll("events", { ...list.query, ...subject, only }, view, { interval: INTERVAL_MS });
}

/** @param {string} group */
export function lastRebalance(group) {
  /** @param {Routes["events"]} answer */
  function view({ events }) {
    const [last] = events.items;
    const title = link(address(["groups", group, "events"]), "Last known rebalance");
    return last && notice("plain", title, muted(` at ${moment(last.time).slice(0, -4)}: `), last.why);
  }
  return group !== "" && poll("events", { group, kind: "group_rebalance", limit: 1 }, view, { interval: INTERVAL_MS, failed: () => null });
}

export function eventsPage() {
  return [heading("Events"), eventsView({})];
}
