// The statements that have cost the most, each with its last plan.

import { Slot, changes, html, replace } from '../lib/dom.js';
import { milliseconds, number } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { HOMES, homesByName } from '../lib/homes.js';
import { panel } from '../lib/panel.js';
import { drawPlan, ofOutline } from '../lib/plan.js';
import { bar, empty, facts } from '../lib/widgets.js';
import { openInEditor } from './editor.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const STATEMENTS = `
SELECT s.userid::text || '/' || s.queryid::text AS id, pg_get_userbyid(s.userid) AS role_name, s.query, s.calls,
       s.total_exec_time, s.mean_exec_time, s.max_exec_time, s.rows AS row_count, p.retries, p.plan
FROM pg_catalog.pg_stat_statements s JOIN meridian_catalog.statement_plans p USING (userid, dbid, queryid)
WHERE s.dbid = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database())
  AND ($1::boolean OR strpos(coalesce(s.query, ''), 'pg_catalog.') + strpos(coalesce(s.query, ''), 'meridian_catalog.') = 0)
ORDER BY s.total_exec_time DESC LIMIT 200`;

const STATEMENTS_SHOWN = 12;

/** @param {Visit} visit */
export function statementsPage({ signal, session }) {
  const slot = new Slot(signal);
  const box = html('input', { type: 'checkbox', change: show });
  const option = html('label', { class: 'option' }, box, 'With queries of the catalogs');

  function show() {
    const hadFocus = document.activeElement === box;
    slot.show((own) => statementsPanel(own, session, option, box.checked));
    if (hadFocus) box.focus();
  }
  show();
  return slot.element;
}

/**
 * @param {AbortSignal} signal
 * @param {Visit['session']} session
 * @param {HTMLElement} option
 * @param {boolean} withCatalogs
 */
function statementsPanel(signal, session, option, withCatalogs) {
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
      {
        title: 'Total',
        key: 'total_exec_time',
        kind: 'number',
        show: (row) => [milliseconds(row.total_exec_time), bar(Number(row.share))],
      },
      { title: 'Calls', key: 'calls', kind: 'number' },
      { title: 'Mean', key: 'mean_exec_time', kind: 'number', show: (row) => milliseconds(row.mean_exec_time) },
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
    title: 'Costly statements',
    lead: 'Of this database, over all routers since they started. No value is kept.',
    tools: [option, grid.search],
    queries: { statements: { sql: STATEMENTS, parameters: [String(withCatalogs)], everyMs: 10_000 }, homes: HOMES },
    draw({ statements, homes }) {
      if (statements.length === 0) return empty('No statement has run that your role may see.');
      const own = statements.find((row) => row.id === chosen) ?? statements[0];
      chosen = own.id;
      grid.show(statements.map((row) => ({ ...row, share: String(Number(row.total_exec_time) / Number(statements[0].total_exec_time)) })));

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
function describe({ query, role_name: role, calls, row_count: rows, max_exec_time: slowest }, session) {
  const open = html('button', { class: 'small', 'data-key': 'open', click: () => openInEditor(session, query) }, 'Open in the editor');
  return [
    html('pre', { tabindex: 0, 'data-key': 'text' }, query),
    facts([
      ['Role', role],
      ['Rows for each call', number(Number(rows) / Number(calls))],
      ['Slowest', milliseconds(slowest)],
    ]),
    html('header', {}, html('h3', {}, 'Its last plan'), query && open),
  ];
}
