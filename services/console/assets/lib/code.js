// The text field of the editor: CodeMirror, with the names of the database for completion.

import * as cm from '../vendor/codemirror.js';
import { html } from './dom.js';
import { elements, groupBy } from './format.js';
import { identifier } from './script.js';

/** @import { Row } from './api.js' */

const THEME = cm.EditorView.theme({
  '&': { height: '100%', fontSize: '13.5px' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { fontFamily: 'var(--mono)', lineHeight: '1.6' },
  '.cm-content': { padding: '12px 0', caretColor: 'var(--ink)' },
  '.cm-gutters': { background: 'transparent', border: 'none', color: 'var(--muted)', padding: '0 6px' },
  '.cm-placeholder': { color: 'var(--muted)' },
  '.cm-tooltip': {
    background: 'var(--surface)',
    color: 'var(--ink)',
    border: '1px solid var(--line)',
    borderRadius: '6px',
    overflow: 'hidden',
  },
  '.cm-tooltip-autocomplete ul li[aria-selected]': { background: 'var(--accent)', color: 'var(--on-tint)' },
});

const HIGHLIGHTS = cm.HighlightStyle.define([
  { tag: cm.tags.keyword, color: 'var(--accent)' },
  { tag: cm.tags.string, color: 'var(--ok)' },
  { tag: [cm.tags.number, cm.tags.bool, cm.tags.null], color: 'var(--warning)' },
  { tag: cm.tags.comment, color: 'var(--muted)', fontStyle: 'italic' },
]);

/** @param {Row[]} relations With `nspname`, `relname` and `columns`, and each again with `quoted_`, as SQL must spell it. */
function language(relations) {
  const columnsOf = (/** @type {Row} */ row) => {
    const quoted = elements(row.quoted_columns);
    return elements(row.columns).map((label, at) => ({ label, type: 'property', apply: quoted[at] }));
  };
  // CodeMirror takes a dot in a key for a level of its own.
  const key = (/** @type {string} */ name) => name.replaceAll('.', '\\.');
  const table = (/** @type {Row} */ row) => [
    key(row.relname),
    { self: { label: row.relname, type: 'type', apply: row.quoted_relname }, children: columnsOf(row) },
  ];
  const schemas = Array.from(
    groupBy(relations, (row) => row.nspname),
    ([name, rows]) => [
      key(name),
      { self: { label: name, type: 'namespace', apply: rows[0].quoted_nspname }, children: Object.fromEntries(rows.map(table)) },
    ],
  );

  const support = cm.sql({ dialect: cm.PostgreSQL });
  const fromSchema = cm.schemaCompletionSource({ dialect: cm.PostgreSQL, schema: Object.fromEntries(schemas), defaultSchema: 'public' });
  /** @param {import('@codemirror/autocomplete').CompletionContext} context */
  const names = async (context) => {
    const found = await fromSchema(context);
    if (!found || context.state.sliceDoc(found.from, found.from + 1) !== '"') return found;
    // After a quote, CodeMirror puts each name in quotes without doubling those within it.
    return { ...found, options: found.options.map((option) => ({ ...option, apply: identifier(option.label.slice(1, -1)) })) };
  };
  /** @param {import('@codemirror/autocomplete').CompletionContext} context */
  const columnsOfNamedTables = (context) => {
    const word = context.matchBefore(/[\w.]*/);
    if (!word || word.text.includes('.') || (!word.text && !context.explicit)) return null;
    const words = new Set(context.state.doc.toString().toLowerCase().split(/\W+/));
    const columns = relations.filter((row) => words.has(row.relname.toLowerCase())).flatMap(columnsOf);
    return {
      from: word.from,
      options: [...new Map(columns.map((column) => [column.label, { ...column, boost: 1 }])).values()],
      validFor: /^\w*$/,
    };
  };
  return [support, [names, columnsOfNamedTables].map((autocomplete) => support.language.data.of({ autocomplete }))];
}

export class CodeField {
  element = html('div', { class: 'code' });
  #language = new cm.Compartment();
  #view;

  /**
   * @param {string} text
   * @param {{ run: () => void, explain: () => void, changed: (text: string) => void }} listeners
   */
  constructor(text, { run, explain, changed }) {
    const command = (/** @type {string} */ key, /** @type {() => void} */ act) => ({
      key,
      run: (/** @type {import('@codemirror/view').EditorView} */ view) => (cm.closeCompletion(view), act(), true),
    });
    const keys = [command('Mod-Enter', run), command('Shift-Mod-Enter', explain), { key: 'Tab', run: cm.acceptCompletion }];
    // In a shadow root CodeMirror needs no <style> element, which the content security policy forbids.
    const root = this.element.attachShadow({ mode: 'open' });
    this.#view = new cm.EditorView({
      doc: text,
      root,
      parent: root,
      extensions: [
        cm.keymap.of([...keys, ...cm.defaultKeymap, ...cm.historyKeymap]),
        cm.history(),
        cm.lineNumbers(),
        cm.autocompletion({ icons: false }),
        cm.placeholder('SELECT …'),
        cm.syntaxHighlighting(HIGHLIGHTS),
        cm.EditorView.lineWrapping,
        cm.EditorView.contentAttributes.of({ 'aria-label': 'SQL' }),
        cm.EditorView.updateListener.of((update) => update.docChanged && changed(update.state.doc.toString())),
        this.#language.of(language([])),
        THEME,
      ],
    });
  }

  /** What is selected, or else all; with where that begins, and where the cursor is in it. */
  get chosen() {
    const {
      doc,
      selection: { main },
    } = this.#view.state;
    return main.empty
      ? { text: doc.toString(), offset: 0, cursor: main.head }
      : { text: doc.sliceString(main.from, main.to), offset: main.from, cursor: 0 };
  }

  /** @param {string} text Undoing brings the earlier one back. */
  setText(text) {
    this.#view.dispatch({ changes: { from: 0, to: this.#view.state.doc.length, insert: text } });
    this.#view.focus();
  }

  /** @param {number} at */
  putCursor(at) {
    this.#view.dispatch({ selection: { anchor: Math.min(at, this.#view.state.doc.length) }, scrollIntoView: true });
    this.#view.focus();
  }

  /** @param {Row[]} relations */
  complete(relations) {
    this.#view.dispatch({ effects: this.#language.reconfigure(language(relations)) });
  }
}
