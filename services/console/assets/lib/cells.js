// The queries about cells that the banner and several pages share.

/** @import { Row } from './api.js' */

/** Asks the cells themselves, so it answers at once, and also while the catalog is away. */
export const SILENT = {
  sql: `
SELECT 's' || id::text AS cell, region, answering = 0 AS is_whole_region
FROM (SELECT id, region, error_ms, count(error_ms) OVER (PARTITION BY region) AS answering
      FROM meridian_catalog.clocks WHERE kind = 'cell') c
WHERE error_ms IS NULL ORDER BY region, id`,
  isOptional: true,
};

export const CELLS = {
  sql: `
SELECT 's' || store_id::text AS cell, region, zone, state FROM meridian_catalog.cells ORDER BY store_id`,
  isOptional: true,
};

export const ROUND_TRIPS = {
  sql: `
SELECT from_region, to_region, round_trip_ms FROM meridian_catalog.round_trips ORDER BY from_region, to_region`,
  everyMs: 30_000,
};

export const ZONES = {
  sql: `
SELECT region, zone FROM meridian_catalog.zones`,
  isOptional: true,
  everyMs: 30_000,
};

/**
 * Routers also remember cells that were decommissioned, and only `CELLS` tells them apart. Every role can see that a region is
 * still part of the cluster, and that none of its cells answers.
 * @param {Row[]} silent
 * @param {Row[]} zones
 */
export function inSilentRegions(silent, zones) {
  return silent.filter((row) => row.is_whole_region === 't' && zones.some((zone) => zone.region === row.region));
}
