// Small parts that several pages use.

import { query, reportOf, runOutsideTransaction } from './api.js';
import { Slot, html, svg } from './dom.js';
import { sentence } from './format.js';

/** @import { Report } from './api.js' */
/** @import { Children } from './dom.js' */

const REGION_COLOURS = 8;
const FINDINGS_SHOWN = 8;
/** On a grid of 16 by 16. */
const ICONS = {
  ok: 'M3.5 8.5l3 3 6-7',
  error: 'M4.5 4.5l7 7m0-7l-7 7',
  warning: 'M8 3.5v5.5m0 3v.01',
  note: 'M8 7.5v5m0-8.5v.01',
  barred: 'M8 2.5a5.5 5.5 0 1 0 .01 0zM4.2 11.8l7.6-7.6',
  rows: 'M3 4.5h10M3 8h10M3 11.5h10',
  lease: 'M8 2l1.8 3.9 4.2.5-3.1 2.9.8 4.2L8 11.4l-3.7 2.1.8-4.2L2 6.4l4.2-.5z',
  theme: 'M8 2.5a5.5 5.5 0 1 0 .01 0zM8 2.5v11M10.5 3.5v9',
};

/** @type {string[]} */
const regions = [];
/** Panels draw their findings anew every few seconds, which must not fold the list. */
let showsAllFindings = false;

/** @param {keyof typeof ICONS} name */
export function icon(name) {
  return svg('svg', { class: `icon ${name}`, viewBox: '0 0 16 16', 'aria-hidden': 'true' }, svg('path', { d: ICONS[name] }));
}

/** @param {string} region Gets the next colour when it is first seen. No region has grey. */
export function colourOf(region) {
  if (region && !regions.includes(region)) regions.push(region);
  return { '--tint': region ? `var(--region-${regions.indexOf(region) % REGION_COLOURS})` : 'var(--everywhere)' };
}

/**
 * Orders regions as their colours were given out.
 * @param {string} one
 * @param {string} other
 */
export function byRegion(one, other) {
  [one, other].sort().forEach(colourOf);
  return regions.indexOf(one) - regions.indexOf(other);
}

/** @param {string} region */
export function regionTag(region) {
  return html('span', { class: 'region-tag', style: colourOf(region) }, region || 'no region');
}

/**
 * @param {string} text
 * @param {'ok' | 'warning' | 'error' | 'busy' | 'plain'} tone
 */
export function badge(text, tone = 'plain') {
  return html('span', { class: `badge ${tone}` }, text);
}

/** @param {number} share From 0 to 1. The figure must stand beside it. */
export function bar(share) {
  const style = { '--share': Math.min(Math.max(share || 0, 0), 1) };
  return html('span', { class: 'bar', style, 'aria-hidden': 'true' });
}

/** @param {string} text */
export function empty(text) {
  return html('p', { class: 'empty' }, text);
}

/** @param {[string, Children][]} pairs Those without a value are left out. */
export function facts(pairs) {
  const fact = (/** @type {[string, Children]} */ [name, value]) =>
    Boolean(value) && html('div', {}, html('dt', {}, name), html('dd', {}, value));
  return html('dl', { class: 'facts' }, pairs.map(fact));
}

/**
 * @param {Report} report
 * @param {'error' | 'warning' | 'note'} tone
 */
export function message({ message: text, detail, hint }, tone) {
  const rest = [detail, hint].filter(Boolean).join(' ');
  const words = html('span', {}, html('strong', {}, sentence(text)), rest && ` ${rest}`);
  return html('p', { class: `message ${tone}`, role: tone === 'error' ? 'alert' : undefined }, icon(tone), words);
}

/**
 * @param {string} title
 * @param {Children} body
 * @param {string} [verb] The button that agrees. Without it, the dialog only informs.
 * @param {string} [refusal] The button that does not.
 * @returns {Promise<boolean>}
 */
