// The editor: a real session whose values stay text.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { MARKUP, shows } from './fixture.js';

/** @import { Visitor } from './browser.js' */
/** @import { Fixture } from './fixture.js' */

const CLOSED = 'SELECT sum(closed) FROM accounts';

/** @param {Fixture} fixture */
export function editorCases(fixture) {
  test('is a session with values as text, completion, history, plans, the past and exports', (context) =>
    fixture.as('root', async (visitor) => {
      await visitor.open('Editor');
      for (const [name, step] of Object.entries(STEPS)) await context.test(name, () => step(visitor, fixture));
    }));
}

/**
 * @param {Visitor} visitor
 * @param {string} sql
 */
async function values(visitor, sql) {
  return (await visitor.run(sql)).getByRole('cell').allTextContents();
}

/**
 * @param {Visitor} visitor
 * @param {string} button
 */
async function exported({ page }, button) {
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: button }).click()]);
  return readFile(await download.path(), 'utf8');
}

/**
 * Answers the question whether a statement may write.
 * @param {Visitor} visitor
 * @param {string} button
 */
async function answer(visitor, button) {
  const dialog = visitor.page.getByRole('dialog');
  await shows(dialog, 'Cannot execute UPDATE in a read-only transaction');
  await dialog.getByRole('button', { name: button, exact: true }).click();
  await visitor.settled();
}

