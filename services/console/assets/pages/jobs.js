// Jobs with their progress, what backups can restore, and the error of each clock.

import { html } from '../lib/dom.js';
import { count, milliseconds, number, seconds, sentence } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { panel } from '../lib/panel.js';
import { actionButton, badge, bar, empty, facts, message, regionTag } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const JOBS = `
SELECT id, description, state, progress, rows_done, rows_per_second, seconds_left, waiting_for, error,
       extract(epoch FROM now() - created) AS age
FROM meridian_catalog.jobs ORDER BY finished IS NOT NULL, created DESC LIMIT 500`;

const BACKUPS = `
SELECT b.database, b.location, b.schedule, s.paused, b.held_back_by, b.error, b.verify_error,
       date_trunc('second', b.first_restorable + interval '0.999999 s') AS first_restorable,
       date_trunc('second', b.last_restorable) AS last_restorable,
       extract(epoch FROM b.last_restorable - b.first_restorable) AS span,
       extract(epoch FROM now() - b.last_restorable) AS lag,
       extract(epoch FROM now() - b.last_full) AS since_full,
       extract(epoch FROM now() - b.verified_at) AS since_verified
FROM meridian_catalog.backup_status b LEFT JOIN meridian_catalog.backup_schedules s ON s.name = b.schedule
ORDER BY b.database, b.location`;

const SCHEDULES = `
SELECT job_id FROM meridian_catalog.backup_schedules`;

const CLOCKS = `
SELECT kind, id, region, error_ms, source, trouble FROM meridian_catalog.clocks ORDER BY region, kind, id`;

const JOBS_SHOWN = 8;

/** @param {Visit} visit */
export function jobsPage({ signal }) {
  return [jobsPanel(signal), html('div', { class: 'columns' }, backupsPanel(signal), clocksPanel(signal))];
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
      { title: 'State', key: 'state', show: (row) => badge(row.state, toneOf(row.state)) },
      { title: 'Progress', key: 'progress', show: progressOf },
      { title: 'Began', key: 'age', kind: 'number', show: (row) => `${seconds(row.age)} ago` },
      { title: 'Actions', kind: 'actions', show: (row) => actions(row, () => view.refresh()) },
    ],
    'No job has run in the last seven days that your role may see.',
    JOBS_SHOWN,
  );

  const view = panel(signal, {
    title: 'Jobs',
    tools: grid.search,
    queries: { jobs: { sql: JOBS, everyMs: 2000 }, schedules: { sql: SCHEDULES, isOptional: true, everyMs: 30_000 } },
    draw({ jobs, schedules }) {
      const standing = new Set(schedules.map((row) => row.job_id));
      return grid.show(jobs.map((job) => ({ ...job, is_standing: standing.has(job.id) ? 't' : 'f' })));
    },
  });
  return view.element;
}

/** @param {string} state */
function toneOf(state) {
  if (state === 'succeeded') return 'ok';
  if (state === 'failed') return 'error';
  if (state === 'cancelled') return 'plain';
  return state === 'running' || state === 'pending' ? 'busy' : 'warning';
}

/** @param {Row} job */
function troubleOf({ error, waiting_for: waitsFor }) {
  return (error || waitsFor) && html('small', {}, error || `waits for ${waitsFor}`);
}

/** @param {Row} job */
function progressOf({ state, progress, rows_done: rows, rows_per_second: rate, seconds_left: left, is_standing: isStanding }) {
  if (isStanding === 't') return html('small', {}, 'a schedule, which has no end');
  const done = rows !== '0' && count(rows, 'row');
  if (['succeeded', 'failed', 'cancelled'].includes(state)) return html('small', {}, done);

  const figures = [done, rate && `${number(rate)}/s`, left && `${seconds(left)} left`].filter(Boolean).join(' · ');
  return [html('div', { class: 'progress' }, bar(Number(progress)), `${Math.floor(Number(progress) * 100)} %`), html('small', {}, figures)];
}

