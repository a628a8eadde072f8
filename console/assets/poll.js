// Keeps a part of the page up to date with one route.
import { queryText } from "./address.js";
import { get, isTransient } from "./api.js";
import { clock } from "./format.js";
import { Component, h } from "./preact/preact.js";
import { notices } from "./widgets.js";

const INTERVAL_MS = 1000;

/**
 * @typedef {object} Options
 * @property {number} [interval] the pause in milliseconds; with Infinity the route is asked again only after a transient problem
 * @property {(problem: Problem) => Child} [failed] replaces both the notice of a problem and the last answer
 * @typedef {Options & {route: keyof Routes, query: Query, view: (data: any, isStale: boolean) => Child}} Props
 */

/** @typedef {{data?: {warnings?: string[]}, received?: number, problem?: Problem}} PollState */

/**
 * One call is in flight at a time, so fast typing in a search field does not pile up work in the console.
 * @extends {Component<Props, PollState>}
 */
class Poll extends Component {
  asked = "";
  isWaiting = false;
  isMounted = false;
  timer = 0;

  componentDidMount() {
    this.isMounted = true;
    this.ask();
  }

  componentDidUpdate() {
    if (this.asked !== queryText(this.props.query)) this.ask();
  }

  componentWillUnmount() {
    this.isMounted = false;
    clearTimeout(this.timer);
  }

  async ask() {
    if (this.isWaiting || !this.isMounted) return;
    clearTimeout(this.timer);
    this.asked = queryText(this.props.query);
    this.isWaiting = true;
    const { data, error } = await get(this.props.route, this.props.query);
    this.isWaiting = false;
    if (!this.isMounted) return;
    // After a transient problem the last answer is still the best knowledge. After any other it no longer applies.
    const keepsData = error && isTransient(error);
    this.setState(keepsData ? { problem: error } : { data, problem: error, received: Date.now() });
    const interval = keepsData ? INTERVAL_MS : (this.props.interval ?? INTERVAL_MS);
    if (interval !== Infinity) this.askLater(interval);
  }

  /** @param {number} interval */
  askLater(interval) {
    this.timer = setTimeout(() => (document.hidden ? this.askLater(INTERVAL_MS / 4) : this.ask()), interval);
  }

  render() {
    const { route, view, failed } = this.props;
    const { data, problem, received = 0 } = this.state;
    const attributes = { class: "poll", "data-route": route, "aria-busy": !data && !problem && "true" };
    if (failed) return h("div", attributes, problem ? failed(problem) : data && view(data, false));
    const isStale = Boolean(problem && data);
    return h(
      "div",
      attributes,
      notices(problem, problem ? [] : data?.warnings, isStale ? ` What follows is from ${clock(received)}.` : ""),
      h("div", { class: isStale ? "stack stale" : "stack" }, data && view(data, isStale)),
    );
  }
}

/**
 * @template {keyof Routes} R
 * @param {R} route
 * @param {Query} query
 * @param {(data: Routes[R], isStale: boolean) => Child} view
 * @param {Options} options
 */
export function poll(route, query, view, options = {}) {
  return h(Poll, { key: `poll ${route}`, route, query, view, ...options });
}
