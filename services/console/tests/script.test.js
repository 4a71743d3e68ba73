// The functions of the pages that need no browser.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { csvHeading, csvRows } from '../assets/lib/csv.js';
import { bytes, elements } from '../assets/lib/format.js';
import { ofExplain, ofOutline } from '../assets/lib/plan.js';
import { split } from '../assets/lib/script.js';

/** @import { Home } from '../assets/lib/homes.js' */

/** @type {Map<string, Home>} */
const homes = new Map([
  ['books', { kind: 'global', regions: ['eu'] }],
  ['orders', { kind: 'table', regions: ['us'] }],
  ['people', { kind: 'row', regions: ['eu', 'us', 'ap'] }],
]);

test('a script is cut only at the semicolons that end statements', () => {
  const statements = [
    `select 'a;''b', "c;""d", e'\\';', a$b$ from t`,
    'select $1, $$;$$, $x$ $$; $x$ /* ; /* ; */ ; */ + 1',
    'create function f() returns int begin atomic select case when true then 1 end; select 2; end',
    'begin',
    'create rule r as on insert to t do (select 1; select 2)',
    `select 'not closed; select 2`,
  ];
  assert.deepEqual(
    split(`;; ${statements.join('; -- a comment; \n')}`).map(({ sql }) => sql),
    statements,
  );
  assert.deepEqual(split('/* only */ -- comments'), []);
});

test('an exact export changes no value and tells NULL from empty, and a spreadsheet gets no formula', () => {
  const columns = [
    { name: '=n', type_oid: 20 },
    { name: 't', type_oid: 25 },
  ];
  const rows = [
    ['-1', ' =1+1'],
    [null, ''],
    ['2', 'a "b",\nc'],
    ['3', '\\.'],
  ];
  const csv = (/** @type {'exact' | 'spreadsheet'} */ flavour) => csvHeading(columns, flavour) + csvRows({ columns, rows }, flavour);
  assert.equal(csv('exact'), '=n,t\n-1, =1+1\n,""\n2,"a ""b"",\nc"\n3,"\\."\n');
  assert.equal(csv('spreadsheet'), `\ufeff"'=n","t"\n-1,"' =1+1"\n,""\n2,"a ""b"",\nc"\n3,"\\."\n`);
});

test('arrays and sizes are read as PostgreSQL means them', () => {
  assert.deepEqual(elements('{a,"b,\\"c\\\\",""}'), ['a', 'b,"c\\', '']);
  assert.deepEqual(['', '{}'].map(elements), [[], []]);
  assert.deepEqual([0, 1023, 1536, 5 * 2 ** 30].map(bytes), ['0 B', '1,023 B', '1.5 kB', '5 GB']);
});

test('a scan crosses a border if its rows live elsewhere, and no fragment reads them there', () => {
  const crossings = (/** @type {string} */ table, more = {}) =>
    ofExplain({ 'Node Type': 'Seq Scan', 'Relation Name': table, ...more }, { homes, gateway: 'eu', readsPast: false }).crossings.map(
      ({ text }) => text,
    );

  assert.deepEqual(crossings('books'), []);
  assert.deepEqual(crossings('orders'), ['crosses from us to eu']);
  assert.deepEqual(crossings('orders', { 'Computed By': 'fragment in us' }), []);
  assert.deepEqual(crossings('orders', { 'Computed By': 'fragment in us', Crosses: 'from us to eu: id' }), ['crosses from us to eu: id']);
  assert.deepEqual(crossings('people', { Regions: 'eu, us, ap (at once)' }), ['crosses from us and ap to eu']);
  assert.deepEqual(crossings('people', { Regions: "meridian_region = 'eu'" }), []);
  assert.deepEqual(crossings('people', { Regions: 'meridian_region = $1' }), ['may cross from us and ap to eu']);
});

test('an outline becomes a tree, with its subplans beside it', () => {
  const [join, subplan] = ofOutline('Hash Join\n  Sort\n    Seq Scan on orders\n  Seq Scan on books\nInitPlan 1\n  Values', homes);
  assert.deepEqual(
    join.inputs.map(({ title }) => title),
    ['Sort', 'Seq Scan on books'],
  );
  assert.deepEqual([join.inputs[0].inputs[0].crossings.length, join.inputs[1].crossings.length], [1, 0]);
  assert.equal(subplan.inputs[0].title, 'Values');
});
