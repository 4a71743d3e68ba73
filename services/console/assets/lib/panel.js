// A panel: some queries that load alone and again, what is drawn from their rows, and their SQL for whoever asks.
//
// A query that fails keeps its last rows, so a page that was open when a region went down still shows what was there.

import { query, reportOf, rowsOf } from './api.js';
import { changes, html, replace } from './dom.js';
import { count, milliseconds, timeOfDay } from './format.js';
import { message } from './widgets.js';

/** @import { Report, Row } from './api.js' */
/** @import { Children } from './dom.js' */
/**
 * @typedef {object} Query
 * @property {string} sql
 * @property {(string | null)[]} [parameters]
 * @property {boolean} [isOptional] The panel is drawn without it, and says nothing if the role may not run it.
 * @property {number} [everyMs]
 */
/**
 * @typedef {object} Answer
 * @property {Row[]} [rows] Of the last time that it succeeded.
 * @property {number} [at] When that was, in seconds since 1970.
 * @property {number} [tookMs]
 * @property {Report | null} error
 * @property {Report[]} notices
 */

const EVERY_MS = 5000;
/** A query that takes long is asked less often, so that an open page costs the cluster little. */
const PAUSE_FACTOR = 8;
/** Queries are slow also while they wait for silent cells, and that is when people watch. */
const PAUSE_MS_MAX = 10_000;
const AFTER_DENIAL_MS = 30_000;

/** @param {Report | null | undefined} error */
export function isDenial(error) {
  return error?.code === '42501';
}

/**
 * Asks now and then again, while the tab is visible, until the signal ends it.
 * @param {AbortSignal} signal
 * @param {Query} source
 * @param {(answer: Answer) => void} hear
 * @returns {() => void} Asks again at once.
 */
export function follow(signal, { sql, parameters, everyMs = EVERY_MS }, hear) {
  /** @type {Answer} */
  let answer = { error: null, notices: [] };
  let [timer, isAsking, isWantedAgain, waitsForTab] = [0, false, false, false];

  async function ask() {
    clearTimeout(timer);
    isWantedAgain = isAsking;
    if (isAsking || signal.aborted) return;

    isAsking = true;
    const started = performance.now();
    answer = await next(answer, query(sql, parameters, signal));
    isAsking = false;
    if (signal.aborted) return;

    const pause = Math.max(everyMs, Math.min((performance.now() - started) * PAUSE_FACTOR, PAUSE_MS_MAX));
    timer = window.setTimeout(askIfVisible, isWantedAgain ? 0 : isDenial(answer.error) ? AFTER_DENIAL_MS : pause);
    hear(answer);
  }

  function askIfVisible() {
    waitsForTab = document.hidden;
    if (!waitsForTab) ask();
  }

  document.addEventListener('visibilitychange', () => waitsForTab && askIfVisible(), { signal });
  ask();
  return ask;
}

/**
 * @param {Answer} earlier
 * @param {ReturnType<typeof query>} asked
 * @returns {Promise<Answer>}
 */
async function next(earlier, asked) {
  try {
    const outcome = await asked;
    const { error, notices } = outcome;
    if (error) return isDenial(error) ? { error, notices } : { ...earlier, error, notices };

    if (outcome.is_cut) {
      notices.push({ severity: 'WARNING', code: '01000', message: `only the first ${count(outcome.rows.length, 'row')} are used` });
    }
    return { rows: rowsOf(outcome), at: Date.now() / 1000, tookMs: outcome.milliseconds, error: null, notices };
  } catch (failure) {
    return { ...earlier, error: reportOf(failure), notices: [] };
  }
}

/**
 * @template {string} Name
 * @param {AbortSignal} signal
 * @param {object} options
 * @param {string} options.title
 * @param {string} [options.lead] A line below the title.
 * @param {Children} [options.tools]
 * @param {Record<Name, Query>} options.queries
 * @param {(rows: Record<Name, Row[]>, answers: Partial<Record<Name, Answer>>) => Children} options.draw
 *   Called once the queries that are not optional have rows. The others have none until then.
 * @param {string} [options.actionSql] The statement of a button, which is listed with the queries.
 * @param {boolean} [options.drawsErrors] `draw` tells of failed queries itself.
 * @param {boolean} [options.drawsTitle] `draw` begins with a heading of its own, so only screen readers get `title`.
 */
