// What a statement of the editor has answered. Values are shown as the router has sent them.

import { NUMBER_TYPES } from './csv.js';
import { html, replace } from './dom.js';
import { count, milliseconds, number } from './format.js';
import { drawPlan, ofExplain } from './plan.js';
import { facts, message } from './widgets.js';

/** @import { Outcome } from './api.js' */
/** @import { Children } from './dom.js' */
/** @import { Place } from './plan.js' */

const FIRST_ROWS = 200;

/**
 * @param {string} sql
 * @param {Outcome} outcome
 * @param {Children} body
 * @param {Children} tools
 */
export function resultBox(sql, { rows, is_cut: isCut, tag, notices, error, milliseconds: took }, body, tools) {
  const summary = error ? `error ${error.code}` : isCut ? `${tag ? `${tag}, ` : ''}the first ${count(rows.length, 'row')}` : tag;
  return html(
    'section',
    { class: 'panel result', 'aria-label': 'Result' },
    html(
      'header',
      {},
      html(
        'div',
        {},
        html('code', { class: 'clipped' }, sql),
        html('p', { class: 'lead' }, [summary, milliseconds(took)].filter(Boolean).join(' · ')),
      ),
      html('div', { class: 'tools' }, !error && tools),
    ),
    html(
      'div',
      { class: 'troubles' },
      notices.map((notice) => message(notice, notice.severity === 'WARNING' ? 'warning' : 'note')),
      error && message(error, 'error'),
    ),
    !error && body && html('div', { class: 'body' }, body),
  );
}

/** @param {Outcome} outcome */
export function valuesTable({ columns, rows }) {
  if (columns.length === 0) return null;
  const kinds = columns.map((column) => (NUMBER_TYPES.has(column.type_oid) ? 'number' : undefined));
  const line = (/** @type {(string | null)[]} */ row) =>
    html(
      'tr',
      {},
      row.map((value, at) => html('td', { class: kinds[at] }, value ?? html('i', { class: 'null' }, 'NULL'))),
    );

  const body = html('tbody', {}, rows.slice(0, FIRST_ROWS).map(line));
  const head = html(
    'thead',
    {},
    html(
      'tr',
      {},
      columns.map(({ name }, at) => html('th', { scope: 'col', class: kinds[at] }, name)),
    ),
  );
  const frame = html('div', { class: 'scroll values', tabindex: 0 }, html('table', {}, head, body));

  const showAll = () => {
    replace(body, rows.map(line));
    more.remove();
    frame.focus();
  };
  const more = html('p', { class: 'more' }, html('button', { class: 'small', click: showAll }, `Show all ${number(rows.length)}`));
  return [frame, rows.length > FIRST_ROWS && more];
}

/**
 * @param {Outcome} outcome Of `EXPLAIN (FORMAT JSON)`.
 * @param {Place} place
 */
export function planPicture(outcome, place) {
  const text = outcome.rows[0]?.[0];
  if (!text?.startsWith('[')) return valuesTable(outcome);

  const [{ Plan: root, ...summary }] = JSON.parse(text);
  // That of a schema change has no operators.
  if (root.Forecast) return html('pre', { tabindex: 0 }, [root.Forecast].flat().join('\n'));

  const shown = (/** @type {string} */ name, /** @type {any} */ value) =>
    name.endsWith(' Time') ? milliseconds(value) : [value].flat().join(', ');
  const lines = Object.entries(summary).map(
    ([name, value]) => /** @type {[string, string]} */ ([name[0].toUpperCase() + name.slice(1), shown(name, value)]),
  );
  return [drawPlan([ofExplain(root, place)]), lines.length > 0 && facts(lines)];
}