/** @type {Record<string, (visitor: Visitor, fixture: Fixture) => Promise<void>>} */
const STEPS = {
  async 'values and names stay as the router sends them'(visitor) {
    const found = await values(visitor, `SELECT 9007199254740993, 1.50, '', NULL, "${MARKUP}" FROM "${MARKUP}"`);
    assert.deepEqual(found, ['9007199254740993', '1.50', '', 'NULL', MARKUP]);
    assert.equal(await visitor.page.locator('main img').count(), 0);
  },

  async 'a transaction lasts over several runs, and a script ends at its first error'(visitor, { demo }) {
    const state = visitor.page.getByRole('status');
    await visitor.run('BEGIN; UPDATE counters SET n = 5');
    await shows(state, 'in a transaction');
    assert.deepEqual(await values(visitor, 'SELECT n FROM counters'), ['5']);

    await shows(await visitor.run('SELECT 1 / 0; COMMIT'), 'Division by zero');
    await shows(state, 'failed transaction');
    await visitor.run('ROLLBACK');
    assert.equal(await demo.sql('SELECT n FROM counters'), '0');
    await shows(await visitor.run('COPY counters FROM STDIN'), 'the console sends no files');
  },

  async 'a statement is cancelled'(visitor, fixture) {
    await visitor.write('SELECT pg_sleep(600)');
    await visitor.page.keyboard.press('ControlOrMeta+Enter');
    await fixture.until(`SELECT count(*) FROM pg_stat_activity WHERE application_name = 'console editor' AND state = 'active'`, '1');
    await visitor.page.getByRole('button', { name: 'Cancel' }).click();
    await shows(visitor.panel('Result'), 'error 57014');
  },

  async 'names are completed, and the history brings a statement back'(visitor) {
    const { page } = visitor;
    await visitor.write('SELECT * FROM ');
    await page.keyboard.type('custo');
    await page.getByRole('option', { name: 'customers', exact: true }).click();
    await shows(page.getByRole('textbox', { name: 'SQL' }), 'SELECT * FROM customers');

    await page.getByRole('complementary', { name: 'History' }).getByRole('button', { name: 'pg_sleep' }).click();
    await shows(page.getByRole('textbox', { name: 'SQL' }), 'SELECT pg_sleep(600)');
  },

  async 'a completed name keeps the quotes within it, and a reserved word gets quotes'(visitor) {
    const { page } = visitor;
    const loaded = page.waitForResponse((response) => response.request().postData()?.includes('array_agg(a.attname') ?? false);
    await visitor.run('CREATE TABLE "five ""inch" (id int PRIMARY KEY); CREATE TABLE logins ("user" text PRIMARY KEY)');
    await (await loaded).finished();

    await visitor.write('SELECT * FROM ');
    await page.keyboard.type('"five');
    await page.getByRole('option', { name: 'inch' }).click();
    await shows(page.getByRole('textbox', { name: 'SQL' }), 'SELECT * FROM "five ""inch"');

    for (const qualifier of ['', 'l.']) {
      await visitor.write('SELECT 1 FROM logins l WHERE ');
      await page.keyboard.type(`${qualifier}us`);
      // The column comes before the keyword.
      const options = page.getByRole('option', { name: 'user', exact: true });
      await options.nth(1).waitFor();
      await options.first().click();
      await shows(page.getByRole('textbox', { name: 'SQL' }), `WHERE ${qualifier}"user"`);
    }
    await visitor.run('DROP TABLE "five ""inch", logins');
  },

  async 'a plan shows where rows cross a border'(visitor) {
    await shows(await visitor.run('SELECT name FROM customers', 'Explain analyze'), /crosses from .*(us-east|ap-south).* to eu-west/);
    assert.equal(await (await visitor.run('SELECT title FROM books', 'Explain')).locator('.crossing').count(), 0);
  },

  async 'the past is read'(visitor, { demo }) {
    const before = await demo.sql('SELECT now(); UPDATE counters SET n = 1');
    await visitor.page.getByLabel('As of').fill(before);
    assert.deepEqual(await values(visitor, 'SELECT n FROM counters'), ['0']);
    await visitor.page.getByLabel('As of').fill('');
    assert.deepEqual(await values(visitor, 'SELECT n FROM counters'), ['1']);
  },

  async 'an export has all rows, or is not saved'(visitor, { demo }) {
    const query = `SELECT -n AS n, '=' || n::text || ',"' AS formula, NULL AS nothing FROM generate_series(1, 6000) n`;
    await shows(await visitor.run(query), 'the first 1,000 rows');
    assert.equal(await exported(visitor, 'Export CSV'), `${await demo.sql(`COPY (${query}) TO STDOUT (FORMAT csv, HEADER)`)}\n`);
    await visitor.settled();
    assert.equal((await exported(visitor, 'Rerun for spreadsheets')).split('\n')[1], `-1,"'=1,""",`);
    await visitor.settled();

    await visitor.run('SELECT 10 / (n + 2000 - g) FROM counters, generate_series(1, 2000) g');
    await demo.sql('UPDATE counters SET n = 0');
    await visitor.page.getByRole('button', { name: 'Export CSV' }).click();
    await shows(visitor.page.getByRole('dialog', { name: 'No file was saved' }), 'Division by zero');
    await visitor.page.keyboard.press('Escape');
  },

  async 'a statement runs to its end, although only its first rows are shown'(visitor, { demo }) {
    await demo.sql(`CREATE TABLE accounts AS SELECT id, 0 AS closed FROM generate_series(1, 1500) id; ALTER TABLE accounts ADD PRIMARY KEY (id);
      CREATE FUNCTION close_account(int) RETURNS int LANGUAGE sql AS 'UPDATE accounts SET closed = closed + 1 WHERE id = $1 RETURNING closed'`);

    await shows(await visitor.run('SELECT 1 / (2000 - n) FROM generate_series(1, 3000) n'), 'Division by zero');
    await shows(await visitor.run('SELECT close_account(id) FROM accounts'), 'SELECT 1500, the first 1,000 rows');
    assert.equal(await demo.sql(CLOSED), '1500');
  },

  async 'an export and a plan repeat a write only if the user agrees'(visitor, { demo }) {
    await visitor.page.getByRole('button', { name: 'Export CSV' }).click();
    await answer(visitor, 'Do not run it');
    await visitor.run('SELECT close_account(1)');
    assert.equal(await exported(visitor, 'Export CSV'), 'close_account\n2\n');
    assert.equal(await demo.sql(CLOSED), '1501');

    for (const [button, closed] of [
      ['Do not run it', '1501'],
      ['Run it', '1502'],
    ]) {
      await visitor.page.getByRole('button', { name: 'Explain analyze' }).click();
      await answer(visitor, button);
      assert.equal(await demo.sql(CLOSED), closed);
    }

    // A read-only transaction may write a temporary table.
    await visitor.run('CREATE TEMPORARY TABLE scratch (n int)');
    await visitor.run('INSERT INTO scratch VALUES (1)', 'Explain analyze');
    assert.deepEqual(await values(visitor, 'SELECT count(*) FROM scratch'), ['0']);
  },

  async 'inside a transaction they see its writes, and a refusal does not fail it'(visitor, { demo }) {
    await visitor.run('BEGIN ISOLATION LEVEL REPEATABLE READ; UPDATE accounts SET closed = 7');
    await visitor.run('SELECT closed FROM accounts');
    assert.equal(await exported(visitor, 'Export CSV'), `closed\n${'7\n'.repeat(1500)}`);
    await visitor.settled();

    await visitor.run('SELECT CASE id WHEN 1200 THEN close_account(id) END FROM accounts');
    for (const button of ['Export CSV', 'Explain analyze']) {
      await visitor.page.getByRole('button', { name: button }).click();
      await answer(visitor, 'Do not run it');
    }
    await shows(await visitor.run('SELECT close_account(1); COMMIT'), /COMMIT.*COMMIT/s);
    assert.equal(await demo.sql(CLOSED), String(7 * 1500 + 2));
  },

  async 'an export reads at the time of the rows on the screen'(visitor, { demo }) {
    await visitor.page.getByLabel('As of').fill('-1ms');
    const result = await visitor.run('SELECT closed FROM accounts WHERE id BETWEEN 2 AND 1100');
    await shows(result, /as of \d{4}-\d\d-\d\d [\d:.]+\+00/);
    await demo.sql('UPDATE accounts SET closed = 9 WHERE id = 2');
    assert.equal(await exported(visitor, 'Export CSV'), `closed\n${'7\n'.repeat(1099)}`);
    await visitor.settled();

    await visitor.page.getByLabel('As of').fill('soon');
    await shows(await visitor.run('SELECT 1'), 'is no timestamp, interval or number');
    await visitor.page.getByLabel('As of').fill('');
    await visitor.run('DROP TABLE accounts, scratch; DROP FUNCTION close_account');
  },
};
