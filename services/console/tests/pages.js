// Each page as each kind of role, and what can be done on them.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAGES } from './browser.js';
import { until } from './demo.js';
import { MARKUP, PASSWORD, shows } from './fixture.js';

/** @import { Visitor } from './browser.js' */
/** @import { Fixture } from './fixture.js' */

const ROLES = [
  { kind: 'a superuser', role: 'root', seesCluster: true, seesOthers: true },
  { kind: 'a member of pg_monitor', role: 'watcher', seesCluster: true, seesOthers: true },
  { kind: "the database's owner", role: 'keeper', seesCluster: true, seesOthers: false },
  { kind: 'a plain role', role: MARKUP, seesCluster: false, seesOthers: false },
];

/** @type {Record<string, (visitor: Visitor, privileges: { seesCluster: boolean, seesOthers: boolean }) => Promise<void>>} */
const CHECKS = {
  async Map(visitor, { seesCluster }) {
    await shows(
      visitor.panel('Health'),
      seesCluster ? /All 9 cells answer.*Database app survives the loss of any one zone/s : 'Not checked: cells, ranges',
    );
    if (seesCluster) {
      await shows(visitor.panel('Health'), /All \d+ ranges are fully replicated/);
      await shows(visitor.panel('Where rows are stored'), /Catalog.*5 ranges of this database and 1 of the catalog/s);
    }
    await visitor.choose('customers');
    const abroad = visitor.panel('us-east');
    await shows(abroad, /Closed to rows of eu-west.*Rows of us-east.*Closed to rows of ap-south/s);
    assert.equal(await abroad.locator('.lane:not(.barred)').count(), 1);
    await shows(visitor.panel('Where rows are stored'), /eu-west – us-east: .*round trip/);
    // Queries have crossed the closed border, and replication has not.
    await shows(visitor.panel('Traffic between regions'), seesCluster ? /us-easteu-west[\d.,]+ k?B0 B/ : 'Permission denied');
  },
  async Cluster(visitor, { seesCluster }) {
    const cell = /s4liveus-eastus-east-a\d+\.\d+\.\d+[\d.]+ (s|min)\d+ %[\d.,]+ [MG]B of [\d.,]+ [MGT]B[\d.,]+ [kM]?B[\d.,]+ [MGT]B/;
    await shows(visitor.panel('Cells and routers'), seesCluster ? cell : 'Permission denied');
    if (seesCluster) await shows(visitor.panel('Cells and routers').getByRole('row'), /^3ap-south\d+\.\d+\.\d+/);
    await shows(visitor.panel('Replica lag'), seesCluster ? /s9ap-south\d of \d/ : 'Permission denied');
    await shows(visitor.panel('Round trips').getByRole('row'), /^us-east[\d.]+ ms–[\d.]+ ms$/);
    assert.equal(await visitor.panel('Clocks').getByRole('row').filter({ hasText: '±' }).count(), 12);
  },
  async Residency(visitor, { seesOthers }) {
    await shows(
      visitor.panel('Placement rules').getByRole('row'),
      /^Rows of us-eastapp\/us-eastas permittedus-eastus-eastcards and customers$/,
    );
    assert.equal(await visitor.page.getByRole('button', { name: 'Create a report' }).count(), seesOthers ? 1 : 0);
  },
  async Load(visitor, { seesCluster }) {
    await shows(visitor.panel('Load by region'), seesCluster ? /Disk used by all cells.*eu-west[\d.,]+ [kM]?B/s : 'Permission denied');
  },
  async Tables(visitor) {
    await shows(visitor.page.getByRole('row'), /^customers.*by_country\(country\)eu-westorus-eastorap-southEach row in only one region/);
    await shows(visitor.page.getByRole('row'), /^books.*globaleu-westus-eastap-southEvery row in each of these regions/);
    await visitor.inspect(MARKUP);
    await shows(visitor.panel('Table'), `${MARKUP}The home region of all rows is eu-west`);
    await shows(visitor.panel('Columns').getByRole('row'), `${MARKUP}text`);
    await shows(visitor.panel('Privileges').getByRole('row'), 'PUBLICSELECT');
    await shows(visitor.panel('Definition'), `CREATE TABLE public."${MARKUP}"`);
    await shows(
      visitor.panel('Ranges').getByRole('row'),
      /r\d+.*s1.*Only eu-west may store these rows\. The range has the 3 voting replicas/,
    );
  },
  async Statements(visitor, { seesOthers }) {
    await visitor.page.getByRole('searchbox').fill('select name from customers');
    const theirs = visitor.page.getByRole('button', { name: /^select name from customers;?$/i });
    assert.equal(await theirs.count(), seesOthers ? 1 : 0);
    if (!seesOthers) return;
    await theirs.click();
    await shows(visitor.page.getByRole('group', { name: 'Plan' }), /crosses.*on customers/s);
  },
  async Sessions(visitor, { seesOthers }) {
    await shows(
      visitor.page.getByRole('row').filter({ hasText: 'bystander' }),
      seesOthers ? /eu-westpassword.*FROM customers/ : /eu-westbystander<insufficient privilege>/,
    );
  },
  async Jobs(visitor, { seesOthers }) {
    await shows(visitor.panel('Jobs'), seesOthers ? 'BACKUP SCHEDULE demo' : 'No job has run');
  },
  async Backups(visitor, { seesOthers }) {
    await shows(visitor.panel('Backups'), seesOthers ? 'The cluster, in location "local"' : 'There is no backup, or your role');
    if (seesOthers) await shows(visitor.panel('Restore points in "local"'), /Continuous logany time from|Must be superuser/);
    await shows(visitor.panel('Recent runs'), seesOthers ? 'Full backup' : 'There is no run');
  },
  async Replication(visitor, { seesCluster }) {
    await shows(visitor.panel('Subscriptions'), seesCluster ? 'has no subscription' : 'Permission denied');
  },
  async Editor(visitor, { seesCluster }) {
    await shows(await visitor.run('SELECT count(*) AS cells FROM meridian_catalog.cells'), seesCluster ? 'cells9' : 'error 42501');
  },
};

