// The map stays, and tells what is wrong, while a region is cut off.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MARKUP, shows } from './fixture.js';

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
      const constraint = `SELECT state FROM meridian_catalog.placement WHERE table_name = 'parts'`;
      await demo.sql('ALTER TABLE parts SET COPIES 3', 'ap-south');
      await fixture.until(constraint, 'met');
      await visitor.choose('customers');
      await demo.sql(`SELECT meridian_inject_fault('cut_off', 'ap-south', '10 min')`);

      await shows(visitor.page.getByRole('alert'), 'No answer from s7, s8 and s9 in ap-south');
      await shows(visitor.panel('Health'), /Something is wrong.*cannot be written.*This affects the rows of database app in ap-south/s);
      await shows(visitor.panel('ap-south'), /does not answer.*Rows of ap-south.*unavailable/s);
      assert.equal(await visitor.panel('us-east').locator('.lane .replica.voter:not(.silent)').count(), 3);

      await shows(visitor.panel('Where rows are stored'), 'eu-west – ap-south: no answer');

      // One row stands for the ranges that nobody here knows. Its ends are those of no row.
      await shows(visitor.panel('Health'), 'none of their cells answers. This affects the rows of database app in ap-south');
      const columns = 'range_id, state, replicas, start_key, end_key FROM meridian_catalog';
      const unknown = await demo.sql(`SELECT ${columns}.table_ranges WHERE table_name = 'parts'`);
      assert.match(unknown, /^0\|unavailable\|\{\}\|\/d\d+\/\d+\/\d+\/\(0 bytes\)\|\/d\d+$/);
      assert.equal(await demo.sql(`SELECT ${columns}.ranges WHERE range_id = 0 AND domicile = 'app/ap-south'`), unknown);
      assert.equal(await demo.sql(constraint), 'unknown');

      await visitor.open('Tables');
      await shows(visitor.page.getByRole('row'), /^customersunavailable.*orap-south.*more than \d+$/);
      await shows(visitor.page.getByRole('row'), /^partsunavailable.*unknown$/);
      await visitor.inspect('parts');
      await shows(visitor.panel('Ranges').getByRole('row'), /^unknown.*unavailable.*No cell that knows these ranges answers/);

      await visitor.open('Cluster');
      await shows(visitor.panel('Cells and routers').getByRole('row'), /^s7silentap-south/);
      await shows(visitor.panel('Cells and routers').getByRole('row'), /^s4liveus-east.* of /);
      await visitor.open('Residency');
      await visitor.page.getByRole('button', { name: 'Create a report' }).click();
      await shows(visitor.panel('Residency report'), /incomplete.*Cell s7 in ap-south did not answer.*6 of 9 cells/s);

      // A role that may not read the cells is told too.
      await fixture.as(MARKUP, async (plain) => {
        await shows(plain.page.getByRole('alert'), 'No answer from s7, s8 and s9 in ap-south');
        await shows(plain.panel('ap-south'), /does not answer.*Rows of ap-south.*unavailable/s);
      });

      const { stdout, code } = await demo.status('--json');
      assert.deepEqual([code, JSON.parse(stdout).level], [1, 'error']);
      assert.match(stdout, /Every known replica is stored/);
      assert.match(stdout, /Losing region eu-west or us-east would stop further writes in database \\"app\\"\./);
      assert.match(stdout, /Losing cell s\d or s\d would stop/);
      assert.doesNotMatch(stdout, /survives the loss of/);

      await demo.sql(`SELECT meridian_inject_fault('cut_off', 'ap-south', '0')`);
      await visitor.page.getByText('No answer from').waitFor({ state: 'detached' });
      await fixture.until('SELECT count(*) FROM meridian_catalog.table_ranges WHERE range_id = 0', '0');
      await fixture.until(constraint, 'met');
    }));
}
