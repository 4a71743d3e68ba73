// Draws the map: a territory for each region, and in it a lane for each domicile. Replicas have the colour of their home region.
// The members of a super region stand side by side, inside its border.

import { html } from './dom.js';
import { and, bytes, count, elements, groupBy, milliseconds, number } from './format.js';
import { superRegionOf } from './homes.js';
import { replicasIn } from './placement.js';
import { badge, colourOf, icon } from './widgets.js';

/** @import { Row } from './api.js' */
/** @import { Cell, Domicile, Region, Zone } from './placement.js' */

/** With more regions the territories take several lines, and the borders become a list. */
const IN_LINE_MAX = 4;
const CELLS_NAMED_MAX = 6;
const KINDS = /** @type {const} */ ([
  ['voter', 'voting'],
  ['reader', 'non-voting'],
  ['witness', 'witness'],
]);

/**
 * @param {Region[]} regions
 * @param {Row[]} superRegions
 * @param {Domicile[]} domiciles
 * @param {Row[]} trips Of `meridian_catalog.round_trips`.
 * @param {string} gateway
 */
export function drawMap(regions, superRegions, domiciles, trips, gateway) {
  const firstMember = (/** @type {Region} */ { name }) => elements(superRegionOf(name, superRegions)?.regions ?? '')[0] ?? name;
  const groups = [...groupBy(regions, firstMember).values()];
  const drawGroup = (/** @type {Region[]} */ members) => {
    const superRegion = superRegionOf(members[0].name, superRegions);
    const territories = members.map((region) => territory(region, domiciles, gateway));
    return superRegion ? enclosed(superRegion, territories) : territories[0];
  };

  const style = { '--regions': regions.length, '--lanes': domiciles.length + 2 };
  return html(
    'div',
    { class: regions.length > IN_LINE_MAX ? 'map many' : 'map', style },
    html('div', { class: 'territories' }, groups.map(drawGroup)),
    trips.length > 0 && html('ul', { class: 'borders', 'aria-label': 'Round trips between regions' }, borders(groups.flat(), trips)),
    legend(domiciles),
  );
}

/**
 * @param {Row} superRegion
 * @param {HTMLElement[]} territories
 */
function enclosed({ super_region_name: name, survival_goal: goal }, territories) {
  const label = `Super region ${name}`;
  return html(
    'section',
    { class: 'super-region', 'aria-label': label, style: { '--members': territories.length } },
    html('p', {}, html('strong', {}, label), ` survives the loss of a ${goal}`),
    territories,
  );
}

/** @param {Region} region */
function isDown({ zones }) {
  return zones.length > 0 && zones.every((zone) => zone.cells.every((cell) => cell.isSilent));
}

/**
 * @param {Region} region
 * @param {Domicile[]} domiciles
 * @param {string} gateway
 */
function territory(region, domiciles, gateway) {
  const { name, zones } = region;
  const silent = zones.flatMap((zone) => zone.cells).filter((cell) => cell.isSilent).length;

  const state = isDown(region) ? badge('does not answer', 'error') : silent > 0 && badge(`${count(silent, 'cell')} silent`, 'warning');
  const header = html(
    'header',
    {},
    html('h3', {}, name || 'Unknown'),
    name === gateway && html('span', { class: 'here' }, 'you are here'),
    state,
  );
  const style = { ...colourOf(name), '--zones': Math.max(zones.length, 1) };
  return html(
    'section',
    { class: isDown(region) ? 'territory down' : 'territory', 'aria-label': name, style },
    header,
    html(
      'div',
      { class: 'zones' },
      zones.map((zone) => zoneHead(zone, name)),
    ),
    domiciles.map((domicile) => lane(domicile, region)),
  );
}

/**
 * @param {Zone} zone
 * @param {string} region
 */
function zoneHead({ name, cells }, region) {
  const isWell = (/** @type {Cell} */ cell) => !cell.isSilent && cell.state === 'live';
  const named = [...cells.filter((cell) => !isWell(cell)), ...cells.filter(isWell)].slice(0, CELLS_NAMED_MAX);
  const tag = (/** @type {Cell} */ cell) => {
    const state = cell.isSilent ? 'silent' : cell.state;
    return html('span', { class: `cell ${state}`, title: `Cell ${cell.name} is ${state}` }, cell.name, state !== 'live' && ` ${state}`);
  };

  const label = name.startsWith(`${region}-`) ? `zone ${name.slice(region.length + 1)}` : name || (cells.length === 1 ? 'cell' : 'cells');
  const others = cells.length > named.length && html('span', { class: 'cell' }, `+${cells.length - named.length}`);
  return html('div', { class: 'zone' }, html('span', { class: 'name', title: name }, label), html('div', {}, named.map(tag), others));
}

/**
 * @param {Domicile} domicile
 * @param {Region} region
 */
