// The console in Chromium, against one demo. The cases are in the files that this one names, and run in this order.

import { after, before, describe } from 'node:test';
import { Fixture } from './fixture.js';
import { editorCases } from './editor.js';
import { guardCases } from './guards.js';
import { operationCases } from './operations.js';
import { outageCases } from './outage.js';
import { pageCases } from './pages.js';
import { residencyCases } from './residency.js';
import { superRegionCases } from './super-region.js';

describe('the console', () => {
  const fixture = new Fixture();

  before(() => fixture.start());
  after(() => fixture.stop());

  describe('log-ins and guards', () => guardCases(fixture));
  describe('the editor', () => editorCases(fixture));
  describe('pages', () => pageCases(fixture));
  describe('operations', () => operationCases(fixture));
  describe('residency', () => residencyCases(fixture));
  describe('a region that is cut off', () => outageCases(fixture));
  describe('a super region', () => superRegionCases(fixture));
});
