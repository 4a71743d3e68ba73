// Times each page of the console in a demo with many ranges and tables: from the click until every panel has its answers.
//   node tools/measure.js [--ranges 10000] [--tables 1000] [--rounds 5]
//   node tools/measure.js --fill-seconds 60     measures with as many as were made in that time
//   node tools/measure.js --short               200 ranges and 100 tables, once

import { statfs } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { PAGES, Visitor, launch } from '../tests/browser.js';
import { Demo, until } from '../tests/demo.js';

const AIM_MS = 1000;
const TABLES_AT_ONCE = 50;
/** A statement takes at most 1,024, and sends more of them at once the more it has. */
const SPLITS_AT_ONCE = 500;
const SPLIT_TRIES_MAX = 3;
/** For new ranges to be published and to fall asleep. */
const REST_MS_MAX = 45_000;
const LOOK_EVERY_MS = 3000;
const AWAKE_MAX = 100;
/** A split waits for a dozen syncs, and no page waits for one. So the demo's data lies in memory if there is room. */
const IN_MEMORY = '/dev/shm';
const ROOM_BYTES_MIN = 8 * 2 ** 30;
const REGIONS = ['eu-west', 'us-east', 'ap-south'];

const text = /** @type {const} */ ({ type: 'string' });
const { values: options } = parseArgs({
  options: { ranges: text, tables: text, rounds: text, 'fill-seconds': text, short: { type: 'boolean' } },
});
const [ranges, tables, rounds] = [
  Number(options.ranges ?? (options.short ? 200 : 10_000)),
  Number(options.tables ?? (options.short ? 100 : 1000)),
  Number(options.rounds ?? (options.short ? 1 : 5)),
];
const roomBytes = await statfs(IN_MEMORY).then(
  ({ bavail, bsize }) => bavail * bsize,
  () => 0,
);
const demo = new Demo(roomBytes >= ROOM_BYTES_MIN ? IN_MEMORY : undefined);

/** The first three tables lie in one region each, and get all the splits. */
async function fill() {
  const started = performance.now();
  const seconds = () => (performance.now() - started) / 1000;
  const hasTime = () => seconds() < Number(options['fill-seconds'] ?? Infinity);
  const create = (/** @type {number} */ n) =>
    `CREATE TABLE t${n} (id int PRIMARY KEY, v text) LOCALITY REGIONAL BY TABLE IN "${REGIONS[n % REGIONS.length]}";`;

  async function createOthers() {
    for (let first = REGIONS.length; first < tables && hasTime(); first += TABLES_AT_ONCE) {
      const numbers = Array.from({ length: Math.min(TABLES_AT_ONCE, tables - first) }, (_, at) => first + at);
      await demo.sql(`BEGIN; ${numbers.map(create).join(' ')} COMMIT;`);
      console.error(`${seconds().toFixed(0)} s: ${first + numbers.length} tables`);
    }
  }

  /**
   * @param {string} region
   * @param {number} n
   */
  async function split(region, n) {
    const each = Math.ceil(ranges / REGIONS.length);
    for (let first = 1; first <= each && hasTime(); first += SPLITS_AT_ONCE) {
      const last = Math.min(first + SPLITS_AT_ONCE - 1, each);
      await insist(`ALTER TABLE t${n} SPLIT AT SELECT generate_series(${first}, ${last})`, region);
      console.error(`${seconds().toFixed(0)} s: ${last} ranges in ${region}`);
    }
  }

  await demo.sql(REGIONS.map((_, n) => create(n)).join(' '));
  await createOthers();
  await Promise.all(REGIONS.map(split));
}

/**
 * A split may time out on a busy machine. The cuts that were made cost little the second time.
 * @param {string} sql
 * @param {string} region
 */
async function insist(sql, region) {
  for (let tries = 1; ; tries += 1) {
    try {
      return await demo.sql(sql, region);
    } catch (error) {
      if (tries === SPLIT_TRIES_MAX) throw error;
      console.error(`again in ${region}: ${error}`);
    }
  }
}

/** Waits until the work of the splits is over: a range sleeps only once it is published. Gives the number that is still awake. */
async function rest() {
  const [deadline, sql] = [
    Date.now() + REST_MS_MAX,
    'SELECT count(DISTINCT range_id) FROM meridian_catalog.replica_lag WHERE NOT is_asleep',
  ];
  let awake = 0;
  const isOver = async () => {
    awake = Number(await demo.sql(sql));
    console.error(`${awake} ranges are awake`);
    return awake <= AWAKE_MAX || Date.now() > deadline;
  };
  await until('the ranges rest', isOver, Infinity, LOOK_EVERY_MS);
  return awake;
}

/**
 * Runs in the page, so that the driver's own delays do not count. The frame's listener draws the page before this one's looks.
 * @param {string} hash
 * @returns {Promise<number>}
 */
function timeVisit(hash) {
  const started = performance.now();
  return new Promise((resolve) => {
    const look = () => (document.querySelector('[aria-busy=true]') ? requestAnimationFrame(look) : resolve(performance.now() - started));
    addEventListener('hashchange', () => requestAnimationFrame(look), { once: true });
    location.hash = hash;
  });
}

const browser = await launch();
try {
  await demo.start('--no-backup', '--auto-analyze=off');
  await fill();
  const awake = await rest();
  const counts = await demo.sql('SELECT count(*) FROM meridian_catalog.ranges; SELECT count(*) FROM meridian_catalog.tables');
  const largest = await demo.sql(`SELECT 't0'::regclass::oid`);

  const visitor = await Visitor.of(browser, demo.origin());
  await visitor.logIn('root', demo.password);
  const pages = [...PAGES.map((title) => title.toLowerCase()).toReversed(), `map?table=${largest}`, `tables?table=${largest}`];
  const times = pages.map(() => /** @type {number[]} */ ([]));
  const failed = new Set();
  for (let round = 0; round < rounds; round += 1) {
    for (const [at, page] of pages.entries()) {
      times[at].push(await visitor.page.evaluate(timeVisit, `#/${page}`));
      const troubles = await visitor.page
        .getByText(/could not be checked/)
        .or(visitor.page.getByRole('alert'))
        .allTextContents();
      console.error(`${page}: ${Math.round(times[at][round])} ms ${troubles.join(' ')}`);
      if (troubles.length > 0) failed.add(page);
    }
  }

  console.log(`${counts.replace('\n', ` ranges (${awake} awake), `)} tables, ${rounds} rounds; the aim is ${AIM_MS} ms\n`);
  console.log('| page | first | median | slowest |\n|---|---|---|---|');
  for (const [at, page] of pages.entries()) {
    const sorted = times[at].toSorted((one, other) => one - other);
    const figures = [times[at][0], sorted[Math.floor(rounds / 2)], sorted[rounds - 1]].map((ms) => `${Math.round(ms)} ms`);
    const name = `${page.replace(/\?.*/, ' (the largest table)')}${failed.has(page) ? ', NOT LOADED' : ''}`;
    console.log(`| ${name} | ${figures.join(' | ')} |`);
  }
  if (failed.size > 0) process.exitCode = 1;
} finally {
  await browser.close();
  await demo.stop();
}
