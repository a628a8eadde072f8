// The form of a change. It first shows what will happen and the equivalent command, and applies exactly what it showed.
import { post } from "./api.js";
import { Component, h } from "./preact/preact.js";
import { code, copyButton, linkButton, notice, notices } from "./widgets.js";

/**
 * @typedef {Record<string, string>} Values
 * @typedef {object} Props
 * @property {string} route
 * @property {string} [title] for a form that has no page of its own
 * @property {string} [action] the label of the button that applies the change; a test has none
 * @property {Values} initial
 * @property {boolean} [previewsAtOnce] for a form that has nothing to fill in
 * @property {(control: Control, values: Values) => Child} fields
 * @property {(values: Values, preview?: Outcome) => object} body it gets the preview when that is applied
 * @property {(values: Values, outcome: Outcome) => [href: string, text: string]} [next] where to go after the change
 * @property {(outcome: Outcome, values: Values) => Child} [details]
 * @typedef {(tag: string, name: string, attributes?: object, ...children: Child[]) => VNode} Control
 */

/** @typedef {{values: Values, outcome?: Outcome, problem?: Problem, isWaiting?: boolean, typed?: string}} ChangeFormState */

/** @extends {Component<Props, ChangeFormState>} */
export class ChangeForm extends Component {
  componentWillMount() {
    this.setState({ values: this.props.initial });
  }

  componentDidMount() {
    if (this.props.previewsAtOnce) this.submit(false);
  }

  /** @param {boolean} apply */
  async submit(apply) {
    const { values, isWaiting } = this.state;
    if (isWaiting) return;
    this.setState({ isWaiting: true, problem: undefined });
    const body = this.props.body(values, apply ? this.state.outcome : undefined);
    const { data, error } = await post(this.props.route, { ...body, apply, confirm: (apply && this.state.typed) || undefined });
    if (apply && error?.kind === "disconnected") error.message += " The change may have been applied.";
    // A preview of values that were edited in the meantime must not be offered.
    const outcome = apply || values === this.state.values ? data : undefined;
    this.setState({ isWaiting: false, outcome, problem: error, typed: "" }, () => this.base?.querySelector("section")?.focus());
  }

  /** @type {Control} */
  control = (tag, name, attributes = {}, ...children) => {
    const { values } = this.state;
    /** @param {{target: HTMLInputElement}} event */
    const edit = ({ target }) => {
      if (target.value !== this.state.values[name]) {
        this.setState({ values: { ...this.state.values, [name]: target.value }, outcome: undefined, problem: undefined });
      }
    };
    const handlers = { onInput: edit, onChange: edit };
    return h(tag, { name, value: values[name] ?? "", autocomplete: "off", ...handlers, ...attributes }, children);
  };

  /** @param {string} name */
  confirmation(name) {
    /** @param {{target: HTMLInputElement}} event */
    const onInput = ({ target }) => this.setState({ typed: target.value });
    const input = h("input", {
      name: "confirm",
      type: "text",
      value: this.state.typed,
      autocomplete: "off",
      autocapitalize: "off",
      onInput,
    });
    return h("label", { class: "field confirmation" }, h("span", null, "To confirm, type ", code(name)), input);
  }

  /** @param {Outcome} outcome */
  result(outcome) {
    const { action, details, next } = this.props;
    const { confirm } = outcome;
    const disabled = Boolean(confirm) && this.state.typed !== confirm;
    const apply = h(
      "button",
      { type: "button", class: confirm ? "primary danger" : "primary", disabled, onClick: () => this.submit(true) },
      action,
    );
    return h(
      "section",
      { tabindex: -1, class: "outcome" },
      h("h2", null, outcome.applied ? "Done" : action ? "What will happen" : "Result"),
      notice(outcome.applied ? "ok" : "busy", outcome.summary),
      notices(undefined, outcome.warnings),
      details?.(outcome, this.state.values),
      Boolean(outcome.command) && [h("h2", { key: "title" }, "The same as a command"), h("pre", { class: "card bytes" }, outcome.command)],
      confirm && !outcome.applied && this.confirmation(confirm),
      h(
        "p",
        { class: "controls" },
        outcome.applied && next ? linkButton(...next(this.state.values, outcome)) : action && apply,
        Boolean(outcome.command) && copyButton("Copy the command", () => outcome.command),
      ),
    );
  }

  render() {
    const { title, fields } = this.props;
    const { values, outcome, problem, isWaiting } = this.state;
    /** @param {Event} event */
    const onSubmit = (event) => {
      event.preventDefault();
      this.submit(false);
    };
    const preview = h("p", null, h("button", { class: outcome ? "" : "primary" }, this.props.action ? "Preview" : "Test"));
    return h(
      "div",
      { class: "change", "aria-busy": isWaiting && "true" },
      h("form", { class: "card stack", onSubmit }, title && h("h2", null, title), fields(this.control, values), preview),
      h("div", { class: "stack" }, notices(problem), outcome && this.result(outcome)),
    );
  }
}

/** @param {Session} session @param {Props} props */
export function changeForm(session, props) {
  if (!session.allow_changes) return notice("plain", "This console only reads. Start it with --allow-changes to make changes.");
  return h(ChangeForm, props);
}

/** An empty field means that the cluster chooses. @param {string | undefined} text */
export function optionalNumber(text) {
  return text ? Number(text) : null;
}

/** Reads lines of the form name=value. @param {string | undefined} text */
export function pairs(text = "") {
  const lines = text.split("\n").filter((line) => line.trim());
  return lines.map((line) => {
    const [name, ...value] = line.split("=");
    return [name.trim(), value.join("=")];
  });
}
