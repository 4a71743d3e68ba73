// The map: where rows may be stored, and where they are.

import { CELLS, ROUND_TRIPS, SILENT, ZONES } from '../lib/cells.js';
import { Slot, changes, html, replace } from '../lib/dom.js';
import { count, groupBy, number, sum, tableName } from '../lib/format.js';
import { DOMICILES, SUPER_REGIONS } from '../lib/homes.js';
import { follow, panel } from '../lib/panel.js';
import { CATALOG, domicilesOf, regionsOf } from '../lib/placement.js';
import { drawMap } from '../lib/territories.js';
import { findingsPanel } from './findings.js';
import { trafficPanel } from './traffic.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Query } from '../lib/panel.js' */
/** @import { Visit } from '../main.js' */

const TABLES = `
SELECT t.table_id, t.schema_name, t.table_name, i.inhparent AS parent_id
FROM meridian_catalog.tables t LEFT JOIN pg_catalog.pg_inherits i
  ON i.inhrelid = t.table_id AND i.inhparent IN (SELECT partrelid FROM pg_catalog.pg_partitioned_table)
WHERE t.database = current_database()
ORDER BY t.schema_name <> 'public', t.schema_name, t.table_name`;

/** Range 0 stands for the ranges that only silent cells know. */
const replicasFrom = (/** @type {string} */ source) => `
SELECT domicile, replicas, replica_regions, non_voters, witnesses, leaseholder, state,
       count(*) FILTER (WHERE range_id <> 0) AS ranges, sum(bytes) AS bytes
FROM (SELECT DISTINCT range_id, domicile, replicas::text, replica_regions::text, non_voters::text, witnesses::text,
             leaseholder, state, bytes
      FROM meridian_catalog.${source}) r
GROUP BY domicile, replicas, replica_regions, non_voters, witnesses, leaseholder, state
ORDER BY domicile, replicas, leaseholder`;

/** Only this view has the catalog's ranges, and most roles may not read it. */
const ALL_RANGES = { sql: replicasFrom('ranges'), isOptional: true, everyMs: 15_000 };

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
    const ids = table && [`{${withPartitions(id, tables).join(',')}}`];
    slot.show((own) => [placementPanel(own, session.region, chooser, ids), trafficPanel(own, ids)]);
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
 * Reconciles the map with the number of ranges that the health check gives.
 * @param {Row[]} own
 * @param {Row[]} catalog
 * @param {Row[]} all
 */
function rangeCounts(own, catalog, all) {
  const [drawn, ofCatalog] = [sum(own, 'ranges'), sum(catalog, 'ranges')];
  const others = sum(all, 'ranges') - drawn - ofCatalog;
  const rest = others > 0 ? ` It omits ${count(others, 'range')} without a table of this database.` : '';
  return `The map shows ${count(drawn, 'range')} of this database and ${number(ofCatalog)} of the catalog, which every database needs.${rest}`;
}

/**
 * @param {AbortSignal} signal
 * @param {string} gateway
 * @param {HTMLElement} chooser
 * @param {string[] | undefined} parameters The array of the chosen table's id and those of its partitions.
 */
function placementPanel(signal, gateway, chooser, parameters) {
  const condition = parameters ? 'table_id = ANY ($1::oid[])' : 'database = current_database()';
  const queries = {
    replicas: { sql: replicasFrom(`table_ranges WHERE ${condition}`), parameters },
    rules: DOMICILES,
    superRegions: SUPER_REGIONS,
    zones: ZONES,
    cells: CELLS,
    silent: SILENT,
    trips: { ...ROUND_TRIPS, isOptional: true },
  };

  return panel(signal, {
    title: 'Where rows are stored',
    tools: chooser,
    queries: /** @type {typeof queries & { all: Query }} */ (parameters ? queries : { ...queries, all: ALL_RANGES }),
    draw({ all = [], ...rows }) {
      const catalog = all.filter((row) => row.domicile === CATALOG);
      const replicas = [...rows.replicas, ...catalog];
      const map = drawMap(regionsOf({ ...rows, replicas }), rows.superRegions, domicilesOf(replicas, rows.rules), rows.trips, gateway);
      return [map, catalog.length > 0 && html('p', { class: 'lead footnote' }, rangeCounts(rows.replicas, catalog, all))];
    },
  }).element;
}