/** @param {Fixture} fixture */
export function pageCases(fixture) {
  const { demo } = fixture;

  test('the views behind them have figures', async () => {
    demo.session('eu-west', 'bystander').send('SELECT name FROM customers;');
    await fixture.until(`SELECT state FROM pg_stat_activity WHERE application_name = 'bystander' AND query <> ''`, 'idle');
    await fixture.until(`SELECT count(DISTINCT kind || id::text) FROM meridian_catalog.load_history WHERE sampled IS NOT NULL`, '12');
    await fixture.until('SELECT max(statements_per_second) > 0 AND max(p99_ms) > 0 FROM meridian_catalog.load_history', 't');

    // Only the global table is copied abroad.
    const classes = (/** @type {string} */ table) =>
      demo.sql(`SELECT DISTINCT class FROM meridian_catalog.table_traffic WHERE table_name = '${table}' ORDER BY class`);
    assert.match(await classes('books'), /replication/);
    assert.match(await classes('customers'), /^(fragments\n)?statements$/);
  });

  for (const { kind, role, ...privileges } of ROLES) {
    test(`each page shows ${kind} what psql would`, () =>
      fixture.as(role, async (visitor) => {
        for (const title of PAGES) {
          await visitor.open(title);
          await CHECKS[title](visitor, privileges);
          if (title !== 'Editor') assert.deepEqual(await visitor.page.getByRole('alert').allTextContents(), [], title);
          assert.doesNotMatch(await visitor.page.locator('main').innerText(), /could not be checked|NaN|undefined/, title);
          assert.equal(await visitor.page.locator('img[src=x]').count(), 0, title);
        }
      }));
  }

  test('a wait for a lock and a job are handled by keyboard', () =>
    fixture.as('root', async (visitor) => {
      const { page } = visitor;
      const press = (/** @type {import('playwright-core').Locator} */ button) => button.press('Enter');
      const [holder, waiter] = [demo.session('us-east', 'holder'), demo.session('eu-west', 'waiter')];
      holder.send('BEGIN; UPDATE counters SET n = 7;');
      await fixture.until(
        `SELECT count(*) FROM pg_stat_activity WHERE application_name = 'holder' AND backend_xid IS NOT NULL AND state <> 'active'`,
        '1',
      );
      waiter.send('UPDATE counters SET n = 8;');
      await fixture.until(`SELECT wait_event_type FROM pg_stat_activity WHERE application_name = 'waiter'`, 'Lock');

      // From the top of the page: the link that skips the frame, and then the pages in their order.
      await page.reload();
      await visitor.settled();
      for (let stop = 0; stop <= 1 + PAGES.indexOf('Sessions'); stop += 1) await page.keyboard.press('Tab');
      await page.keyboard.press('Enter');
      const behindHolder = page.getByRole('listitem').filter({ hasText: 'holder' }).getByRole('listitem');
      await shows(behindHolder, /waits for a row.*waiter/s);
      await shows(visitor.panel('Open transactions').getByRole('row'), /us-eastholderidle in transactioncounters[\d.]+ (s|min)1$/);

      await press(behindHolder.getByRole('button', { name: 'Cancel' }));
      await page.getByRole('dialog').waitFor();
      await page.keyboard.press('Tab');
      await page.keyboard.press('Enter');
      await until('the waiter is cancelled', () => waiter.errors.includes('canceling statement'));
      holder.end();

      const job = await demo.sql('SELECT job_id FROM meridian_catalog.backup_schedules');
      await visitor.open('Jobs');
      await press(page.getByRole('button', { name: `Pause job ${job}` }));
      await visitor.open('Map');
      await shows(visitor.panel('Health'), /warning: Backups of the cluster to local have stopped, because schedule demo is paused/);
      assert.equal(await demo.sql('SELECT paused, next_full FROM meridian_catalog.backup_schedules'), 't|');
      await press(
        page
          .getByRole('listitem')
          .filter({ hasText: `Job ${job} is paused` })
          .getByRole('link', { name: 'Open Jobs' }),
      );
      await press(page.getByRole('button', { name: `Resume job ${job}` }));
      await press(page.getByRole('button', { name: `Cancel job ${job}` }));
      await shows(page.getByRole('dialog'), 'This drops the backup schedule');
      await press(page.getByRole('dialog').getByRole('button', { name: `Cancel job ${job}` }));
      await fixture.until(`SELECT state FROM meridian_catalog.jobs WHERE id = ${job}`, 'cancelled');

      await press(page.getByRole('button', { name: 'SQL of Reshards' }));
      await shows(visitor.panel('Reshards'), /FROM meridian_catalog.reshards.*0 rows/s);

      await visitor.open('Map');
      await shows(visitor.panel('Health'), /warning: Backups of the cluster to local have stopped, because their schedule was dropped/);
    }));

  test('meridian status says the same in a terminal', async () => {
    const [text, json] = [await demo.status(), await demo.status('--json')];
    assert.equal(text.code, 0, text.stdout);
    assert.match(text.stdout, /^ok +Cells +All 9 cells answer\.$.*^ap-south +ap-south-c +s9 +live/ms);
    assert.doesNotMatch(text.stdout, /Not checked/);
    assert.equal(JSON.parse(json.stdout).cells.length, 9);
  });

  test('meridian status is not content with checks that the role may not run', async () => {
    const url = Object.assign(new URL(demo.url()), { username: 'pair', password: PASSWORD });
    const { code, stdout } = await demo.status('--json', `--url=${url}`);
    assert.equal(code, 1, stdout);
    assert.equal(JSON.parse(stdout).level, 'unknown', stdout);
  });
}
