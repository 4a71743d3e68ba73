// The tables of the database, and for one of them each range with the reason for its place.

import { html } from '../lib/dom.js';
import { and, bytes, elements, groupBy, number, sum, tableName } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { SUPER_REGIONS, homeOf, superRegionOf } from '../lib/homes.js';
import { panel } from '../lib/panel.js';
import { badge, byRegion, colourOf, empty, facts, icon, regionTag } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const TABLES = `
SELECT table_id, schema_name, table_name, locality, residency, watched_residency, state
FROM meridian_catalog.tables WHERE database = current_database()
ORDER BY schema_name <> 'public', schema_name, table_name`;

/** From statistics, so no table is read. */
const SIZES = `
SELECT c.oid AS table_id, c.reltuples::bigint AS row_count, pg_total_relation_size(c.oid) AS bytes
FROM pg_catalog.pg_class c WHERE c.relkind IN ('r', 'm') AND c.reltuples >= 0 ORDER BY c.oid`;

/** Stands for the ranges of a domicile that only silent cells know. */
const UNKNOWN_RANGE = '0';

const PLACES = `
SELECT table_id, replica_regions, state, count(*) FILTER (WHERE range_id <> ${UNKNOWN_RANGE}) AS ranges
FROM (SELECT DISTINCT table_id, range_id, replica_regions::text, state
      FROM meridian_catalog.table_ranges WHERE database = current_database()) r
GROUP BY table_id, replica_regions, state ORDER BY table_id, replica_regions, state`;

const COLUMNAR = `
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
SELECT range_id, index_name, region, leaseholder, replicas, replica_regions, non_voters, witnesses, bytes, state, placement
FROM meridian_catalog.table_ranges WHERE table_id = $1::oid ORDER BY state = 'ok', index_name, region, range_id`;

const WISHES = `
SELECT kind, index_name, tenant, region, cell_class, copies, ranges, ranges_met, state, detail
FROM meridian_catalog.placement WHERE table_id = $1::oid`;

/** @param {Visit} visit */
export function tablesPage({ signal, parameters }) {
  const id = parameters.get('table');
  if (!id) return listPanel(signal);
  return [html('a', { class: 'back', href: '#/tables' }, 'All tables'), tablePanel(signal, id), rangesPanel(signal, id)];
}

/** @param {string} state */
function stateBadge(state) {
  return state && badge(state.replace('_', '-'), state === 'ok' ? 'ok' : state === 'unavailable' ? 'error' : 'warning');
}

/** @param {string} text Without the quotes that plain names do not need. */
function unquoted(text) {
  return text.replace(/"((?:[^"]|"")*)"/g, (quoted, name) => (/^[a-z_][a-z0-9_-]*$/.test(name) ? name : quoted));
}

/** @param {string} locality */
function inWords(locality) {
  return unquoted(locality).replace(/^(GLOBAL|REGIONAL BY (ROW( AS)?|TABLE IN( PRIMARY REGION)?))/, (words) => words.toLowerCase());
}

/** @param {Row | undefined} copy */
function columnarState(copy) {
  if (!copy) return '';
  return copy.available === 't' ? 'ready' : `${Math.floor(Number(copy.progress) * 100)} % built`;
}

/** @param {Row} table */
function policyOf({ residency, watched_residency: watched }) {
  return [unquoted(residency), watched && `watches ${unquoted(watched)}`].filter(Boolean).join(', ');
}

/** @param {Row} table */
function rangeCount({ ranges, has_unknown: hasUnknown }) {
  if (hasUnknown !== 't') return number(ranges);
  return ranges === '0' ? 'unknown' : `more than ${number(ranges)}`;
}

