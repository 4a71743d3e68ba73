// The home regions of each table, by its locality. Plans are marked from this.

import { elements, groupBy } from './format.js';

/** @import { Row } from './api.js' */
/** @typedef {{ kind: 'global' | 'table' | 'row', regions: string[] }} Home */

export const HOMES = {
  sql: `
SELECT t.table_name, t.locality, d.primary_region, d.regions
FROM meridian_catalog.tables t JOIN meridian_catalog.databases d ON d.name = t.database
WHERE t.database = current_database() AND t.locality IS NOT NULL`,
  isOptional: true,
  everyMs: 60_000,
};

export const DOMICILES = {
  sql: `
SELECT domicile, permitted_regions, home_region, is_global, is_restricted FROM meridian_catalog.domiciles`,
};

export const SUPER_REGIONS = {
  sql: `
SELECT super_region_name, regions, survival_goal FROM meridian_catalog.super_regions
WHERE database_name = current_database() ORDER BY super_region_name`,
};

/**
 * @param {string} region
 * @param {Row[]} superRegions The rows of `SUPER_REGIONS`.
 */
export function superRegionOf(region, superRegions) {
  return superRegions.find((row) => elements(row.regions).includes(region));
}

/**
 * @param {string} locality As `meridian_catalog.tables` has it.
 * @param {string} primary
 * @param {string[]} regions Those of the database.
 * @returns {Home}
 */
export function homeOf(locality, primary, regions) {
  if (locality === 'GLOBAL') return { kind: 'global', regions: [primary] };
  if (locality.startsWith('REGIONAL BY ROW')) return { kind: 'row', regions };
  return { kind: 'table', regions: [/^REGIONAL BY TABLE IN "(.*)"$/s.exec(locality)?.[1] ?? primary] };
}

/**
 * Plans name no schema, so a name is left out if its tables differ.
 * @param {Row[]} rows Of `HOMES`.
 */
export function homesByName(rows) {
  /** @type {Map<string, Home>} */
  const homes = new Map();
  for (const [name, [first, ...others]] of groupBy(rows, (row) => row.table_name)) {
    if (others.every((other) => other.locality === first.locality)) {
      homes.set(name, homeOf(first.locality, first.primary_region, elements(first.regions)));
    }
  }
  return homes;
}
