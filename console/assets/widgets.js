// The small elements that all pages share.
import { changed, parameter, refine } from "./address.js";
import { h } from "./preact/preact.js";

/** @type {Record<string, string>} */
const PROBLEM_TITLES = {
  unreachable: "Unreachable.",
  denied: "Not authorized.",
  not_found: "Not found.",
  not_configured: "Not configured.",
  invalid: "Not valid.",
  busy: "Busy.",
  unconfirmed: "Not confirmed.",
  disconnected: "The console does not answer.",
};

/** @param {string} href @param {Child[]} text */
export function link(href, ...text) {
  return h("a", { href }, text);
}

/** @param {string} href @param {string} text */
export function linkButton(href, text) {
  return h("a", { href, class: "button" }, text);
}

/** @param {Tone} tone @param {Child} text */
export function badge(tone, text) {
  return h("span", { class: `badge ${tone}` }, text);
}

/** @param {Child[]} text */
export function muted(...text) {
  return h("span", { class: "muted" }, text);
}

/** A sum, with a mark if it leaves something out. @param {string} text @param {boolean} isPartial */
export function sum(text, isPartial) {
  return [
    text,
    isPartial && [" ", h("span", { class: "badge warning", title: "Some parts of this sum are unknown or out of date." }, "partial")],
  ];
}

/** @param {Child} text */
export function code(text) {
  return h("code", null, text);
}

/** @param {Tone} tone @param {Child[]} text */
export function notice(tone, ...text) {
  return h("p", { class: `notice ${tone}` }, text);
}

/** A screen reader announces changes of this region. @param {Problem | undefined} problem @param {string[]} warnings */
export function notices(problem, warnings = [], addition = "") {
  const tone = problem?.kind === "not_configured" ? "plain" : "critical";
  return h(
    "aside",
    { role: "status" },
    problem && notice(tone, h("strong", null, PROBLEM_TITLES[problem.kind] ?? "Failed."), " ", problem.message, addition),
    warnings.map((warning) => notice("warning", warning)),
  );
}

/** @param {Child} title @param {[href: string, text: string][]} parents @param {Child[]} actions */
export function heading(title, parents = [], ...actions) {
  const trail = parents.map(([href, text]) => [link(href, text), muted(" / ")]);
  return h(
    "header",
    { class: "heading" },
    h("div", null, trail.length > 0 && h("nav", { "aria-label": "Breadcrumb" }, trail), h("h1", { tabindex: -1 }, title)),
    h("div", { class: "controls" }, actions),
  );
}

/** @param {string} title @param {Child[]} content */
export function section(title, ...content) {
  return h("section", { key: `section ${title}`, "aria-label": title }, h("h2", null, title), content);
}

/** @param {[href: string, text: string, isCurrent: boolean][]} entries @param {string} label @param {Child} more */
export function tabs(entries, label = "Views", more = null) {
  const links = entries.map(([href, text, isCurrent]) => h("a", { href, "aria-current": isCurrent && "page" }, text));
  return h("nav", { class: "tabs", "aria-label": label }, links, more);
}

/** A row of figures. @param {[label: string, value: Child, tone?: Tone | false][]} entries */
export function figures(entries) {
  const one = entries.map(([label, value, tone]) => h("div", { class: tone || "" }, h("dt", null, label), h("dd", null, value)));
  return h("dl", { class: "figures" }, one);
}

/** @param {[label: string, value: Child][]} entries */
export function facts(entries) {
  const rows = entries.map(([label, value]) => [h("dt", null, label), h("dd", null, value)]);
  return h("dl", { class: "facts" }, rows);
}

/** @param {string} label @param {Child} control */
export function field(label, control, hint = "") {
  return h("label", { class: "field", key: `field ${label}` }, h("span", null, label), control, hint && h("small", null, hint));
}

/** A checkbox whose state is a parameter of the address. It returns the list to its first page. @param {string} name @param {string} label */
export function toggle(name, label, pageParameter = "page") {
  const checked = parameter(name) === "1";
  const onChange = () => refine({ [name]: checked ? null : 1, [pageParameter]: null });
  return h("label", { class: "toggle" }, h("input", { type: "checkbox", name, checked, onChange }), label);
}

/** Links that choose the value of one parameter. @param {string} name @param {string[][]} choices values and texts @param {string} chosen */
export function switcher(name, choices, chosen) {
  const links = choices.map(([value, text]) =>
    h("a", { href: changed({ [name]: value, [`${name}.page`]: null }), "aria-current": value === chosen && "true" }, text),
  );
  return h("span", { class: "switcher" }, links);
}

/** Browsers offer the clipboard only on localhost and with TLS. @param {string} label @param {() => string} text */
export function copyButton(label, text) {
  /** @param {{currentTarget: HTMLElement}} event */
  async function onClick({ currentTarget: button }) {
    button.dataset.result = await navigator.clipboard.writeText(text()).then(
      () => "done",
      () => "refused",
    );
    setTimeout(() => delete button.dataset.result, 1500);
  }
  return Boolean(navigator.clipboard) && h("button", { type: "button", onClick }, label);
}
