// The subjects of the schema registry, their versions and differences, and a schema by its ID.
import { address, changed, parameter } from "../address.js";
import { formatName, layOutJson, viewer } from "../bytes.js";
import { ChangeForm } from "../change.js";
import { difference } from "../difference.js";
import { count, UNKNOWN } from "../format.js";
import { List } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { badge, code, facts, field, heading, link, linkButton, muted, section, toggle } from "../widgets.js";

const LINKS_MAX = 100;
const ONCE = { interval: Infinity };
const LEVELS = new Map([
  ["NONE", "New versions are not checked."],
  ["BACKWARD", "A new version can read the records of %."],
  ["FORWARD", "The records of a new version can be read by %."],
  ["FULL", "A new version and % can read each other's records."],
]);

/** @param {SchemaReference} reference */
function versionLink({ subject, version }) {
  return link(address(["schemas", subject], { version }), `${subject}, version ${version ?? "latest"}`);
}

/** @template T @param {T[] | null} items @param {(item: T) => Child} show */
function lines(items, show) {
  if (!items?.length) return items ? muted("none") : UNKNOWN;
  return [
    items.slice(0, LINKS_MAX).map((one) => h("div", null, show(one))),
    items.length > LINKS_MAX && muted(`and ${count(items.length - LINKS_MAX)} more`),
  ];
}

/** @param {string} [topic] */
export function subjectsView(topic) {
  const list = new List("subjects", "", 25);
  const view = (/** @type {Routes["subjects"]} */ { subjects }) =>
    list.view(
      subjects,
      [
        { title: "Subject", class: "name", cell: ({ name }) => link(address(["schemas", name]), name) },
        { title: "Format", cell: ({ latest }) => (latest ? formatName(latest.type) : UNKNOWN) },
        { title: "Latest version", class: "number", cell: ({ latest }) => latest?.version ?? UNKNOWN },
        { title: "Schema ID", class: "number optional", cell: ({ latest }) => latest?.id ?? UNKNOWN },
      ],
      { none: topic && "No subject is named after this topic. Each record that has a schema links to it." },
    );
  return poll("subjects", { topic, ...list.query }, view, { interval: 10000 });
}

/** @param {string | null} level */
function compatibility(level) {
  if (!level) return UNKNOWN;
  const [direction, transitive] = level.split("_");
  return [badge("plain", level), " ", muted(LEVELS.get(direction)?.replace("%", transitive ? "all earlier versions" : "the one before"))];
}

/** @param {Schema} schema @returns {[string, Child][]} */
function schemaFacts({ type, references }) {
  return [
    ["Format", formatName(type)],
    ["References", lines(references, (one) => [code(one.name), muted(" is "), versionLink(one)])],
  ];
}

/** @param {Schema} schema */
function schemaText({ text, metadata, ruleSet }) {
  return [
    ["Schema", text],
    ["Metadata", metadata],
    ["Rules", ruleSet],
  ].map(([title, text]) => Boolean(text) && section(title, viewer({ text, size: new Blob([text]).size }, title.toLowerCase(), false)));
}

/** Two versions may differ only in their references, metadata or rules. @param {Schema} schema */
function comparedText({ text, references, metadata, ruleSet }) {
  return [
    ...references.map((one) => `Reference ${one.name}: ${one.subject}, version ${one.version}`),
    layOutJson(text) ?? text,
    metadata && `Metadata: ${layOutJson(metadata) ?? metadata}`,
    ruleSet && `Rules: ${layOutJson(ruleSet) ?? ruleSet}`,
  ]
    .filter(Boolean)
    .join("\n");
}

/** @param {string} name of the parameter @param {number | undefined} chosen @param {(number | "")[]} versions */
function versionChoice(name, chosen, versions) {
  /** @param {{target: HTMLSelectElement}} event */
  const onChange = ({ target }) => location.assign(changed({ [name]: target.value || null, page: null }));
  return h(
    "select",
    { name, value: chosen ?? "", onChange },
    versions.map((value) => h("option", { value }, value === "" ? "No other" : `Version ${value}`)),
  );
}

/** A link to the topic after which the subject is named, if it exists. @param {string} subject */
function topicButton(subject) {
  const topic = /^(?::\.[^:]*:)?([\w.-]+)-[^-]*$/.exec(subject)?.[1];
  const view = (/** @type {Routes["topics"]} */ { topics }) =>
    topics.items.map(({ name }) => linkButton(address(["topics", name, "records"]), "Show the topic's records"));
  return topic && poll("topics", { topic }, view, { ...ONCE, failed: () => null });
}

/** Tests a text without registering it. @param {string} name @param {Schema} schema */
function trial(name, schema) {
  /** @type {import("../change.js").Props} */
  const props = {
    route: "test-schema",
    initial: { value: layOutJson(schema.text) ?? schema.text },
    fields: (control) => field("New version", control("textarea", "value", { rows: 20 }), "It has the references of the latest version."),
    body: ({ value }) => ({ name, value }),
    details: (_, { value }) => difference(comparedText(schema), comparedText({ ...schema, text: value })),
  };
  return h(ChangeForm, { ...props, key: `trial ${schema.version}` });
}

/** @param {string} name @param {Routes["subject"]["subject"]} subject */
function subjectView(name, { versions, schema, against, referenced_by, compatibility: level, mode }) {
  const newestFirst = versions.toReversed();
  const previous = schema && !against && newestFirst.find((one) => one < schema.version);
  const choices = h(
    "div",
    { class: "controls selection" },
    field("Show", versionChoice("version", schema?.version, newestFirst)),
    versions.length > 1 && field("Compare with", versionChoice("against", against?.version, ["", ...newestFirst])),
    previous && linkButton(changed({ version: schema.version, against: previous }), "Show what changed"),
    toggle("test", "Test a new version"),
  );
  if (!schema) return choices;
  if (parameter("test")) return [choices, trial(name, schema)];
  const [older, newer] = against && against.version > schema.version ? [schema, against] : [against, schema];
  return [
    choices,
    facts([
      ["Schema ID", schema.id],
      ...schemaFacts(schema),
      [
        "Referenced by",
        lines(referenced_by, (id) => link(address(["schema", id], { subject: /^:\.[^:]*:/.exec(name)?.[0] }), `Schema ${id}`)),
      ],
      ["Compatibility", compatibility(level)],
      ["Mode", mode || UNKNOWN],
    ]),
    older
      ? section(`From version ${older.version} to version ${newer.version}`, difference(comparedText(older), comparedText(newer)))
      : schemaText(schema),
  ];
}

/** @param {Session} session @param {string[]} path */
export function schemasPage(session, [name]) {
  if (!name) return [heading("Schemas", [], muted(session.registry)), subjectsView()];
  const query = { name, version: parameter("version"), against: parameter("against") };
  return [
    heading(name, [["#/schemas", "Schemas"]], topicButton(name)),
    poll("subject", query, ({ subject }) => subjectView(name, subject), ONCE),
  ];
}

/** @param {Session} _ @param {string[]} path */
export function schemaPage(_, [id]) {
  const view = (/** @type {Routes["schema"]} */ { schema, uses }) => [
    facts([["Subjects", lines(uses, versionLink)], ...schemaFacts(schema)]),
    schemaText(schema),
  ];
  return id && [heading(`Schema ${id}`, [["#/schemas", "Schemas"]]), poll("schema", { id, subject: parameter("subject") }, view, ONCE)];
}
