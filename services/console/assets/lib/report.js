// Draws a residency report. `services/evidence` defines its format, and has similar sentences for the command line.

import { html } from './dom.js';
import { count, number } from './format.js';
import { Grid } from './grid.js';
import { regionColumn, stateBadge } from './list.js';
import { badge, facts, findingList } from './widgets.js';

/** @typedef {{ id: number, region: string, zone: string }} Cell */
/** @typedef {{ at: string, database: string, cells: Cell[], domiciles: { id: number, name: string, regions: string[] | null }[] }} Premises */
/**
 * @typedef {object} ResidencyReport The parts that the page shows.
 * @property {{ verdict: string, findings: (string | Record<string, any>)[], super_regions?: { name: string, verdict: string }[] }} summary
 * @property {{ premises: Premises, tables: unknown[], ranges: unknown[] }} subject
 * @property {{ scan: { cell: number, files: number, finds: unknown[], unexplained_files: number } }[]} attestations
 * @property {{ cell: number, why: string }[]} silences
 */

/** @type {Record<string, string>} */
const VERDICTS = {
  clean: 'Every cell answered, and none stored anything that its region may not hold.',
  unrestricted: 'The database has no border, so its rows may be stored in every region.',
  leaving: 'Some rows are still outside their regions, in replicas that are being removed or in files that are not yet overwritten.',
  exported: 'Declared exports have stored values outside their regions.',
  incomplete: 'Not everything could be searched, so this report does not show that the rules hold.',
  violated: 'Rows are stored in a region that may not hold them, and nothing will remove them automatically.',
};
/** @type {Record<string, string>} The things that a cell counts in each place. */
const PLACES = {
  replica: 'replica',
  departing_replica: 'departing replica',
  store: 'stray key',
  log: 'Raft log',
  snapshot: 'snapshot',
  columns: 'columnar file',
  engine_files: 'store or log file',
  left_over_files: 'stray file',
};
const CELLS_SHOWN = 12;

/**
 * Says what was found, and what to do about it.
 * @param {ResidencyReport} report
 * @param {ResidencyReport['summary']['findings'][number]} finding
 * @returns {{ level: 'error' | 'warning', text: string }}
 */
export function describeFinding({ subject: { premises }, silences }, finding) {
  const [kind, about] = typeof finding === 'string' ? [finding, {}] : Object.entries(finding)[0];
  const cell = `Cell s${about.cell} in ${premises.cells.find(({ id }) => id === about.cell)?.region ?? 'an unknown region'}`;
  const domicile = (/** @type {number} */ wanted) => `"${premises.domiciles.find(({ id }) => id === wanted)?.name ?? wanted}"`;
  const held = about.find && `${count(about.find.count, PLACES[about.find.place])} with rows of ${domicile(about.find.domicile)}`;
  const why = silences.find((silence) => silence.cell === about.cell)?.why ?? 'it is not a member of the cluster';

  /** @type {Record<string, string>} */
  const texts = {
    stray: `${cell} has ${held}, which it may not store. Remove a stray file; otherwise repeat the report, then restart or replace the cell.`,
    leaving: `${cell} still has ${held}. Wait until the replicas have moved, then run PURGE DATABASE.`,
    misplaced_view: `The materialized view "${about.table}" holds rows that must stay in another region. Drop it, or refresh it WITH NO DATA.`,
    unprotected_partition: `The partition "${about.table}" has no residency policy. Run ALTER TABLE ... SET RESIDENCY on the partitioned table.`,
    unknown_name: `The policy module "${about.module}" names a column or a region that does not exist. Correct it with ALTER POLICY MODULE ... REPLACE.`,
    unconfined_policy: `"${about.table}" has a residency policy, but some of its rows are stored in every region. Give each region a border, then run PURGE DATABASE.`,
    old_rows: `${domicile(about.domicile)} keeps old rows of ${about.table ? `"${about.table}"` : 'a dropped table'}, whose values belong in other regions. Run PURGE DATABASE.`,
    export: `"${about.table}" has got values of other regions. Drop it, or accept that with ALTER TABLE ... SET (exports_acknowledged).`,
    no_border: 'Use PLACEMENT RESTRICTED or a super region to keep rows in their regions.',
    unverified_view: `The materialized view "${about.table}" was filled before 0.10, and may hold rows of another region. Refresh it.`,
    unverified_job_error: `The error of job ${about.job} was stored in all regions before 0.10, and may quote a row. Review it on the Jobs page.`,
    unplaced_rows: `Some rows of "${about.table}" may not yet be where its policy wants them. Wait for its job, or repeat SET RESIDENCY.`,
    former_member: `${about.region} has left the super region "${about.super_region}". Run PURGE DATABASE after the replicas have moved.`,
    silent_cell: `${cell} did not answer (${why}). Start or decommission it.`,
    region_without_cells: `The region ${about.region} has no cell that could answer. Start one there.`,
    no_cells: 'The report lists no cell, so none has signed it.',
    unexplained_files: `${cell} has ${count(about.count, 'unknown file')}. Move such files out of its directory.`,
    unlisted_ranges: `The ranges of ${domicile(about.domicile)} could not be listed. Start the cells that store them.`,
  };
  return {
    level: ['stray', 'misplaced_view', 'unconfined_policy', 'unprotected_partition', 'unknown_name'].includes(kind) ? 'error' : 'warning',
    text: texts[kind] ?? JSON.stringify(finding),
  };
}

