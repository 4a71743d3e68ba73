// Takes pictures of the console of a busy demo.
//   node tools/screenshots.js                  those of the README and the manual, into docs/pictures
//   node tools/screenshots.js --all FOLDER     every page, wide and narrow, light and dark, also without privileges and in an outage
//   --seconds N                                how much of the load the charts are to show (300)

import { execFileSync } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { PAGES, Visitor, launch } from '../tests/browser.js';
import { Demo, until } from '../tests/demo.js';

const SIZES = { wide: { width: 1360, height: 720 }, narrow: { width: 390, height: 800 } };
const ROUND_TRIP_MS = 40;
const PUBLISHED = ['map-light', 'map-dark', 'cluster-light', 'residency-light', 'tables-light', 'load-light', 'plan-light', 'outage-light'];
const QUERY = `SELECT country, customers, books
FROM (SELECT country, count(*) AS customers FROM customers GROUP BY country) c
FULL JOIN (SELECT country, sum(quantity) AS books FROM orders GROUP BY country) o USING (country)`;

const { values: options } = parseArgs({ options: { all: { type: 'string' }, seconds: { type: 'string', default: '300' } } });
const folder = options.all ?? join(import.meta.dirname, '../../../docs/pictures');
const demo = new Demo();

/** @type {Record<string, (visitor: Visitor) => Promise<unknown>>} */
const SCENES = {
  overview: (visitor) => visitor.open('Map'),
  map: (visitor) => visitor.open('Map').then(() => visitor.choose('customers')),
  cluster: (visitor) => visitor.open('Cluster'),
  async residency(visitor) {
    await visitor.open('Residency');
    await visitor.page.getByRole('button', { name: 'Create a report' }).click();
    await visitor.page.getByRole('button', { name: 'Download' }).waitFor();
  },
  load: (visitor) => visitor.open('Load'),
  tables: (visitor) => visitor.open('Tables'),
  table: (visitor) => visitor.inspect('customers'),
  statements: (visitor) => visitor.open('Statements'),
  sessions: (visitor) => visitor.open('Sessions'),
  jobs: (visitor) => visitor.open('Jobs'),
  backups: (visitor) => visitor.open('Backups'),
  replication: (visitor) => visitor.open('Replication'),
  editor: (visitor) => visitor.open('Editor').then(() => visitor.run(QUERY)),
  plan: (visitor) => visitor.open('Editor').then(() => visitor.run(QUERY, 'Explain analyze')),
  async outage(visitor) {
    await SCENES.overview(visitor);
    await demo.sql(`SELECT meridian_inject_fault('cut_off', 'ap-south', '10 min')`);
    await visitor.panel('ap-south').getByText('unavailable').first().waitFor();
    await visitor.panel('Health').getByText('cannot be written').waitFor();
  },
};

/**
 * @param {Visitor} visitor
 * @param {string} scene
 */
async function photograph({ page }, scene) {
  await page.mouse.move(0, 0);
  for (const [size, viewport] of Object.entries(SIZES)) {
    for (const colorScheme of /** @type {const} */ (['light', 'dark'])) {
      const name = `${scene}-${colorScheme}${size === 'wide' ? '' : '-narrow'}`;
      if (!options.all && !PUBLISHED.includes(name)) continue;

      await page.setViewportSize(viewport);
      await page.emulateMedia({ colorScheme });
      const path = join(folder, `console-${name}.png`);
      await page.screenshot({ path, fullPage: true });
      if (!options.all) execFileSync('pngquant', ['--force', '--strip', '--nofs', '--ext=.png', path]);
      console.log(path);
    }
  }
  await page.setViewportSize(SIZES.wide);
}

/**
 * @param {Visitor} visitor
 * @param {string} situation
 */
async function photographPages(visitor, situation) {
  for (const title of PAGES) {
    await visitor.open(title);
    await photograph(visitor, `${situation}-${title.toLowerCase()}`);
  }
}

const browser = await launch();
try {
  await mkdir(folder, { recursive: true });
  await demo.start('--load', `--wan-ms=${ROUND_TRIP_MS}`);
  const span = `SELECT max(sampled) - min(sampled) >= interval '${Number(options.seconds)} s' FROM meridian_catalog.load_history`;
  await until('the charts are filled', async () => (await demo.sql(span)) === 't', (Number(options.seconds) + 120) * 1000, 5000);
  await demo.sql('ANALYZE');

  const visitor = await Visitor.of(browser, demo.origin(), { viewport: SIZES.wide, deviceScaleFactor: options.all ? 1 : 1.5 });
  await visitor.logIn('root', demo.password);
  if (options.all) {
    await demo.sql(`CREATE ROLE guest LOGIN PASSWORD '${demo.password}'`);
    const guest = await Visitor.of(browser, demo.origin(), { viewport: SIZES.wide });
    await guest.logIn('guest', demo.password);
    await photographPages(guest, 'guest');
    await guest.leave();
  }
  for (const [scene, show] of Object.entries(SCENES)) {
    if (!options.all && !PUBLISHED.some((name) => name.startsWith(`${scene}-`))) continue;
    await show(visitor);
    await photograph(visitor, scene);
  }
  if (options.all) await photographPages(visitor, 'outage');
} finally {
  await browser.close();
  await demo.stop();
}
