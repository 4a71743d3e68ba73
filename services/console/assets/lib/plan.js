// Draws a plan as a tree in which rows flow upwards, and marks where they cross a border.

import { html } from './dom.js';
import { and, count, milliseconds, number } from './format.js';
import { colourOf } from './widgets.js';

/** @import { Home } from './homes.js' */
/** @typedef {{ text: string, isCertain: boolean }} Crossing */
/**
 * @typedef {object} Operator
 * @property {string} title
 * @property {string[]} details
 * @property {string} figures
 * @property {string} region Where it runs, if that is one region.
 * @property {Crossing[]} crossings Of what it gives out.
 * @property {Operator[]} inputs
 */
/** @typedef {Record<string, any>} PlanNode As `EXPLAIN (FORMAT JSON)` has it. */
/** @typedef {{ homes: Map<string, Home>, gateway: string, readsPast: boolean }} Place */

/** These have a place of their own in the picture, or are of no use there. */
const NOT_LISTED = new Set([
  'Actual Loops',
  'Actual Rows',
  'Actual Startup Time',
  'Actual Total Time',
  'Alias',
  'Crosses',
  'Index Name',
  'Join Type',
  'Node Type',
  'Output',
  'Parent Relationship',
  'Plan Rows',
  'Plan Width',
  'Plans',
  'Relation Name',
  'Scan Direction',
  'Schema',
  'Startup Cost',
  'Subplan Name',
  'Total Cost',
]);

/**
 * @param {PlanNode} node
 * @param {Place} place
 * @returns {Operator}
 */
export function ofExplain(node, place) {
  const listed = Object.entries(node).filter(([name, value]) => !NOT_LISTED.has(name) && value !== 'gateway');
  const named = [node.Crosses ?? []].flat().map((text) => ({ text: `crosses ${text}`, isCertain: true }));
  const fragment = /fragment in (.*?)(?:, then gateway)?$/s.exec(node['Computed By'] ?? '')?.[1];
  return {
    title: titleOf(node),
    details: listed.map(([name, value]) => `${name}: ${[value].flat().join(', ')}${name.endsWith(' Usage') ? ' kB' : ''}`),
    figures: figuresOf(node),
    region: node['Computed By'] === 'gateway' ? place.gateway : fragment && !/ and |^any region$/.test(fragment) ? fragment : '',
    crossings: fragment ? named : [...named, ...crossingsOfTable(node, place)],
    inputs: (node.Plans ?? []).map((/** @type {PlanNode} */ input) => ofExplain(input, place)),
  };
}

/** @param {PlanNode} node */
function titleOf(node) {
  const [relation, join] = [node['Relation Name'], node['Join Type']];
  const words = [
    node['Subplan Name'] && `${node['Subplan Name']}:`,
    node['Node Type'],
    join && join !== 'Inner' && `(${join.toLowerCase()})`,
    node['Index Name'] && `using ${node['Index Name']}`,
    relation && `on ${relation}`,
    node.Alias !== relation && node.Alias,
  ];
  return words.filter(Boolean).join(' ');
}

/** @param {PlanNode} node */
function figuresOf({ 'Actual Loops': loops, 'Actual Rows': rows, 'Plan Rows': planned, 'Actual Total Time': ms }) {
  if (loops === undefined) return planned === undefined ? '' : `about ${count(planned, 'row')}`;
  if (loops === 0) return 'never executed';
  const parts = [count(rows, 'row'), planned !== undefined && `${number(planned)} planned`, ms !== undefined && milliseconds(ms)];
  return [...parts, loops > 1 && count(loops, 'loop')].filter(Boolean).join(' · ');
}

/**
 * EXPLAIN names the crossings of fragments only. Those of other reads and writes follow from the table's home regions.
 * @param {PlanNode} node
 * @param {Place} place
 * @returns {Crossing[]}
 */
