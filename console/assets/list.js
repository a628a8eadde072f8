// A list that is searched, sorted and paged. The address holds all three, so the list itself has no state.
import { changed, parameter, refine } from "./address.js";
import { count } from "./format.js";
import { h } from "./preact/preact.js";

/**
 * @template T
 * @typedef {object} Column
 * @property {Child} title
 * @property {(item: T) => Child} cell
 * @property {string} [class] "number", "wide" for the column that takes the remaining width, or "optional" to hide it in a narrow window
 * @property {string} [sort] the field by which the console sorts; a leading minus sorts descending at the first click
 */

/** The page that a parameter of the address names, from 1 on. @param {string} name */
export function pageNumber(name) {
  const number = Number(parameter(name));
  return Number.isInteger(number) && number > 0 && number < 1e7 ? number : 1;
}

/** @param {string} name of the parameter @param {number} pages @param {string} text */
export function pager(name, pages, text) {
  const number = pageNumber(name);
  /** @param {string} label @param {string} sign @param {number} target */
  function step(label, sign, target) {
    const isIdle = target === number || target < 1 || target > pages;
    // The button is not disabled, because it would lose the keyboard's focus on the last page.
    const onClick = () => isIdle || location.assign(changed({ [name]: target > 1 ? target : null }));
    return h("button", { type: "button", "aria-label": label, title: label, "aria-disabled": isIdle && "true", onClick }, sign);
  }
  const steps = [
    step("First page", "«", 1),
    step("Previous page", "‹", Math.min(number - 1, pages)),
    step("Next page", "›", number + 1),
    step("Last page", "»", pages),
  ];
  return h("span", { class: "pager" }, h("span", { class: "muted" }, text), (pages > 1 || number > 1) && steps);
}

/** @template T @param {T[]} items @param {Column<T>[]} columns @param {string} empty @param {(column: Column<T>) => VNode} header */
export function table(items, columns, empty, header = (column) => h("th", { class: column.class, scope: "col" }, column.title)) {
  const rows = items.map((item) =>
    h(
      "tr",
      null,
      columns.map((column) => h("td", { class: column.class }, column.cell(item))),
    ),
  );
  return h(
    "div",
    { class: "card scroll", key: "table" },
    h("table", null, h("thead", null, h("tr", null, columns.map(header))), h("tbody", null, rows)),
    items.length === 0 && h("p", { class: "empty" }, empty),
  );
}

export class List {
  /** @param {string} noun in the plural @param {string} prefix of its parameters, for a view that has several lists */
  constructor(noun, prefix = "", limit = 50) {
    this.noun = noun;
    this.limit = limit;
    this.names = { q: `${prefix}q`, page: `${prefix}page`, sort: `${prefix}sort` };
  }

  get search() {
    return parameter(this.names.q) ?? "";
  }

  /** The parameters for the console's route. */
  get query() {
    const offset = (pageNumber(this.names.page) - 1) * this.limit;
    return { q: this.search || null, offset, limit: this.limit, sort: parameter(this.names.sort) };
  }

  /** Searches and pages a list that the console sends whole. @template T @param {T[]} all @param {(item: T) => string} text */
  select(all, text) {
    const search = this.search.toLowerCase();
    const found = all.filter((item) => text(item).toLowerCase().includes(search));
    const { offset } = this.query;
    return { total: found.length, offset, items: found.slice(offset, offset + this.limit) };
  }

  /** @param {Page<unknown>} page @param {Child[]} controls */
  toolbar({ total, offset, items }, ...controls) {
    /** @param {{target: HTMLInputElement}} event */
    const onInput = ({ target }) => refine({ [this.names.q]: target.value || null, [this.names.page]: null });
    const label = `Search ${this.noun}`;
    const range = items.length < total && items.length > 0 ? `${count(offset + 1)}–${count(offset + items.length)} of ` : "";
    return h(
      "div",
      { class: "controls", key: "toolbar" },
      h("input", { type: "search", "aria-label": label, placeholder: label, maxlength: 1000, value: this.search, onInput }),
      controls,
      pager(this.names.page, Math.ceil(total / this.limit), range ? range + count(total) : `${count(total)} in all`),
    );
  }

  /** @param {Page<unknown>} page */
  emptyText(page, none = `There are no ${this.noun}.`) {
    if (page.total > 0) return "This page is past the end of the list.";
    return this.search ? `No ${this.noun} match “${this.search}”.` : none;
  }

  /** @template T @param {Page<T>} page @param {Column<T>[]} columns @param {{controls?: Child, none?: string}} options */
  view(page, columns, { controls, none } = {}) {
    return [this.toolbar(page, controls), table(page.items, columns, this.emptyText(page, none), (column) => this.header(column))];
  }

  /** @param {Column<any>} column */
  header({ title, sort, class: className }) {
    if (!sort) return h("th", { class: className, scope: "col" }, title);
    const reversed = sort.startsWith("-") ? sort.slice(1) : `-${sort}`;
    const now = parameter(this.names.sort);
    const direction = (now === sort || now === reversed) && (now.startsWith("-") ? "descending" : "ascending");
    const href = changed({ [this.names.sort]: now === sort ? reversed : sort, [this.names.page]: null });
    return h("th", { class: className, scope: "col", "aria-sort": direction }, h("a", { href }, title));
  }
}
