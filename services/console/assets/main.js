// Logs in, draws the frame around the pages, and follows the address.

import { changeDatabase, forgetSecrets, logIn, logInEvents, logOut, query, reportOf, rowsOf, session } from './lib/api.js';
import { CELLS, SILENT, ZONES, inSilentRegions } from './lib/cells.js';
import { Slot, changes, html, replace } from './lib/dom.js';
import { and, groupBy } from './lib/format.js';
import { follow, isDenial } from './lib/panel.js';
import { ask, colourOf, icon, message, regionTag } from './lib/widgets.js';
import { backupsPage } from './pages/backups.js';
import { clusterPage } from './pages/cluster.js';
import { editorPage } from './pages/editor.js';
import { jobsPage } from './pages/jobs.js';
import { loadPage } from './pages/load.js';
import { logInPage } from './pages/log-in.js';
import { mapPage } from './pages/map.js';
import { replicationPage } from './pages/replication.js';
import { residencyPage } from './pages/residency.js';
import { sessionsPage } from './pages/sessions.js';
import { statementsPage } from './pages/statements.js';
import { tablesPage } from './pages/tables.js';

/** @import { Report, Session } from './lib/api.js' */
/** @import { Children } from './lib/dom.js' */
/** @import { Answer } from './lib/panel.js' */
/** @typedef {{ signal: AbortSignal, session: Session, parameters: URLSearchParams }} Visit */

/** @type {[string, string, (visit: Visit) => Children][]} */
const PAGES = [
  ['map', 'Map', mapPage],
  ['cluster', 'Cluster', clusterPage],
  ['residency', 'Residency', residencyPage],
  ['load', 'Load', loadPage],
  ['tables', 'Tables', tablesPage],
  ['statements', 'Statements', statementsPage],
  ['sessions', 'Sessions', sessionsPage],
  ['jobs', 'Jobs', jobsPage],
  ['backups', 'Backups', backupsPage],
  ['replication', 'Replication', replicationPage],
  ['editor', 'Editor', editorPage],
];
const REGIONS = `
SELECT region FROM meridian_catalog.regions WHERE database = current_database() ORDER BY is_primary DESC, domicile_id`;
const DATABASES = `
SELECT datname FROM pg_catalog.pg_database WHERE datallowconn AND has_database_privilege(oid, 'CONNECT') ORDER BY datname`;
const REGIONS_WAIT_MS = 1000;

async function start() {
  document.documentElement.style.colorScheme = localStorage.getItem('theme') ?? '';
  const once = /^#once=(\w+)$/.exec(location.hash)?.[1];
  if (once) history.replaceState(null, '', '/');

  /** @type {Report | undefined} */
  let refusal;
  try {
    let found = await session();
    if (!found && once) found = await logIn({ once }).then(session);
    if (found) return await enter(found);
  } catch (error) {
    refusal = reportOf(error);
  }
  addEventListener('hashchange', () => location.reload());
  replace(document.body, logInPage(refusal));
}

/** @param {Session} own */
async function enter(own) {
  logInEvents.addEventListener('ended', () => {
    sessionStorage.setItem('ended', 'yes');
    location.reload();
  });
  // Another tab has logged in or out.
  addEventListener('storage', ({ key }) => key === 'token' && location.reload());
  await giveOutColours();

  const forever = new AbortController().signal;
  const [content, heading] = [new Slot(forever), html('h1', { class: 'unseen' })];
  const main = html('main', { tabindex: -1 }, heading, content.element);
  const links = PAGES.map(([name, title]) => html('a', { href: `#/${name}` }, title));
  const skip = html('button', { class: 'skip', click: () => main.focus() }, 'Skip to the page');
  replace(document.body, skip, topBar(forever, own, links), banner(forever), main);

  function visit() {
    const [path, search] = location.hash.slice(2).split('?');
    const at = Math.max(
      PAGES.findIndex(([name]) => name === path),
      0,
    );
    const [, title, page] = PAGES[at];
    links.forEach((link, other) => link.setAttribute('aria-current', other === at ? 'page' : 'false'));
    [heading.textContent, document.title] = [title, `${title} · ${own.database} · Meridian`];
    content.show((signal) => page({ signal, session: own, parameters: new URLSearchParams(search) }));
    scrollTo(0, 0);
  }
  addEventListener('hashchange', () => {
    visit();
    // The link that was followed has gone with its page.
    if (document.activeElement === document.body) main.focus({ preventScroll: true });
  });
  visit();
}

/** So that a region has the same colour on every page. If the catalog is away, colours go by first sight. */
async function giveOutColours() {
  const outcome = await query(REGIONS, [], AbortSignal.timeout(REGIONS_WAIT_MS)).catch(() => undefined);
  if (outcome) rowsOf(outcome).forEach(({ region }) => colourOf(region));
}