export function ask(title, body, verb, refusal = verb ? 'Keep it' : 'Close') {
  const dialog = html('dialog', { 'aria-label': title }, html('h2', {}, title), body);
  const back = html('button', { autofocus: true, click: () => dialog.close() }, refusal);
  const agree = verb && html('button', { class: 'danger', click: () => dialog.close('yes') }, verb);
  dialog.append(html('footer', {}, back, agree));
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => {
      dialog.remove();
      resolve(dialog.returnValue === 'yes');
    });
  });
}

/**
 * A button that runs one statement, and shows what the router has against it.
 * @param {object} action
 * @param {string} action.label
 * @param {string} action.subject Such as "job 7".
 * @param {string} action.sql
 * @param {string} [action.consequence] If there is one, the button asks first.
 * @param {boolean} [action.isSlow] The statement may take longer than a panel's deadline.
 * @param {() => void} action.done
 */
export function actionButton({ label, subject, sql, consequence, isSlow, done }) {
  const name = `${label} ${subject}`;
  const click = async () => {
    const question = [html('p', {}, consequence), html('pre', {}, sql)];
    if (consequence && !(await ask(`${name}?`, question, name))) return;

    button.setAttribute('aria-disabled', 'true');
    const running = isSlow ? runOutsideTransaction(sql) : query(sql);
    const { error, notices } = await running.catch((failure) => ({ error: reportOf(failure), notices: [] }));
    button.removeAttribute('aria-disabled');
    done();
    if (error || notices.length > 0) {
      await ask(name, [error && message(error, 'error'), ...notices.map((notice) => message(notice, 'warning'))]);
    }
  };
  const button = html('button', { class: 'small', 'aria-label': name, 'data-key': name, click }, isSlow ? name : label);
  return button;
}

/**
 * @param {Blob} file
 * @param {string} name
 */
export function download(file, name) {
  const address = URL.createObjectURL(file);
  html('a', { href: address, download: name }).click();
  URL.revokeObjectURL(address);
}

/**
 * Lists sentences with a sign for their level. A name in double quotes is set apart from the words around it.
 * @param {{ level: 'error' | 'warning' | 'ok' | 'note', text: string, link?: HTMLElement }[]} findings The worst first.
 */
export function findingList(findings) {
  const lines = findings.map(({ level, text, link }) => {
    const parts = text.split(/"([^"]+)"/).map((part, at) => (at % 2 ? html('q', {}, part) : part));
    const words = html('span', {}, parts, link && [' ', link]);
    return html('li', { class: level }, icon(level), html('span', { class: 'unseen' }, `${level}: `), words);
  });
  const toggle = (/** @type {ToggleEvent} */ { newState }) => (showsAllFindings = newState === 'open');
  const rest = lines.slice(FINDINGS_SHOWN);
  const more =
    rest.length > 0 &&
    html('details', { open: showsAllFindings, toggle }, html('summary', {}, `${rest.length} more`), html('ul', {}, rest));
  return html('div', { class: 'finding-list' }, html('ul', {}, lines.slice(0, FINDINGS_SHOWN)), more);
}

/**
 * Shows content for a period that the user chooses. The choice is part of the page's address.
 * @param {{ signal: AbortSignal, parameters: URLSearchParams }} visit
 * @param {[string, string][]} periods Each with its minutes and its label.
 * @param {string} usual The minutes that are chosen at first.
 * @param {(signal: AbortSignal, minutes: string, chooser: HTMLElement) => Children} make
 */
export function byPeriod({ signal, parameters }, periods, usual, make) {
  const slot = new Slot(signal);
  const options = periods.map(([value, label]) => html('option', { value }, label));
  const chooser = html('select', { 'aria-label': 'Period' }, options);
  const show = () => slot.show((own) => make(own, chooser.value, chooser));

  chooser.value = periods.find(([minutes]) => minutes === parameters.get('minutes'))?.[0] ?? usual;
  chooser.addEventListener('change', () => {
    history.replaceState(null, '', `${location.hash.split('?')[0]}?minutes=${chooser.value}`);
    show();
    chooser.focus();
  });
  show();
  return slot.element;
}
