// The statements that have cost the most, each with its last plan.

import { Slot, changes, html, replace } from '../lib/dom.js';
import { milliseconds, number } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { HOMES, homesByName } from '../lib/homes.js';
import { millisecondsColumn } from '../lib/list.js';
import { panel } from '../lib/panel.js';
import { drawPlan, ofOutline } from '../lib/plan.js';
import { bar, byPeriod, empty, facts } from '../lib/widgets.js';
import { openInEditor } from './editor.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const STATEMENTS = `
SELECT s.userid::text || '/' || s.queryid::text AS id, pg_get_userbyid(s.userid) AS role_name, s.query, l.calls,
       l.total_ms, l.p50_ms, l.p95_ms, l.p99_ms, l.max_ms, l.rows AS row_count, l.retries, p.plan
FROM pg_catalog.pg_stat_statements s JOIN meridian_catalog.statement_plans p USING (userid, dbid, queryid)
JOIN meridian_catalog.statement_latencies l USING (userid, dbid, queryid)
WHERE s.dbid = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database()) AND coalesce(l.minutes, 0) = $1::int
  AND ($2::boolean OR strpos(coalesce(s.query, ''), 'pg_catalog.') + strpos(coalesce(s.query, ''), 'meridian_catalog.') = 0)
ORDER BY l.total_ms DESC LIMIT 200`;

/** @type {[string, string][]} */
const PERIODS = [
  ['10', 'Last 10 minutes'],
  ['60', 'Last hour'],
  ['1440', 'Last 24 hours'],
  ['0', 'Since the start'],
];
const STATEMENTS_SHOWN = 12;

/** @param {Visit} visit */
export function statementsPage(visit) {
  const box = html('input', { type: 'checkbox' });
  const option = html('label', { class: 'option' }, box, 'Include catalog queries');

  return byPeriod(visit, PERIODS, '60', (signal, minutes, chooser) => {
    const slot = new Slot(signal);
    const show = () => slot.show((own) => statementsPanel(own, visit.session, [option, chooser], [minutes, String(box.checked)]));
    box.addEventListener('change', () => (show(), box.focus()), { signal });
    show();
    return slot.element;
  });
}

/**
 * @param {AbortSignal} signal
 * @param {Visit['session']} session
 * @param {HTMLElement[]} options
 * @param {string[]} parameters
 */
function statementsPanel(signal, session, options, parameters) {
  let chosen = '';
  const choice = (/** @type {Row} */ { id, query }) => {
    const click = () => {
      chosen = id;
      view.redraw();
      detail.scrollIntoView({ block: 'nearest' });
    };
    return html(
      'button',
      { class: 'choice', 'aria-pressed': String(id === chosen), 'data-key': id, click },
      query || 'its text was not sent',
    );
  };
  const grid = new Grid(
    [
      { title: 'Statement', key: 'query', kind: 'code', show: choice },
      { title: 'Total', key: 'total_ms', kind: 'number', show: (row) => [milliseconds(row.total_ms), bar(Number(row.share))] },
      { title: 'Calls', key: 'calls', kind: 'number' },
      millisecondsColumn('Median', 'p50_ms'),
      millisecondsColumn('p99', 'p99_ms'),
      { title: 'Retries', key: 'retries', kind: 'number' },
    ],
    '',
    STATEMENTS_SHOWN,
  );

  const [about, picture] = [html('div'), html('div')];
  const detail = html('aside', { 'aria-label': 'The chosen statement' }, about, picture);
  const both = html('div', { class: 'statements' }, grid.element, detail);

  const isNew = changes();
  const view = panel(signal, {
    title: 'Statements',
    lead: 'The most expensive statements of this database, over all routers. Constants are not recorded.',
    tools: [...options, grid.search],
    queries: { statements: { sql: STATEMENTS, parameters, everyMs: 10_000 }, homes: HOMES },
    draw({ statements, homes }) {
      if (statements.length === 0) return empty('No statement that your role may see has run in this period.');
      const own = statements.find((row) => row.id === chosen) ?? statements[0];
      chosen = own.id;
      grid.show(statements.map((row) => ({ ...row, share: String(Number(row.total_ms) / Number(statements[0].total_ms)) })));

      replace(about, describe(own, session));
      if (isNew([own.plan, homes])) {
        replace(picture, own.plan ? drawPlan(ofOutline(own.plan, homesByName(homes))) : empty('It has no plan.'));
      }
      return both;
    },
  });
  return view.element;
}

/**
 * @param {Row} statement
 * @param {Visit['session']} session
 */
function describe({ query, role_name: role, calls, row_count: rows, ...times }, session) {
  const open = html('button', { class: 'small', 'data-key': 'open', click: () => openInEditor(session, query) }, 'Open in the editor');
  return [
    html('pre', { tabindex: 0, 'data-key': 'text' }, query),
    facts([
      ['Role', role],
      ['Rows per call', number(Number(rows) / Number(calls))],
      ['Mean', milliseconds(Number(times.total_ms) / Number(calls))],
      ['Median', milliseconds(times.p50_ms)],
      ['p95', milliseconds(times.p95_ms)],
      ['p99', milliseconds(times.p99_ms)],
      ['Slowest', milliseconds(times.max_ms)],
    ]),
    html('header', {}, html('h3', {}, 'Its last plan'), query && open),
  ];
}
