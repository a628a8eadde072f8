// The frame of the page: access, navigation, and the choice of the view for an address.
import { current } from "./address.js";
import { keepToken, openSession, recall, remember } from "./api.js";
import { backupPage, backupTab } from "./pages/backup.js";
import { brokersPage } from "./pages/brokers.js";
import { eventsPage } from "./pages/events.js";
import { groupsPage } from "./pages/groups.js";
import { linksPage, linksTab } from "./pages/links.js";
import { operatorPage } from "./pages/operator.js";
import { HEALTH, overviewPage } from "./pages/overview.js";
import { schemaPage, schemasPage } from "./pages/schemas.js";
import { securityPage } from "./pages/security.js";
import { newTopicPage, topicsPage } from "./pages/topics.js";
import { transactionsPage } from "./pages/transactions.js";
import { znodesPage } from "./pages/znodes.js";
import { poll } from "./poll.js";
import { Component, h, render } from "./preact/preact.js";
import { showHiddenCharacters } from "./visible_text.js";
import { badge, code, field, heading, link, notice, notices, tabs } from "./widgets.js";

const THEME = "millrace.theme";
const THEMES = ["system", "light", "dark"];
const RETRY_MS = 2000;

/** The pages by the first segment of their address. A page returns nothing for a path that it does not know. */
const PAGES = new Map(
  /** @type {[string, (session: Session, path: string[]) => Child][]} */ ([
    ["", overviewPage],
    ["brokers", brokersPage],
    ["topics", topicsPage],
    ["new-topic", newTopicPage],
    ["groups", groupsPage],
    ["events", eventsPage],
    ["schemas", schemasPage],
    ["schema", schemaPage],
    ["transactions", transactionsPage],
    ["security", securityPage],
    ["links", linksPage],
    ["backup", backupPage],
    ["znodes", znodesPage],
    ["operator", operatorPage],
  ]),
);

/** The entry of the navigation for a page that has none of its own. */
const PARENTS = new Map([
  ["new-topic", "topics"],
  ["schema", "schemas"],
]);

/** Moves the token out of the address, so that a copied link does not carry it. */
function takeToken() {
  if (!location.hash.startsWith("#token=")) return false;
  keepToken(location.hash);
  history.replaceState(null, "", "#/");
  return true;
}

function focusHeading() {
  document.querySelector("h1")?.focus({ preventScroll: true });
}

/** The slash leads to the first search field. @param {KeyboardEvent} event */
function onKey(event) {
  const search = document.querySelector("input[type=search]");
  const isTyping = event.target instanceof Element && event.target.matches("input, textarea, select");
  if (event.key !== "/" || event.ctrlKey || event.metaKey || isTyping || !(search instanceof HTMLElement)) return;
  event.preventDefault();
  search.focus();
}

/** @typedef {{session?: Session, problem?: Problem, wasTokenTyped?: boolean}} AppState */

/** @extends {Component<object, AppState>} */
class App extends Component {
  shownPath = "";
  retry = 0;

  componentDidMount() {
    addEventListener("hashchange", () => (takeToken() ? this.open() : this.setState({})));
    addEventListener("token-refused", () => this.setState({ session: undefined, problem: { kind: "token", message: "" } }));
    addEventListener("storage", () => (this.state.session ? this.setState({}) : this.open()));
    addEventListener("keydown", onKey);
    this.open();
  }

  componentDidUpdate() {
    document.title = `${document.querySelector("h1")?.textContent ?? "Console"} · ${this.state.session?.name || "Millrace"}`;
    const path = JSON.stringify(current().path);
    if (this.shownPath && path !== this.shownPath) {
      scrollTo(0, 0);
      focusHeading();
    }
    this.shownPath = path;
  }

  async open() {
    const { data, error } = await openSession();
    this.setState({ session: data, problem: error });
    clearTimeout(this.retry);
    if (error && error.kind !== "token") this.retry = setTimeout(() => this.open(), RETRY_MS);
  }

  tokenPage() {
    /** @param {SubmitEvent & {target: HTMLFormElement}} event */
    const onSubmit = (event) => {
      event.preventDefault();
      keepToken(String(new FormData(event.target).get("token")));
      this.open().then(() => this.setState({ wasTokenTyped: !this.state.session }));
    };
    return [
      heading("This console needs its token"),
      h(
        "form",
        { class: "card stack narrow", onSubmit },
        h(
          "p",
          null,
          "Open the address that ",
          code("millrace console"),
          " printed when it started, or paste it here. ",
          "Each start makes a new token.",
        ),
        field("Address or token", h("input", { name: "token", type: "text", required: true, autocomplete: "off" })),
        h("p", null, h("button", { class: "primary" }, "Open")),
        this.state.wasTokenTyped && notice("critical", "This is not the token of the running console."),
      ),
    ];
  }

  /** @param {string[]} path */
  page([first = "", ...rest]) {
    const { session, problem } = this.state;
    if (!session) return problem?.kind === "token" ? this.tokenPage() : notices(problem);
    const unknown = [heading("There is no such page"), h("p", null, link("#/", "Go to the overview"))];
    return PAGES.get(first)?.(session, rest) || unknown;
  }

  /** @param {Session} session @param {string} first */
  navigation(session, first) {
    const names = [
      "Overview",
      "Brokers",
      "Topics",
      "Groups",
      "Events",
      ...(session.registry ? ["Schemas"] : []),
      "Transactions",
      "Security",
      "Znodes",
      ...(session.has_operator ? ["Operator"] : []),
    ];
    const entries = names.map((name, index) => {
      const segment = index ? name.toLowerCase() : "";
      return /** @type {[string, string, boolean]} */ ([`#/${segment}`, name, segment === (PARENTS.get(first) ?? first)]);
    });
    const health = poll("overview", {}, ({ health }) => link("#/", badge(health, HEALTH[health])), {
      interval: 3000,
      failed: () => link("#/", badge("critical", "No contact")),
    });
    return [
      tabs(entries, "Pages", [linksTab(first === "links"), backupTab(first === "backup")]),
      h(
        "div",
        { class: "controls session" },
        h(session.name ? "strong" : "code", { title: `Bootstrap servers: ${session.bootstrap}` }, session.name || session.bootstrap),
        first !== "" && health,
        badge(session.allow_changes ? "busy" : "plain", session.allow_changes ? "Changes allowed" : "Read-only"),
      ),
    ];
  }

  render() {
    const { session } = this.state;
    const { path } = current();
    const theme = THEMES.find((name) => name === recall(THEME)) ?? "system";
    const nextTheme = THEMES[(THEMES.indexOf(theme) + 1) % THEMES.length];
    document.documentElement.dataset.theme = theme;
    const themeLabel = `Theme: ${theme}. Switch to ${nextTheme}.`;
    const switchTheme = () => {
      remember(THEME, nextTheme);
      this.setState({});
    };
    return h(
      "div",
      null,
      h("button", { type: "button", class: "skip", onClick: focusHeading }, "Skip to the content"),
      h(
        "header",
        { class: "top" },
        h(
          "a",
          { href: "#/", class: "brand", title: session && `Millrace ${session.version}` },
          h("img", { src: "icon.svg", alt: "" }),
          "Millrace",
        ),
        session && this.navigation(session, path[0] ?? ""),
        h("button", { type: "button", class: "theme", title: themeLabel, "aria-label": themeLabel, onClick: switchTheme }),
      ),
      // The key gives each view new components, so that none shows the data of the view before.
      h("main", { key: `${Boolean(session)} ${JSON.stringify(path)}` }, this.page(path)),
    );
  }
}

showHiddenCharacters();
takeToken();
render(h(App, {}), document.body);
