// What the editor takes from CodeMirror. `bundle.js` makes assets/vendor/codemirror.js of it.

export { acceptCompletion, autocompletion, closeCompletion } from '@codemirror/autocomplete';
export { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
export { PostgreSQL, schemaCompletionSource, sql } from '@codemirror/lang-sql';
export { HighlightStyle, syntaxHighlighting } from '@codemirror/language';
export { Compartment } from '@codemirror/state';
export { EditorView, keymap, lineNumbers, placeholder } from '@codemirror/view';
export { tags } from '@lezer/highlight';
