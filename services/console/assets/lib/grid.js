// A table that can be sorted and searched. It draws some rows at a time, so ten thousand cost no more than fifty.

import { html, replace } from './dom.js';
import { number } from './format.js';
import { empty } from './widgets.js';

/** @import { Row } from './api.js' */
/** @import { Children } from './dom.js' */
/**
 * @typedef {object} Column
 * @property {string} title
 * @property {string} [key] The value by which it sorts, and which it shows unless it has `show`.
 * @property {(row: Row) => Children} [show]
 * @property {'number' | 'code' | 'text' | 'main' | 'name' | 'actions'} [kind] `code`, `text`, `main` and `name` may wrap. `main` takes the spare
 *   width, and a long `name` takes no more than a text.
 */

const PAGE_ROWS = 50;
/** With more, a narrow screen shows each row as a block. */
const NARROW_COLUMNS_MAX = 3;
const COLLATOR = new Intl.Collator('en', { numeric: true });

export class Grid {
  element = html('div');
  /** A field for the panel's tools. */
  search = html('input', { type: 'search', placeholder: 'Search', 'aria-label': 'Search', input: () => this.#draw() });
  #frame = html('div', { class: 'scroll', tabindex: 0 });
  #rowsMax;
  /** @type {Row[]} */
  #rows = [];
  /** @type {{ column: Column, isDescending: boolean } | undefined} */
  #order;
  #columns;
  #emptyText;

  /**
   * @param {Column[]} columns
   * @param {string} emptyText
   * @param {number} rowsMax Those that are shown at first.
   */
  constructor(columns, emptyText, rowsMax = PAGE_ROWS) {
    this.#rowsMax = rowsMax;
    this.#columns = columns;
    this.#emptyText = emptyText;
  }

  /** @param {Row[]} rows In the order in which they stand until somebody sorts them. */
  show(rows) {
    this.#rows = rows;
    this.#draw();
    return this.element;
  }

  #chosen() {
    const words = this.search.value.toLowerCase().split(/\s+/).filter(Boolean);
    const has = (/** @type {Row} */ row, /** @type {string} */ word) =>
      this.#columns.some(({ key }) => key && row[key].toLowerCase().includes(word));
    const rows = this.#rows.filter((row) => words.every((word) => has(row, word)));
    if (!this.#order) return rows;

    const {
      column: { key = '', kind },
      isDescending,
    } = this.#order;
    const compare = (/** @type {Row} */ one, /** @type {Row} */ other) =>
      kind === 'number' ? Number(one[key]) - Number(other[key]) : COLLATOR.compare(one[key], other[key]);
    return rows.sort((one, other) => (isDescending ? compare(other, one) : compare(one, other)));
  }

  #draw() {
    const rows = this.#chosen();
    if (rows.length === 0) return replace(this.element, empty(this.#rows.length > 0 ? 'Nothing matches.' : this.#emptyText));

    const head = html(
      'tr',
      {},
      this.#columns.map((column) => this.#heading(column)),
    );
    const lines = rows.slice(0, this.#rowsMax).map((row) =>
      html(
        'tr',
        {},
        this.#columns.map((column) => cell(column, row)),
      ),
    );
    replace(
      this.#frame,
      html('table', { class: this.#columns.length > NARROW_COLUMNS_MAX && 'wide' }, html('thead', {}, head), html('tbody', {}, lines)),
    );

    const more = () => {
      this.#rowsMax *= 4;
      this.#draw();
    };
    const rest = html(
      'p',
      { class: 'more' },
      `${number(this.#rowsMax)} of ${number(rows.length)} `,
      html('button', { class: 'small', 'data-key': 'more', click: more }, 'Show more'),
    );
    const left = this.#frame.scrollLeft;
    replace(this.element, this.#frame, rows.length > this.#rowsMax && rest);
    this.#frame.scrollLeft = left;
  }

  /** @param {Column} column */
  #heading(column) {
    const { title, key, kind } = column;
    if (!key) return html('th', { scope: 'col', class: kind }, html('span', { class: kind === 'actions' && 'unseen' }, title));

    const own = this.#order?.column === column ? this.#order : undefined;
    const click = () => {
      this.#order = { column, isDescending: own ? !own.isDescending : kind === 'number' };
      this.#draw();
    };
    const order = own && (own.isDescending ? 'descending' : 'ascending');
    return html('th', { scope: 'col', class: kind, 'aria-sort': order }, html('button', { 'data-key': `sort ${title}`, click }, title));
  }
}

/**
 * @param {Column} column
 * @param {Row} row
 */
function cell({ title, key = '', show, kind }, row) {
  return html('td', { class: kind, 'data-title': title }, show ? show(row) : kind === 'number' ? number(row[key]) : row[key]);
}
