// The editor. It keeps its text and its results while other pages are open, and its history only as long as the browser's tab.

import { query, reportOf, rowsOf, run, streamRows } from '../lib/api.js';
import { csvHeading, csvRows } from '../lib/csv.js';
import { html, replace } from '../lib/dom.js';
import { EditorSession } from '../lib/editor-session.js';
import { HOMES, homesByName } from '../lib/homes.js';
import { planPicture, resultBox, valuesTable } from '../lib/result.js';
import { split } from '../lib/script.js';
import { ask, badge, download, empty, message } from '../lib/widgets.js';

/** @import { Access, Outcome, Session } from '../lib/api.js' */
/** @import { CodeField } from '../lib/code.js' */
/** @import { Flavour } from '../lib/csv.js' */
/** @import { Visit } from '../main.js' */

const NAMES = `
SELECT n.nspname, c.relname, array_agg(a.attname::text ORDER BY a.attnum) AS columns,
       quote_ident(n.nspname) AS quoted_nspname, quote_ident(c.relname) AS quoted_relname,
       array_agg(quote_ident(a.attname) ORDER BY a.attnum) AS quoted_columns
FROM pg_catalog.pg_class c
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid
WHERE c.relkind IN ('r', 'p', 'v', 'm') AND a.attnum > 0 AND NOT a.attisdropped AND n.nspname <> 'information_schema'
GROUP BY n.nspname, c.relname`;

const HISTORY_MAX = 50;
const KEPT_CHARS_MAX = 32_000;
/** Of a long script, the last ones stay. */
const RESULTS_MAX = 20;
/** Browsers write the tab's storage to disk, so a text with this word is not kept there. */
const SECRET = /\bpassword\b/i;
/** The SQLSTATEs of a statement that writes, and of one that needs a transaction of its own. */
const NOT_READ_ONLY = ['25006', '25001'];

/** @type {Promise<Editor> | undefined} */
let only;

/** @param {Session} session */
function editorOf(session) {
  // Most visits never need CodeMirror.
  only ??= import('../lib/code.js').then(({ CodeField: Field }) => new Editor(session, Field));
  return only;
}

/** @param {Visit} visit */
export function editorPage({ session }) {
  const element = html('div', { class: 'slot', 'aria-busy': 'true' });
  editorOf(session)
    .then(
      (editor) => editor.element,
      (error) => message(reportOf(error), 'error'),
    )
    .then((content) => {
      replace(element, content);
      element.removeAttribute('aria-busy');
    });
  return element;
}

/**
 * @param {Session} session
 * @param {string} sql Is not run.
 */
export async function openInEditor(session, sql) {
  location.hash = '#/editor';
  (await editorOf(session)).field.setText(sql);
}