/**
 * @param {Row} job
 * @param {() => void} done
 */
function actions({ id, state, is_standing: isStanding }, done) {
  const [subject, job] = [`job ${id}`, BigInt(id)];
  const [runs, rests] = [state === 'pending' || state === 'running', state === 'paused' || state === 'pause-requested'];
  const consequence = isStanding === 't' ? 'This job makes the backups of a schedule.' : 'What it has done so far is taken back.';
  return html(
    'div',
    { class: 'buttons' },
    runs && actionButton({ label: 'Pause', subject, sql: `PAUSE JOB ${job}`, done }),
    rests && actionButton({ label: 'Resume', subject, sql: `RESUME JOB ${job}`, done }),
    (runs || rests) && actionButton({ label: 'Cancel', subject, sql: `CANCEL JOB ${job}`, consequence, done }),
  );
}

/** @param {AbortSignal} signal */
function backupsPanel(signal) {
  return panel(signal, {
    title: 'Backups',
    lead: 'What can be restored. SHOW BACKUPS tells of any gap.',
    queries: { backups: { sql: BACKUPS } },
    draw: ({ backups }) =>
      backups.length > 0 ? backups.map(backup) : empty('There is no backup, or your role is not a member of pg_monitor.'),
  }).element;
}

/** @param {Row} status */
function backup(status) {
  const { database, location, schedule, paused, first_restorable: first, last_restorable: last, span, lag } = status;
  const ago = (/** @type {string} */ age) => (age ? `${seconds(age)} ago` : 'never');
  const errors = [status.error, status.verify_error].filter(Boolean);

  const style = { '--share': Number(span) / (Number(span) + Math.max(Number(lag), 0) || 1) };
  const restorable = html(
    'div',
    { class: 'span' },
    html('div', { class: 'track', style }, html('span', {}, seconds(span))),
    html('p', {}, html('span', {}, 'from ', html('code', {}, first)), html('span', {}, 'to ', html('code', {}, last))),
  );
  return html(
    'article',
    { class: 'backup' },
    html('h3', {}, `${database || 'The cluster'}, in location ${location}`, paused === 't' && badge('paused', 'warning')),
    errors.map((error) => message({ severity: 'ERROR', code: '', message: error }, 'warning')),
    last ? restorable : empty('No moment can be restored yet.'),
    facts([
      ['Newest moment', last && ago(lag)],
      ['Last full backup', ago(status.since_full)],
      ['Verified', ago(status.since_verified)],
      ['Schedule', schedule || 'none'],
      ['Held back by', status.held_back_by],
    ]),
  );
}

/** @param {AbortSignal} signal */
function clocksPanel(signal) {
  const error = (/** @type {Row} */ row) =>
    row.error_ms ? [`± ${milliseconds(row.error_ms)}`, Number(row.error_ms) > 0 && bar(Number(row.share))] : badge('no answer', 'error');
  const grid = new Grid(
    [
      { title: 'Process', key: 'id', show: (row) => (row.kind === 'cell' ? `cell s${row.id}` : `router ${row.id}`) },
      { title: 'Region', key: 'region', show: (row) => regionTag(row.region) },
      { title: 'Error', key: 'error_ms', kind: 'number', show: error },
      {
        title: 'Source',
        key: 'source',
        show: (row) => [row.source, row.error_ms && row.trouble && html('small', { class: 'trouble' }, sentence(row.trouble))],
      },
    ],
    'No process has answered.',
  );

  return panel(signal, {
    title: 'Clocks',
    lead: 'How far each may be from true time.',
    queries: { clocks: { sql: CLOCKS } },
    draw({ clocks }) {
      const greatest = Math.max(...clocks.map((row) => Number(row.error_ms)));
      return grid.show(clocks.map((row) => ({ ...row, share: String(Number(row.error_ms) / greatest) })));
    },
  }).element;
}
