// The map: where rows may be, where they are, and what has crossed each border.

import { CELLS, SILENT, ZONES } from '../lib/cells.js';
import { Slot, changes, html, replace } from '../lib/dom.js';
import { bytes, groupBy, sum, tableName } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { SUPER_REGIONS } from '../lib/homes.js';
import { follow, panel } from '../lib/panel.js';
import { domicilesOf, regionsOf } from '../lib/placement.js';
import { drawMap } from '../lib/territories.js';
import { regionTag } from '../lib/widgets.js';
import { findingsPanel } from './findings.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const TABLES = `
SELECT t.table_id, t.schema_name, t.table_name, i.inhparent AS parent_id
FROM meridian_catalog.tables t LEFT JOIN pg_catalog.pg_inherits i
  ON i.inhrelid = t.table_id AND i.inhparent IN (SELECT partrelid FROM pg_catalog.pg_partitioned_table)
WHERE t.database = current_database()
ORDER BY t.schema_name <> 'public', t.schema_name, t.table_name`;

const DOMICILES = `
SELECT domicile, permitted_regions, home_region, is_global FROM meridian_catalog.domiciles`;

/** Range 0 stands for the ranges that only silent cells know. */
const copiesWhere = (/** @type {string} */ condition) => `
SELECT domicile, replicas, replica_regions, non_voters, witnesses, leaseholder, state,
       count(*) FILTER (WHERE range_id <> 0) AS ranges, sum(bytes) AS bytes
FROM (SELECT DISTINCT range_id, domicile, replicas::text, replica_regions::text, non_voters::text, witnesses::text,
             leaseholder, state, bytes
      FROM meridian_catalog.table_ranges WHERE ${condition}) r
GROUP BY domicile, replicas, replica_regions, non_voters, witnesses, leaseholder, state
ORDER BY domicile, replicas, leaseholder`;

const TRAFFIC = `
SELECT from_region, to_region, class, bytes FROM meridian_catalog.traffic
WHERE from_region <> to_region AND from_region <> '' AND to_region <> '' ORDER BY from_region, to_region, class`;

/** Partitions may share a range or a domicile, whose bytes the view shows for each of them. */
const TABLE_TRAFFIC = `
SELECT from_region, to_region, class, sum(bytes) AS bytes FROM meridian_catalog.table_traffic
WHERE table_id = ANY ($1::oid[]) GROUP BY from_region, to_region, class ORDER BY from_region, to_region, class`;

/** @param {Visit} visit */
export function mapPage({ signal, session, parameters }) {
  const slot = new Slot(signal);
  const chooser = html('select', { 'aria-label': 'Table' }, html('option', { value: '' }, 'All tables'));
  chooser.addEventListener('change', () => choose(chooser.value));
  /** @type {Row[]} */
  let tables = [];
  let chosen = parameters.get('table') ?? '';

  /** @param {string} id */
  function choose(id) {
    const table = tables.find((own) => own.table_id === id);
    chosen = chooser.value = table ? id : '';
    history.replaceState(null, '', table ? `#/map?table=${id}` : '#/map');

    const hadFocus = document.activeElement === chooser;
    slot.show((own) => placementPanel(own, session.region, chooser, table && withPartitions(id, tables)));
    if (hadFocus) chooser.focus();
  }

  const areNew = changes();
  follow(signal, { sql: TABLES, everyMs: 30_000 }, ({ rows = [] }) => {
    if (!areNew(rows)) return;
    tables = rows;
    replace(
      chooser,
      chooser.options[0],
      rows.map((row) => html('option', { value: row.table_id }, tableName(row))),
    );
    if (chosen) choose(chosen);
  });

  if (chosen) slot.show(() => html('p', { class: 'loading', 'aria-busy': 'true' }, 'Loading'));
  else choose('');
  return [findingsPanel(signal), slot.element];
}

/**
 * @param {string} id
 * @param {Row[]} tables
 */
function withPartitions(id, tables) {
  const [children, ids] = [groupBy(tables, (table) => table.parent_id), [id]];
  for (const parent of ids) ids.push(...(children.get(parent) ?? []).map((child) => child.table_id));
  return ids;
}

/**
 * @param {AbortSignal} signal
 * @param {string} gateway
 * @param {HTMLElement} chooser
 * @param {string[] | undefined} ids Of the chosen table and its partitions.
 */
function placementPanel(signal, gateway, chooser, ids) {
  const parameters = ids && [`{${ids.join(',')}}`];
  const condition = ids ? 'table_id = ANY ($1::oid[])' : 'database = current_database()';
  const classes = ids ? ['statements', 'fragments', 'replication'] : ['statements', 'replication', 'snapshots', 'leases', 'registry'];
  const grid = trafficGrid(classes);
  const about = ids
    ? 'Fragments and replication also count what other tables of the same domicile or range have sent.'
    : 'Of all databases of the cluster.';
  const details = html(
    'details',
    {},
    html('summary', {}, 'Bytes across each border, by purpose'),
    html('p', { class: 'lead' }, about),
    grid.element,
  );

  const [drawing, body] = [html('div'), html('div')];
  return panel(signal, {
    title: 'Where the rows are',
    tools: chooser,
    queries: {
      copies: { sql: copiesWhere(condition), parameters },
      rules: { sql: DOMICILES },
      superRegions: SUPER_REGIONS,
      zones: ZONES,
      cells: CELLS,
      silent: SILENT,
      traffic: { sql: ids ? TABLE_TRAFFIC : TRAFFIC, parameters, isOptional: true },
    },
    draw(rows, answers) {
      const traffic = answers.traffic?.rows;
      const domiciles = domicilesOf(rows.copies, rows.rules);
      replace(drawing, drawMap(regionsOf(rows), rows.superRegions, domiciles, traffic, gateway));
      grid.show(byWay(rows.traffic, classes));
      replace(body, drawing, rows.traffic.length > 0 && details);
      return body;
    },
  }).element;
}

/** @param {string[]} classes */
function trafficGrid(classes) {
  const ofClass = (/** @type {string} */ key) =>
    /** @type {const} */ ({
      title: key[0].toUpperCase() + key.slice(1),
      key,
      kind: 'number',
      show: (/** @type {Row} */ row) => bytes(row[key]),
    });
  return new Grid(
    [
      { title: 'From', key: 'from', show: (row) => regionTag(row.from) },
      { title: 'To', key: 'to', show: (row) => regionTag(row.to) },
      ...classes.map(ofClass),
    ],
    'Nothing has crossed.',
  );
}

/**
 * @param {Row[]} traffic
 * @param {string[]} classes
 */
function byWay(traffic, classes) {
  return Array.from(groupBy(traffic, (row) => JSON.stringify([row.from_region, row.to_region])).values(), (rows) => {
    const sums = classes.map((name) => [
      name,
      String(
        sum(
          rows.filter((row) => row.class === name),
          'bytes',
        ),
      ),
    ]);
    return { from: rows[0].from_region, to: rows[0].to_region, ...Object.fromEntries(sums) };
  });
}
