// The sessions of all routers, who waits for whom, and their locks.

import { html, replace } from '../lib/dom.js';
import { and, elements, groupBy, seconds } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { panel } from '../lib/panel.js';
import { actionButton, badge, empty } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const EVERY_MS = 2000;

const SESSIONS = `
SELECT pid, usename, datname, application_name, client_addr, state, wait_event_type, wait_event,
       extract(epoch FROM now() - state_change) AS for_seconds, pg_blocking_pids(pid) AS blockers, query
FROM pg_catalog.pg_stat_activity WHERE pid <> ALL ($1::int[])
ORDER BY state = 'idle', state_change, pid`;

const LOCKS = `
SELECT l.pid, l.locktype, c.relname, l.mode, l.granted
FROM pg_catalog.pg_locks l LEFT JOIN pg_catalog.pg_class c ON c.oid = l.relation
WHERE l.locktype IN ('relation', 'tuple', 'advisory') ORDER BY l.granted, l.pid, c.relname, l.mode`;

/** @param {Visit} visit */
export function sessionsPage({ signal, session }) {
  const done = () => view.refresh();
  const grid = new Grid(
    [
      { title: 'Process', key: 'pid' },
      { title: 'Role', key: 'usename', show: (row) => [html('b', {}, row.usename), html('small', {}, row.datname)] },
      { title: 'Client', key: 'application_name', show: (row) => [row.application_name, html('small', {}, row.client_addr)] },
      { title: 'State', key: 'state', show: stateOf },
      { title: 'For', key: 'for_seconds', kind: 'number', show: (row) => seconds(row.for_seconds) },
      {
        title: 'Last statement',
        key: 'query',
        kind: 'code',
        show: (row) => html('div', { class: 'clipped', title: row.query }, row.query),
      },
      { title: 'Actions', kind: 'actions', show: (row) => actions(row, done) },
    ],
    'There is no other session.',
  );
  const waits = html('div', { class: 'waits' });
  const both = html('div', {}, waits, html('h3', { class: 'section' }, 'All sessions'), grid.element);

  const view = panel(signal, {
    title: 'Who waits for whom',
    lead: 'Over all routers. The sessions that draw your panels are left out.',
    tools: grid.search,
    queries: { sessions: { sql: SESSIONS, parameters: [`{${session.panel_pids.join(',')}}`], everyMs: EVERY_MS } },
    draw({ sessions }) {
      replace(waits, waitTrees(sessions, done));
      grid.show(sessions);
      return both;
    },
  });
  return [view.element, locksPanel(signal)];
}

/** @param {Row} session */
function stateOf({ state, wait_event_type: waitsFor, wait_event: event }) {
  if (waitsFor === 'Lock')
    return badge(event === 'transactionid' ? 'waits for a row' : event === 'relation' ? 'waits for a table' : 'waits for a lock', 'error');
  if (waitsFor === 'Admission') return badge('waits for admission', 'warning');
  return state && badge(state, state === 'active' ? 'busy' : state === 'idle' ? 'plain' : 'warning');
}

/**
 * A session without a state is one that the role may not look into.
 * @param {Row} session
 * @param {() => void} done
 */
function actions({ pid, state }, done) {
  const [subject, number] = [`process ${pid}`, Number(pid)];
  const cancel = { sql: `SELECT pg_catalog.pg_cancel_backend(${number})`, consequence: 'The statement that it runs then fails.' };
  const end = {
    sql: `SELECT pg_catalog.pg_terminate_backend(${number})`,
    consequence: 'Its connection is closed, and its transaction is rolled back.',
  };
  return html(
    'div',
    { class: 'buttons' },
    state === 'active' && actionButton({ label: 'Cancel', subject, done, ...cancel }),
    state && actionButton({ label: 'End', subject, done, ...end }),
  );
}

/**
 * Each session stands once, below the first one that it waits for. Sessions that wait in a circle begin anywhere.
 * @param {Row[]} sessions
 * @param {() => void} done
 */
function waitTrees(sessions, done) {
  const byPid = new Map(sessions.map((row) => [row.pid, row]));
  const waits = sessions.flatMap((row) => elements(row.blockers).map((holder) => ({ holder, waiter: row.pid })));
  if (waits.length === 0) return empty('Nobody waits for a lock.');

  const [byHolder, waiters, drawn] = [groupBy(waits, (wait) => wait.holder), new Set(waits.map((wait) => wait.waiter)), new Set()];
  /**
   * @param {string} pid
   * @returns {HTMLElement | false}
   */
  function tree(pid) {
    if (drawn.has(pid)) return false;
    drawn.add(pid);
    const behind = (byHolder.get(pid) ?? []).map((wait) => tree(wait.waiter)).filter(Boolean);
    return html('li', {}, card(pid, byPid.get(pid), done), behind.length > 0 && html('ul', {}, behind));
  }

  const holders = [...byHolder.keys()];
  return html('ul', {}, [...holders.filter((pid) => !waiters.has(pid)), ...holders].map(tree));
}

/**
 * @param {string} pid
 * @param {Row | undefined} session
 * @param {() => void} done
 */
function card(pid, session, done) {
  if (!session) {
    return html('div', { class: 'waiter' }, html('b', {}, pid === '0' ? 'A job or a prepared transaction' : `Process ${pid}`));
  }
  const { usename, application_name: client, for_seconds: time, blockers, query } = session;
  const others = elements(blockers).length > 1 && `behind ${and(elements(blockers))}`;
  const about = [usename, client, time && `for ${seconds(time)}`, others].filter(Boolean).join(' · ');
  return html(
    'div',
    { class: 'waiter' },
    html(
      'div',
      {},
      html('p', {}, html('b', {}, `Process ${pid}`), stateOf(session), html('span', {}, about)),
      html('code', { class: 'clipped' }, query),
    ),
    actions(session, done),
  );
}

/** @param {AbortSignal} signal */
function locksPanel(signal) {
  const grid = new Grid(
    [
      { title: 'Process', key: 'pid' },
      {
        title: 'On',
        key: 'relname',
        show: (row) => (row.locktype === 'advisory' ? 'an advisory key' : html('b', {}, row.relname || 'a table of another database')),
      },
      { title: 'Mode', key: 'mode' },
      {
        title: 'State',
        key: 'granted',
        show: (row) =>
          row.granted === 'f'
            ? badge('waits', 'error')
            : row.locktype === 'tuple'
              ? badge('in the queue of a row', 'error')
              : badge('held'),
      },
    ],
    'No lock is held. Plain reads take none.',
  );
  return panel(signal, { title: 'Locks', queries: { locks: { sql: LOCKS } }, draw: ({ locks }) => grid.show(locks) }).element;
}
