// What is wrong now, and what may fail without harm, in the words of `checks.sql`.

import { reportOf } from '../lib/api.js';
import { html, replace } from '../lib/dom.js';
import { and, sentence } from '../lib/format.js';
import { isDenial, panel } from '../lib/panel.js';
import { findingList, message } from '../lib/widgets.js';

/** @import { Answer } from '../lib/panel.js' */
/** @typedef {{ level: 'error' | 'warning' | 'ok' | 'note', check: string, text: string }} Finding */

const LEVELS = ['error', 'warning', 'ok', 'note'];
/** This check tells of the future, and has a column of its own. */
const OUTLOOK = 'Failures';
/** @type {Record<string, string>} The page that has the details of each check. */
const DETAILS = {
  Cells: 'Cluster',
  Ranges: 'Tables',
  Residency: 'Residency',
  Clocks: 'Cluster',
  Backups: 'Backups',
  Replication: 'Replication',
  Jobs: 'Jobs',
};

/** @param {AbortSignal} signal */
export function findingsPanel(signal) {
  const element = html('div', { class: 'slot', 'aria-busy': 'true' });
  loadChecks(signal)
    .then(
      (queries) =>
        panel(signal, {
          title: 'Health',
          queries,
          drawsErrors: true,
          drawsTitle: true,
          draw: (_, answers) => draw(Object.keys(queries), answers),
        }).element,
    )
    .catch((error) => message(reportOf(error), 'error'))
    .then((content) => {
      replace(element, content);
      element.removeAttribute('aria-busy');
    });
  return element;
}

/** @param {AbortSignal} signal */
async function loadChecks(signal) {
  const sections = (await (await fetch('/checks.sql', { signal })).text()).split('\n-- check: ').slice(1);
  const check = (/** @type {string} */ section) => {
    const end = section.indexOf('\n');
    return /** @type {const} */ ([section.slice(0, end), { sql: section.slice(end), isOptional: true }]);
  };
  return Object.fromEntries(sections.map(check));
}

/**
 * @param {string} check
 * @param {Answer | undefined} answer
 * @returns {Finding[]}
 */
function findingsOf(check, answer) {
  if (!answer || isDenial(answer.error)) return [];
  if (answer.error) return [{ level: 'error', check, text: sentence(`${check} could not be checked: ${answer.error.message}`) }];
  return (answer.rows ?? []).map(({ level, finding }) => ({ level: /** @type {Finding['level']} */ (level), check, text: finding }));
}

/**
 * @param {string[]} checks
 * @param {Partial<Record<string, Answer>>} answers
 */
function draw(checks, answers) {
  const all = checks.flatMap((check) => findingsOf(check, answers[check]));
  all.sort((one, other) => LEVELS.indexOf(one.level) - LEVELS.indexOf(other.level));
  const [now, outlook] = [all.filter(({ check }) => check !== OUTLOOK), all.filter(({ check }) => check === OUTLOOK)];

  const denied = checks.filter((check) => isDenial(answers[check]?.error));
  const isWaiting = checks.some((check) => check !== OUTLOOK && !answers[check]);
  const worst = now[0]?.level;
  const title =
    worst === 'error'
      ? 'Something is wrong'
      : worst === 'warning'
        ? 'Something needs attention'
        : isWaiting
          ? 'Checking'
          : denied.length > 0
            ? 'Your role cannot check everything'
            : 'All is well';

  const unchecked = `Not checked: ${and(denied.map((check) => check.toLowerCase()))}. The database's owner and members of pg_monitor see these.`;
  return html(
    'div',
    { class: 'findings' },
    html('div', {}, html('h3', { class: worst }, title), list(now), denied.length > 0 && html('p', { class: 'lead' }, unchecked)),
    outlook.length > 0 && html('div', {}, html('h3', {}, 'Fault tolerance'), list(outlook)),
  );
}

/** @param {Finding[]} findings The worst first. */
function list(findings) {
  const withLink = (/** @type {Finding} */ finding) => {
    const page = finding.level !== 'ok' && DETAILS[finding.check];
    return page ? { ...finding, link: html('a', { href: `#/${page.toLowerCase()}` }, `Open ${page}`) } : finding;
  };
  return findingList(findings.map(withLink));
}
