// Logical replication: the subscriptions that bring rows in, and the slots and publications that send changes out.

import { html } from '../lib/dom.js';
import { and, bytes, count, elements, number, seconds } from '../lib/format.js';
import { listPanel, regionColumn, stateBadge } from '../lib/list.js';
import { badge, bar, regionTag } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */
/** @import { Visit } from '../main.js' */

const SUBSCRIPTIONS = `
SELECT name, state, error, tables, tables_copied, rows_copied, rows_estimated, lag_bytes, lag_seconds, region
FROM meridian_catalog.subscriptions ORDER BY name`;

const SLOTS = `
SELECT name, database, plugin, region, publications, lag_seconds, retention_seconds, lost,
       CASE WHEN lost IS NOT NULL THEN 'lost' WHEN active THEN 'streaming' ELSE 'no consumer' END AS state
FROM meridian_catalog.replication_slots ORDER BY lost IS NULL, name`;

const PUBLICATIONS = `
SELECT p.name, p.region, p.may_export, count(t.tablename) AS tables
FROM meridian_catalog.publications p LEFT JOIN pg_catalog.pg_publication_tables t ON t.pubname = p.name
GROUP BY p.name, p.region, p.may_export ORDER BY p.name`;

/** @param {Visit} visit */
export function replicationPage({ signal }) {
  return [subscriptionsPanel(signal), slotsPanel(signal), publicationsPanel(signal)];
}

/** @param {Row} subscription */
function copied({ tables, tables_copied: done, rows_copied: rows, rows_estimated: estimated }) {
  const figure = done === tables ? count(rows, 'row') : `${number(rows)} of about ${count(estimated, 'row')}`;
  return [`${number(done)} of ${count(tables, 'table')}`, html('small', {}, figure)];
}

/** @param {AbortSignal} signal */
function subscriptionsPanel(signal) {
  return listPanel(signal, {
    title: 'Subscriptions',
    lead: 'A subscription copies tables from another server into this database, and then applies their changes.',
    query: { sql: SUBSCRIPTIONS },
    columns: [
      { title: 'Subscription', key: 'name', kind: 'name', show: (row) => html('b', {}, row.name) },
      { title: 'State', key: 'state', kind: 'text', show: (row) => [stateBadge(row.state), html('small', {}, row.error)] },
      regionColumn('Applied in', 'region'),
      { title: 'Initial copy', key: 'rows_copied', kind: 'number', show: copied },
      {
        title: 'Lag',
        key: 'lag_seconds',
        kind: 'number',
        show: (row) => [seconds(row.lag_seconds), html('small', {}, bytes(row.lag_bytes))],
      },
    ],
    empty: 'This database has no subscription. CREATE SUBSCRIPTION starts one.',
  });
}

/** @param {AbortSignal} signal */
function slotsPanel(signal) {
  const lag = (/** @type {Row} */ { lag_seconds: age, retention_seconds: limit }) => [
    seconds(age),
    html('span', { class: 'of' }, ` of ${seconds(limit)}`),
    bar(Number(age) / Number(limit)),
  ];
  return listPanel(signal, {
    title: 'Replication slots',
    lead: 'A slot keeps changes until its consumer has read them. It is lost when its lag reaches the limit.',
    query: { sql: SLOTS },
    columns: [
      { title: 'Slot', key: 'name', kind: 'name', show: (row) => [html('b', {}, row.name), html('small', {}, row.database)] },
      { title: 'State', key: 'state', kind: 'text', show: (row) => [stateBadge(row.state), html('small', {}, row.lost)] },
      regionColumn('Served in', 'region'),
      { title: 'Plugin', key: 'plugin' },
      { title: 'Publications', key: 'publications', kind: 'name', show: (row) => and(elements(row.publications)) },
      { title: 'Lag', key: 'lag_seconds', kind: 'number', show: lag },
    ],
    empty: 'There is no replication slot. A consumer such as Debezium or PostgreSQL creates its own.',
  });
}

/** @param {AbortSignal} signal */
function publicationsPanel(signal) {
  const residency = (/** @type {Row} */ row) =>
    row.may_export === 't' ? badge('may export rows to any region', 'warning') : 'streams rows only to regions that may store them';
  return listPanel(signal, {
    title: 'Publications',
    lead: 'A publication chooses the tables and rows that a consumer receives.',
    query: { sql: PUBLICATIONS, everyMs: 30_000 },
    columns: [
      { title: 'Publication', key: 'name', kind: 'name', show: (row) => html('b', {}, row.name) },
      { title: 'Rows of', key: 'region', show: (row) => (row.region ? regionTag(row.region) : 'all regions') },
      { title: 'Residency', key: 'may_export', kind: 'name', show: residency },
      { title: 'Tables', key: 'tables', kind: 'number' },
    ],
    empty: 'This database has no publication.',
  });
}
