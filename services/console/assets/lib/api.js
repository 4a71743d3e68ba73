// The calls of the console's server.

/**
 * @typedef {object} Report An error or a notice.
 * @property {string} severity
 * @property {string} code
 * @property {string} message
 * @property {string | null} [detail]
 * @property {string | null} [hint]
 * @property {number | null} [position]
 */
/** @typedef {'idle' | 'open' | 'failed'} Transaction */
/** @typedef {'read-write' | 'read-only'} Access With `read-only`, the router refuses writes and the statement is rolled back. */
/**
 * @typedef {object} Outcome
 * @property {{ name: string, type_oid: number }[]} columns
 * @property {(string | null)[][]} rows
 * @property {boolean} is_cut
 * @property {string | null} tag
 * @property {Report[]} notices
 * @property {Report | null} error
 * @property {Transaction} transaction
 * @property {number} milliseconds
 */
/**
 * @typedef {object} Session
 * @property {string} user
 * @property {string} database
 * @property {string} region
 * @property {string} version
 * @property {number} editor_pid
 * @property {number[]} panel_pids
 * @property {Transaction | null} transaction Null while the editor runs a statement.
 */
/** @typedef {Record<string, string>} Row By the names of its columns. NULL is empty. */

const TOKEN = 'token';
/** Decrypts the password that the server keeps for a change of database. */
const PASSWORD_KEY = 'password key';

/** Sends `ended` when the server no longer knows the log-in. */
export const logInEvents = new EventTarget();

export class Refusal extends Error {
  /** @param {Report} report */
  constructor(report) {
    super(report.message);
    this.report = report;
  }
}

/**
 * @param {unknown} error
 * @returns {Report}
 */
export function reportOf(error) {
  if (error instanceof Refusal) return error.report;
  return { severity: 'ERROR', code: '08006', message: 'the router does not answer', detail: String(error) };
}

/**
 * @param {string} name
 * @param {object} body
 * @param {AbortSignal} [signal]
 */
async function post(name, body = {}, signal) {
  const token = localStorage.getItem(TOKEN);
  const headers = { 'content-type': 'application/json', 'x-console-token': token ?? '' };
  const response = await fetch(`/api/${name}`, { method: 'POST', headers, body: JSON.stringify(body), signal });
  if (response.ok) return response;

  if (response.status === 401 && name !== 'log-in') {
    // A change of database, in any tab, ends the old log-in before it stores the new token. It holds this lock meanwhile.
    navigator.locks.request(TOKEN, () => {
      if (localStorage.getItem(TOKEN) !== token) return;
      forgetSecrets();
      logInEvents.dispatchEvent(new Event('ended'));
    });
  }
  throw new Refusal((await response.json()).error);
}

/** @param {Response} response */
async function keepSecrets(response) {
  const { token, password_key: key } = await response.json();
  localStorage.setItem(PASSWORD_KEY, JSON.stringify(key));
  localStorage.setItem(TOKEN, token);
}

export function forgetSecrets() {
  [PASSWORD_KEY, TOKEN].forEach((name) => localStorage.removeItem(name));
}

/** @param {{ once: string } | { user: string, password: string, database: string }} proof */
export async function logIn(proof) {
  await keepSecrets(await post('log-in', proof));
}

/** @param {string} database A log-in to it replaces the present one, which stays if the router refuses. */
export function changeDatabase(database) {
  const body = { database, password_key: JSON.parse(localStorage.getItem(PASSWORD_KEY) ?? 'null') };
  return navigator.locks.request(TOKEN, async () => keepSecrets(await post('database', body)));
}

/** If the request fails, the browser stays logged in, because the sessions may still be open. */
export async function logOut() {
  await post('log-out');
  forgetSecrets();
}

/** @returns {Promise<Session | null>} Null: nobody is logged in. */
export async function session() {
  if (!localStorage.getItem(TOKEN)) return null;
  try {
    return await (await post('session')).json();
  } catch (error) {
    if (error instanceof Refusal) return null;
    throw error;
  }
}

/**
 * Runs a statement in one of the sessions that the panels share.
 * @param {string} sql
 * @param {(string | null)[]} parameters
 * @param {AbortSignal} [signal]
 * @returns {Promise<Outcome>}
 */
export async function query(sql, parameters = [], signal) {
  return (await post('query', { sql, parameters }, signal)).json();
}

/**
 * Runs a statement in the editor's session.
 * @param {string} sql
 * @param {Access} access
 * @returns {Promise<Outcome>}
 */
export async function run(sql, access = 'read-write') {
  return (await post('run', { sql, access })).json();
}

/**
 * Runs a page's slow statement in the editor's session, which has no deadline. It never joins the user's transaction.
 * @param {string} sql
 * @returns {Promise<Outcome>}
 */
export async function runOutsideTransaction(sql) {
  try {
    if ((await session())?.transaction === 'idle') return await run(sql);
    const hint = 'Wait for its statement or end its transaction, and try again.';
    throw new Refusal({ severity: 'ERROR', code: '55006', message: "this needs the editor's session, which is in use", hint });
  } catch (error) {
    return { columns: [], rows: [], is_cut: false, tag: null, notices: [], error: reportOf(error), transaction: 'idle', milliseconds: 0 };
  }
}

export async function cancel() {
  await post('cancel');
}

/**
 * Runs a statement in the editor's session, and passes on all of its rows in batches. They are complete only if the outcome has no error.
 * @param {string} sql
 * @param {Access} access
 * @param {(batch: Pick<Outcome, 'columns' | 'rows'>) => void} take
 * @returns {Promise<Outcome>}
 */
export async function streamRows(sql, access, take) {
  const reader = (await post('export', { sql, access })).body?.pipeThrough(new TextDecoderStream()).getReader();
  /** @type {Outcome['columns'] | undefined} */
  let columns;
  let unfinishedLine = '';

  for (let chunk = await reader?.read(); chunk && !chunk.done; chunk = await reader?.read()) {
    const lines = chunk.value.split('\n');
    lines[0] = unfinishedLine + lines[0];
    unfinishedLine = lines.pop() ?? '';

    const values = lines.map((line) => JSON.parse(line));
    columns ??= values.shift();
    if (columns) take({ columns, rows: values.filter(Array.isArray) });
    const outcome = values.find((value) => !Array.isArray(value));
    if (outcome) return outcome;
  }
  throw new Error('the export broke off');
}

/**
 * @param {Outcome} outcome
 * @returns {Row[]}
 */
export function rowsOf({ columns, rows }) {
  return rows.map((row) => Object.fromEntries(columns.map(({ name }, at) => [name, row[at] ?? ''])));
}
