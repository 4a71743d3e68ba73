// What the cases share: a demo with a role of each kind, and a browser.

import assert from 'node:assert/strict';
import { Visitor, launch } from './browser.js';
import { Demo, until } from './demo.js';

/** @import { Browser, Locator } from 'playwright-core' */

export const PASSWORD = 'a pass wörd';
/** The name of a table, of its column and of a role, and the value in that column. */
export const MARKUP = '<img src=x onerror=alert(1)>';

const SETUP = `
CREATE ROLE keeper LOGIN PASSWORD '${PASSWORD}';
CREATE ROLE watcher LOGIN PASSWORD '${PASSWORD}' IN ROLE pg_monitor;
CREATE ROLE "${MARKUP}" LOGIN PASSWORD '${PASSWORD}';
CREATE ROLE single LOGIN PASSWORD '${PASSWORD}' CONNECTION LIMIT 1;
CREATE ROLE pair LOGIN PASSWORD '${PASSWORD}' CONNECTION LIMIT 2;
ALTER DATABASE app OWNER TO keeper;
CREATE TABLE "${MARKUP}" (id int PRIMARY KEY, "${MARKUP}" text);
INSERT INTO "${MARKUP}" VALUES (1, '${MARKUP}');
GRANT SELECT ON "${MARKUP}" TO PUBLIC;
CREATE TABLE counters (id int PRIMARY KEY, n int);
INSERT INTO counters VALUES (1, 0);`;

export class Fixture {
  demo = new Demo();
  /** @type {Browser | undefined} */
  #browser;

  async start() {
    this.#browser = await launch();
    await this.demo.start('--auto-analyze=off');
    await this.demo.sql(SETUP);
  }

  async stop() {
    await this.#browser?.close();
    await this.demo.stop();
  }

  /** Nobody is logged in yet. */
  visitor(region = 'eu-west') {
    assert(this.#browser);
    return Visitor.of(this.#browser, this.demo.origin(region));
  }

  /**
   * Logs in, does the work, and demands a browser's log without errors.
   * @param {string} role
   * @param {(visitor: Visitor) => Promise<void>} work
   */
  async as(role, work, region = 'eu-west') {
    const visitor = await this.visitor(region);
    try {
      await visitor.logIn(role, role === 'root' ? this.demo.password : PASSWORD);
      await work(visitor);
      assert.deepEqual(visitor.faults, []);
    } catch (error) {
      console.error(`the page said:\n${await visitor.page.locator('body').innerText()}\nits log: ${visitor.faults.join('\n')}`);
      await visitor.page.context().close();
      throw error;
    }
    await visitor.leave();
  }

  /**
   * @param {string} sql
   * @param {string} wanted
   */
  until(sql, wanted, region = 'eu-west') {
    return until(`${sql} gives ${wanted}`, async () => (await this.demo.sql(sql, region)) === wanted);
  }
}

/**
 * Waits until a part of the page has a text.
 * @param {Locator} part
 * @param {string | RegExp} text
 */
export function shows(part, text) {
  return part.filter({ hasText: text }).first().waitFor();
}
