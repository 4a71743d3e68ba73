// The bytes that have crossed each border, by purpose. They stand apart from the map, where they would look like stored rows.

import { html } from '../lib/dom.js';
import { groupBy, sum } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { bytesColumn, regionColumn } from '../lib/list.js';
import { panel } from '../lib/panel.js';

/** @import { Row } from '../lib/api.js' */
/** @typedef {{ title: string, classes: string[], meaning: string }} Purpose */

const TRAFFIC = `
SELECT from_region, to_region, class, bytes FROM meridian_catalog.traffic
WHERE from_region <> to_region AND from_region <> '' AND to_region <> '' ORDER BY from_region, to_region, class`;

/** Partitions may share a range or a domicile, whose bytes the view shows for each of them. */
const TABLE_TRAFFIC = `
SELECT from_region, to_region, class, sum(bytes) AS bytes FROM meridian_catalog.table_traffic
WHERE table_id = ANY ($1::oid[]) GROUP BY from_region, to_region, class ORDER BY from_region, to_region, class`;

/** @type {Purpose[]} */
const PURPOSES = [
  {
    title: 'Queries',
    classes: ['statements', 'fragments'],
    meaning: 'Requests and results of clients that use rows of another region. They add no replica there.',
  },
  {
    title: 'Replication',
    classes: ['replication', 'snapshots'],
    meaning:
      'Writes for replicas in another region, such as those of the catalog and of global tables. Rows are never replicated to a region that is closed to them.',
  },
  { title: 'Coordination', classes: ['leases', 'registry'], meaning: 'Heartbeats, leases, and look-ups of the catalog and of ranges.' },
];

/**
 * @param {Row[]} traffic
 * @param {Purpose[]} purposes
 */
function byDirection(traffic, purposes) {
  return Array.from(groupBy(traffic, (row) => JSON.stringify([row.from_region, row.to_region])).values(), (rows) => {
    const bytesOf = (/** @type {Purpose} */ { classes }) =>
      sum(
        rows.filter((row) => classes.includes(row.class)),
        'bytes',
      );
    const sums = purposes.map((purpose) => [purpose.title, String(bytesOf(purpose))]);
    return { from: rows[0].from_region, to: rows[0].to_region, ...Object.fromEntries(sums) };
  });
}

/**
 * @param {AbortSignal} signal
 * @param {string[] | undefined} parameters The array of a table's id and those of its partitions, or none for the whole cluster.
 */
export function trafficPanel(signal, parameters) {
  const purposes = parameters ? PURPOSES.slice(0, 2) : PURPOSES;
  const grid = new Grid(
    [regionColumn('From', 'from'), regionColumn('To', 'to'), ...purposes.map(({ title }) => bytesColumn(title, title))],
    'Nothing has crossed a border.',
  );
  const terms = purposes.flatMap(({ title, meaning }) => [html('dt', {}, title), html('dd', {}, meaning)]);
  const both = html('div', { class: 'explained' }, grid.element, html('dl', {}, terms));
  const scope = parameters ? 'for this table and any that share its ranges or domiciles' : 'for all databases';

  return panel(signal, {
    title: 'Traffic between regions',
    lead: `Network bytes, not stored rows. They count ${scope}, since each process started.`,
    queries: { traffic: { sql: parameters ? TABLE_TRAFFIC : TRAFFIC, parameters } },
    draw({ traffic }) {
      grid.show(byDirection(traffic, purposes));
      return both;
    },
  }).element;
}