/** @param {ResidencyReport} report */
function cellsTable({ subject: { premises }, attestations }) {
  const rows = premises.cells.map(({ id, region, zone }) => {
    const scan = attestations.find((signed) => signed.scan.cell === id)?.scan;
    const forbidden = premises.domiciles.filter(({ regions }) => regions && !regions.includes(region)).map(({ name }) => name);
    const result = !scan ? 'no answer' : scan.finds.length + scan.unexplained_files > 0 ? 'see the findings' : 'nothing found';
    return { cell: `s${id}`, region, zone, result, forbidden: forbidden.join(', '), files: String(scan?.files ?? '') };
  });
  const grid = new Grid(
    [
      { title: 'Cell', key: 'cell', show: (row) => html('b', {}, row.cell) },
      regionColumn('Region', 'region'),
      { title: 'Result', key: 'result', show: (row) => badge(row.result, row.result === 'nothing found' ? 'ok' : 'warning') },
      {
        title: 'Searched for rows of',
        key: 'forbidden',
        kind: 'text',
        show: (row) => row.forbidden || 'nothing, since it may store all rows',
      },
      { title: 'Files searched', key: 'files', kind: 'number' },
    ],
    '',
    CELLS_SHOWN,
  );
  return grid.show(rows);
}

/** @param {ResidencyReport} report */
export function drawReport(report) {
  const { summary, subject, attestations } = report;
  const { at, database, cells } = subject.premises;
  const regions = [...new Set(cells.map((cell) => cell.region))].join(',');
  /** @type {Parameters<typeof facts>[0]} */
  const superRegions = (summary.super_regions ?? []).map(({ name, verdict }) => [`Super region ${name}`, stateBadge(verdict)]);

  return html(
    'article',
    { class: 'report' },
    html('p', { class: 'verdict' }, stateBadge(summary.verdict), VERDICTS[summary.verdict]),
    summary.findings.length > 0 && findingList(summary.findings.map((finding) => describeFinding(report, finding))),
    facts([
      ['Database', database],
      ['As of', `${at.slice(0, 19).replace('T', ' ')} UTC`],
      ['Signed by', `${number(attestations.length)} of ${count(cells.length, 'cell')}`],
      ['Covers', `${count(subject.tables.length, 'table')} in ${count(subject.ranges.length, 'range')}`],
      ...superRegions,
    ]),
    cellsTable(report),
    html('p', { class: 'lead' }, 'This page does not check the signatures. Give an auditor the downloaded file, to verify offline:'),
    html('pre', { tabindex: 0 }, `meridian residency verify report.json --ca ca.crt --region ${regions}`),
  );
}
