// Jobs and reshards, with their progress.

import { html } from '../lib/dom.js';
import { count, number, seconds } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { agoColumn, listPanel, progress, stateBadge, tableLink } from '../lib/list.js';
import { panel } from '../lib/panel.js';
import { actionButton, badge } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const JOBS = `
SELECT id, kind, description, state, progress, rows_done, rows_per_second, seconds_left, waiting_for, error,
       extract(epoch FROM now() - created) AS age
FROM meridian_catalog.jobs ORDER BY finished IS NOT NULL, created DESC LIMIT 500`;

const RESHARDS = `
SELECT table_id, schema_name, table_name, old_key, new_key, in_force, stage, state, progress, seconds_left, waiting_for, error
FROM meridian_catalog.reshards WHERE database = current_database() ORDER BY reshard_id DESC, table_name`;

const JOBS_SHOWN = 12;
/** @type {Record<string, string>} The effect of CANCEL JOB, by the job's kind. */
const CANCEL_EFFECTS = {
  'schema change': 'The change is rolled back, unless it is too late for that.',
  'replica move': 'This does not undo the change of super regions. The job goes on until the replicas have moved.',
  backup: 'An unfinished backup, restore or clone is discarded. Backups that the job has already deleted do not come back.',
  'backup schedule':
    'This drops the backup schedule, so it takes no more backups. The existing ones stay. To stop it only for a while, use Pause.',
  subscription:
    'The subscription stops and counts as failed, until ALTER SUBSCRIPTION ... ENABLE. The rows that it has applied stay, and its source ' +
    'keeps the log for it. To stop it only for a while, use Pause.',
  scheduler: 'Running cron jobs and passes of row expiry are interrupted, and a new scheduler starts. To stop them, use Pause.',
  purge: 'The purge stops without an attestation. Data that it has already removed does not come back.',
};
/** These jobs have no end, and so no progress. */
const STANDING_KINDS = ['backup schedule', 'subscription', 'scheduler'];

/** @param {Visit} visit */
export function jobsPage({ signal }) {
  return [jobsPanel(signal), reshardsPanel(signal)];
}

/** @param {AbortSignal} signal */
function jobsPanel(signal) {
  const grid = new Grid(
    [
      { title: 'Job', key: 'id' },
      {
        title: 'Statement',
        key: 'description',
        kind: 'code',
        show: (row) => [html('div', { class: 'clipped', title: row.description }, row.description), troubleOf(row)],
      },
      { title: 'State', key: 'state', show: (row) => stateBadge(row.state) },
      { title: 'Progress', key: 'progress', show: progressOf },
      agoColumn('Started', 'age'),
      { title: 'Actions', kind: 'actions', show: (row) => actions(row, () => view.refresh()) },
    ],
    'No job has run in the last seven days that your role may see.',
    JOBS_SHOWN,
  );

  const view = panel(signal, {
    title: 'Jobs',
    lead: 'Schema changes, backups and other background work of the last seven days.',
    tools: grid.search,
    queries: { jobs: { sql: JOBS, everyMs: 2000 } },
    draw: ({ jobs }) => grid.show(jobs),
  });
  return view.element;
}

/** @param {Row} job */
function troubleOf({ error, waiting_for: waitsFor }) {
  return (error || waitsFor) && html('small', {}, error || `waits for ${waitsFor}`);
}

/** @param {Row} job */
function progressOf({ kind, state, progress: share, rows_done: rows, rows_per_second: rate, seconds_left: left }) {
  const done = rows !== '0' && count(rows, 'row');
  if (['succeeded', 'failed', 'cancelled'].includes(state)) return html('small', {}, done);
  if (STANDING_KINDS.includes(kind)) return html('small', {}, `a ${kind}, which has no end`);

  const figures = [done, rate && `${number(rate)}/s`, left && `${seconds(left)} left`].filter(Boolean).join(' · ');
  return [progress(share), html('small', {}, figures)];
}

/**
 * @param {Row} job
 * @param {() => void} done
 */
function actions({ id, kind, state }, done) {
  const [subject, job] = [`job ${id}`, BigInt(id)];
  const [runs, rests] = [state === 'pending' || state === 'running', state === 'paused' || state === 'pause-requested'];
  const consequence = CANCEL_EFFECTS[kind] ?? 'The job stops, and cannot be resumed.';
  return html(
    'div',
    { class: 'buttons' },
    runs && actionButton({ label: 'Pause', subject, sql: `PAUSE JOB ${job}`, done }),
    rests && actionButton({ label: 'Resume', subject, sql: `RESUME JOB ${job}`, done }),
    (runs || rests) && actionButton({ label: 'Cancel', subject, sql: `CANCEL JOB ${job}`, consequence, done }),
  );
}

/** @param {Row} reshard */
function reshardState({ stage, state, progress: share, seconds_left: left, waiting_for: waitsFor, error }) {
  if (['complete', 'abandoned'].includes(stage)) return html('small', {}, error);
  const now =
    state === 'running' ? progress(share) : state === 'resting' ? badge('waits for your next statement', 'warning') : stateBadge(state);
  return [now, html('small', {}, error || (waitsFor && `waits for ${waitsFor}`) || (left && `${seconds(left)} left`))];
}

/** @param {AbortSignal} signal */
function reshardsPanel(signal) {
  const key = (/** @type {'old' | 'new'} */ which) => (/** @type {Row} */ row) => [
    row[`${which}_key`] || 'none',
    row.in_force === which && badge('in use', 'ok'),
  ];
  return listPanel(signal, {
    title: 'Reshards',
    lead: "A reshard changes a table's shard key online, in the stages fill, verify, switch, reversible and complete.",
    query: { sql: RESHARDS },
    columns: [
      { title: 'Table', key: 'table_name', kind: 'name', show: tableLink },
      { title: 'Stage', key: 'stage' },
      { title: 'Progress', key: 'state', kind: 'text', show: reshardState },
      { title: 'Old shard key', key: 'old_key', kind: 'name', show: key('old') },
      { title: 'New shard key', key: 'new_key', kind: 'name', show: key('new') },
    ],
    empty: 'No table of this database that your role may see was resharded in the last seven days.',
  });
}
