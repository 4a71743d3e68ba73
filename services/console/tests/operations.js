// The residency report, periods, a table's schema, identities, replication, purges, and the change of database.

import assert from 'node:assert/strict';
import { generateKeyPairSync, sign } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { MARKUP, shows } from './fixture.js';

/** @import { Visitor } from './browser.js' */
/** @import { Fixture } from './fixture.js' */

/** @param {Fixture} fixture */
export function operationCases(fixture) {
  test('an administrator finds each answer on its page', (context) =>
    fixture.as('root', async (visitor) => {
      for (const [name, step] of Object.entries(STEPS)) await context.test(name, () => step(visitor, fixture));
    }));
}

/**
 * Makes a token, and the key set that verifies it.
 * @param {object} claims
 */
function signedToken(claims) {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const signed = [{ alg: 'EdDSA', kid: 'only' }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const keys = JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'only', alg: 'EdDSA' }] });
  return { keys, token: `${signed}.${sign(null, Buffer.from(signed), privateKey).toString('base64url')}` };
}

/** @type {Record<string, (visitor: Visitor, fixture: Fixture) => Promise<void>>} */
const STEPS = {
  async 'the downloaded residency report is genuine'(visitor, { demo }) {
    const [{ page }, report] = [visitor, visitor.panel('Residency report')];
    await visitor.open('Residency');
    await report.getByRole('button', { name: 'Create a report' }).click();
    await shows(report, /cleanEvery cell answered.*9 of 9 cells/s);
    await shows(report.getByRole('row'), /^s4us-eastnothing foundapp\/primary, app\/eu-west, app\/ap-south\d+$/);

    const [saved] = await Promise.all([page.waitForEvent('download'), report.getByRole('button', { name: 'Download' }).click()]);
    assert.equal(JSON.parse(await readFile(await saved.path(), 'utf8')).summary.verdict, 'clean');
    await demo.verify(await saved.path());
  },

  async "a report stays out of the editor's transaction"(visitor) {
    await visitor.open('Editor');
    await visitor.run('BEGIN');
    await visitor.open('Residency');
    await visitor.page.getByRole('button', { name: 'Create a report' }).click();
    await shows(visitor.panel('Residency report'), "This needs the editor's session");
    await visitor.open('Editor');
    await visitor.run('ROLLBACK');
  },

  async 'an index is unused until a router of any region scans it'(visitor, { demo }) {
    await demo.sql(`CREATE TABLE tags (id int PRIMARY KEY, a int UNIQUE, b int, c int, counter int REFERENCES counters);
      CREATE INDEX idle ON tags (b); CREATE INDEX busy ON tags (c); CREATE INDEX for_key ON tags (counter);
      GRANT UPDATE (b) ON tags TO pair`);
    await demo.sql(`SELECT id FROM tags WHERE c = 1; DO $$ BEGIN PERFORM id FROM tags WHERE c = 2; END $$`, 'us-east');

    await visitor.open('Tables');
    const unused = visitor.panel('Unused indexes').getByRole('row').filter({ hasText: 'tags' });
    assert.deepEqual(await unused.locator('b').allInnerTexts(), ['idle']);

    await visitor.inspect('tags');
    await shows(visitor.panel('Indexes').getByRole('row'), /^busyCREATE INDEX busy .*\(c\)2in /);
    await shows(visitor.panel('Indexes').getByRole('row'), /^for_keyforeign key.*\(counter\)0in /);
    await shows(visitor.panel('Privileges').getByRole('row'), 'pairUPDATE (b)');
  },

  async 'tables get their sizes at a click, and a long name hides no state'(visitor, { demo }) {
    await demo.sql(`CREATE TABLE ${'w'.repeat(63)} (id int PRIMARY KEY)`);
    await visitor.open('Tables');
    const books = visitor
      .panel('Tables')
      .getByRole('row')
      .filter({ hasText: /^books/ });
    await shows(books, 'not analysed yet');
    await visitor.page.getByRole('button', { name: /^Analyze \d+ tables$/ }).click();
    await shows(books, /regions7[\d.]+ k?B1$/);

    const frame = visitor.panel('Tables').locator('.scroll');
    assert(await frame.evaluate((element) => element.scrollWidth <= element.clientWidth));
  },

  async 'charts, events and statements have a period'(visitor, { demo }) {
    const period = visitor.page.getByRole('combobox', { name: 'Period' });
    await visitor.open('Load');
    await period.selectOption('Last 24 hours');
    await shows(visitor.panel('Load by region'), /five minutes.*Memory largest process.*eu-west[\d.,]+ [MG]B/s);
    await shows(visitor.panel('Events').getByRole('row'), /succeededJob \d+: /);

    await demo.sql(`SELECT pg_sleep(0) AS nap;`.repeat(9), 'us-east');
    await demo.sql(`SELECT pg_sleep(0.2) AS nap`, 'ap-south');
    const naps = `SELECT minutes, l.calls, p50_ms <= p95_ms AND p95_ms <= p99_ms AND p99_ms <= max_ms AND max_ms = max_exec_time
      FROM meridian_catalog.statement_latencies l JOIN pg_stat_statements USING (userid, dbid, queryid) WHERE query LIKE '%AS nap' ORDER BY 1`;
    assert.equal(await demo.sql(naps), '10|10|t\n60|10|t\n1440|10|t\n|10|t');

    await visitor.open('Statements');
    await period.selectOption('Last 10 minutes');
    await visitor.page.getByRole('searchbox').fill('as nap');
    await visitor.page.getByRole('button', { name: /as nap$/i }).click();
    await shows(visitor.page.getByRole('complementary'), /as nap.*Median[\d.]+ m?sp95[\d.]+ m?sp99[\d.]+ m?s/is);
  },

  async 'a session shows the identity of its token'(visitor, { demo }) {
    const [iss, now] = ['https://localhost', Math.floor(Date.now() / 1000)];
    const { keys, token } = signedToken({ iss, aud: 'app', sub: MARKUP, iat: now, exp: now + 600 });
    await demo.sql(`CREATE TOKEN PROVIDER corp ISSUER '${iss}' AUDIENCE 'app' WITH (keys = '${keys}');
      ALTER SYSTEM SET meridian.hba = 'hostssl all "${MARKUP}" all jwt provider=corp\nhost all all all scram-sha-256'`);
    const pod = demo.session('eu-west', 'pod', Object.assign(new URL(demo.url()), { username: MARKUP, password: token }).href);

    await visitor.open('Sessions');
    await shows(visitor.page.getByRole('row'), `eu-westtoken${MARKUP}pod`);
    pod.end();
    await demo.sql('ALTER SYSTEM RESET meridian.hba');
  },

  async 'failed jobs share one line, which leads to their page'(visitor, { demo }) {
    await demo.sql('CREATE TABLE twins (id int PRIMARY KEY, n int); INSERT INTO twins VALUES (1, 0), (2, 0)');
    for (const name of ['one', 'other']) await assert.rejects(demo.sql(`CREATE UNIQUE INDEX CONCURRENTLY ${name} ON twins (n)`));

    await visitor.open('Map');
    await visitor.page.getByRole('listitem').filter({ hasText: '2 jobs failed in the last hour' }).getByRole('link').click();
    await shows(visitor.panel('Jobs').getByRole('row'), /CREATE UNIQUE INDEX CONCURRENTLY other.*failed/s);
  },

  async 'a misplaced view is named with its remedy'(visitor) {
    // Only an upgrade leaves such a view behind, so the catalog's view is replaced by one row.
    const row = `(SELECT 'app' AS database, 'public' AS schema_name, '${MARKUP}' AS view_name, 'cards' AS source, 'us-east' AS region) v`;
    await visitor.page.route('**/api/query', (route) =>
      route.continue({ postData: route.request().postData()?.replace('meridian_catalog.misplaced_views', row) }),
    );
    await visitor.open('Map');
    await shows(visitor.panel('Health'), `materialized views with rows that must stay in another region: ${MARKUP}.`);
    await visitor.open('Residency');
    await shows(visitor.panel('Placement rules'), `view ${MARKUP} holds rows of cards that must stay in us-east. Drop it`);
    await visitor.page.unroute('**/api/query');
  },

  async 'backups without a log are instants, and RESTORE accepts each time that the pages name'(visitor, { demo }) {
    await demo.sql(`CREATE DATABASE small;
      BACKUP DATABASE small INTO LOCATION local;
      BACKUP DATABASE small INTO LOCATION local WITH incremental`);
    const small = (/** @type {string} */ panel) => visitor.panel(panel).getByRole('article').filter({ hasText: 'Database "small"' });

    await visitor.open('Backups');
    const points = small('Restore points in "local"');
    await shows(points, /Incremental backupexactly .*Full backupexactly /);
    assert.deepEqual([await points.locator('.instant').count(), await points.locator('.period').count()], [2, 0]);
    const [newest, oldest] = await points.locator('code').allInnerTexts();
    assert.deepEqual(await small('Backups').locator('code').allInnerTexts(), [oldest, newest]);

    await visitor.open('Map');
    const finding = visitor.panel('Health').locator('li').filter({ hasText: 'Backups of database small' });
    const named = /^note: .* have no schedule\. The newest restore point is (.*\+00)\./.exec((await finding.textContent()) ?? '')?.[1];
    assert.equal(await demo.sql(`SELECT '${named}'::timestamptz`), newest);
    await demo.sql(`RESTORE DATABASE small FROM LOCATION local AS OF SYSTEM TIME '${oldest}' WITH new_db_name = 'oldest';
      RESTORE DATABASE small FROM LOCATION local AS OF SYSTEM TIME '${named}' WITH new_db_name = 'newest';
      DROP DATABASE small; DROP DATABASE oldest; DROP DATABASE newest`);
  },

  async 'a schedule that fails, lags or is overdue gets no tick'(visitor) {
    // These states take hours to arise, so the catalog's views are replaced by rows.
    const names = `(VALUES ('failing'), ('lagging'), ('overdue'), ('sound')) v (name)`;
    const status = `(SELECT name AS database, 'far' AS location, name AS schedule, name AS series, now() - interval '1 hour' AS last_restorable,
      now() AS last_backup, NULL AS held_back_by, NULL AS verify_error, CASE name WHEN 'failing' THEN 'no bucket' END AS error FROM ${names})`;
    const schedules = `(SELECT name, false AS paused, name = 'lagging' AS continuous, 10 AS log_every_seconds, NULL::timestamptz AS due_since,
      now() - CASE name WHEN 'overdue' THEN interval '4 hours' ELSE '-1 hour' END AS next_full, now() AS next_incremental FROM ${names})`;
    await visitor.page.route('**/api/query', (route) => {
      const { sql, ...rest } = route.request().postDataJSON();
      const replaced = sql.replace('meridian_catalog.backup_status', status).replace('meridian_catalog.backup_schedules', schedules);
      return route.continue({ postData: JSON.stringify({ ...rest, sql: replaced }) });
    });

    await visitor.open('Editor');
    await visitor.open('Map');
    const findings = await visitor.panel('Health').locator('li').filter({ hasText: 'Backups of' }).allTextContents();
    assert.deepEqual(findings.map((text) => text.split('.')[0]).sort(), [
      'ok: Backups of database sound to far are on schedule',
      'warning: Backups of database failing to far fail: no bucket',
      'warning: Backups of database lagging to far lag behind',
      'warning: Backups of database overdue to far are more than three hours overdue',
    ]);
    await visitor.page.unroute('**/api/query');
  },

  async 'a reshard shows its stage and both keys'(visitor, { demo }) {
    await demo.sql('CREATE TABLE rides (id int PRIMARY KEY); ALTER TABLE rides SET SHARD BY spread(id) REST BEFORE SWITCH');
    await visitor.open('Jobs');
    await shows(visitor.panel('Reshards').getByRole('row'), /^rides\w+waits for your next statementnonein use.*spread/);
    await demo.sql('ALTER TABLE rides RESHARD CANCEL');
  },

  async 'the database is changed without the password, and has its own subscriptions and purges'(visitor, fixture) {
    const [{ page }, { demo }] = [visitor, fixture];
    const { hostname, port } = new URL(demo.url());
    await demo.sql(`CREATE PUBLICATION "${MARKUP}" FOR TABLE authors; CREATE DATABASE mirror;
      \\connect mirror
      CREATE TABLE authors (id int PRIMARY KEY, name text, born int);
      CREATE SUBSCRIPTION feed CONNECTION 'host=${hostname} port=${port} dbname=app user=root password=${demo.password}' PUBLICATION "${MARKUP}";
      ALTER DATABASE mirror SET PURGE EVERY '7 days'`);

    await visitor.open('Replication');
    await shows(visitor.panel('Publications').getByRole('row'), `${MARKUP}all regions`);

    // The Jobs page also knows the subscriptions of other databases.
    const job = await demo.sql(`SELECT id FROM meridian_catalog.jobs WHERE kind = 'subscription'`);
    const state = '\\connect mirror\nSELECT state FROM meridian_catalog.subscriptions';
    await fixture.until(state, 'streaming');
    await visitor.open('Jobs');
    await page.getByRole('button', { name: `Cancel job ${job}` }).click();
    await shows(page.getByRole('dialog'), 'The rows that it has applied stay');
    await page.keyboard.press('Escape');
    await page.getByRole('button', { name: `Pause job ${job}` }).click();
    await fixture.until(`SELECT state FROM meridian_catalog.jobs WHERE id = ${job}`, 'paused');
    assert.equal(await demo.sql(state), 'paused');
    await page.getByRole('button', { name: `Resume job ${job}` }).click();

    await visitor.open('Replication');
    await visitor.changeDatabase('mirror');
    await shows(visitor.panel('Subscriptions').getByRole('row'), /^feedstreaming.*1 of 1 table5 rows/);
    await shows(visitor.panel('Replication slots').getByRole('row'), /^feedappstreamingeu-westpgoutput/);
    assert.equal(await page.locator('main img').count(), 0);

    await visitor.open('Residency');
    await shows(visitor.panel('Purges'), /A purge runs every 7 days.*runningStep /s);
    await demo.sql(`SELECT format('CANCEL JOB %s', job_id) FROM meridian_catalog.purges \\gexec
      ALTER DATABASE mirror RESET PURGE;
      \\connect mirror
      DROP SUBSCRIPTION feed`);

    await visitor.changeDatabase('app');
    await fixture.until(`SELECT count(*) FROM pg_stat_activity WHERE datname = 'mirror'`, '0');
    await demo.sql('DROP DATABASE mirror');
  },
};
