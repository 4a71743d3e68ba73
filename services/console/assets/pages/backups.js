// The state of backups, the times that they can restore, and the recent backups, restores and verifications.
//
// Times keep their microseconds, because without a log RESTORE accepts only the exact time of a backup.

import { Slot, changes, html } from '../lib/dom.js';
import { ago, groupBy, seconds } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { agoColumn, bytesColumn, listPanel, progress, stateBadge } from '../lib/list.js';
import { panel } from '../lib/panel.js';
import { identifier } from '../lib/script.js';
import { badge, empty, facts, message } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Column } from '../lib/grid.js' */
/** @import { Visit } from '../main.js' */

const BACKUPS = `
SELECT b.database, b.location, b.schedule, s.paused, b.held_back_by, b.error, b.verify_error, b.first_restorable, b.last_restorable,
       extract(epoch FROM now() - b.last_restorable) AS lag,
       extract(epoch FROM now() - least(s.due_since, s.next_full, s.next_incremental)) AS since_due,
       extract(epoch FROM now() - b.last_full) AS since_full,
       extract(epoch FROM now() - b.verified_at) AS since_verified
FROM meridian_catalog.backup_status b LEFT JOIN meridian_catalog.backup_schedules s ON s.name = b.schedule
ORDER BY b.database, b.location`;

const RUNS = `
SELECT id, kind, database, location, state, progress, rows, bytes, error, extract(epoch FROM now() - created) AS age
FROM meridian_catalog.backup_jobs ORDER BY created DESC LIMIT 200`;

/** @type {Record<string, string>} */
const KINDS = { full: 'Full backup', incremental: 'Incremental backup', drop: 'Removal', restore: 'Restore', verify: 'Verification' };
const RUNS_SHOWN = 10;
const POINTS_SHOWN = 5;
/** SHOW BACKUPS lists a bucket, which may cost money. */
const LIST_EVERY_MS = 60_000;

/** @type {Column[]} */
const POINT_COLUMNS = [
  { title: 'Kind', show: (row) => KINDS[row.kind] ?? 'Continuous log' },
  {
    title: 'Restores',
    kind: 'main',
    show: ({ kind, first_moment: first, last_moment: last }) =>
      kind === 'log' ? ['any time from ', html('code', {}, first), ' to ', html('code', {}, last)] : ['exactly ', html('code', {}, last)],
  },
];

/** @param {Visit} visit */
export function backupsPage({ signal }) {
  const [points, areNew] = [new Slot(signal), changes()];
  const status = panel(signal, {
    title: 'Backups',
    lead: 'A backup restores the instant at which it was taken. Only a continuous log covers the times in between.',
    queries: { backups: { sql: BACKUPS } },
    draw({ backups }) {
      const locations = [...new Set(backups.map((row) => row.location))].sort();
      if (areNew(locations)) points.show((own) => locations.map((location) => pointsPanel(own, location)));
      return backups.length > 0 ? backups.map(backup) : empty('There is no backup, or your role is not a member of pg_monitor.');
    },
  });
  return [status.element, points.element, runsPanel(signal)];
}

/** @param {string} database Empty for the cluster. */
function subjectOf(database) {
  return database ? `Database "${database}"` : 'The cluster';
}

/** @param {Row} status */
function backup(status) {
  const { database, location, schedule, paused, first_restorable: first, last_restorable: last, lag } = status;
  const errors = [status.error, status.verify_error].filter(Boolean);
  const stopped = schedule ? paused === 't' && badge('paused', 'warning') : badge('no schedule', 'warning');
  return html(
    'article',
    { class: 'backup' },
    html('h3', {}, `${subjectOf(database)}, in location "${location}"`, stopped),
    errors.map((error) => message({ severity: 'ERROR', code: '', message: error }, 'warning')),
    !last && empty('There is no restore point yet.'),
    facts([
      ['Oldest restore point', last && first !== last && html('code', {}, first)],
      ['Newest restore point', last && [html('code', {}, last), ` (${ago(lag)})`]],
      ['Last full backup', ago(status.since_full) || 'never'],
      ['Verified', ago(status.since_verified) || 'never'],
      ['Schedule', schedule],
      ['A backup is due for', Number(status.since_due) > 0 && seconds(status.since_due)],
      ['Waits for', status.held_back_by],
    ]),
  );
}

/**
 * Only the bucket tells which times between the oldest and the newest restore point can be restored.
 * @param {AbortSignal} signal
 * @param {string} location
 */
function pointsPanel(signal, location) {
  /** @type {Map<string, Grid>} By series. */
  const grids = new Map();
  const series = (/** @type {[string, Row[]]} */ [name, points]) => {
    const grid = grids.get(name) ?? new Grid(POINT_COLUMNS, '', POINTS_SHOWN);
    grids.set(name, grid);
    const title = html('h3', {}, subjectOf(points[0].database), badge(`series ${name}`));
    const newestFirst = points.toSorted((one, other) => epochMs(other.last_moment) - epochMs(one.last_moment));
    return html('article', { class: 'backup' }, title, timeline(points), grid.show(newestFirst));
  };
  return panel(signal, {
    title: `Restore points in "${location}"`,
    lead: 'The times that RESTORE accepts, read from the bucket once a minute.',
    queries: { points: { sql: `SHOW BACKUPS IN LOCATION ${identifier(location)}`, everyMs: LIST_EVERY_MS } },
    draw({ points }) {
      const all = groupBy(points, (row) => row.series);
      return all.size > 0 ? Array.from(all, series) : empty('The bucket has no backup yet.');
    },
  }).element;
}

/** @param {string} time A timestamptz in the ISO style. */
function epochMs(time) {
  return Date.parse(time.replace(' ', 'T').replace(/[+-]\d\d$/, '$&:00'));
}

/**
 * Draws a bar for each period of the log, and a mark for each backup.
 * @param {Row[]} points The oldest first.
 */
function timeline(points) {
  const start = epochMs(points[0].first_moment);
  const length = points.reduce((end, point) => Math.max(end, epochMs(point.last_moment)), start) - start;
  const mark = (/** @type {Row} */ { kind, first_moment: first, last_moment: last }) => {
    const style = { '--from': (epochMs(first) - start) / length, '--share': (epochMs(last) - epochMs(first)) / length };
    return html('span', { class: kind === 'log' ? 'period' : 'instant', style });
  };
  return length > 0 && html('div', { class: 'track', 'aria-hidden': 'true' }, points.map(mark));
}

/** @param {AbortSignal} signal */
function runsPanel(signal) {
  const state = (/** @type {Row} */ row) => [
    row.state === 'running' ? progress(row.progress) : stateBadge(row.state),
    html('small', {}, row.error),
  ];
  return listPanel(signal, {
    title: 'Recent runs',
    lead: 'Backups, restores and verifications of the last seven days.',
    query: { sql: RUNS },
    columns: [
      { title: 'Job', key: 'id' },
      { title: 'Kind', key: 'kind', show: (row) => KINDS[row.kind] ?? row.kind },
      { title: 'State', key: 'state', kind: 'text', show: state },
      { title: 'Database', key: 'database', kind: 'name', show: (row) => row.database || 'all' },
      { title: 'Location', key: 'location', kind: 'name' },
      { title: 'Rows', key: 'rows', kind: 'number' },
      bytesColumn('Size', 'bytes'),
      agoColumn('Started', 'age'),
    ],
    empty: 'There is no run that your role may see.',
    rowsMax: RUNS_SHOWN,
  });
}
