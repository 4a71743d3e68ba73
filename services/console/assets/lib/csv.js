// Writes rows as CSV.

/** @import { Outcome } from './api.js' */
/**
 * `exact` is what `COPY ... (FORMAT csv, HEADER)` writes and reads. `spreadsheet` has a byte order mark, and `'` before each name and
 * text that a spreadsheet would run.
 * @typedef {'exact' | 'spreadsheet'} Flavour
 */

/** Integers, OIDs, reals and numerics. */
export const NUMBER_TYPES = new Set([20, 21, 23, 26, 700, 701, 1700]);
/** A spreadsheet takes a field that begins so for a formula. */
const FORMULA = /^ *[=+\-@\t\r\n]/;
/** An empty text is quoted, because an empty field means NULL. So is the line that would end a COPY. */
const NEEDS_QUOTES = /^$|^\\\.$|[,"\r\n]/;

/**
 * @param {string | null} text
 * @param {Flavour} flavour
 */
function field(text, flavour) {
  if (text === null) return '';
  // Some spreadsheets split at semicolons and tabs, so every text is quoted for them.
  if (flavour === 'exact' && !NEEDS_QUOTES.test(text)) return text;
  return `"${flavour === 'spreadsheet' && FORMULA.test(text) ? "'" : ''}${text.replaceAll('"', '""')}"`;
}

/**
 * @param {Outcome['columns']} columns
 * @param {Flavour} flavour
 */
export function csvHeading(columns, flavour) {
  return `${flavour === 'spreadsheet' ? '\ufeff' : ''}${columns.map(({ name }) => field(name, flavour)).join(',')}\n`;
}

/**
 * @param {Pick<Outcome, 'columns' | 'rows'>} result
 * @param {Flavour} flavour
 */
export function csvRows({ columns, rows }, flavour) {
  const flavours = columns.map((column) => (NUMBER_TYPES.has(column.type_oid) ? 'exact' : flavour));
  return rows.map((row) => `${row.map((value, at) => field(value, flavours[at])).join(',')}\n`).join('');
}
