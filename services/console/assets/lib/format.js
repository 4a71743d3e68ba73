// Figures and lists as people read them. The editor uses none of the figures: its values stay PostgreSQL's text.

const WHOLE = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const SHORT = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const LIST = new Intl.ListFormat('en-GB');

/** @param {string | number} value */
export function number(value) {
  if (value === '') return '';
  return (Math.abs(Number(value)) >= 100 ? WHOLE : SHORT).format(Number(value));
}

/**
 * @param {string | number} value
 * @param {string} noun
 */
export function count(value, noun) {
  return `${number(value)} ${noun}${Number(value) === 1 ? '' : 's'}`;
}

/** @param {string | number} value In the units of `pg_size_pretty`. */
export function bytes(value) {
  if (value === '') return '';
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(Number(value), 1)) / 10), units.length - 1);
  return `${number(Number(value) / 1024 ** power)} ${units[power]}`;
}

/** @param {string | number} value */
export function milliseconds(value) {
  if (value === '') return '';
  return Number(value) < 1000 ? `${number(Number(Number(value).toFixed(3)))} ms` : seconds(Number(value) / 1000);
}

/** @param {string | number} value */
export function seconds(value) {
  if (value === '') return '';
  const all = Math.max(Number(value), 0);
  const [size, unit] = all < 90 ? [1, 's'] : all < 5400 ? [60, 'min'] : all < 172_800 ? [3600, 'h'] : [86_400, 'days'];
  return `${number(Number((all / size).toFixed(all / size < 10 ? 1 : 0)))} ${unit}`;
}

/** @param {string} age In seconds. */
export function ago(age) {
  return age && `${seconds(age)} ago`;
}

/** @param {string | number} epoch Seconds since 1970. */
export function timeOfDay(epoch) {
  return new Date(Number(epoch) * 1000).toLocaleTimeString('en-GB');
}

/** @param {Iterable<string>} names */
export function and(names) {
  return LIST.format(names);
}

/** @param {string} text */
export function sentence(text) {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.?!]$/.test(text) ? '' : '.'}`;
}

/** @param {string} text An array of one dimension, as PostgreSQL prints it. */
export function elements(text) {
  const found = text.slice(1, -1).matchAll(/"((?:[^"\\]|\\.)*)"|[^,]+/gs);
  return Array.from(found, ([bare, quoted]) => quoted?.replace(/\\(.)/gs, '$1') ?? bare);
}

/** @param {{ schema_name: string, table_name: string } | Record<string, string>} table */
export function tableName({ schema_name: schema, table_name: name }) {
  return schema === 'public' ? name : `${schema}.${name}`;
}

/**
 * @template T
 * @param {Iterable<T>} items
 * @param {(item: T) => string} keyOf
 */
export function groupBy(items, keyOf) {
  /** @type {Map<string, T[]>} */
  const groups = new Map();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group) group.push(item);
    else groups.set(keyOf(item), [item]);
  }
  return groups;
}

/**
 * @param {Record<string, string>[]} rows
 * @param {string} column
 */
export function sum(rows, column) {
  return rows.reduce((all, row) => all + Number(row[column]), 0);
}
