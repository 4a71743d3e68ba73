// The load of each region over time, and the ranges and tenants that cause it.

import { Chart } from '../lib/chart.js';
import { html } from '../lib/dom.js';
import { bytes, groupBy, milliseconds, number, tableName } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { regionColumn } from '../lib/list.js';
import { panel } from '../lib/panel.js';
import { bar, byPeriod, byRegion, empty, regionTag } from '../lib/widgets.js';
import { eventsPanel } from './events.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const historyFrom = (/** @type {string} */ view) => `
SELECT extract(epoch FROM sampled)::bigint AS epoch, region,
       sum(statements_per_second) AS statements, max(p50_ms) AS p50, max(p99_ms) AS p99, sum(errors_per_second) AS errors,
       sum(sessions) AS sessions, sum(retries_per_second) AS retries, max(lock_wait_ms_per_second) AS lock_waits,
       max(stalled_waits) AS stalls, max(cpu_percent) AS cpu, max(memory_bytes) AS memory,
       sum(disk_used_bytes) AS disk, min(disk_free_bytes) AS free
FROM meridian_catalog.${view} WHERE sampled > now() - $1::int * interval '1 minute'
GROUP BY sampled, region ORDER BY sampled, region`;

const HOUR = { sql: historyFrom('load_history'), stepS: 10, everyMs: 10_000, lead: 'Samples of ten seconds.' };
const DAY = {
  sql: historyFrom('load_history_day'),
  stepS: 300,
  everyMs: 60_000,
  lead: 'Samples of five minutes, with the peaks of lock waits, stalls, CPU and memory.',
};
/** @type {[string, string][]} */
const PERIODS = [
  ['10', 'Last 10 minutes'],
  ['60', 'Last hour'],
  ['360', 'Last 6 hours'],
  ['1440', 'Last 24 hours'],
];

const HOT_RANGES = `
SELECT range_id, coalesce(table_name, domicile) AS table_name, index_name, leaseholder, leaseholder_region,
       cpu_ms_per_second, reads_per_second, writes_per_second, pattern, remedy
FROM meridian_catalog.hot_ranges ORDER BY cpu_ms_per_second DESC, range_id LIMIT 20`;

const HOT_TENANTS = `
SELECT database, schema_name, table_name, tenant, router_region, statements_per_second, rows_per_second, busy_ms_per_second
FROM meridian_catalog.hot_tenants ORDER BY busy_ms_per_second DESC LIMIT 20`;

const HOT_SHOWN = 5;

/** @param {Visit} visit */
export function loadPage(visit) {
  const history = byPeriod(visit, PERIODS, '60', (signal, minutes, chooser) => [
    historyPanel(signal, minutes, chooser),
    eventsPanel(signal, minutes),
  ]);
  return [history, hotRangesPanel(visit.signal), hotTenantsPanel(visit.signal)];
}

/**
 * @param {AbortSignal} signal
 * @param {string} minutes
 * @param {HTMLElement} chooser
 */
function historyPanel(signal, minutes, chooser) {
  const { sql, stepS, everyMs, lead } = Number(minutes) > 60 ? DAY : HOUR;
  const charts = Object.entries({
    statements: new Chart('Statements', number, { note: 'per second' }),
    p50: new Chart('Latency', milliseconds, { note: 'median, slowest router' }),
    p99: new Chart('Latency', milliseconds, { note: 'p99, slowest router' }),
    errors: new Chart('Errors', number, { note: 'per second' }),
    sessions: new Chart('Sessions', number, { note: 'of all routers' }),
    retries: new Chart('Retries', number, { note: 'per second' }),
    lock_waits: new Chart('Lock waits', milliseconds, { note: 'per second, worst process' }),
    stalls: new Chart('Stalls', number, { note: 'overdue waits, worst process' }),
    cpu: new Chart('CPU', (percent) => `${Math.round(percent)} %`, { note: 'busiest process', top: 100 }),
    memory: new Chart('Memory', bytes, { note: 'largest process', base: 1024 }),
    disk: new Chart('Disk used', bytes, { note: 'by all cells', base: 1024 }),
    free: new Chart('Disk free', bytes, { note: 'fullest cell', base: 1024 }),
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
      chart.show(lines, Number(samples[0].epoch), Number(samples[samples.length - 1].epoch), stepS);
    }
    return element;
  }

  return panel(signal, {
    title: 'Load by region',
    lead: `${lead} A process loses its history when it restarts.`,
    tools: chooser,
    queries: { samples: { sql, parameters: [minutes], everyMs } },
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
      {
        title: 'Busiest table',
        key: 'table_name',
        kind: 'name',
        show: (row) => [html('b', {}, row.table_name), html('small', {}, row.index_name)],
      },
      { title: 'Leaseholder', key: 'leaseholder_region', show: (row) => [regionTag(row.leaseholder_region), ` ${row.leaseholder}`] },
      {
        title: 'CPU',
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
        show: (row) =>
          row.tenant ||
          html('small', {}, `Hidden. The table's owner can read it in database "${row.database}", at the console in ${row.router_region}.`),
      },
      { title: 'Table', key: 'table_name', kind: 'name', show: (row) => [html('b', {}, tableName(row)), html('small', {}, row.database)] },
      regionColumn('Clients in', 'router_region'),
      {
        title: 'Busy',
        key: 'busy_ms_per_second',
        kind: 'number',
        show: (row) => [`${milliseconds(row.busy_ms_per_second)}/s`, bar(Number(row.share))],
      },
      { title: 'Statements/s', key: 'statements_per_second', kind: 'number' },
      { title: 'Rows/s', key: 'rows_per_second', kind: 'number' },
    ],
    'No recent statement was limited to one tenant of a distributed table.',
    HOT_SHOWN,
  );
  return panel(signal, {
    title: 'Hot tenants',
    queries: { tenants: { sql: HOT_TENANTS } },
    draw: ({ tenants }) => grid.show(withShares(tenants, 'busy_ms_per_second')),
  }).element;
}
