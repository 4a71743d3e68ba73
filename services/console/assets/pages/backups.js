// The periods that backups can restore, and the recent backups, restores and verifications.

import { html } from '../lib/dom.js';
import { ago, seconds } from '../lib/format.js';
import { agoColumn, bytesColumn, listPanel, progress, stateBadge } from '../lib/list.js';
import { panel } from '../lib/panel.js';
import { badge, empty, facts, message } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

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

const RUNS = `
SELECT id, kind, database, location, state, progress, rows, bytes, error, extract(epoch FROM now() - created) AS age
FROM meridian_catalog.backup_jobs ORDER BY created DESC LIMIT 200`;

/** @type {Record<string, string>} */
const KINDS = { full: 'Full backup', incremental: 'Incremental backup', drop: 'Removal', restore: 'Restore', verify: 'Verification' };
const RUNS_SHOWN = 10;

/** @param {Visit} visit */
export function backupsPage({ signal }) {
  const status = panel(signal, {
    title: 'Backups',
    lead: 'The period to which you can restore. SHOW BACKUPS also reads the bucket, and lists any gaps.',
    queries: { backups: { sql: BACKUPS } },
    draw: ({ backups }) =>
      backups.length > 0 ? backups.map(backup) : empty('There is no backup, or your role is not a member of pg_monitor.'),
  });
  return [status.element, runsPanel(signal)];
}

/** @param {Row} status */
function backup(status) {
  const { database, location, schedule, paused, first_restorable: first, last_restorable: last, span, lag } = status;
  const errors = [status.error, status.verify_error].filter(Boolean);

  const style = { '--share': Number(span) / (Number(span) + Math.max(Number(lag), 0) || 1) };
  const restorable = html(
    'div',
    { class: 'span' },
    html('div', { class: 'track', style }, html('span', {}, seconds(span))),
    html('p', {}, html('span', {}, 'from ', html('code', {}, first)), html('span', {}, 'to ', html('code', {}, last))),
  );
  const title = `${database ? `Database "${database}"` : 'The cluster'}, in location "${location}"`;
  return html(
    'article',
    { class: 'backup' },
    html('h3', {}, title, paused === 't' && badge('paused', 'warning')),
    errors.map((error) => message({ severity: 'ERROR', code: '', message: error }, 'warning')),
    last ? restorable : empty('There is no restore point yet.'),
    facts([
      ['Newest restore point', last && ago(lag)],
      ['Last full backup', ago(status.since_full) || 'never'],
      ['Verified', ago(status.since_verified) || 'never'],
      ['Schedule', schedule || 'none'],
      ['Waits for', status.held_back_by],
    ]),
  );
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
