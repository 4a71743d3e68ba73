// From the rows of the catalog to what the map shows: regions with their zones, and for each domicile its replicas in each zone.

import { inSilentRegions } from './cells.js';
import { elements, groupBy, sum } from './format.js';
import { byRegion } from './widgets.js';

/** @import { Row } from './api.js' */
/** @typedef {{ name: string, state: string, isSilent: boolean }} Cell */
/** @typedef {{ name: string, cells: Cell[] }} Zone Without a name if the role may not see which zone a cell is in. */
/** @typedef {{ name: string, zones: Zone[] }} Region */
/** @typedef {{ voter: number, reader: number, witness: number, leases: number }} Replicas Counts of ranges. */
/**
 * @typedef {object} Domicile
 * @property {string} label
 * @property {string} home Empty for GLOBAL tables, and in a database without regions.
 * @property {string[] | null} permitted Null: every region.
 * @property {number} ranges None if the domicile does not tell them.
 * @property {number} unavailable
 * @property {number} bytes
 * @property {Map<string, Replicas>} byCell
 */

export const CATALOG = 'system';
/** So many cells of unknown zones each get a column of their own. */
const CELL_COLUMNS_MAX = 4;

/**
 * @param {object} rows
 * @param {Row[]} rows.zones
 * @param {Row[]} rows.cells Empty for most roles, which learn of cells from the replicas.
 * @param {Row[]} rows.replicas
 * @param {Row[]} rows.silent
 * @returns {Region[]}
 */
export function regionsOf({ zones, cells, replicas, silent }) {
  const known = new Map(cells.map((cell) => [cell.cell, cell]));
  for (const { replicas: stores, replica_regions: places } of replicas) {
    const regions = elements(places);
    for (const [at, cell] of elements(stores).entries()) {
      if (!known.has(cell)) known.set(cell, { cell, region: regions[at], zone: '', state: regions[at] ? 'live' : 'silent' });
    }
  }
  for (const { cell, region } of cells.length === 0 ? inSilentRegions(silent, zones) : []) {
    if (!known.has(cell)) known.set(cell, { cell, region, zone: '', state: 'silent' });
  }

  const unheard = new Set(silent.map((row) => row.cell));
  const cellOf = (/** @type {Row} */ { cell, state }) => ({ name: cell, state, isSilent: state === 'silent' || unheard.has(cell) });
  const inOrder = [...known.values()].sort((one, other) => one.cell.localeCompare(other.cell, 'en', { numeric: true }));
  const byName = groupBy(inOrder, (cell) => cell.region);

  return [...new Set([...zones.map((row) => row.region), ...byName.keys()])].sort(byRegion).map((name) => {
    const here = byName.get(name) ?? [];
    const columns = groupBy(here, ({ zone, cell }) => zone || (here.length <= CELL_COLUMNS_MAX ? cell : ''));
    const own = Array.from(columns.values(), (members) => ({ name: members[0].zone, cells: members.map(cellOf) }));
    return { name, zones: own.sort((one, other) => one.name.localeCompare(other.name)) };
  });
}

/**
 * @param {string} name
 * @param {Row} [rule] Of `meridian_catalog.domiciles`.
 */
export function domicileLabel(name, rule) {
  if (name === CATALOG) return 'Catalog';
  if (rule?.is_global === 't') return 'Global tables';
  if (!rule?.home_region) return 'All rows';
  return name.endsWith('/primary') ? 'Tables of the primary region' : `Rows of ${rule.home_region}`;
}

/**
 * @param {Row[]} replicas One for each set of replicas in a domicile.
 * @param {Row[]} rules Of `meridian_catalog.domiciles`.
 * @returns {Domicile[]}
 */
export function domicilesOf(replicas, rules) {
  const byName = new Map(rules.map((rule) => [rule.domicile, rule]));
  const groups = groupBy(replicas, (row) => row.domicile);
  const domiciles = Array.from(groups, ([name, rows]) => {
    const rule = byName.get(name);
    const home = rule?.is_global === 'f' ? rule.home_region : '';
    return {
      label: domicileLabel(name, rule),
      home,
      permitted: rule?.permitted_regions ? elements(rule.permitted_regions) : null,
      ranges: sum(rows, 'ranges'),
      unavailable: sum(
        rows.filter((row) => row.state === 'unavailable'),
        'ranges',
      ),
      bytes: sum(rows, 'bytes'),
      byCell: replicasByCell(rows),
    };
  });

  const rank = (/** @type {Domicile} */ { label, home }) =>
    label === domicileLabel(CATALOG) ? 3 : !home ? 2 : label.startsWith('Rows') ? 0 : 1;
  return domiciles.sort((one, other) => rank(one) - rank(other) || byRegion(one.home, other.home));
}

/** @param {Row[]} rows */
function replicasByCell(rows) {
  /** @type {Map<string, Replicas>} */
  const byCell = new Map();
  for (const row of rows) {
    const [readers, witnesses] = [elements(row.non_voters), elements(row.witnesses)];
    for (const cell of elements(row.replicas)) {
      const replicas = byCell.get(cell) ?? { voter: 0, reader: 0, witness: 0, leases: 0 };
      replicas[witnesses.includes(cell) ? 'witness' : readers.includes(cell) ? 'reader' : 'voter'] += Number(row.ranges);
      replicas.leases += cell === row.leaseholder ? Number(row.ranges) : 0;
      byCell.set(cell, replicas);
    }
  }
  return byCell;
}

/**
 * @param {Domicile} domicile
 * @param {Cell[]} cells
 * @returns {Replicas}
 */
export function replicasIn({ byCell }, cells) {
  const of = (/** @type {keyof Replicas} */ kind) => cells.reduce((all, { name }) => all + (byCell.get(name)?.[kind] ?? 0), 0);
  return { voter: of('voter'), reader: of('reader'), witness: of('witness'), leases: of('leases') };
}
