// The tables of the database, with the regions that store their rows.

import { html, replace } from '../lib/dom.js';
import { bytes, count, elements, groupBy, number, sum, tableName } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { DOMICILES } from '../lib/homes.js';
import { stateBadge, tableLink } from '../lib/list.js';
import { localityInWords, policyOf, storedIn } from '../lib/locality.js';
import { panel } from '../lib/panel.js';
import { actionButton, badge } from '../lib/widgets.js';
import { unusedIndexesPanel } from './table-schema.js';
import { COLUMNAR, UNKNOWN_RANGE, columnarState, tablePage } from './table.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const TABLES = `
SELECT table_id, schema_name, table_name, locality, residency, watched_residency, state
FROM meridian_catalog.tables WHERE database = current_database()
ORDER BY schema_name <> 'public', schema_name, table_name`;

/** Reads statistics, and no table. `to_analyze` is the quoted name of a table that has none, if the role owns it. */
const SIZES = `
SELECT c.oid AS table_id, CASE WHEN c.reltuples >= 0 THEN c.reltuples::bigint END AS row_count,
       CASE WHEN c.reltuples >= 0 THEN pg_total_relation_size(c.oid) END AS bytes,
       CASE WHEN c.reltuples < 0 AND pg_has_role(c.relowner, 'USAGE') THEN c.oid::regclass::text END AS to_analyze
FROM pg_catalog.pg_class c
WHERE c.relkind IN ('r', 'm') AND c.relpersistence <> 't' AND c.relnamespace <> 'pg_catalog'::regnamespace
  AND c.relnamespace <> 'information_schema'::regnamespace ORDER BY c.oid`;

const PLACES = `
SELECT table_id, domicile, replica_regions, state, count(*) FILTER (WHERE range_id <> ${UNKNOWN_RANGE}) AS ranges
FROM (SELECT DISTINCT table_id, domicile, range_id, replica_regions::text, state
      FROM meridian_catalog.table_ranges WHERE database = current_database()) r
GROUP BY table_id, domicile, replica_regions, state ORDER BY table_id, domicile, replica_regions, state`;

const ANALYZED_AT_ONCE_MAX = 50;

/** @param {Visit} visit */
export function tablesPage({ signal, parameters }) {
  const id = parameters.get('table');
  return id ? tablePage(signal, id) : [tablesPanel(signal), unusedIndexesPanel(signal)];
}

/** @param {Row} table */
function rangeCount({ ranges, has_unknown: hasUnknown }) {
  if (hasUnknown !== 't') return number(ranges);
  return ranges === '0' ? 'unknown' : `more than ${number(ranges)}`;
}

/** @param {Row} table */
function nameOf(table) {
  const columnar = table.columnar && html('small', {}, `columnar replica: ${table.columnar}`);
  return [tableLink(table), table.state !== 'public' && badge(table.state, 'busy'), columnar];
}

/**
 * @param {Row[]} sizes
 * @param {() => void} done
 */
function analyzeButton(sizes, done) {
  const names = sizes
    .map((row) => row.to_analyze)
    .filter(Boolean)
    .slice(0, ANALYZED_AT_ONCE_MAX);
  const action = { label: 'Analyze', subject: count(names.length, 'table'), sql: `ANALYZE ${names.join(', ')}`, isSlow: true, done };
  return names.length > 0 && actionButton(action);
}

/** @param {AbortSignal} signal */
function tablesPanel(signal) {
  const rows = (/** @type {Row} */ row) => (row.lacks_statistics ? html('small', {}, 'not analysed yet') : number(row.row_count));
  const grid = new Grid(
    [
      { title: 'Table', key: 'name', kind: 'name', show: nameOf },
      { title: 'State', key: 'health', show: (row) => stateBadge(row.health) },
      {
        title: 'Locality',
        key: 'locality',
        kind: 'name',
        show: (row) => [row.locality, row.policy && html('small', {}, `policy ${row.policy}`)],
      },
      { title: 'Stored in', key: 'regions', kind: 'text', show: (row) => storedIn(JSON.parse(row.regions)) },
      { title: 'Rows', key: 'row_count', kind: 'number', show: rows },
      { title: 'Size', key: 'bytes', kind: 'number', show: (row) => bytes(row.bytes) },
      { title: 'Ranges', key: 'ranges', kind: 'number', show: rangeCount },
    ],
    'This database has no tables yet.',
  );

  const analyze = html('span');
  const view = panel(signal, {
    title: 'Tables',
    lead: 'Rows and sizes come from the last ANALYZE, and count one replica before compression.',
    tools: [analyze, grid.search],
    queries: {
      tables: { sql: TABLES, everyMs: 10_000 },
      places: { sql: PLACES, isOptional: true, everyMs: 10_000 },
      rules: { ...DOMICILES, isOptional: true, everyMs: 30_000 },
      sizes: { sql: SIZES, isOptional: true, everyMs: 30_000 },
      columnar: { sql: COLUMNAR, isOptional: true, everyMs: 10_000 },
    },
    draw(answers) {
      replace(
        analyze,
        analyzeButton(answers.sizes, () => view.refresh()),
      );
      return grid.show(joined(answers));
    },
  });
  return view.element;
}

/**
 * Returns the regions of each domicile's replicas. Its rule stands in for ranges that only silent cells know.
 * @param {Row[]} places
 * @param {Map<string, Row[]>} rules
 */
function regionSets(places, rules) {
  const regionsOf = (/** @type {Row} */ row) =>
    elements(row.ranges === '0' ? (rules.get(row.domicile)?.[0].permitted_regions ?? '') : row.replica_regions);
  return Array.from(groupBy(places, (row) => row.domicile).values(), (rows) => [...new Set(rows.flatMap(regionsOf))].filter(Boolean));
}

/** @param {Record<'tables' | 'places' | 'rules' | 'sizes' | 'columnar', Row[]>} rows */
function joined({ tables, places, rules, sizes, columnar }) {
  const [placesById, sizesById] = [places, sizes].map((rows) => groupBy(rows, (row) => row.table_id));
  const [replicas, rulesByName] = [groupBy(columnar, tableName), groupBy(rules, (rule) => rule.domicile)];
  return tables.map((table) => {
    const [own, size] = [placesById.get(table.table_id) ?? [], sizesById.get(table.table_id)?.[0]];
    return {
      ...table,
      name: tableName(table),
      locality: localityInWords(table.locality),
      policy: policyOf(table),
      regions: JSON.stringify(regionSets(own, rulesByName)),
      columnar: columnarState(replicas.get(tableName(table))?.[0]),
      lacks_statistics: size?.row_count === '' ? 't' : '',
      row_count: size?.row_count ?? '',
      bytes: size?.bytes ?? '',
      ranges: own.length > 0 ? String(sum(own, 'ranges')) : '',
      has_unknown: own.some((row) => row.ranges === '0') ? 't' : 'f',
      health: ['unavailable', 'under_replicated', 'ok'].find((state) => own.some((row) => row.state === state)) ?? '',
    };
  });
}
