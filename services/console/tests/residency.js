// No value of a restricted region is in any answer of another region's console, unless somebody has asked for it in the editor.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAGES } from './browser.js';
import { shows } from './fixture.js';

const MARKER = 'OnlyInIndia';
const HOME = 'ap-south';

/** The marker is a value, a key, a boundary of ranges, a statistic, a tenant, and in the text of statements. */
const SETUP = `
CREATE TABLE notes (name text PRIMARY KEY, body text) LOCALITY REGIONAL BY TABLE IN "${HOME}";
CREATE TABLE accounts (tenant text PRIMARY KEY, n int) LOCALITY REGIONAL BY TABLE IN "${HOME}";
SELECT create_distributed_table('accounts', 'tenant', shard_count => 2);
INSERT INTO notes VALUES ('${MARKER}', '${MARKER}'), ('other', '${MARKER}');
INSERT INTO accounts VALUES ('${MARKER}', 0);
ALTER TABLE notes SPLIT AT VALUES ('${MARKER}');
ANALYZE notes;
${`UPDATE accounts SET n = n + 1 WHERE tenant = '${MARKER}';`.repeat(20)}`;

/** @param {import('./fixture.js').Fixture} fixture */
export function residencyCases(fixture) {
  const { demo } = fixture;

  test("a region's marker is in no answer of another region's console", async () => {
    await demo.sql(SETUP, HOME);
    const holder = demo.session(HOME, 'indian');
    holder.send(`BEGIN; UPDATE notes SET body = '${MARKER}!' WHERE name = 'other';`);
    await fixture.until(
      `SELECT state FROM pg_stat_activity WHERE application_name = 'indian' AND query LIKE 'UPDATE%'`,
      'idle in transaction',
      HOME,
    );

    // The same search finds it at home.
    const searchAtHome = async (/** @type {import('./browser.js').Visitor} */ visitor) => {
      await visitor.open('Sessions');
      await shows(visitor.page.getByRole('row'), MARKER);
    };
    await fixture.as('root', searchAtHome, HOME);

    await fixture.as('root', async (visitor) => {
      /** @type {Promise<string>[]} */
      const answers = [];
      // A request that was given up has no body.
      visitor.page.on('response', (response) => response.url().includes('/api/') && answers.push(response.text().catch(() => '')));
      await visitor.page.reload();
      await visitor.settled();
      await visitor.choose('notes');
      for (const table of ['notes', 'accounts']) await visitor.inspect(table);
      for (const title of PAGES) await visitor.open(title);

      await visitor.open('Sessions');
      await shows(visitor.page.getByRole('row'), `Open the console in ${HOME} to read it`);
      await visitor.open('Residency');
      await visitor.page.getByRole('button', { name: 'Create a report' }).click();
      await shows(visitor.panel('Residency report'), '9 of 9 cells');
      await visitor.open('Editor');

      const all = (await Promise.all(answers)).join('\n');
      assert.match(all, /<kept in its region>/);
      assert.doesNotMatch(all, new RegExp(`${MARKER}|${Buffer.from(MARKER).toString('hex')}`, 'i'));

      holder.end();
      await shows(await visitor.run('SELECT name FROM notes'), MARKER);
    });
  });
}
