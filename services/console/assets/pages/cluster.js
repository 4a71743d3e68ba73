// The cells and routers, the distances between their regions, the lag of their replicas, and their clocks.

import { html } from '../lib/dom.js';
import { bytes, milliseconds, number, seconds, sentence } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { ROUND_TRIPS } from '../lib/cells.js';
import { bytesColumn, listPanel, millisecondsColumn, regionColumn, stateBadge } from '../lib/list.js';
import { panel } from '../lib/panel.js';
import { badge, bar, byRegion, empty, regionTag } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Column } from '../lib/grid.js' */
/** @import { Visit } from '../main.js' */

/** Asks the processes themselves, so it also answers while the catalog is unavailable. */
const PROCESSES = `
SELECT kind, id, region, responds, version, extract(epoch FROM now() - started)::bigint AS uptime, cpu_percent,
       memory_bytes, memory_limit_bytes, sessions, disk_used_bytes, disk_free_bytes
FROM meridian_catalog.processes ORDER BY kind, id`;

const REGISTRY = `
SELECT store_id AS id, address, zone, class, version, state, replicas, leases FROM meridian_catalog.cells`;

/** The closed timestamp of an idle range stands still although no write is missing. */
const LAG = `
SELECT replica AS cell, region, count(*) AS replicas, count(applied_index) AS known,
       count(*) FILTER (WHERE entries_behind > 0) AS behind, max(entries_behind) AS entries,
       max(lag_ms) FILTER (WHERE NOT is_asleep) AS lag_ms
FROM meridian_catalog.replica_lag GROUP BY replica, region
ORDER BY count(applied_index) > 0, max(entries_behind) DESC, length(replica), replica`;

const CLOCKS = `
SELECT CASE kind WHEN 'cell' THEN 'cell s' ELSE 'router ' END || id::text AS process, region, error_ms, source, trouble
FROM meridian_catalog.clocks ORDER BY trouble IS NULL, kind, id`;

const PROCESSES_SHOWN = 12;

/** @type {Column[]} */
const PROCESS_COLUMNS = [
  { title: 'Version', key: 'version' },
  { title: 'Uptime', key: 'uptime', kind: 'number', show: (row) => seconds(row.uptime) },
  { title: 'CPU', key: 'cpu_percent', kind: 'number', show: (row) => row.cpu_percent && `${Math.round(Number(row.cpu_percent))} %` },
  { title: 'Memory', key: 'memory_bytes', kind: 'number', show: memoryOf },
];

/** @param {Visit} visit */
export function clusterPage({ signal }) {
  const left = html('div', { class: 'slot' }, roundTripsPanel(signal), lagPanel(signal));
  return [processesPanel(signal), html('div', { class: 'columns' }, left, clocksPanel(signal))];
}

/** @param {Row} process */
function memoryOf({ memory_bytes: used, memory_limit_bytes: limit }) {
  if (!used || !limit) return bytes(used);
  return [bytes(used), html('span', { class: 'of' }, ` of ${bytes(limit)}`), bar(Number(used) / Number(limit))];
}

/**
 * Routers also remember cells that were decommissioned, and only the registry tells them apart.
 * @param {Row[]} processes
 * @param {Row[] | undefined} registry
 * @returns {Row[]}
 */
function cellsOf(processes, registry) {
  const byId = new Map(registry?.map((row) => [row.id, row]));
  const cells = processes.filter((row) => row.kind === 'cell' && (!registry || byId.has(row.id) || row.responds === 't'));
  return cells.map((cell) => {
    const { address = '', zone = '', class: kind = '', version = '', state = 'live', replicas = '', leases = '' } = byId.get(cell.id) ?? {};
    return {
      ...cell,
      ...{ address, zone, class: kind, replicas, leases },
      name: `s${cell.id}`,
      version: cell.version || version,
      state: state === 'live' && cell.responds === 'f' ? 'silent' : state,
    };
  });
}