function lane(domicile, { name, zones }) {
  const { label, home, permitted } = domicile;
  const all = replicasIn(
    domicile,
    zones.flatMap((zone) => zone.cells),
  );
  const [isPermitted, hasRows] = [permitted?.includes(name) ?? true, all.voter + all.reader > 0];
  if (!isPermitted && !hasRows && all.witness === 0) {
    return html('div', { class: 'lane barred' }, html('p', {}, icon('barred'), `Closed to ${label[0].toLowerCase()}${label.slice(1)}`));
  }

  if (domicile.ranges === 0) {
    const title = html('p', {}, html('strong', {}, label), badge('unavailable', 'error'));
    return html('div', { class: 'lane', style: colourOf(home) }, title, html('p', {}, 'No cell that knows their ranges answers.'));
  }

  const isHome = home === name || (!home && all.leases > 0);
  const isMisplaced = !isPermitted && hasRows;
  const aside = isMisplaced
    ? badge('not permitted here', 'error')
    : domicile.unavailable > 0 && all.voter > 0
      ? badge(`${number(domicile.unavailable)} unavailable`, 'error')
      : html(
          'span',
          {},
          isHome
            ? `${count(domicile.ranges, 'range')} · ${bytes(domicile.bytes)}`
            : !hasRows && all.witness === 0 && 'permitted, no replica',
        );
  return html(
    'div',
    { class: isMisplaced ? 'lane misplaced' : 'lane', style: colourOf(home) },
    html('p', {}, html('strong', {}, label), aside),
    html(
      'div',
      { class: 'zones' },
      zones.map((zone) => html('div', { class: 'replicas' }, chips(domicile, zone))),
    ),
  );
}

/**
 * @param {Domicile} domicile
 * @param {Zone} zone
 */
function chips(domicile, { name, cells }) {
  const replicas = replicasIn(domicile, cells);
  const holders = cells.filter((cell) => domicile.byCell.has(cell.name));
  return KINDS.filter(([kind]) => replicas[kind] > 0).map(([kind, word]) => {
    const leases = kind === 'voter' ? replicas.leases : 0;
    const where = name ? `in ${name}` : `on ${and(holders.map((cell) => cell.name))}`;
    const told = `${number(replicas[kind])} ${word} ${replicas[kind] === 1 ? 'replica' : 'replicas'} ${where}${leases ? `, with ${count(leases, 'lease')}` : ''}`;
    const classes = `replica ${kind}${holders.every((cell) => cell.isSilent) ? ' silent' : ''}`;
    return html(
      'span',
      { class: classes, role: 'img', 'aria-label': told, title: told },
      icon('rows'),
      number(replicas[kind]),
      leases > 0 && icon('lease'),
    );
  });
}

/**
 * A bracket below each pair of territories.
 * @param {Region[]} regions
 * @param {Row[]} trips
 */
function borders(regions, trips) {
  const pairs = regions.flatMap((one, left) =>
    regions.slice(left + 1).map((other, gap) => ({ ends: [one.name, other.name], isCut: isDown(one) || isDown(other), left, gap })),
  );
  return pairs
    .sort((first, second) => first.gap - second.gap)
    .map(({ ends, isCut, left, gap }) => {
      const times = trips
        .filter((row) => ends.includes(row.from_region) && ends.includes(row.to_region))
        .map((row) => Number(row.round_trip_ms));
      const shortest = Math.min(...times);
      const time = isCut
        ? 'no answer'
        : times.length === 0
          ? 'not measured'
          : [html('b', {}, shortest < 1 ? 'under 1 ms' : milliseconds(Math.round(shortest))), ' round trip'];
      const style = { '--from': 2 * left + 2, '--to': 2 * (left + gap) + 4, '--apart': gap };
      return html(
        'li',
        { class: !isCut && times.length > 0 && 'used', style },
        html('p', {}, html('span', {}, `${ends.join(' – ')}: `), html('span', {}, time)),
      );
    });
}

/** @param {Domicile[]} domiciles */
function legend(domiciles) {
  const hasWitness = domiciles.some(({ byCell }) => [...byCell.values()].some((replicas) => replicas.witness > 0));
  const sample = (/** @type {string} */ kind, /** @type {'rows' | 'lease'} */ sign, /** @type {string} */ text) =>
    html('li', {}, html('span', { class: `replica ${kind}` }, icon(sign)), text);
  return html(
    'ul',
    { class: 'key', style: colourOf('') },
    sample('voter', 'rows', 'voting replicas, with their number'),
    sample('voter', 'lease', 'holds a lease'),
    sample('reader', 'rows', 'non-voting replicas'),
    hasWitness && sample('witness', 'rows', 'witnesses, which store only the log'),
    html('li', {}, 'Replicas have the colour of their home region.'),
  );
}