class Editor {
  #sql = new EditorSession(() => this.#showState());
  #asOf = html('input', { placeholder: 'now', size: 19, title: 'Such as -10m, or 2027-01-05 14:02:00+00', spellcheck: 'false' });
  #state = html('span', { role: 'status' });
  #results = html('div', { class: 'slot' });
  #past = html('div', { class: 'history' });
  #buttons = [
    html('button', { class: 'primary', title: 'The selection, or all (Ctrl+Enter)', click: () => this.#run() }, 'Run'),
    html('button', { title: 'The statement at the cursor (Ctrl+Shift+Enter)', click: () => this.#explain('plan') }, 'Explain'),
    html(
      'button',
      { title: 'Runs the statement at the cursor, and draws what it did', click: () => this.#explain('analyze') },
      'Explain analyze',
    ),
  ];
  #cancel = html('button', { hidden: true, click: () => this.#sql.cancel() }, 'Cancel');
  #session;
  #key;
  /** @type {{ text: string, history: string[] }} */
  #kept;

  /**
   * @param {Session} session
   * @param {typeof CodeField} Field
   */
  constructor(session, Field) {
    this.#session = session;
    this.#key = JSON.stringify(['editor', session.user, session.database]);
    this.#kept = JSON.parse(sessionStorage.getItem(this.#key) ?? '{ "text": "", "history": [] }');
    this.field = new Field(this.#kept.text, {
      run: () => this.#run(),
      explain: () => this.#explain('plan'),
      changed: (text) => this.#keep({ text }),
    });

    const tools = html(
      'div',
      { class: 'toolbar' },
      this.#buttons,
      this.#cancel,
      html('label', { class: 'option' }, 'As of', this.#asOf),
      this.#state,
    );
    const history = html('aside', { class: 'panel', 'aria-label': 'History' }, html('header', {}, html('h2', {}, 'History')), this.#past);
    const writing = html('section', { class: 'panel', 'aria-label': 'Editor' }, this.field.element, tools);
    this.element = html('div', { class: 'editor' }, html('div', { class: 'slot' }, writing, this.#results), history);

    this.#showHistory();
    this.#loadNames();
    this.#sql.catchUp().catch(() => undefined);
  }

  /** @param {{ text?: string, history?: string[] }} change */
  #keep(change) {
    this.#kept = { ...this.#kept, ...change };
    const mayStay = (/** @type {string} */ text) => text.length <= KEPT_CHARS_MAX && !SECRET.test(text);
    const { text, history } = this.#kept;
    sessionStorage.setItem(this.#key, JSON.stringify({ text: mayStay(text) ? text : '', history: history.filter(mayStay) }));
  }

  #showHistory() {
    const entry = (/** @type {string} */ text) =>
      html('li', {}, html('button', { class: 'choice', click: () => this.field.setText(text) }, text));
    const { history } = this.#kept;
    replace(
      this.#past,
      history.length > 0 ? html('ul', {}, history.map(entry)) : empty('What you run is listed here, until you close this tab.'),
    );
  }

  #showState() {
    const { isBusy, transaction } = this.#sql;
    this.#buttons.forEach((button) => button.setAttribute('aria-disabled', String(isBusy)));
    this.#cancel.hidden = !isBusy;
    this.element.setAttribute('aria-busy', String(isBusy));

    const rest =
      transaction === 'open'
        ? badge('in a transaction', 'warning')
        : transaction === 'failed' && badge('failed transaction: roll it back', 'error');
    replace(this.#state, isBusy ? badge('running', 'busy') : rest);
  }

  /** Without the names there is only less to complete. */
  async #loadNames() {
    const outcome = await query(NAMES).catch(() => undefined);
    if (outcome && !outcome.error) this.field.complete(rowsOf(outcome));
  }

  /** @param {string} text */
  #begin(text) {
    this.#keep({ history: [text.trim(), ...this.#kept.history.filter((other) => other !== text.trim())].slice(0, HISTORY_MAX) });
    this.#showHistory();
    replace(this.#results);
  }

  /** As psql with ON_ERROR_STOP: each statement alone, until one fails. */
  #run() {
    const { text, offset } = this.field.chosen;
    let asOf = this.#asOf.value.trim();
    const statements = split(text);
    if (statements.length === 0) return;

    this.#sql.occupy(async () => {
      this.#begin(text);
      for (const statement of statements) {
        const outcome = await this.#sql.execute(asOf, () => run(statement.sql));
        // The whole script reads at one time.
        asOf = outcome.asOf;
        this.#results.append(this.#resultOf(statement.sql, outcome));
        if (this.#results.childElementCount > RESULTS_MAX) this.#results.firstElementChild?.remove();

        const position = outcome.error?.position;
        if (position) this.field.putCursor(offset + statement.from + [...statement.sql].slice(0, position - 1).join('').length);
        if (outcome.error || this.#sql.isCancelled) break;
      }
      if (statements.some(({ words }) => ['create', 'alter', 'drop', 'commit'].includes(words[0]))) this.#loadNames();
    });
  }

  /**
   * @param {string} sql
   * @param {Outcome & { asOf: string }} outcome
   */
  #resultOf(sql, outcome) {
    const { columns, is_cut: isCut, tag, asOf } = outcome;
    const exporter = (/** @type {Flavour} */ flavour, /** @type {string} */ label, /** @type {string} */ title) =>
      html('button', { class: 'small', title, click: () => this.#export(sql, outcome, flavour) }, label);
    const source = isCut ? 'Runs the query again, read-only, and saves all of its rows' : 'Saves these rows';
    // By the router's tag. Repeating another command, such as FETCH, would give other rows.
    const isExportable = columns.length > 0 && (!isCut || /^(SELECT|SHOW)\b/.test(tag ?? ''));
    const exporters = isExportable && [
      exporter('exact', isCut ? 'Rerun and export CSV' : 'Export CSV', `${source} as COPY would write them`),
      exporter(
        'spreadsheet',
        isCut ? 'Rerun for spreadsheets' : 'CSV for spreadsheets',
        "The same, with ' before each text that a spreadsheet would take for a formula",
      ),
    ];
    return resultBox(sql, outcome, valuesTable(outcome), [asOf && badge(`as of ${asOf}`, 'busy'), ...(exporters || [])]);
  }

  /**
   * Runs the statement again only if the page lacks some of its rows.
   * @param {string} sql
   * @param {Outcome & { asOf: string }} shown
   * @param {Flavour} flavour
   */
  #export(sql, shown, flavour) {
    const save = (/** @type {Outcome} */ { columns }, /** @type {BlobPart[]} */ parts) =>
      download(new Blob([csvHeading(columns, flavour), ...parts], { type: 'text/csv' }), 'rows.csv');
    if (!shown.is_cut) return save(shown, [csvRows(shown, flavour)]);

    this.#sql.occupy(async () => {
      /** @type {Blob[]} The browser can move these to disk, unlike strings. */
      let parts = [];
      const outcome = await this.#readOrAsk(
        shown.asOf,
        'Run it again',
        'To get all rows, the export runs the statement again.',
        (access) => {
          parts = [];
          return streamRows(sql, access, (batch) => parts.push(new Blob([csvRows(batch, flavour)])));
        },
      );
      if (outcome?.error) ask('No file was saved', message(outcome.error, 'error'));
      else if (outcome) save(outcome, parts);
    });
  }

  /**
   * Runs a statement read-only. If the router refuses that, the user decides whether it may write.
   * @param {string} asOf
   * @param {string} verb The button that agrees.
   * @param {string} reason Why the statement runs.
   * @param {(access: Access) => Promise<Outcome>} send
   * @returns {Promise<Outcome | undefined>} Nothing if the user declines.
   */
  async #readOrAsk(asOf, verb, reason, send) {
    const outcome = await this.#sql.execute(asOf, () => send('read-only'));
    if (asOf || !outcome.error || !NOT_READ_ONLY.includes(outcome.error.code)) return outcome;

    const question = [
      html('p', {}, `${reason} It cannot run in a read-only transaction:`),
      message({ ...outcome.error, hint: null }, 'warning'),
      html('p', {}, 'If you go on, anything that it writes stays, unless you have begun a transaction and roll it back.'),
    ];
    return (await ask(`${verb}?`, question, verb, 'Do not run it')) ? this.#sql.execute('', () => send('read-write')) : undefined;
  }

  /** @param {'plan' | 'analyze'} depth */
  #explain(depth) {
    const [{ text, cursor }, asOf] = [this.field.chosen, this.#asOf.value.trim()];
    const statements = split(text);
    const statement = statements.findLast(({ from }) => from <= cursor) ?? statements[0];
    if (!statement) return;

    this.#sql.occupy(async () => {
      const sql = `EXPLAIN (DISTSQL, FORMAT JSON${depth === 'analyze' ? ', ANALYZE' : ''}) ${statement.sql}`;
      const explained =
        depth === 'analyze'
          ? this.#readOrAsk(asOf, 'Run it', 'EXPLAIN ANALYZE runs the statement.', (access) => run(sql, access))
          : this.#sql.execute(asOf, () => run(sql));
      const [outcome, tables] = await Promise.all([explained, query(HOMES.sql).then(rowsOf, () => [])]);
      if (!outcome) return;

      this.#begin(statement.sql);
      const readsPast = Boolean(asOf) || statement.words.join(' ').includes('as of system time');
      const picture = !outcome.error && planPicture(outcome, { homes: homesByName(tables), gateway: this.#session.region, readsPast });
      this.#results.append(resultBox(sql, outcome, picture, null));
    });
  }
}
