// `meridian demo` as a child process on free ports, and psql to its routers.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';

const BINARY = resolve(process.env.MERIDIAN ?? join(import.meta.dirname, '../../../bin/meridian'));
const WAIT_MS_MAX = 120_000;
const LOOK_EVERY_MS = 100;
const PSQL = ['--no-psqlrc', '--quiet', '--no-align', '--tuples-only', '--set=ON_ERROR_STOP=1'];

const execute = promisify(execFile);

/**
 * Waits for a condition, with a bound.
 * @param {string} what
 * @param {() => unknown} holds
 */
export async function until(what, holds, waitMsMax = WAIT_MS_MAX, everyMs = LOOK_EVERY_MS) {
  const deadline = Date.now() + waitMsMax;
  while (!(await holds())) {
    if (Date.now() > deadline) throw new Error(`not in time: ${what}`);
    await pause(everyMs);
  }
}

export class Demo {
  /** @type {Map<string, string>} By region. */
  urls = new Map();
  /** @type {Map<string, string>} The links that log in once, by region. */
  links = new Map();
  output = '';
  /** @type {import('node:child_process').ChildProcess[]} */
  #children = [];
  #directory = '';
  #parent;

  /** @param {string} parent The folder in which its data gets a folder. */
  constructor(parent = tmpdir()) {
    this.#parent = parent;
  }

  /** @param {string[]} options */
  async start(...options) {
    this.#directory = await mkdtemp(join(this.#parent, 'meridian-console-'));
    const ports = ['sql', 'http', 'console'].map((name) => `--listen-${name}=127.0.0.1:0`);
    const child = spawn(BINARY, ['demo', `--data-dir=${this.#directory}`, ...ports, ...options]);
    this.#children.push(child);
    [child.stdout, child.stderr].forEach((stream) => stream.on('data', (text) => (this.output += text)));
    await once(child, 'spawn');

    await until('the demo is ready', () => {
      if (child.exitCode !== null) throw new Error(`the demo has ended:\n${this.output}`);
      return this.output.includes('Ctrl-C stops');
    });
    for (const [, region, url] of this.output.matchAll(/^ +(\S+) +psql '(.*)'$/gm)) this.urls.set(region, url);
    for (const [, region, link] of this.output.matchAll(/^ +(\S+) +(http\S+#once=\w+)$/gm)) this.links.set(region, link);
  }

  async stop() {
    const running = this.#children.filter((child) => child.pid && child.exitCode === null && child.signalCode === null);
    await Promise.all(running.map((child) => (child.kill('SIGKILL'), once(child, 'exit'))));
    await rm(this.#directory, { recursive: true, force: true });
  }

  get password() {
    return new URL(this.url()).password;
  }

  url(region = 'eu-west') {
    return this.urls.get(region) ?? '';
  }

  /** Of a region's console. */
  origin(region = 'eu-west') {
    return new URL(this.links.get(region) ?? '').origin;
  }

  /** @param {string} script Each statement runs alone, as root. Gives what psql prints. */
  async sql(script, region = 'eu-west') {
    const running = execute('psql', [...PSQL, this.url(region)]);
    running.child.stdin?.end(script);
    return (await running).stdout.trim();
  }

  /** A session that stays open. Whoever wants to know how far it is asks the catalog. */
  session(region = 'eu-west', name = 'test', url = this.url(region)) {
    const child = spawn('psql', [...PSQL, `${url}&application_name=${name}`], { stdio: ['pipe', 'ignore', 'pipe'] });
    this.#children.push(child);
    const session = { errors: '', send: (/** @type {string} */ sql) => child.stdin.write(`${sql}\n`), end: () => child.stdin.end() };
    child.stderr.on('data', (text) => (session.errors += text));
    child.stdin.on('error', () => undefined);
    return session;
  }

  /** @param {string} report The path of a residency report. Fails unless it is genuine and clean. */
  async verify(report) {
    const regions = [...this.urls.keys()].join(',');
    await execute(BINARY, ['residency', 'verify', report, `--ca=${join(this.#directory, 'certs/ca.crt')}`, `--region=${regions}`]);
  }

  /** @param {string[]} options Gives what `meridian status` prints, and its exit code. */
  async status(...options) {
    const ended = execute(BINARY, ['status', ...options], { env: { ...process.env, DATABASE_URL: this.url() } });
    return ended.then(
      ({ stdout }) => ({ stdout, code: 0 }),
      ({ stdout, code }) => ({ stdout: String(stdout), code }),
    );
  }
}
