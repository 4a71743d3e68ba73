// Where the database's rows may be stored, the signed report of where they are, and the purges that remove deleted rows.

import { cancel, runOutsideTransaction } from '../lib/api.js';
import { html, replace } from '../lib/dom.js';
import { and, elements, groupBy, number, seconds, tableName } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { DOMICILES } from '../lib/homes.js';
import { agoColumn, stateBadge } from '../lib/list.js';
import { regionGroup } from '../lib/locality.js';
import { panel } from '../lib/panel.js';
import { domicileLabel } from '../lib/placement.js';
import { drawReport } from '../lib/report.js';
import { badge, download, empty, findingList, message } from '../lib/widgets.js';

/** @import { Outcome, Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const STORED = `
SELECT DISTINCT domicile, schema_name, table_name, replica_regions::text
FROM meridian_catalog.table_ranges WHERE database = current_database() ORDER BY 1, 2, 3, 4`;

const MISPLACED_VIEWS = `
SELECT schema_name, view_name AS table_name, source, region FROM meridian_catalog.misplaced_views
WHERE database = current_database() ORDER BY 1, 2, 3, 4`;

const MAY_REPORT = `
SELECT pg_has_role('pg_read_all_stats', 'USAGE') AS may_report`;
const REPORT = 'SELECT pg_catalog.meridian_residency_report()';

const PURGES = `
SELECT job_id, state, step, done, total, held_back_by, incomplete_because,
       extract(epoch FROM now() - started) AS age, date_trunc('second', purged_before) AS purged_before,
       CASE WHEN isfinite(backups_expire) THEN date_trunc('second', backups_expire)::text
            WHEN backups_expire IS NOT NULL THEN 'no schedule removes them' END AS backups_expire
FROM meridian_catalog.purges WHERE database = current_database() ORDER BY started DESC`;

const PURGE_SCHEDULE = `
SELECT every_seconds, date_trunc('second', next_start) AS next_start
FROM meridian_catalog.purge_schedules WHERE database = current_database()`;

const TABLES_NAMED_MAX = 6;
const PURGES_SHOWN = 5;

/** A report can take minutes, so it stays while other pages are open. */
const reporting = {
  isRunning: false,
  /** @type {Outcome | undefined} */
  outcome: undefined,
  changed() {},
};

/** @param {Visit} visit */
export function residencyPage({ signal }) {
  return [reportPanel(signal), rulesPanel(signal), purgesPanel(signal)];
}

/**
 * @param {Row[]} stored
 * @param {Row[]} rules
 */
function byDomicile(stored, rules) {
  return Array.from(
    groupBy(stored, (row) => row.domicile),
    ([domicile, rows]) => {
      const rule = rules.find((own) => own.domicile === domicile);
      const regions = [...new Set(rows.flatMap((row) => elements(row.replica_regions)))].filter(Boolean);
      const permitted = rule?.permitted_regions ?? '';
      const isMisplaced = permitted !== '' && regions.some((region) => !elements(permitted).includes(region));

      const names = [...new Set(rows.map(tableName))];
      const rest = names.length > TABLES_NAMED_MAX ? [`${number(names.length - TABLES_NAMED_MAX)} more`] : [];
      return {
        domicile,
        label: domicileLabel(domicile, rule),
        tables: and([...names.slice(0, TABLES_NAMED_MAX), ...rest]),
        permitted,
        regions: JSON.stringify(regions),
        state: isMisplaced ? 'not permitted' : regions.length > 0 ? 'as permitted' : 'unknown',
      };
    },
  );
}

/** @param {Row} view */
function misplacedFinding(view) {
  const found = `The materialized view "${tableName(view)}" holds rows of "${view.source}" that must stay in ${view.region}.`;
  return /** @type {const} */ ({ level: 'error', text: `${found} Drop it, or refresh it WITH NO DATA.` });
}

