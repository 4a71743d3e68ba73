// A timeline of the jobs and process starts that may explain a change in the charts.

import { html } from '../lib/dom.js';
import { and, groupBy } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { panel } from '../lib/panel.js';
import { badge } from '../lib/widgets.js';
import { stateBadge } from '../lib/list.js';

/** @import { Row } from '../lib/api.js' */

const JOB_EVENTS = `
SELECT floor(extract(epoch FROM happened)) AS epoch, event, format('Job %s: %s', id, description) AS subject
FROM (SELECT created AS happened, 'started' AS event, id, description FROM meridian_catalog.jobs
      UNION ALL SELECT finished, state, id, description FROM meridian_catalog.jobs WHERE finished IS NOT NULL) e
WHERE happened > now() - $1::int * interval '1 minute' ORDER BY happened DESC LIMIT 500`;

const STARTS = `
SELECT floor(extract(epoch FROM started)) AS epoch, kind, id, version FROM meridian_catalog.processes
WHERE started > now() - $1::int * interval '1 minute' ORDER BY started DESC, kind, id`;

const EVERY_MS = 15_000;
const EVENTS_SHOWN = 8;

/**
 * Processes that started within the same second share a line.
 * @param {Row[]} starts
 */
function startEvents(starts) {
  return Array.from(groupBy(starts, (row) => `${row.epoch} ${row.kind} ${row.version}`).values(), (rows) => {
    const [{ epoch, kind, version }] = rows;
    const names = and(rows.map(({ id }) => (kind === 'cell' ? `s${id}` : id)));
    const noun = `${kind === 'cell' ? 'Cell' : 'Router'}${rows.length > 1 ? 's' : ''}`;
    return { epoch, event: 'started', subject: `${noun} ${names}, version ${version}` };
  });
}

/**
 * @param {AbortSignal} signal
 * @param {string} minutes
 */
export function eventsPanel(signal, minutes) {
  const time = (/** @type {Row} */ { epoch }) =>
    new Date(Number(epoch) * 1000).toLocaleString('en-GB', { weekday: 'short', hour: '2-digit', minute: '2-digit', second: '2-digit' });
  const grid = new Grid(
    [
      { title: 'Time', key: 'epoch', show: time },
      { title: 'Event', key: 'event', show: (row) => (row.event === 'started' ? badge('started') : stateBadge(row.event)) },
      { title: 'Subject', key: 'subject', kind: 'main', show: (row) => html('div', { class: 'clipped', title: row.subject }, row.subject) },
    ],
    'Nothing that your role may see happened in this period.',
    EVENTS_SHOWN,
  );
  const parameters = [minutes];
  return panel(signal, {
    title: 'Events',
    lead: 'Schema changes, backups and other jobs of the same period, and the latest start of each cell and router.',
    queries: {
      jobs: { sql: JOB_EVENTS, parameters, everyMs: EVERY_MS },
      starts: { sql: STARTS, parameters, isOptional: true, everyMs: EVERY_MS },
    },
    draw: ({ jobs, starts }) => grid.show([...jobs, ...startEvents(starts)].sort((one, other) => Number(other.epoch) - Number(one.epoch))),
  }).element;
}
