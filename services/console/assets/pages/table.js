// One table: where its rows are stored and why, its schema, and its ranges.

import { html } from '../lib/dom.js';
import { and, bytes, elements, number, tableName } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { DOMICILES, SUPER_REGIONS } from '../lib/homes.js';
import { stateBadge } from '../lib/list.js';
import { localityInWords, policyOf, rangeReason, survival, tableReason } from '../lib/locality.js';
import { panel } from '../lib/panel.js';
import { badge, colourOf, empty, facts, icon, regionTag } from '../lib/widgets.js';
import { schemaPanels } from './table-schema.js';

/** @import { Row } from '../lib/api.js' */

/** Stands for the ranges of a domicile that only silent cells know. */
export const UNKNOWN_RANGE = '0';

export const COLUMNAR = `
SELECT schema_name, table_name, replicas, available, progress, stores, bytes, waiting_for
FROM meridian_catalog.columnar_replicas WHERE database_name = current_database()`;

const TABLE = `
SELECT t.schema_name, t.table_name, t.locality, t.residency, t.watched_residency, t.state, t.buckets, t.group_columns,
       d.primary_region, d.regions, d.survival_goal, d.placement
FROM meridian_catalog.tables t JOIN meridian_catalog.databases d ON d.name = t.database
WHERE t.table_id = $1::oid`;

const SIZE = `
SELECT c.reltuples::bigint AS row_count, pg_total_relation_size(c.oid) AS bytes
FROM pg_catalog.pg_class c WHERE c.oid = $1::oid AND c.reltuples >= 0`;

const RANGES = `
SELECT range_id, domicile, index_name, region, leaseholder, replicas, replica_regions, non_voters, witnesses, bytes, state, placement
FROM meridian_catalog.table_ranges WHERE table_id = $1::oid ORDER BY state = 'ok', index_name, region, range_id`;

const CONSTRAINTS = `
SELECT kind, index_name, tenant, region, cell_class, copies, ranges, ranges_met, state, detail
FROM meridian_catalog.placement WHERE table_id = $1::oid`;

const RANGES_SHOWN = 12;

/**
 * @param {AbortSignal} signal
 * @param {string} id
 */
export function tablePage(signal, id) {
  const back = html('a', { class: 'back', href: '#/tables' }, 'All tables');
  return [back, tablePanel(signal, id), ...schemaPanels(signal, id), rangesPanel(signal, id)];
}

/** @param {Row | undefined} replica */
export function columnarState(replica) {
  if (!replica) return '';
  return replica.available === 't' ? 'ready' : `${Math.floor(Number(replica.progress) * 100)} % built`;
}

/**
 * @param {AbortSignal} signal
 * @param {string} id
 */
function tablePanel(signal, id) {
  const parameters = [id];
  const constraints = new Grid(
    [
      { title: 'Placement constraint', key: 'kind', show: (row) => [row.kind, html('small', {}, row.index_name || row.tenant)] },
      { title: 'Cell class', key: 'cell_class' },
      { title: 'Voting replicas', key: 'copies', kind: 'number' },
      {
        title: 'Met by',
        kind: 'number',
        show: (row) => row.state !== 'unknown' && `${number(row.ranges_met)} of ${number(row.ranges)} ranges`,
      },
      { title: 'State', key: 'state', kind: 'text', show: (row) => [row.state, html('small', {}, row.detail)] },
    ],
    '',
  );

  return panel(signal, {
    title: 'Table',
    drawsTitle: true,
    tools: html('a', { class: 'button', href: `#/map?table=${encodeURIComponent(id)}` }, 'Show on the map'),
    queries: {
      tables: { sql: TABLE, parameters },
      superRegions: SUPER_REGIONS,
      sizes: { sql: SIZE, parameters, isOptional: true, everyMs: 30_000 },
      columnar: { sql: COLUMNAR, isOptional: true },
      constrained: { sql: CONSTRAINTS, parameters, isOptional: true },
    },
    draw({ tables: [table], superRegions, sizes: [size], columnar, constrained }) {
      if (!table) return empty('There is no such table.');
      const replica = columnar.find((row) => tableName(row) === tableName(table));
      const ofReplica = replica && `${columnarState(replica)}, ${bytes(replica.bytes)} on ${and(elements(replica.stores)) || 'no cell'}`;
      return [
        html('h3', { class: 'subject' }, tableName(table), table.state !== 'public' && badge(table.state, 'busy')),
        html('p', { class: 'reason' }, tableReason(table, superRegions)),
        facts([
          ['Locality', localityInWords(table.locality)],
          ['Policy', policyOf(table)],
          ['Survives', survival(table, superRegions)],
          ['Buckets', table.buckets],
          ['Distributed by', and(elements(table.group_columns))],
          ['Rows', size ? number(size.row_count) : 'not analysed yet'],
          ['Size', size && bytes(size.bytes)],
          ['Columnar replica', ofReplica],
          ['Its build waits for', replica?.waiting_for],
        ]),
        constrained.length > 0 && constraints.show(constrained),
      ];
    },
  }).element;
}

/** @param {Row} range */
function replicaChips(range) {
  const [regions, readers, witnesses] = [range.replica_regions, range.non_voters, range.witnesses].map(elements);
  const chips = elements(range.replicas).map((cell, at) => {
    const [kind, does] = witnesses.includes(cell)
      ? ['witness', 'is a witness']
      : readers.includes(cell)
        ? ['reader', 'is a non-voting replica']
        : ['voter', 'is a voting replica'];
    const told = `${cell} in ${regions[at]} ${cell === range.leaseholder ? 'has the lease' : does}`;
    const attributes = { class: `replica ${kind}`, style: colourOf(regions[at]), role: 'img', 'aria-label': told, title: told };
    return html('span', attributes, cell, cell === range.leaseholder && icon('lease'));
  });
  return html('div', { class: 'tags' }, chips);
}

/**
 * @param {AbortSignal} signal
 * @param {string} id
 */
function rangesPanel(signal, id) {
  const grid = new Grid(
    [
      { title: 'Range', key: 'range_id', show: (row) => (row.range_id === UNKNOWN_RANGE ? 'unknown' : `r${row.range_id}`) },
      { title: 'State', key: 'state', show: (row) => stateBadge(row.state) },
      { title: 'Index', key: 'index_name', kind: 'name' },
      { title: 'Rows of', key: 'region', show: (row) => row.region && regionTag(row.region) },
      { title: 'Replicas', key: 'replicas', show: replicaChips },
      { title: 'Size', key: 'bytes', kind: 'number', show: (row) => row.range_id !== UNKNOWN_RANGE && bytes(row.bytes) },
      { title: 'Why it is stored there', key: 'reason', kind: 'text' },
    ],
    'The table has no ranges.',
    RANGES_SHOWN,
  );
  return panel(signal, {
    title: 'Ranges',
    lead: "Small tables share a range, whose size includes them all. A replica has the colour of its cell's region, and a star marks the lease.",
    tools: grid.search,
    queries: { ranges: { sql: RANGES, parameters: [id] }, rules: DOMICILES },
    draw({ ranges, rules }) {
      const byName = new Map(rules.map((rule) => [rule.domicile, rule]));
      return grid.show(ranges.map((range) => ({ ...range, reason: rangeReason(range, byName.get(range.domicile)) })));
    },
  }).element;
}
