// The last hour of load by region, and the ranges and tenants that cause it.

import { Chart } from '../lib/chart.js';
import { html } from '../lib/dom.js';
import { bytes, groupBy, milliseconds, number, tableName } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { panel } from '../lib/panel.js';
import { bar, byRegion, empty, regionTag } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const HISTORY = `
SELECT extract(epoch FROM sampled)::bigint AS epoch, region,
       sum(statements_per_second) AS statements, max(p50_ms) AS p50, max(p99_ms) AS p99,
       sum(retries_per_second) AS retries, sum(errors_per_second) AS errors,
       max(cpu_percent) AS cpu, sum(disk_used_bytes) AS disk, max(stalled_waits) AS stalls
FROM meridian_catalog.load_history WHERE sampled IS NOT NULL
GROUP BY sampled, region ORDER BY sampled, region`;

const HOT_RANGES = `
SELECT range_id, coalesce(table_name, domicile) AS table_name, index_name, leaseholder, leaseholder_region,
       cpu_ms_per_second, reads_per_second, writes_per_second, pattern, remedy
FROM meridian_catalog.hot_ranges ORDER BY cpu_ms_per_second DESC, range_id LIMIT 20`;

const HOT_TENANTS = `
SELECT database, schema_name, table_name, tenant, router_region, statements_per_second, rows_per_second, busy_ms_per_second
FROM meridian_catalog.hot_tenants ORDER BY busy_ms_per_second DESC LIMIT 20`;

const HOT_SHOWN = 5;

/** @param {Visit} visit */
export function loadPage({ signal }) {
  return [historyPanel(signal), hotRangesPanel(signal), hotTenantsPanel(signal)];
}

/** @param {AbortSignal} signal */
function historyPanel(signal) {
  const charts = Object.entries({
    statements: new Chart('Statements', number, { note: 'per second' }),
    p50: new Chart('Latency', milliseconds, { note: 'median, slowest router' }),
    p99: new Chart('Latency', milliseconds, { note: 'p99, slowest router' }),
    retries: new Chart('Retries', number, { note: 'per second' }),
    cpu: new Chart('Processor', (percent) => `${Math.round(percent)} %`, { note: 'busiest process', top: 100 }),
    disk: new Chart('Disk', bytes, { note: 'used by all cells', base: 1024 }),
    errors: new Chart('Errors', number, { note: 'per second' }),
    stalls: new Chart('Stalls', number, { note: 'overdue waits, worst process' }),
  });
  const element = html(
    'div',
    { class: 'charts' },
    charts.map(([, chart]) => chart.element),
  );

  /** @param {Row[]} samples */
  function draw(samples) {
    if (samples.length === 0) return empty('The first sample comes within ten seconds.');
    const regions = [...groupBy(samples, (row) => row.region)].sort(([one], [other]) => byRegion(one, other));
    for (const [column, chart] of charts) {
      const lines = regions.map(([region, rows]) => {
        const known = rows.filter((row) => row[column] !== '');
        return { region, values: new Map(known.map((row) => [Number(row.epoch), Number(row[column])])) };
      });
      chart.show(lines, Number(samples[0].epoch), Number(samples[samples.length - 1].epoch));
    }
    return element;
  }

  return panel(signal, {
    title: 'The last hour',
    lead: 'From the memory of each cell and router, so a process that restarts begins anew.',
    queries: { samples: { sql: HISTORY, everyMs: 10_000 } },
    draw: ({ samples }) => draw(samples),
  }).element;
}

/**
 * @param {Row[]} rows
 * @param {string} key
 * @returns {Row[]} Each with its `share` of the greatest.
 */
function withShares(rows, key) {
  const greatest = Math.max(...rows.map((row) => Number(row[key])));
  return rows.map((row) => ({ ...row, share: String(Number(row[key]) / greatest) }));
}

/** @param {AbortSignal} signal */
function hotRangesPanel(signal) {
  const grid = new Grid(
    [
      { title: 'Range', key: 'range_id', show: (row) => `r${row.range_id}` },
      { title: 'Mostly for', key: 'table_name', show: (row) => [html('b', {}, row.table_name), html('small', {}, row.index_name)] },
      { title: 'Lease', key: 'leaseholder_region', show: (row) => [regionTag(row.leaseholder_region), ` ${row.leaseholder}`] },
      {
        title: 'Processor',
        key: 'cpu_ms_per_second',
        kind: 'number',
        show: (row) => [`${milliseconds(row.cpu_ms_per_second)}/s`, bar(Number(row.share))],
      },
      { title: 'Reads/s', key: 'reads_per_second', kind: 'number' },
      { title: 'Writes/s', key: 'writes_per_second', kind: 'number' },
      { title: 'Pattern', key: 'pattern', kind: 'text', show: (row) => [row.pattern, html('small', {}, row.remedy)] },
    ],
    'No range is busy.',
    HOT_SHOWN,
  );
  return panel(signal, {
    title: 'Hot ranges',
    lead: 'Rates of the last ten seconds.',
    queries: { ranges: { sql: HOT_RANGES } },
    draw: ({ ranges }) => grid.show(withShares(ranges, 'cpu_ms_per_second')),
  }).element;
}

/** @param {AbortSignal} signal */
function hotTenantsPanel(signal) {
  const grid = new Grid(
    [
      {
        title: 'Tenant',
        key: 'tenant',
        kind: 'code',
        show: (row) => row.tenant || html('small', {}, 'Named only in its database and region'),
      },
      { title: 'Of', key: 'table_name', show: (row) => [html('b', {}, tableName(row)), html('small', {}, row.database)] },
      { title: 'At the routers of', key: 'router_region', show: (row) => regionTag(row.router_region) },
      {
        title: 'Busy',
        key: 'busy_ms_per_second',
        kind: 'number',
        show: (row) => [`${milliseconds(row.busy_ms_per_second)}/s`, bar(Number(row.share))],
      },
      { title: 'Statements/s', key: 'statements_per_second', kind: 'number' },
      { title: 'Rows/s', key: 'rows_per_second', kind: 'number' },
    ],
    'No statement has lately named one tenant of a distributed table.',
    HOT_SHOWN,
  );
  return panel(signal, {
    title: 'Hot tenants',
    queries: { tenants: { sql: HOT_TENANTS } },
    draw: ({ tenants }) => grid.show(withShares(tenants, 'busy_ms_per_second')),
  }).element;
}
