// The settings of a topic, a broker or a group, and the form that changes one.
import { address, parameter } from "../address.js";
import { changeForm } from "../change.js";
import { inUnits } from "../format.js";
import { List } from "../list.js";
import { poll } from "../poll.js";
import { h } from "../preact/preact.js";
import { code, field, link, linkButton, muted, toggle } from "../widgets.js";

/** @typedef {{topic: string} | {broker: number} | {group: string}} Owner */

/** @type {Record<string, string>} */
const SOURCES = {
  topic: "This topic",
  group: "This group",
  broker: "The broker, at run time",
  cluster: "The cluster, at run time",
  file: "The broker's file",
  default: "Default",
};

/** @param {Setting} setting @param {string | null} value */
function valueText({ name, sensitive }, value) {
  if (sensitive) return muted("hidden");
  const readable = inUnits(name, value);
  return value ? [code(value), readable && muted(` (${readable})`)] : muted(value === null ? "not set" : "empty");
}

/** @param {Session} session @param {Owner} owner @param {(string | number)[]} path of the owner's page */
export function settingsView(session, owner, path) {
  const list = new List("settings");
  const all = parameter("all") === "1" ? 1 : null;
  /** @param {Setting} setting */
  const change = ({ name, value, read_only }) =>
    session.allow_changes && !read_only && link(address([...path, "change"], { name, value }), "Change");
  const view = (/** @type {Routes["settings"]} */ { settings }) =>
    list.view(
      settings,
      [
        { title: "Name", class: "name", cell: (one) => (one.is_default ? one.name : h("strong", null, one.name)) },
        { title: "Value", class: "wrap", cell: (one) => valueText(one, one.value) },
        { title: "Default", class: "wrap optional", cell: (one) => valueText(one, one.default) },
        { title: "Set by", class: "optional", cell: (one) => muted(SOURCES[one.source] ?? one.source) },
        { title: h("span", { class: "unseen" }, "Action"), class: "number", cell: change },
      ],
      {
        controls: [
          toggle("all", "Show defaults too"),
          session.allow_changes && linkButton(address([...path, "change"]), "Change a setting"),
        ],
        none: "All settings have their default values.",
      },
    );
  return poll("settings", { ...owner, ...list.query, all }, view, { interval: 5000 });
}

/** @param {Session} session @param {Owner} owner @param {(string | number)[]} path of the owner's page */
export function changeSettingView(session, owner, path) {
  return changeForm(session, {
    route: "change-setting",
    title: "Change a setting",
    action: "Change the setting",
    initial: { name: parameter("name") ?? "", action: "set", value: parameter("value") ?? "" },
    fields: (control, { action, name }) => [
      field("Name", control("input", "name", { type: "text", required: true })),
      field(
        "Action",
        control(
          "select",
          "action",
          {},
          h("option", { value: "set" }, "Set a value"),
          h("option", { value: "delete" }, "Return to the default"),
        ),
      ),
      action === "set" &&
        field("Value", control("input", "value", { type: /password|secret|jaas|\.key$/.test(name) ? "password" : "text" })),
    ],
    body: ({ name, action, value }) => ({ ...owner, name: name.trim(), value: action === "set" ? value : null }),
    next: () => [address([...path, "settings"]), "Show the settings"],
  });
}
