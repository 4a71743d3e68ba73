// Who gets in, and which requests are refused.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { test } from 'node:test';
import { until } from './demo.js';
import { PASSWORD, shows } from './fixture.js';

/** @param {import('./fixture.js').Fixture} fixture */
export function guardCases(fixture) {
  const { demo } = fixture;

  /**
   * @param {string} name
   * @param {object} body
   * @param {Record<string, string>} headers
   */
  function call(name, body, headers = {}) {
    return fetch(`${demo.origin()}/api/${name}`, {
      method: 'POST',
      headers: { origin: demo.origin(), ...headers },
      body: JSON.stringify(body),
    });
  }

  /** @param {string} user */
  const logIn = (user, password = PASSWORD) => call('log-in', { user, password, database: 'app' });

  /** @param {Response} response */
  async function keyOf(response) {
    assert.equal(response.status, 200);
    return { cookie: response.headers.getSetCookie()[0].split(';')[0], 'x-console-token': (await response.json()).token };
  }

  test('the link of the demo logs in once, and a wrong password never', async () => {
    const [visitor, link] = [await fixture.visitor(), demo.links.get('eu-west') ?? ''];
    const { page } = visitor;
    await page.goto(link);
    await shows(page.getByRole('banner'), /root in.*app/);
    assert.doesNotMatch(page.url(), /once/);
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByLabel('Password').waitFor();

    await page.goto(link);
    await shows(page.getByRole('alert'), 'This link has been used');
    await visitor.submit('root', 'not the password');
    await shows(page.getByRole('alert'), 'Password authentication failed');
    await page.context().close();
  });

  test('a log-out that does not reach the router says so, and can be repeated', async () => {
    const visitor = await fixture.visitor();
    const { page } = visitor;
    await visitor.logIn('pair', PASSWORD);
    await page.route('**/api/log-out', (route) => route.abort(), { times: 1 });
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByRole('dialog', { name: 'You are not logged out' }).getByRole('button', { name: 'Close' }).click();

    await visitor.leave();
    await fixture.until(`SELECT count(*) FROM pg_stat_activity WHERE usename = 'pair'`, '0');
  });

  test('a call needs the console as its origin, the cookie and the token', async () => {
    const key = await keyOf(await logIn('watcher'));
    const status = async (/** @type {Record<string, string>} */ headers) => (await call('query', { sql: 'SELECT 1' }, headers)).status;

    assert.equal(await status(key), 200);
    assert.equal(await status({ ...key, origin: demo.origin('us-east') }), 403);
    assert.equal(await status({ ...key, origin: 'null' }), 403);
    assert.equal(await status({ cookie: key.cookie }), 401);
    assert.equal(await status({ 'x-console-token': key['x-console-token'] }), 401);
    assert.equal((await call('query', { text: 'SELECT 1' }, key)).status, 400);

    await call('log-out', {}, key);
    assert.equal(await status(key), 401);
    await fixture.until(`SELECT count(*) FROM pg_stat_activity WHERE usename = 'watcher'`, '0');
  });

  test("a change of database needs the browser's key and the privilege, and ends the old log-in", async () => {
    await demo.sql('REVOKE CONNECT ON DATABASE postgres FROM PUBLIC');
    const response = await logIn('watcher');
    const [{ password_key: secret }, key] = [await response.clone().json(), await keyOf(response)];
    const change = (/** @type {string} */ database, passwordKey = secret) => call('database', { database, password_key: passwordKey }, key);

    assert.equal((await (await change('postgres', secret.with(0, secret[0] ^ 1))).json()).error.code, '28000');
    assert.equal((await (await change('postgres')).json()).error.code, '42501');
    assert.equal((await (await call('session', {}, key)).json()).database, 'app');

    await demo.sql('GRANT CONNECT ON DATABASE postgres TO PUBLIC');
    const changed = await keyOf(await change('postgres'));
    assert.equal((await (await call('session', {}, changed)).json()).database, 'postgres');
    assert.equal((await call('session', {}, key)).status, 401);
    await call('log-out', {}, changed);
  });

  test('pages are not kept, load nothing from elsewhere, and answer to no foreign name', async () => {
    const { headers } = await fetch(demo.origin());
    assert.equal(headers.get('cache-control'), 'no-store');
    assert.match(headers.get('content-security-policy') ?? '', /^default-src 'none'; script-src 'self';/);

    const [response] = await once(request(demo.origin(), { headers: { host: 'other.example' } }).end(), 'response');
    assert.equal(response.resume().statusCode, 403);
  });

  test('a log-in has the limits of its role, and ends with any of its sessions', async () => {
    const { error } = await (await logIn('single')).json();
    assert.deepEqual([error.code, error.detail], ['53300', 'The console needs at least two sessions.']);

    const key = await keyOf(await logIn('pair'));
    const answers = await Promise.all([1, 2, 3].map((n) => call('query', { sql: 'SELECT $1::int', parameters: [`${n}`] }, key)));
    assert.deepEqual(await Promise.all(answers.map(async (answer) => (await answer.json()).rows)), [[['1']], [['2']], [['3']]]);
    assert.equal(await demo.sql(`SELECT DISTINCT host(client_addr) FROM pg_stat_activity WHERE usename = 'pair'`), '127.0.0.1');

    const { editor_pid: pid } = await (await call('session', {}, key)).json();
    await demo.sql(`SELECT pg_terminate_backend(${pid})`);
    await until('the log-in has ended', async () => (await call('session', {}, key)).status === 401);
    await fixture.until(`SELECT count(*) FROM pg_stat_activity WHERE usename = 'pair'`, '0');
  });

  test('the statement of a panel that nobody waits for is cancelled, and its session serves the next', async () => {
    const [key, leaving] = [await keyOf(await logIn('pair')), new AbortController()];
    const body = JSON.stringify({ sql: 'SELECT pg_sleep(600)' });
    const asked = fetch(`${demo.origin()}/api/query`, {
      method: 'POST',
      headers: { origin: demo.origin(), ...key },
      body,
      signal: leaving.signal,
    });
    await fixture.until(`SELECT count(*) FROM pg_stat_activity WHERE usename = 'pair' AND state = 'active'`, '1');
    leaving.abort();
    await assert.rejects(asked);

    assert.deepEqual((await (await call('query', { sql: 'SELECT 7' }, key)).json()).rows, [['7']]);
    await call('log-out', {}, key);
  });
}
