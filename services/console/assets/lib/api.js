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
/** The outcome of an export ends with its length in so many hexadecimal digits. */
const LENGTH_DIGITS = 8;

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
  const headers = { 'content-type': 'application/json', 'x-console-token': localStorage.getItem(TOKEN) ?? '' };
  const response = await fetch(`/api/${name}`, { method: 'POST', headers, body: JSON.stringify(body), signal });
  if (response.ok) return response;

  if (response.status === 401 && name !== 'log-in') {
    localStorage.removeItem(TOKEN);
    logInEvents.dispatchEvent(new Event('ended'));
  }
  throw new Refusal((await response.json()).error);
}

/** @param {{ once: string } | { user: string, password: string, database: string }} proof */
export async function logIn(proof) {
  const { token } = await (await post('log-in', proof)).json();
  localStorage.setItem(TOKEN, token);
}

export async function logOut() {
  try {
    await post('log-out');
  } finally {
    localStorage.removeItem(TOKEN);
  }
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
 * @param {boolean} stopsEarly Whether it ends once it has given the rows that can be shown.
 * @returns {Promise<Outcome>}
 */
export async function run(sql, stopsEarly = false) {
  return (await post('run', { sql, stops_early: stopsEarly })).json();
}

export async function cancel() {
  await post('cancel');
}

/**
 * Runs a query in the editor's session. The file is whole only if the outcome has no error.
 * @param {string} sql
 * @param {'exact' | 'spreadsheet'} flavour
 * @returns {Promise<{ file: Blob, outcome: Outcome }>}
 */
export async function exportRows(sql, flavour) {
  const all = await (await post('export', { sql, flavour })).blob();
  const digits = await all.slice(-LENGTH_DIGITS).text();
  if (!/^[0-9a-f]{8}$/.test(digits)) throw new Error('the export broke off');

  const end = all.size - LENGTH_DIGITS - parseInt(digits, 16);
  return { file: all.slice(0, end, 'text/csv'), outcome: JSON.parse(await all.slice(end, -LENGTH_DIGITS).text()) };
}

/**
 * @param {Outcome} outcome
 * @returns {Row[]}
 */
export function rowsOf({ columns, rows }) {
  return rows.map((row) => Object.fromEntries(columns.map(({ name }, at) => [name, row[at] ?? ''])));
}
