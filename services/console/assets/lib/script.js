// Cuts a script into statements where psql would, so that each is sent and answered alone.

/**
 * @typedef {object} Statement
 * @property {string} sql Without its semicolon.
 * @property {number} from Where it begins in the script.
 * @property {string[]} words Its keywords and unquoted names, in lower case.
 */

/** What is not closed runs to the end, where the router will refuse it. */
const TOKEN = new RegExp(
  [
    String.raw`(?<blank>\s+|--[^\n\r]*)`,
    String.raw`[eE]'(?:[^'\\]|\\[^]|'')*'?`,
    `'[^']*'?`,
    `"[^"]*"?`,
    String.raw`(?<tag>\$(?:[A-Za-z_\x80-\uffff][\w\x80-\uffff]*)?\$)[^]*?(?:\k<tag>|$)`,
    String.raw`(?<word>[A-Za-z_\x80-\uffff][\w$\x80-\uffff]*)`,
    '[^]',
  ].join('|'),
  'y',
);

/**
 * Comments nest. Gives -1 for one that is not closed.
 * @param {string} script
 * @param {number} start
 */
function endOfComment(script, start) {
  const marks = /\/\*|\*\//g;
  marks.lastIndex = start;
  let depth = 0;
  for (let mark = marks.exec(script); mark; mark = marks.exec(script)) {
    depth += mark[0] === '/*' ? 1 : -1;
    if (depth === 0) return marks.lastIndex;
  }
  return -1;
}

/**
 * All but blanks and comments.
 * @param {string} script
 */
function* tokens(script) {
  for (let at = 0; at < script.length;) {
    const end = script.startsWith('/*', at) ? endOfComment(script, at) : undefined;
    if (end === -1) {
      yield { from: at, text: script.slice(at), word: undefined };
      return;
    }
    if (end) {
      at = end;
      continue;
    }

    TOKEN.lastIndex = at;
    const { 0: text, groups } = /** @type {RegExpExecArray} */ (TOKEN.exec(script));
    if (!groups?.blank) yield { from: at, text, word: groups?.word?.toLowerCase() };
    at += text.length;
  }
}

/** @param {string[]} words Whether they begin a routine, whose body may be `BEGIN ATOMIC ...; END`. */
function isRoutine(words) {
  return /^create (or replace )?(function|procedure)\b/.test(words.slice(0, 4).join(' '));
}

/**
 * @param {string} script
 * @returns {Statement[]}
 */
export function split(script) {
  /** @type {Statement[]} */
  const statements = [];
  /** @type {Statement | undefined} */
  let open;
  let [parentheses, blocks] = [0, 0];

  for (const { from, text, word } of tokens(script)) {
    if (text === ';' && parentheses === 0 && blocks === 0) {
      open = undefined;
      continue;
    }
    if (!open) statements.push((open = { sql: '', from, words: [] }));
    open.sql = script.slice(open.from, from + text.length);

    if (text === '(') parentheses += 1;
    if (text === ')' && parentheses > 0) parentheses -= 1;
    if (word) open.words.push(word);
    if (word && parentheses === 0 && isRoutine(open.words)) {
      if (word === 'begin' || (word === 'case' && blocks > 0)) blocks += 1;
      if (word === 'end' && blocks > 0) blocks -= 1;
    }
  }
  return statements;
}

/** @param {string} text */
export function literal(text) {
  return `'${text.replaceAll("'", "''")}'`;
}

/** @param {string} name Is always quoted, because only the router knows which words are reserved. */
export function identifier(name) {
  return `"${name.replaceAll('"', '""')}"`;
}
