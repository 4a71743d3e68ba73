// The border of a super region on the map, and in the words about a table.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MARKUP, shows } from './fixture.js';

/** @param {import('./fixture.js').Fixture} fixture */
export function superRegionCases(fixture) {
  test('its border encloses its members and no other region', async () => {
    // These two are not neighbours on the map before.
    await fixture.demo.sql('ALTER DATABASE app ADD SUPER REGION eurasia VALUES "eu-west", "ap-south"');

    await fixture.as(MARKUP, async (visitor) => {
      const border = visitor.panel('Super region eurasia');
      await shows(border, 'survives the loss of a zone');
      assert.deepEqual(await border.getByRole('heading').allInnerTexts(), ['eu-west', 'ap-south']);
      await shows(visitor.panel('us-east'), 'Closed to rows of eu-west');

      await visitor.inspect('customers');
      await shows(visitor.panel('Table'), 'have replicas only in ap-south and eu-west. The other rows are stored in us-east.');
    });
  });
}