/**
 * Changes the database without asking for the password again.
 * @param {AbortSignal} signal
 * @param {string} current
 */
function databaseChooser(signal, current) {
  const [chooser, areNew] = [html('select', { 'aria-label': 'Current database', change }), changes()];
  const offer = (/** @type {string[]} */ names) =>
    areNew(names) &&
    replace(
      chooser,
      [...new Set([...names, current])].map((name) => html('option', { value: name, selected: name === current }, name)),
    );
  offer([]);
  follow(signal, { sql: DATABASES, everyMs: 30_000 }, ({ rows = [] }) => offer(rows.map((row) => row.datname)));

  async function change() {
    const wanted = chooser.value;
    try {
      const warning = html('p', {}, "The editor's statement is cancelled, and its transaction is rolled back.");
      if ((await session())?.transaction === 'idle' || (await ask('Change the database?', warning, 'Change it', 'Stay here'))) {
        await changeDatabase(wanted);
        localStorage.setItem('database', wanted);
        // The parameters may name a table of the old database.
        history.replaceState(null, '', location.hash.split('?')[0] || '/');
        return location.reload();
      }
    } catch (error) {
      await ask('The database was not changed', message(reportOf(error), 'error'));
    }
    chooser.value = current;
  }
  return chooser;
}

/**
 * @param {AbortSignal} signal
 * @param {Session} own
 * @param {HTMLElement[]} links
 */
function topBar(signal, { user, database, region, version }, links) {
  const leave = async () => {
    try {
      await logOut();
    } catch (error) {
      const advice = 'Try again. If you leave anyway, your sessions and an open transaction stay at the router until they expire.';
      const question = [message(reportOf(error), 'error'), html('p', {}, advice)];
      if (!(await ask('You are not logged out', question, 'Leave anyway', 'Close'))) return;
      forgetSecrets();
    }
    sessionStorage.clear();
    location.reload();
  };
  return html(
    'header',
    { class: 'top' },
    html(
      'span',
      { class: 'brand', title: `Meridian ${version}` },
      html('img', { src: '/icon.svg', alt: '' }),
      html('span', {}, 'Meridian'),
    ),
    html('nav', { 'aria-label': 'Pages' }, links),
    html(
      'div',
      { class: 'who' },
      html('span', { class: 'role' }, `${user} in`),
      databaseChooser(signal, database),
      region && html('span', { title: `You see what psql sees at this router in ${region}.` }, regionTag(region)),
      html('button', { class: 'quiet', 'aria-label': 'Switch between light and dark', click: switchTheme }, icon('theme')),
      html('button', { class: 'quiet', click: leave }, 'Log out'),
    ),
  );
}

/** The second switch follows the system again. */
function switchTheme() {
  const { style } = document.documentElement;
  const opposite = matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark';
  style.colorScheme = style.colorScheme === opposite ? '' : opposite;
  localStorage.setItem('theme', style.colorScheme);
}

/**
 * Names the cells that do not answer, on every page.
 * @param {AbortSignal} signal
 */
function banner(signal) {
  const element = html('div', { class: 'banner' });
  /** @type {{ silent?: Answer, cells?: Answer, zones?: Answer }} */
  const answers = {};

  /** Without those that were decommissioned, as far as the registry tells. */
  function silentCells() {
    const { silent, cells, zones } = answers;
    const [rows, known] = [silent?.rows ?? [], cells?.rows];
    if (known) return rows.filter((row) => known.some(({ cell }) => cell === row.cell));
    if (isDenial(cells?.error) && !zones?.error) return inSilentRegions(rows, zones?.rows ?? []);
    return cells?.error ? rows : [];
  }

  const areNew = changes();
  function update() {
    const byRegion = groupBy(silentCells(), (row) => row.region);
    const names = Array.from(byRegion, ([region, rows]) => `${and(rows.map(({ cell }) => cell))} in ${region}`).join('; ');

    if (!areNew(names)) return;
    const report = {
      severity: 'WARNING',
      code: '01000',
      message: `No answer from ${names}`,
      detail: 'Rows that only they store are unavailable, and their measurements are missing.',
    };
    replace(element, names && message(report, 'error'));
  }

  for (const [name, source] of /** @type {const} */ ([
    ['silent', SILENT],
    ['cells', { ...CELLS, everyMs: 30_000 }],
    ['zones', ZONES],
  ])) {
    follow(signal, source, (answer) => {
      answers[name] = answer;
      update();
    });
  }
  return element;
}

start();