/** @param {AbortSignal} signal */
function listPanel(signal) {
  const link = (/** @type {Row} */ row) => html('a', { href: `#/tables?table=${row.table_id}`, 'data-key': row.table_id }, row.name);
  const grid = new Grid(
    [
      { title: 'Table', key: 'name', show: (row) => [link(row), row.state !== 'public' && badge(row.state, 'busy')] },
      { title: 'Locality', key: 'locality' },
      { title: 'Policy', key: 'policy', kind: 'code' },
      { title: 'Copies in', key: 'regions', show: (row) => html('div', { class: 'tags' }, JSON.parse(row.regions).map(regionTag)) },
      { title: 'Columnar copy', key: 'columnar' },
      { title: 'Rows', key: 'row_count', kind: 'number' },
      { title: 'Size', key: 'bytes', kind: 'number', show: (row) => bytes(row.bytes) },
      { title: 'Ranges', key: 'ranges', kind: 'number', show: rangeCount },
      { title: 'State', key: 'health', show: (row) => stateBadge(row.health) },
    ],
    'This database has no tables yet.',
  );

  return panel(signal, {
    title: 'Tables',
    lead: 'Rows and sizes are those of the last ANALYZE, for one copy before compression.',
    tools: grid.search,
    queries: {
      tables: { sql: TABLES, everyMs: 10_000 },
      places: { sql: PLACES, isOptional: true, everyMs: 10_000 },
      sizes: { sql: SIZES, isOptional: true, everyMs: 30_000 },
      columnar: { sql: COLUMNAR, isOptional: true, everyMs: 10_000 },
    },
    draw: (rows) => grid.show(joined(rows)),
  }).element;
}

/** @param {Record<'tables' | 'places' | 'sizes' | 'columnar', Row[]>} rows */
function joined({ tables, places, sizes, columnar }) {
  const [placesById, sizesById] = [places, sizes].map((rows) => groupBy(rows, (row) => row.table_id));
  const copies = groupBy(columnar, tableName);
  return tables.map((table) => {
    const [own, size] = [placesById.get(table.table_id) ?? [], sizesById.get(table.table_id)?.[0]];
    const regions = new Set(own.flatMap((row) => elements(row.replica_regions)));
    return {
      ...table,
      name: tableName(table),
      locality: inWords(table.locality),
      policy: policyOf(table),
      regions: JSON.stringify([...regions].sort(byRegion)),
      columnar: columnarState(copies.get(tableName(table))?.[0]),
      row_count: size?.row_count ?? '',
      bytes: size?.bytes ?? '',
      ranges: own.length > 0 ? String(sum(own, 'ranges')) : '',
      has_unknown: own.some((row) => row.ranges === '0') ? 't' : 'f',
      health: ['unavailable', 'under_replicated', 'ok'].find((state) => own.some((row) => row.state === state)) ?? '',
    };
  });
}

/**
 * Why the rows of a table lie where they lie.
 * @param {Row} table
 * @param {Row[]} superRegions
 */
function reason({ locality, residency, primary_region: primary, regions: listed, survival_goal: goal, placement }, superRegions) {
  if (!locality) return 'The database has no regions, so copies may lie in any cell. They are spread over the zones.';

  const { kind, regions } = homeOf(locality, primary, elements(listed));
  if (kind === 'global') return `The table is global: it is written in ${primary}, and every region has a copy that it reads by itself.`;

  const chooser = residency ? `the policy ${unquoted(residency)}` : 'its region column';
  const home =
    kind === 'row' ? `Each row lives in the region that ${chooser} names, among ${and(regions)}.` : `All rows live in ${regions[0]}.`;
  const borders = superRegions
    .filter((row) => regions.some((region) => superRegionOf(region, superRegions) === row))
    .map((row) => `Rows of super region ${row.super_region_name} have copies only in ${and(elements(row.regions))}.`);
  const others = regions.filter((region) => !superRegionOf(region, superRegions));
  if (others.length === 0) return [home, ...borders].join(' ');

  const rest = borders.length > 0 ? [`The other rows live in ${and(others)}.`] : [];
  return [home, ...borders, ...rest, placementReason(placement, goal)].join(' ');
}

/**
 * @param {string} placement
 * @param {string} goal
 */