/** @param {AbortSignal} signal */
function rulesPanel(signal) {
  const grid = new Grid(
    [
      { title: 'Domicile', key: 'label', kind: 'name', show: (row) => [html('b', {}, row.label), html('small', {}, row.domicile)] },
      { title: 'State', key: 'state', show: (row) => badge(row.state, row.state === 'as permitted' ? 'ok' : 'warning') },
      { title: 'May be stored in', key: 'permitted', show: (row) => (row.permitted ? regionGroup(elements(row.permitted)) : 'any region') },
      { title: 'Stored in', key: 'regions', show: (row) => row.state !== 'unknown' && regionGroup(JSON.parse(row.regions)) },
      { title: 'Tables', key: 'tables', kind: 'text' },
    ],
    'This database has no tables yet.',
  );
  return panel(signal, {
    title: 'Placement rules',
    lead: 'A domicile is a set of rows with one placement rule. This list shows the current replicas, and does not search any disk.',
    queries: {
      stored: { sql: STORED, everyMs: 10_000 },
      rules: DOMICILES,
      views: { sql: MISPLACED_VIEWS, isOptional: true, everyMs: 30_000 },
    },
    draw: ({ stored, rules, views }) => [
      views.length > 0 && findingList(views.map(misplacedFinding)),
      grid.show(byDomicile(stored, rules).sort((one, other) => one.label.localeCompare(other.label))),
    ],
  }).element;
}

async function createReport() {
  [reporting.isRunning, reporting.outcome] = [true, undefined];
  reporting.changed();
  const outcome = await runOutsideTransaction(REPORT);
  [reporting.isRunning, reporting.outcome] = [false, outcome];
  reporting.changed();
}

/** @param {boolean} mayReport */
function reportBody(mayReport) {
  const { isRunning, outcome } = reporting;
  if (!mayReport) return empty('Only superusers and members of pg_monitor can create a report.');
  if (isRunning) return html('p', { class: 'loading', 'aria-busy': 'true' }, 'The cells are searching their disks. This can take minutes.');
  if (!outcome) return empty('No report has been created in this tab yet.');
  if (outcome.error) return message(outcome.error, 'error');

  const text = outcome.rows[0]?.[0];
  return text ? drawReport(JSON.parse(text)) : empty('The report is too large for the console. Run meridian residency report.');
}

/** @param {AbortSignal} signal */
function reportPanel(signal) {
  const buttons = html('div', { class: 'buttons' });
  const view = panel(signal, {
    title: 'Residency report',
    lead: 'Every cell searches all its files for rows that its region may not store, and signs the result.',
    tools: buttons,
    queries: { privileges: { sql: MAY_REPORT, everyMs: 60_000 } },
    actionSql: REPORT,
    draw({ privileges }) {
      const [mayReport, text] = [privileges[0].may_report === 't', reporting.outcome?.rows[0]?.[0]];
      const save = text && html('button', { click: () => download(new Blob([text, '\n']), 'report.json') }, 'Download');
      const action = reporting.isRunning
        ? html('button', { 'data-key': 'report', click: () => cancel() }, 'Cancel')
        : html('button', { class: 'primary', 'data-key': 'report', click: createReport }, 'Create a report');
      replace(buttons, mayReport && [save, action]);
      return reportBody(mayReport);
    },
  });
  reporting.changed = view.redraw;
  return view.element;
}

/** @param {Row} purge */
function purgeResult({ step, done, total, held_back_by: heldBackBy, incomplete_because: reasons, purged_before: before }) {
  const now = step
    ? `Step ${step}${total && `: ${number(done)} of ${number(total)}`}`
    : before && `No cell has data deleted before ${before}`;
  return [now, ...[heldBackBy && `Waits for ${heldBackBy}`, ...elements(reasons)].filter(Boolean).map((text) => html('small', {}, text))];
}

/** @param {AbortSignal} signal */
function purgesPanel(signal) {
  const grid = new Grid(
    [
      { title: 'Job', key: 'job_id' },
      { title: 'State', key: 'state', show: (row) => stateBadge(row.state) },
      { title: 'Progress', key: 'purged_before', kind: 'text', show: purgeResult },
      { title: 'Older backups expire', key: 'backups_expire' },
      agoColumn('Started', 'age'),
    ],
    'This database has had no purge. Its owner can start one with PURGE DATABASE.',
    PURGES_SHOWN,
  );
  const scheduled = (/** @type {Row} */ { every_seconds: every, next_start: next }) =>
    html('p', {}, `A purge runs every ${seconds(every)}.`, next && ` The next starts at ${next} or later.`);

  return panel(signal, {
    title: 'Purges',
    lead: 'A purge removes deleted and overwritten data from every file of every cell.',
    queries: { purges: { sql: PURGES }, schedules: { sql: PURGE_SCHEDULE, isOptional: true, everyMs: 30_000 } },
    draw: ({ purges, schedules }) => [...schedules.map(scheduled), grid.show(purges)],
  }).element;
}
