// A panel that shows one query as a table, and the kinds of column that several pages share.

import { html } from './dom.js';
import { ago, bytes, milliseconds, tableName } from './format.js';
import { Grid } from './grid.js';
import { panel } from './panel.js';
import { badge, bar, regionTag } from './widgets.js';

/** @import { Row } from './api.js' */
/** @import { Column } from './grid.js' */
/** @import { Query } from './panel.js' */

/** @type {[Parameters<typeof badge>[1], string[]][]} Any other state needs attention, and gets the warning's colour. */
const TONES = [
  ['ok', ['ok', 'live', 'succeeded', 'complete', 'streaming', 'clean']],
  ['error', ['failed', 'unavailable', 'silent', 'full', 'lost', 'violated']],
  ['busy', ['running', 'pending', 'starting', 'copying']],
  ['plain', ['cancelled', 'disabled', 'decommissioned']],
];

/**
 * @param {AbortSignal} signal
 * @param {object} options
 * @param {string} options.title
 * @param {string} [options.lead]
 * @param {Query} options.query
 * @param {Column[]} options.columns
 * @param {string} options.empty The text that replaces a table without rows.
 * @param {number} [options.rowsMax] The number of rows that are shown at first.
 */
export function listPanel(signal, { title, lead, query, columns, empty, rowsMax }) {
  const grid = new Grid(columns, empty, rowsMax);
  return panel(signal, { title, lead, queries: { query }, draw: (rows) => grid.show(rows.query) }).element;
}

/** @param {string} state */
export function stateBadge(state) {
  return state && badge(state.replace('_', '-'), TONES.find(([, states]) => states.includes(state))?.[0] ?? 'warning');
}

/** @param {string | number} share From 0 to 1. */
export function progress(share) {
  return html('div', { class: 'progress' }, bar(Number(share)), `${Math.floor(Number(share) * 100)} %`);
}

/** @param {Row} table Has `table_id`, `schema_name` and `table_name`. */
export function tableLink(table) {
  return html('a', { href: `#/tables?table=${table.table_id}`, 'data-key': table.table_id }, tableName(table));
}

/** @typedef {(title: string, key: string) => Column} ColumnMaker */

/** @type {ColumnMaker} */
export const regionColumn = (title, key) => ({ title, key, show: (row) => regionTag(row[key]) });
/** @type {ColumnMaker} */
export const bytesColumn = (title, key) => ({ title, key, kind: 'number', show: (row) => bytes(row[key]) });
/** @type {ColumnMaker} */
export const millisecondsColumn = (title, key) => ({ title, key, kind: 'number', show: (row) => milliseconds(row[key]) });
/** @type {ColumnMaker} The value is an age in seconds. */
export const agoColumn = (title, key) => ({ title, key, kind: 'number', show: (row) => ago(row[key]) });