function placementReason(placement, goal) {
  if (placement === 'restricted') return 'The database has PLACEMENT RESTRICTED, so no other region has a copy.';
  if (goal === 'region') return 'The database is to survive the loss of a region, so other regions have copies that vote.';
  return 'The copies that vote lie there, and each other region has one for reading.';
}

/**
 * The survival goals of a table's rows. A global table has the highest goal of any region.
 * @param {Row} table
 * @param {Row[]} superRegions
 */
function survival({ locality, primary_region: primary, regions: listed, survival_goal: goal }, superRegions) {
  if (!locality) return goal && `the loss of a ${goal}`;

  const { kind, regions } = homeOf(locality, primary, elements(listed));
  const goalOf = (/** @type {string} */ region) => superRegionOf(region, superRegions)?.survival_goal ?? goal;
  if (kind === 'global') return `the loss of a ${elements(listed).map(goalOf).includes('region') ? 'region' : goalOf(primary)}`;

  const byGoal = groupBy(regions, goalOf);
  return Array.from(byGoal, ([own, homes]) => `the loss of a ${own}${byGoal.size > 1 ? ` in ${and(homes)}` : ''}`).join('; ');
}

/**
 * @param {AbortSignal} signal
 * @param {string} id
 */
function tablePanel(signal, id) {
  const parameters = [id];
  const wishes = new Grid(
    [
      { title: 'Wish of', key: 'kind', show: (row) => [row.kind, html('small', {}, row.index_name || row.tenant)] },
      { title: 'Cell class', key: 'cell_class' },
      { title: 'Copies', key: 'copies', kind: 'number' },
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
      wished: { sql: WISHES, parameters, isOptional: true },
    },
    draw({ tables: [table], superRegions, sizes: [size], columnar, wished }) {
      if (!table) return empty('There is no such table.');
      const copy = columnar.find((row) => tableName(row) === tableName(table));
      const ofCopy = copy && `${columnarState(copy)}, ${bytes(copy.bytes)} on ${and(elements(copy.stores)) || 'no cell'}`;
      return [
        html('h3', { class: 'subject' }, tableName(table), table.state !== 'public' && badge(table.state, 'busy')),
        html('p', { class: 'reason' }, reason(table, superRegions)),
        facts([
          ['Locality', inWords(table.locality)],
          ['Policy', policyOf(table)],
          ['Survives', survival(table, superRegions)],
          ['Buckets', table.buckets],
          ['Distributed by', and(elements(table.group_columns))],
          ['Rows', size ? number(size.row_count) : 'not analysed yet'],
          ['Size', size && bytes(size.bytes)],
          ['Columnar copy', ofCopy],
          ['The copy waits for', copy?.waiting_for],
        ]),
        wished.length > 0 && wishes.show(wished),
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
        ? ['reader', 'only reads']
        : ['voter', 'votes'];
    const told = `${cell} in ${regions[at]} ${cell === range.leaseholder ? 'has the lease' : does}`;
    const attributes = { class: `copy ${kind}`, style: colourOf(regions[at]), role: 'img', 'aria-label': told, title: told };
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
      { title: 'Index', key: 'index_name' },
      { title: 'Rows of', key: 'region', show: (row) => row.region && regionTag(row.region) },
      { title: 'Copies', key: 'replicas', show: replicaChips },
      { title: 'Size', key: 'bytes', kind: 'number', show: (row) => row.range_id !== UNKNOWN_RANGE && bytes(row.bytes) },
      { title: 'State', key: 'state', show: (row) => stateBadge(row.state) },
      { title: 'Why it lies there', key: 'placement', kind: 'text' },
    ],
    'It has no ranges.',
  );
  return panel(signal, {
    title: 'Ranges',
    lead: "Small tables share a range, and its size is that of them all. Each copy has the colour of its cell's region.",
    tools: grid.search,
    queries: { ranges: { sql: RANGES, parameters: [id] } },
    draw: ({ ranges }) => grid.show(ranges),
  }).element;
}
