// What the backup can restore, what hinders it, and how far the restores are.
import { address } from "../address.js";
import { count, moment, size, timeSpan, UNKNOWN } from "../format.js";
import { List } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { badge, code, facts, figures, heading, link, muted, notice, section } from "../widgets.js";

const RESTORES_ON_A_PAGE = 10;

/** @type {Map<string, [Tone, string]>} */
const STATES = new Map([
  ["checking", ["busy", "Checking"]],
  ["copying", ["busy", "Copying"]],
  ["opening", ["busy", "Opening"]],
  ["unconfirmed", ["warning", "Unconfirmed"]],
  ["done", ["ok", "Done"]],
  ["failed", ["critical", "Failed"]],
]);

/** The age as an entry of a row of figures. @param {string} label @param {Backup} backup @returns {[string, Child, Tone | false]} */
export function ageFigure(label, { age_ms, too_old }) {
  return [label, timeSpan(age_ms), too_old && "warning"];
}

/** The tab of this page, which only a cluster with a backup or a restore has. @param {boolean} isCurrent */
export function backupTab(isCurrent) {
  const tab = () => h("a", { href: "#/backup", "aria-current": isCurrent && "page" }, "Backup");
  return poll("backup", { limit: 0 }, ({ exists }) => (isCurrent || exists) && tab(), { interval: 3000, failed: () => isCurrent && tab() });
}

/** @param {Cut | null} one */
function cut(one) {
  return one ? [moment(one.time), muted(`, number ${one.number}`), !one.whole && [" ", badge("warning", "Partial")]] : UNKNOWN;
}

/** @param {Session} session @param {string} action */
function command(session, action) {
  return code(`millrace backup ${action} --bootstrap-server ${session.bootstrap}`);
}

/** @param {string[]} texts */
function sentences(texts) {
  const items = texts.map((text) => h("li", null, text));
  return items.length > 0 && h("ul", { class: "sentences" }, items);
}

/** @param {Session} session @param {Routes["backup"]} answer */
function troubles(session, { closed, conflict, problem }) {
  return [
    closed && notice("critical", "The cluster is closed to clients until a restore of the whole cluster has ended."),
    problem !== "" && notice("warning", h("strong", null, conflict ? "Conflict: " : "Problem: "), problem),
    conflict && notice("plain", "When no other copy of this cluster uses the bucket, run ", command(session, "resume")),
  ];
}

/** What the controller's checks have shown. @param {Backup} backup @returns {[string, Child][]} */
function evidence({ restorable_from: from, restorable_until: until, gap_count, verified_at, all_read_at, key, key_since }) {
  return [
    ["Restorable", from === null ? UNKNOWN : ["from ", moment(from), " to ", moment(until), gap_count > 0 && ", with gaps"]],
    ["Last verified", moment(verified_at)],
    ["All objects read", moment(all_read_at)],
    ["Key", key ? [code(key), key_since !== null && [" since ", moment(key_since)]] : UNKNOWN],
  ];
}

/** @param {Session} session @param {Backup} backup */
function summary(session, backup) {
  const unlisted = (backup.missed_count ?? 0) - backup.missed.length;
  return [
    backup.warnings.map((text) => notice("warning", h("strong", null, "Warning: "), text)),
    figures([
      ageFigure("A restore would lose", backup),
      ["Missed partitions", count(backup.missed_count), Boolean(backup.missed_count) && "warning"],
      ["Interval", backup.interval_ms < 1000 ? `${backup.interval_ms} ms` : timeSpan(backup.interval_ms)],
      ["Cuts are kept for", timeSpan(backup.retention_ms)],
    ]),
    facts([
      ...evidence(backup),
      ["Last whole cut", cut(backup.last_whole_cut)],
      ["Last cut", cut(backup.last_cut)],
      ["Bucket", code(backup.bucket)],
      ["Cluster ID", code(backup.cluster_id)],
      ["To restore a topic", command(session, "restore --topic NAME --as NEW_NAME")],
    ]),
    backup.bucket_rules.length > 0 && section("Rules of the bucket", sentences(backup.bucket_rules)),
    backup.missed.length > 0 &&
      section("Partitions that the last cut has missed", sentences(backup.missed), unlisted > 0 && muted(`And ${count(unlisted)} more.`)),
  ];
}

/** @param {Restore} restore */
function progress({ done_bytes: done, total_bytes: total }) {
  if (done === null || total === null) return UNKNOWN;
  return [h("progress", { max: total || 1, value: done, "aria-label": "Progress" }), ` ${size(done)} of ${size(total)}`];
}

/** @param {Session} session @param {Restore} one */
function restoreCard(session, one) {
  const [tone, state] = STATES.get(one.state) ?? ["plain", one.state];
  const newName = one.state === "done" ? link(address(["topics", one.new_name]), one.new_name) : one.new_name;
  /** @type {[string, Child][]} */
  const whileRunning = [
    ["Progress", progress(one)],
    ["Time left", timeSpan(one.time_left_ms)],
  ];
  return h(
    "article",
    { class: "card stack", key: one.id },
    h("h3", null, one.topic ? ["The topic ", one.topic, " as ", newName] : "The whole cluster", " ", badge(tone, state)),
    one.problem !== "" && notice(one.state === "failed" ? "critical" : "warning", one.problem),
    one.state === "unconfirmed" &&
      notice(
        "warning",
        "Clients are served, but retention, compaction and links wait. Read the report, and then run ",
        command(session, "confirm"),
      ),
    facts([["Cut", cut(one.cut)], ["From the cluster", one.source ? code(one.source) : UNKNOWN], ...(tone === "busy" ? whileRunning : [])]),
    sentences(one.report),
  );
}

/** @param {Session} session @param {List} list @param {Page<Restore>} page */
function restores(session, list, page) {
  const needsToolbar = page.total > page.items.length || list.search !== "";
  const cards = page.items.map((one) => restoreCard(session, one));
  return (needsToolbar || cards.length > 0) && section("Restores", needsToolbar && list.toolbar(page), cards);
}

/** @param {Session} session @param {string[]} path */
export function backupPage(session, path) {
  const list = new List("restores", "", RESTORES_ON_A_PAGE);
  const view = (/** @type {Routes["backup"]} */ answer) => [
    troubles(session, answer),
    answer.backup ? summary(session, answer.backup) : h("p", { key: "off" }, muted("This cluster has no continuous backup.")),
    restores(session, list, answer.restores),
  ];
  return path.length === 0 && [heading("Backup"), poll("backup", list.query, view)];
}
