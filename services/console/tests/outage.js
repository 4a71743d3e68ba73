// The map stays, and tells what is wrong, while a region is cut off.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shows } from './fixture.js';

/** @param {import('./fixture.js').Fixture} fixture */
export function outageCases(fixture) {
  const { demo } = fixture;

  test('the open map names the region, and goes on showing the others', () =>
    fixture.as('root', async (visitor) => {
      // Once a domicile has split, only its own cells know which ranges hold a table.
      await demo.sql(
        `CREATE TABLE parts (id int PRIMARY KEY) LOCALITY REGIONAL BY TABLE IN "ap-south"; ALTER TABLE parts SPLIT AT VALUES (1)`,
        'ap-south',
      );
      await visitor.choose('customers');
      await demo.sql(`SELECT meridian_inject_fault('cut_off', 'ap-south', '10 min')`);

      await shows(visitor.page.getByRole('alert'), 'No answer from s7, s8 and s9 in ap-south');
      await shows(visitor.panel('Health'), /Something is wrong.*no majority.*app\/ap-south/s);
      await shows(visitor.panel('ap-south'), /does not answer.*Rows of ap-south.*unavailable/s);
      assert.equal(await visitor.panel('us-east').locator('.lane .copy.voter:not(.silent)').count(), 3);

      const { stdout, code } = await demo.status('--json');
      assert.deepEqual([code, JSON.parse(stdout).level], [1, 'error']);

      await demo.sql(`SELECT meridian_inject_fault('cut_off', 'ap-south', '0')`);
      await visitor.page.getByText('No answer from').waitFor({ state: 'detached' });
    }));
}
