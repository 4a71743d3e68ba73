// Headless Chromium, and a visitor of the console in it.
//   CHROMIUM        the browser, unless it is `chromium` on PATH
//   ASSETS=source   takes the pages from assets/ and not from the binary, so that an edit needs no build

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { chromium } from 'playwright-core';

/** @import { Browser, BrowserContextOptions, Page, Route } from 'playwright-core' */

export const PAGES = [
  'Map',
  'Cluster',
  'Residency',
  'Load',
  'Tables',
  'Statements',
  'Sessions',
  'Jobs',
  'Backups',
  'Replication',
  'Editor',
];

const ASSETS = join(import.meta.dirname, '../assets');
const WAIT_MS_MAX = 60_000;
const QUIET = ['--disable-background-networking', '--disable-component-update', '--disable-sync', '--disable-quic', '--disable-gpu'];
const CONTENT_TYPES = new Map([
  ['js', 'text/javascript'],
  ['css', 'text/css'],
  ['svg', 'image/svg+xml'],
  ['html', 'text/html'],
]);

export function launch() {
  const onPath = (process.env.PATH ?? '')
    .split(delimiter)
    .map((folder) => join(folder, 'chromium'))
    .find(existsSync);
  const executablePath = process.env.CHROMIUM ?? onPath;
  if (!executablePath) throw new Error('there is no chromium on PATH: install it, or set CHROMIUM');
  // Chromium has no sandbox for root.
  return chromium.launch({ executablePath, chromiumSandbox: process.getuid?.() !== 0, args: QUIET });
}

/**
 * The page keeps the headers that the binary sends, with their content security policy.
 * @param {Route} route
 */
async function fromSource(route) {
  const { pathname } = new URL(route.request().url());
  const name = pathname === '/' ? 'index.html' : pathname;
  const contentType = `${CONTENT_TYPES.get(name.split('.').at(-1) ?? '') ?? 'text/plain'}; charset=utf-8`;
  const response = pathname === '/' ? await route.fetch() : undefined;
  const headers = Object.fromEntries(Object.entries(response?.headers() ?? {}).filter(([header]) => header !== 'content-length'));
  await route.fulfill({ headers, contentType, body: await readFile(join(ASSETS, name)) });
}

export class Visitor {
  /** @type {string[]} Errors in the browser's log, and requests to other places. */
  faults = [];

  /**
   * With a browser profile of its own.
   * @param {Browser} browser
   * @param {string} origin
   * @param {BrowserContextOptions} options
   */
  static async of(browser, origin, options = {}) {
    const context = await browser.newContext({ viewport: { width: 1360, height: 900 }, timezoneId: 'UTC', ...options });
    context.setDefaultTimeout(WAIT_MS_MAX);
    if (process.env.ASSETS === 'source') {
      await context.route((url) => url.origin === origin && !url.pathname.startsWith('/api/'), fromSource);
    }
    return new Visitor(await context.newPage(), origin);
  }

  /**
   * @param {Page} page
   * @param {string} origin
   */
  constructor(page, origin) {
    this.page = page;
    this.origin = origin;
    page.on('console', (line) => line.type() === 'error' && this.faults.push(line.text()));
    page.on('pageerror', (error) => this.faults.push(String(error.stack)));
    page.on('request', (request) => new URL(request.url()).origin !== origin && this.faults.push(`a request to ${request.url()}`));
  }

  /**
   * @param {string} user
   * @param {string} password
   */
  async submit(user, password) {
    if (!this.page.url().startsWith(this.origin)) await this.page.goto(this.origin);
    await this.page.getByLabel('Role').fill(user);
    await this.page.getByLabel('Password').fill(password);
    await this.page.keyboard.press('Enter');
  }

  /**
   * @param {string} user
   * @param {string} password
   */
  async logIn(user, password) {
    await this.submit(user, password);
    await this.page.getByRole('navigation').waitFor();
    await this.settled();
  }

  /** Logs out, which frees its sessions. */
  async leave() {
    await this.page.getByRole('button', { name: 'Log out' }).click();
    await this.page.getByLabel('Password').waitFor();
    await this.page.context().close();
  }

  /** Every query of every panel has had its first answer. */
  async settled() {
    await this.page.locator('main .panel').first().waitFor();
    await this.page.locator('[aria-busy=true]').first().waitFor({ state: 'detached' });
  }

  /** @param {string} title */
  async open(title) {
    await this.page.getByRole('navigation').getByRole('link', { name: title }).click();
    await this.page.getByRole('heading', { level: 1, name: title }).waitFor({ state: 'attached' });
    await this.settled();
  }

  /** @param {string} title */
  panel(title) {
    return this.page.getByRole('region', { name: title, exact: true });
  }

  /** @param {string} table Shows it on the map, which is open. */
  async choose(table) {
    await this.page.getByRole('combobox', { name: 'Table' }).selectOption({ label: table });
    await this.settled();
  }

  /** @param {string} table Opens its own page. */
  async inspect(table) {
    await this.open('Tables');
    await this.page.getByRole('searchbox').fill(table);
    await this.panel('Tables').getByRole('link', { name: table, exact: true }).click();
    await this.panel('Ranges').waitFor();
    await this.settled();
  }

  /** @param {string} name */
  async changeDatabase(name) {
    // The list of databases is read when the console loads, and then only seldom.
    await this.page.reload();
    await Promise.all([this.page.waitForEvent('load'), this.page.getByRole('combobox', { name: 'Current database' }).selectOption(name)]);
    await this.settled();
  }

  /** @param {string} sql Replaces the text of the editor, which is open. */
  async write(sql) {
    await this.page.getByRole('textbox', { name: 'SQL' }).focus();
    await this.page.keyboard.press('ControlOrMeta+a');
    await this.page.keyboard.insertText(sql);
    await this.page.keyboard.press('Escape');
  }

  /**
   * @param {string} sql
   * @returns The last result.
   */
  async run(sql, button = 'Run') {
    await this.write(sql);
    await this.page.getByRole('button', { name: button, exact: true }).click();
    await this.settled();
    return this.panel('Result').last();
  }
}
