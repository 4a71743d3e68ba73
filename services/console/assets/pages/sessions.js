// The sessions of all routers, who waits for whom, open transactions and locks.

import { html, replace } from '../lib/dom.js';
import { and, elements, groupBy, seconds } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { listPanel, regionColumn } from '../lib/list.js';
import { panel } from '../lib/panel.js';
import { actionButton, badge, empty } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Column } from '../lib/grid.js' */
/** @import { Visit } from '../main.js' */

const EVERY_MS = 2000;

/** Replaces the text of a query that may quote rows which must stay in the session's region. */
const WITHHELD = '<kept in its region>';

const SESSIONS = `
SELECT pid, usename, datname, application_name, client_addr, region, auth_method, identity, state, wait_event_type, wait_event,
       extract(epoch FROM now() - state_change) AS for_seconds, pg_blocking_pids(pid) AS blockers, query
FROM pg_catalog.pg_stat_activity LEFT JOIN meridian_catalog.session_routers USING (pid) LEFT JOIN meridian_catalog.logins USING (pid)
WHERE pid <> ALL ($1::int[])
ORDER BY state = 'idle', state_change, pid`;

const TRANSACTIONS = `
SELECT pid, usename, datname, application_name, region, state, wait_event_type, wait_event, written,
       extract(epoch FROM now() - xact_start) AS age, coalesce(waiters, 0) AS waiters
FROM pg_catalog.pg_stat_activity LEFT JOIN meridian_catalog.session_routers USING (pid)
LEFT JOIN (SELECT l.pid, array_agg(DISTINCT coalesce(c.relname::text, 'a table of another database')) AS written
           FROM pg_catalog.pg_locks l LEFT JOIN pg_catalog.pg_class c ON c.oid = l.relation
           WHERE l.mode = 'RowExclusiveLock' AND l.granted GROUP BY l.pid) w USING (pid)
LEFT JOIN (SELECT holder AS pid, count(*) AS waiters
           FROM pg_catalog.pg_stat_activity a, unnest(pg_blocking_pids(a.pid)) holder GROUP BY holder) b USING (pid)
WHERE xact_start IS NOT NULL AND pid <> ALL ($1::int[]) ORDER BY xact_start, pid`;

const LOCKS = `
SELECT l.pid, l.locktype, c.relname, l.mode, l.granted
FROM pg_catalog.pg_locks l LEFT JOIN pg_catalog.pg_class c ON c.oid = l.relation
WHERE l.locktype IN ('relation', 'tuple', 'advisory') ORDER BY l.granted, l.pid, c.relname, l.mode`;

/** @type {Record<string, string>} */
const METHODS = { 'scram-sha-256': 'password', jwt: 'token', cert: 'certificate' };
const TRANSACTIONS_SHOWN = 8;

/** @type {Column} */
const ROLE = {
  title: 'Role',
  key: 'usename',
  kind: 'name',
  show: (row) => [html('b', {}, row.usename), html('small', {}, `in ${row.datname}`)],
};

/** @param {Visit} visit */
export function sessionsPage({ signal, session }) {
  const [done, parameters] = [() => view.refresh(), [`{${session.panel_pids.join(',')}}`]];
  const grid = new Grid(
    [
      { title: 'Process', key: 'pid' },
      ROLE,
      regionColumn('Router in', 'region'),
      {
        title: 'Logged in with',
        key: 'identity',
        kind: 'name',
        show: (row) => row.auth_method && [METHODS[row.auth_method] ?? row.auth_method, html('small', {}, row.identity)],
      },
      { title: 'Client', key: 'application_name', kind: 'name', show: (row) => [row.application_name, html('small', {}, row.client_addr)] },
      { title: 'State', key: 'state', show: stateOf },
      { title: 'For', key: 'for_seconds', kind: 'number', show: (row) => seconds(row.for_seconds) },
      { title: 'Last statement', key: 'query', kind: 'code', show: queryOf },
      { title: 'Actions', kind: 'actions', show: (row) => actions(row, done) },
    ],
    'There is no other session.',
  );
  const waits = html('div', { class: 'waits' });
  const both = html('div', {}, waits, html('h3', { class: 'section' }, 'All sessions'), grid.element);

  const view = panel(signal, {
    title: 'Lock waits',
    lead: 'Who waits for whom, over all routers. The sessions that load your console pages are left out.',
    tools: grid.search,
    queries: { sessions: { sql: SESSIONS, parameters, everyMs: EVERY_MS } },
    draw({ sessions }) {
      replace(waits, waitTrees(sessions, done));
      grid.show(sessions);
      return both;
    },
  });
  return [view.element, transactionsPanel(signal, parameters), locksPanel(signal)];
}

/** @param {Row} session */
function queryOf({ query, region }) {
  if (query === WITHHELD)
    return html('small', {}, `Hidden, since it may quote restricted rows. Open the console in ${region || 'its region'} to read it.`);
  return html('code', { class: 'clipped', title: query }, query);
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
    state && actionButton({ label: 'Terminate', subject, done, ...end }),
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
  const { usename, application_name: client, for_seconds: time, blockers, region } = session;
  const others = elements(blockers).length > 1 && `behind ${and(elements(blockers))}`;
  const about = [usename, client, region, time && `for ${seconds(time)}`, others].filter(Boolean).join(' · ');
  return html(
    'div',
    { class: 'waiter' },
    html('div', {}, html('p', {}, html('b', {}, `Process ${pid}`), stateOf(session), html('span', {}, about)), queryOf(session)),
    actions(session, done),
  );
}

/**
 * @param {AbortSignal} signal
 * @param {string[]} parameters
 */
function transactionsPanel(signal, parameters) {
  return listPanel(signal, {
    title: 'Open transactions',
    lead: 'The oldest comes first. A transaction holds its locks until it ends.',
    query: { sql: TRANSACTIONS, parameters },
    columns: [
      { title: 'Process', key: 'pid' },
      ROLE,
      regionColumn('Router in', 'region'),
      { title: 'Client', key: 'application_name', kind: 'name' },
      { title: 'State', key: 'state', show: stateOf },
      { title: 'Has written', key: 'written', kind: 'name', show: (row) => and(elements(row.written)) },
      { title: 'Open for', key: 'age', kind: 'number', show: (row) => seconds(row.age) },
      { title: 'Sessions it blocks', key: 'waiters', kind: 'number' },
    ],
    empty: 'No transaction that your role may see is open.',
    rowsMax: TRANSACTIONS_SHOWN,
  });
}

/** @param {AbortSignal} signal */
function locksPanel(signal) {
  const grid = new Grid(
    [
      { title: 'Process', key: 'pid' },
      {
        title: 'On',
        key: 'relname',
        kind: 'name',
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