export function panel(signal, { title, lead, tools, queries, draw, actionSql, drawsErrors, drawsTitle }) {
  const names = /** @type {Name[]} */ (Object.keys(queries));
  /** @type {Partial<Record<Name, Answer>>} */
  const answers = {};

  const [troubles, body] = [html('div', { class: 'troubles' }), html('div', { class: 'body' }, html('p', { class: 'loading' }, 'Loading'))];
  const source = html('div', { class: 'source', hidden: true });
  const toggle = html('button', { class: 'quiet', 'aria-expanded': 'false', 'aria-label': `SQL of ${title}`, click: toggleSource }, 'SQL');
  const heading = html('div', { class: drawsTitle && 'unseen' }, html('h2', {}, title), lead && html('p', { class: 'lead' }, lead));
  const header = html('header', {}, heading, html('div', { class: 'tools' }, tools, toggle));
  const element = html(
    'section',
    { class: drawsTitle ? 'panel untitled' : 'panel', 'aria-label': title, 'aria-busy': 'true' },
    header,
    source,
    troubles,
    body,
  );

  function toggleSource() {
    source.hidden = !source.hidden;
    toggle.setAttribute('aria-expanded', String(!source.hidden));
    replace(
      source,
      names.map((name) => sourceOf(queries[name], answers[name])),
      actionSql && sourceOf({ sql: actionSql }, undefined),
    );
  }

  function redraw() {
    const needed = names.filter((name) => !queries[name].isOptional);
    if (needed.every((name) => answers[name]?.rows)) {
      const rows = Object.fromEntries(names.map((name) => [name, answers[name]?.rows ?? []]));
      replace(body, draw(/** @type {Record<Name, Row[]>} */ (rows), answers));
    } else if (needed.some((name) => answers[name]?.error)) {
      replace(body);
    }
  }

  const [areNew, areNewTroubles] = [changes(), changes()];
  function update() {
    element.setAttribute('aria-busy', String(names.some((name) => !answers[name])));
    const messages = names.flatMap((name) => troublesOf(queries[name], answers[name], drawsErrors));
    const distinct = new Map(messages.map((line) => [line.textContent, line]));
    if (areNewTroubles([...distinct.keys()])) replace(troubles, [...distinct.values()]);

    // Drawing would take away what somebody is about to click or to copy.
    const selection = getSelection();
    if (body.matches(':active') || (selection?.isCollapsed === false && body.contains(selection.anchorNode))) return;
    if (areNew(names.map((name) => [answers[name]?.rows, answers[name]?.error]))) redraw();
  }

  const askers = names.map((name) =>
    follow(signal, queries[name], (answer) => {
      answers[name] = answer;
      update();
    }),
  );
  return { element, redraw, refresh: () => askers.forEach((ask) => ask()) };
}

/**
 * @param {Query} source
 * @param {Answer | undefined} answer
 * @param {boolean | undefined} drawsErrors
 */
function troublesOf({ isOptional }, answer, drawsErrors) {
  const lines = answer?.notices.map((notice) => message(notice, 'warning')) ?? [];
  if (!answer?.error || drawsErrors) return lines;
  if (isDenial(answer.error)) return isOptional ? lines : [message(answer.error, 'note')];

  const age = answer.at && `What you see is from ${timeOfDay(answer.at)}.`;
  return [message({ ...answer.error, hint: [answer.error.hint, age].filter(Boolean).join(' ') }, 'error'), ...lines];
}

/**
 * @param {Query} source
 * @param {Answer | undefined} answer
 */
function sourceOf({ sql, parameters = [] }, answer) {
  const values = parameters.map((value, at) => `$${at + 1} = ${value ?? 'NULL'}`);
  const result = answer?.error?.message ?? (answer?.rows && `${count(answer.rows.length, 'row')} in ${milliseconds(answer.tookMs ?? 0)}`);
  return html(
    'figure',
    {},
    html('pre', { tabindex: 0 }, sql.trim()),
    html('figcaption', {}, [...values, result].filter(Boolean).join(' · ')),
  );
}
