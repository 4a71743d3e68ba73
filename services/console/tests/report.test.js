// The sentences for findings of a residency report that a healthy demo cannot produce.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { describeFinding } from '../assets/lib/report.js';

const REPORT = {
  summary: { verdict: 'violated', findings: [] },
  subject: {
    premises: {
      at: '',
      database: 'app',
      cells: [{ id: 4, region: 'us-east', zone: 'a' }],
      domiciles: [{ id: 18, name: 'app/eu-west', regions: ['eu-west'] }],
    },
    tables: [],
    ranges: [],
  },
  attestations: [],
  silences: [],
};

/**
 * Reads the variants of an enum of `services/evidence`, with the names that they have in JSON.
 * @param {string} file
 * @param {string} name
 */
async function variants(file, name) {
  const source = await readFile(join(import.meta.dirname, '../../evidence/src', file), 'utf8');
  const body = source.split(`pub enum ${name} {`)[1].split('\n}')[0];
  const found = Array.from(body.matchAll(/^ {4}([A-Z]\w+)/gm), ([, variant]) => variant.replace(/\B[A-Z]/g, '_$&').toLowerCase());
  assert(found.length > 0);
  return found;
}

test('stray rows are named with their cell and their domicile', () => {
  const { level, text } = describeFinding(REPORT, { stray: { cell: 4, find: { domicile: 18, place: 'left_over_files', count: 2 } } });
  assert.equal(level, 'error');
  assert.match(text, /^Cell s4 in us-east has 2 stray files with rows of "app\/eu-west", which it may not store\./);
});

test('every finding and every place of the format has a sentence', async () => {
  const about = { cell: 4, table: 't', module: 'm', region: 'r', super_region: 's', job: 1, count: 1, domicile: 18 };
  for (const kind of await variants('judge.rs', 'Finding')) {
    for (const place of await variants('attestation.rs', 'Place')) {
      const { text } = describeFinding(REPORT, { [kind]: { ...about, find: { domicile: 18, place, count: 1 } } });
      assert.doesNotMatch(text, /undefined|^\{/, `${kind} in ${place}`);
    }
  }
});