/** @param {AbortSignal} signal */
function processesPanel(signal) {
  const cells = new Grid(
    [
      {
        title: 'Cell',
        key: 'name',
        show: (row) => [html('b', { title: row.address }, row.name), row.class && html('small', {}, row.class)],
      },
      { title: 'State', key: 'state', show: (row) => stateBadge(row.state) },
      regionColumn('Region', 'region'),
      { title: 'Zone', key: 'zone' },
      ...PROCESS_COLUMNS,
      bytesColumn('Disk used', 'disk_used_bytes'),
      bytesColumn('Disk free', 'disk_free_bytes'),
      { title: 'Replicas', key: 'replicas', kind: 'number' },
      { title: 'Leases', key: 'leases', kind: 'number' },
    ],
    'No cell is known.',
  );
  const routers = new Grid(
    [
      { title: 'Router', key: 'id', show: (row) => html('b', {}, row.id) },
      regionColumn('Region', 'region'),
      ...PROCESS_COLUMNS,
      { title: 'Sessions', key: 'sessions', kind: 'number' },
    ],
    'No router answers.',
  );
  const both = [cells.element, html('h3', { class: 'section' }, 'Routers'), routers.element];

  return panel(signal, {
    title: 'Cells and routers',
    lead: 'Cells store replicas, and routers run SQL. Those that share a process, as in the demo, show the same CPU and memory.',
    queries: { processes: { sql: PROCESSES }, registry: { sql: REGISTRY, isOptional: true } },
    draw({ processes }, { registry }) {
      cells.show(cellsOf(processes, registry?.rows));
      routers.show(processes.filter((row) => row.kind === 'router'));
      return both;
    },
  }).element;
}

/** @param {Row[]} trips */
function roundTripMatrix(trips) {
  if (trips.length === 0) return empty('No round trip has been measured. That needs a second region.');
  const regions = [...new Set(trips.flatMap((row) => [row.from_region, row.to_region]))].sort(byRegion);
  const time = (/** @type {string} */ from, /** @type {string} */ to) =>
    milliseconds(trips.find((row) => row.from_region === from && row.to_region === to)?.round_trip_ms ?? '') || '–';

  const head = regions.map((to) => html('th', { scope: 'col', class: 'number' }, regionTag(to)));
  const line = (/** @type {string} */ from) =>
    html(
      'tr',
      {},
      html('td', {}, regionTag(from)),
      regions.map((to) => html('td', { class: 'number' }, time(from, to))),
    );
  const thead = html('thead', {}, html('tr', {}, html('th', { scope: 'col' }, 'From, to'), head));
  return html('div', { class: 'scroll', tabindex: 0 }, html('table', {}, thead, html('tbody', {}, regions.map(line))));
}

/** @param {AbortSignal} signal */
function roundTripsPanel(signal) {
  return panel(signal, {
    title: 'Round trips',
    lead: 'The network time between regions, measured once a minute.',
    queries: { trips: ROUND_TRIPS },
    draw: ({ trips }) => roundTripMatrix(trips),
  }).element;
}

/** @param {AbortSignal} signal */
function lagPanel(signal) {
  const behind = (/** @type {Row} */ row) =>
    row.known === '0' ? badge('no answer', 'error') : `${number(row.behind)} of ${number(row.replicas)}`;
  return listPanel(signal, {
    title: 'Replica lag',
    lead: "Each cell's slowest replica. Follower reads normally lag by a few seconds.",
    query: { sql: LAG, everyMs: 10_000 },
    columns: [
      { title: 'Cell', key: 'cell', show: (row) => html('b', {}, row.cell) },
      regionColumn('Region', 'region'),
      { title: 'Replicas behind', key: 'behind', kind: 'number', show: behind },
      { title: 'Log entries behind', key: 'entries', kind: 'number' },
      millisecondsColumn('Follower read lag', 'lag_ms'),
    ],
    empty: 'No cell has a replica that your role may see.',
    rowsMax: PROCESSES_SHOWN,
  });
}

/** @param {AbortSignal} signal */
function clocksPanel(signal) {
  const error = (/** @type {Row} */ row) => (row.error_ms ? `± ${milliseconds(row.error_ms)}` : badge('no answer', 'error'));
  const source = (/** @type {Row} */ row) => [
    row.source,
    row.error_ms && row.trouble && html('small', { class: 'trouble' }, sentence(row.trouble)),
  ];
  return listPanel(signal, {
    title: 'Clocks',
    lead: 'How far each clock may be from true time.',
    query: { sql: CLOCKS },
    columns: [
      { title: 'Process', key: 'process' },
      regionColumn('Region', 'region'),
      { title: 'Error bound', key: 'error_ms', kind: 'number', show: error },
      { title: 'Source', key: 'source', show: source },
    ],
    empty: 'No process has answered.',
    rowsMax: PROCESSES_SHOWN,
  });
}
