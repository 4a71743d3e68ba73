// Explains in words where a table's rows are stored, and why.

import { html } from './dom.js';
import { and, count, elements, groupBy, sentence } from './format.js';
import { homeOf, superRegionOf } from './homes.js';
import { byRegion, regionTag } from './widgets.js';

/** @import { Row } from './api.js' */

/** The placement driver's text for a range that needs no change. A remark may follow it. */
const SETTLED = 'it lies where it should';

/** @param {string} text Loses the quotes that plain names do not need. */
function unquoted(text) {
  return text.replace(/"((?:[^"]|"")*)"/g, (quoted, name) => (/^[a-z_][a-z0-9_-]*$/.test(name) ? name : quoted));
}

/** @param {string} locality */
export function localityInWords(locality) {
  return unquoted(locality).replace(/^(GLOBAL|REGIONAL BY (ROW( AS)?|TABLE IN( PRIMARY REGION)?))/, (words) => words.toLowerCase());
}

/** @param {Row} table */
export function policyOf({ residency, watched_residency: watched }) {
  return [unquoted(residency), watched && `monitors ${unquoted(watched)}`].filter(Boolean).join(', ');
}

/** @param {string[]} regions These all store the same rows. */
export function regionGroup(regions) {
  return html('span', { class: 'region-group' }, [...regions].sort(byRegion).map(regionTag));
}

/**
 * Tells a table whose rows are divided among regions from one whose rows are all replicated to them.
 * @param {string[][]} sets For each of the table's domiciles, the regions of its replicas.
 */
export function storedIn(sets) {
  const distinct = [...new Map(sets.filter((set) => set.length > 0).map((set) => [JSON.stringify([...set].sort()), set])).values()];
  distinct.sort((one, other) => byRegion(one[0], other[0]));
  if (distinct.length === 0) return '';

  const isSingle = distinct.every((set) => set.length === 1);
  const [divided, replicated] = isSingle
    ? ['Each row in only one region', 'All rows in this region only']
    : ['Each row in only one of these groups', 'Every row in each of these regions'];
  const groups = distinct.flatMap((set, at) => [at > 0 && html('span', { class: 'or' }, 'or'), regionGroup(set)]);
  return [html('div', { class: 'groups' }, groups), html('small', {}, distinct.length > 1 ? divided : replicated)];
}

/**
 * @param {Row} table
 * @param {Row[]} superRegions
 */
export function tableReason(
  { locality, residency, primary_region: primary, regions: listed, survival_goal: goal, placement },
  superRegions,
) {
  if (!locality) return 'The database has no regions, so any cell may store a replica. Replicas are spread over the zones.';

  const { kind, regions } = homeOf(locality, primary, elements(listed));
  if (kind === 'global') return `The table is global: writes go to ${primary}, and every region reads from a replica of its own.`;

  const chooser = residency ? `The policy ${unquoted(residency)}` : 'The region column';
  const home =
    kind === 'row' ? `${chooser} chooses each row's home region, among ${and(regions)}.` : `The home region of all rows is ${regions[0]}.`;
  const borders = superRegions
    .filter((row) => regions.some((region) => superRegionOf(region, superRegions) === row))
    .map((row) => `Rows of super region ${row.super_region_name} have replicas only in ${and(elements(row.regions))}.`);
  const others = regions.filter((region) => !superRegionOf(region, superRegions));
  if (others.length === 0) return [home, ...borders].join(' ');

  const rest = borders.length > 0 ? [`The other rows are stored in ${and(others)}.`] : [];
  return [home, ...borders, ...rest, placementReason(placement, goal)].join(' ');
}

/**
 * @param {string} placement
 * @param {string} goal
 */
function placementReason(placement, goal) {
  if (placement === 'restricted') return "The database has PLACEMENT RESTRICTED, so a row's replicas stay in its home region.";
  if (goal === 'region') return 'The database must survive the loss of a region, so other regions store voting replicas.';
  return 'The voting replicas are stored there, and each other region has a non-voting replica for follower reads.';
}

/**
 * The survival goals of a table's rows. A global table has the highest goal of any region.
 * @param {Row} table
 * @param {Row[]} superRegions
 */
export function survival({ locality, primary_region: primary, regions: listed, survival_goal: goal }, superRegions) {
  if (!locality) return goal && `the loss of a ${goal}`;

  const { kind, regions } = homeOf(locality, primary, elements(listed));
  const goalOf = (/** @type {string} */ region) => superRegionOf(region, superRegions)?.survival_goal ?? goal;
  if (kind === 'global') return `the loss of a ${elements(listed).map(goalOf).includes('region') ? 'region' : goalOf(primary)}`;

  const byGoal = groupBy(regions, goalOf);
  return Array.from(byGoal, ([own, homes]) => `the loss of a ${own}${byGoal.size > 1 ? ` in ${and(homes)}` : ''}`).join('; ');
}

/**
 * Gives the rule that a settled range follows, or else the change that the placement driver wants.
 * @param {Row} range Of `table_ranges`.
 * @param {Row | undefined} rule Of `domiciles`.
 */
export function rangeReason({ placement, replicas, non_voters: readers }, rule) {
  if (!rule || !placement.startsWith(SETTLED)) return sentence(placement);

  const permitted = elements(rule.permitted_regions);
  const where =
    rule.is_global === 't'
      ? 'Every region needs a replica of a global table'
      : rule.is_restricted === 't'
        ? `Only ${and(permitted)} may store these rows`
        : rule.home_region
          ? `The home region is ${rule.home_region}, and other regions may store replicas`
          : 'Any cell may store these rows';
  const voters = count(elements(replicas).length - elements(readers).length, 'voting replica');
  const remark = placement.slice(SETTLED.length).replace(/^\W+(but )?/, '');
  return `${where}. The range has the ${voters} that it needs.${remark && ` ${sentence(remark)}`}`;
}