function crossingsOfTable(node, { homes, gateway, readsPast }) {
  const [home, isRead] = [homes.get(node['Relation Name']), node['Node Type'].endsWith('Scan')];
  if (!home || !gateway || (home.kind === 'global' && isRead)) return [];

  const chosen = String(node.Regions ?? '');
  const spelt = home.regions.filter((region) => chosen.includes(`'${region}'`));
  const abroad = (spelt.length > 0 ? spelt : home.regions).filter((region) => region !== gateway);
  if (abroad.length === 0 || chosen === 'none') return [];

  // A replica in this region may serve a read of the past.
  const isCertain = !readsPast && (home.kind !== 'row' || spelt.length > 0 || chosen.endsWith('(at once)'));
  const way = isRead ? `from ${and(abroad)} to ${gateway}` : `from ${gateway} to ${and(abroad)}`;
  return [{ text: `${isCertain ? 'crosses' : 'may cross'} ${way}`, isCertain }];
}

/**
 * @param {string} outline Of `meridian_catalog.statement_plans`: a line for each operator, indented by its depth.
 * @param {Map<string, Home>} homes
 * @returns {Operator[]} The plan, and then its subplans.
 */
export function ofOutline(outline, homes) {
  /** @type {Operator[][]} */
  const levels = [[]];
  for (const line of outline.split('\n').filter((own) => own.trim())) {
    const depth = Math.min(Math.floor(line.search(/\S/) / 2), levels.length - 1);
    const title = line.trim();
    const home = homes.get(/^(?:Seq Scan|Columnar Scan|Index Scan using .*?|Insert|Update|Delete) on (.*)$/.exec(title)?.[1] ?? '');

    const crossings = home ? crossingsOfOutline(title, home) : [];
    const region = home?.kind === 'table' ? home.regions[0] : '';
    const details = home?.kind === 'global' && crossings.length === 0 ? ['Every region reads its own replica.'] : [];
    /** @type {Operator} */
    const operator = { title, details, figures: '', region, crossings, inputs: [] };
    levels[depth].push(operator);
    levels.splice(depth + 1, Infinity, operator.inputs);
  }
  return levels[0];
}

/**
 * An outline says neither which routers have run the statement, nor which regions its conditions chose.
 * @param {string} title
 * @param {Home} home
 * @returns {Crossing[]}
 */
function crossingsOfOutline(title, { kind, regions }) {
  const isWrite = /^(Insert|Update|Delete) on /.test(title);
  if (kind === 'global') return isWrite ? [{ text: 'replicated to every region', isCertain: true }] : [];
  if (kind === 'table') return [{ text: `crosses a border if the client is outside ${regions[0]}`, isCertain: false }];
  return regions.length > 1 ? [{ text: 'crosses a border for rows of other regions', isCertain: false }] : [];
}

/**
 * Inputs stand side by side where there is room, and else below each other, so that no crossing lies out of sight.
 * @param {Operator[]} roots
 */
export function drawPlan(roots) {
  const tree = html('ul', {}, roots.map(drawOperator));
  const plan = html('div', { class: 'plan scroll indented', tabindex: 0, role: 'group', 'aria-label': 'Plan' }, tree);
  const fit = () => {
    plan.classList.replace('indented', 'spread');
    if (plan.scrollWidth > plan.clientWidth) plan.classList.replace('spread', 'indented');
  };
  new ResizeObserver(() => requestAnimationFrame(fit)).observe(plan);
  return plan;
}

/**
 * @param {Operator} operator
 * @returns {HTMLElement}
 */
function drawOperator({ title, details, figures, region, crossings, inputs }) {
  const borders = crossings.map(({ text, isCertain }) =>
    html('p', { class: isCertain ? 'crossing certain' : 'crossing' }, html('span', {}, text)),
  );
  const box = html(
    'div',
    { class: 'operator', style: colourOf(region) },
    html('strong', {}, title),
    details.map((detail) => html('p', {}, detail)),
    figures && html('p', { class: 'figures' }, figures),
  );
  return html('li', {}, borders, box, inputs.length > 0 && html('ul', {}, inputs.map(drawOperator)));
}
