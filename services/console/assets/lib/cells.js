// The queries about cells that the map and the banner share.

/** Asks the cells themselves, so it answers at once, and also while the catalog is away. */
export const SILENT = {
  sql: `
SELECT 's' || id::text AS cell, region FROM meridian_catalog.clocks WHERE kind = 'cell' AND error_ms IS NULL ORDER BY region, id`,
  isOptional: true,
};

export const CELLS = {
  sql: `
SELECT 's' || store_id::text AS cell, region, zone, state FROM meridian_catalog.cells ORDER BY store_id`,
  isOptional: true,
};
