// A table's columns, indexes, privileges and definition, and the indexes that no statement uses.

import { Slot, changes, html } from '../lib/dom.js';
import { ago, elements, number, seconds } from '../lib/format.js';
import { Grid } from '../lib/grid.js';
import { bytesColumn, listPanel, tableLink } from '../lib/list.js';
import { follow, panel } from '../lib/panel.js';
import { badge, empty } from '../lib/widgets.js';

/** @import { Row } from '../lib/api.js' */

const EVERY_MS = 30_000;

const COLUMNS = `
SELECT a.attname AS name, format_type(a.atttypid, a.atttypmod) AS type, a.attnotnull AS is_not_null,
       CASE WHEN a.attidentity <> '' THEN 'identity'
            WHEN a.attgenerated <> '' THEN 'generated as ' || pg_get_expr(d.adbin, d.adrelid)
            ELSE pg_get_expr(d.adbin, d.adrelid) END AS default_value,
       col_description(a.attrelid, a.attnum) AS comment
FROM pg_catalog.pg_attribute a LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
WHERE a.attrelid = $1::oid AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`;

/** Constraints use indexes without a counted scan, so an index that serves one is never called unused. */
const SERVES = `CASE WHEN i.indisprimary THEN 'primary key' WHEN i.indisunique THEN 'unique' WHEN i.indisexclusion THEN 'exclusion'
            WHEN EXISTS (SELECT FROM pg_catalog.pg_constraint k
                         WHERE k.conrelid = i.indrelid AND k.contype = 'f' AND i.indkey[0] = ANY (k.conkey)) THEN 'foreign key' END`;

const INDEXES = `
SELECT c.relname AS name, pg_get_indexdef(i.indexrelid) AS definition, i.indisvalid AS is_valid,
       ${SERVES} AS serves
FROM pg_catalog.pg_index i JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid
WHERE i.indrelid = $1::oid ORDER BY NOT i.indisprimary, c.relname`;

const SCANS = `
SELECT index_name, scans, extract(epoch FROM now() - last_scan) AS age, extract(epoch FROM now() - counted_since) AS counted_for
FROM meridian_catalog.index_usage WHERE table_id = $1::oid`;

const UNUSED = `
SELECT u.table_id, u.schema_name, u.table_name, u.index_name, extract(epoch FROM now() - u.counted_since) AS counted_for,
       nullif(pg_relation_size(u.index_id), 0) AS bytes
FROM meridian_catalog.index_usage u JOIN pg_catalog.pg_index i ON i.indexrelid = u.index_id
WHERE u.scans = 0 AND ${SERVES} IS NULL
ORDER BY u.schema_name, u.table_name, u.index_name`;

const PRIVILEGES = `
SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(grantee)::text END AS role_name, is_owner,
       array_agg(privilege || CASE WHEN is_grantable THEN ' with grant option' ELSE '' END ORDER BY privilege) AS privileges
FROM (SELECT g.grantee, g.grantee = c.relowner AS is_owner, g.privilege_type AS privilege, g.is_grantable
      FROM pg_catalog.pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) g WHERE c.oid = $1::oid
      UNION
      SELECT g.grantee, g.grantee = c.relowner, format('%s (%s)', g.privilege_type, a.attname), g.is_grantable
      FROM pg_catalog.pg_class c JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid, aclexplode(a.attacl) g WHERE c.oid = $1::oid) p
GROUP BY grantee, is_owner ORDER BY NOT is_owner, 1`;

/** The router quotes the name, so it is safe in a statement. */
const QUOTED_NAME = `
SELECT oid::regclass::text AS name, relkind FROM pg_catalog.pg_class WHERE oid = $1::oid`;

const VIEW_DEFINITION = `
SELECT pg_get_viewdef($1::oid) AS create_statement`;

const INDEXES_SHOWN = 10;

/**
 * @param {AbortSignal} signal
 * @param {string} id
 */
export function schemaPanels(signal, id) {
  const parameters = [id];
  return [
    html('div', { class: 'columns' }, columnsPanel(signal, parameters), privilegesPanel(signal, parameters)),
    indexesPanel(signal, parameters),
    definitionPanel(signal, parameters),
  ];
}

/**
 * @param {AbortSignal} signal
 * @param {string[]} parameters
 */
function columnsPanel(signal, parameters) {
  return listPanel(signal, {
    title: 'Columns',
    query: { sql: COLUMNS, parameters, everyMs: EVERY_MS },
    columns: [
      { title: 'Column', key: 'name', kind: 'name', show: (row) => [html('b', {}, row.name), html('small', {}, row.comment)] },
      {
        title: 'Type',
        key: 'type',
        kind: 'name',
        show: (row) => [row.type, row.is_not_null === 't' && html('span', { class: 'of' }, ' not null')],
      },
      { title: 'Default', key: 'default_value', kind: 'name', show: (row) => html('code', {}, row.default_value) },
    ],
    empty: 'The table has no columns.',
  });
}

/**
 * @param {AbortSignal} signal
 * @param {string[]} parameters
 */
function privilegesPanel(signal, parameters) {
  return listPanel(signal, {
    title: 'Privileges',
    query: { sql: PRIVILEGES, parameters, everyMs: EVERY_MS },
    columns: [
      {
        title: 'Role',
        key: 'role_name',
        kind: 'name',
        show: (row) => [html('b', {}, row.role_name), row.is_owner === 't' && badge('owner')],
      },
      { title: 'Granted', key: 'privileges', kind: 'name', show: (row) => elements(row.privileges).join(', ') },
    ],
    empty: 'No role has a privilege on the table.',
  });
}

/** @param {Row} index */
function scansOf({ scans, age, counted_for: countedFor, serves }) {
  if (scans === '') return html('small', {}, 'not counted');
  const figure = scans === '0' && countedFor && !serves ? badge('unused', 'warning') : number(scans);
  return [
    figure,
    html('small', {}, countedFor ? `in ${seconds(countedFor)}${age && `, last ${ago(age)}`}` : 'some routers are not counted'),
  ];
}

/**
 * @param {AbortSignal} signal
 * @param {string[]} parameters
 */
function indexesPanel(signal, parameters) {
  const name = (/** @type {Row} */ row) => [html('b', {}, row.name), row.is_valid === 'f' && badge('not ready', 'busy')];
  const grid = new Grid(
    [
      { title: 'Index', key: 'name', kind: 'name', show: name },
      { title: 'Constraint', key: 'serves' },
      { title: 'Definition', key: 'definition', kind: 'code' },
      { title: 'Scans', key: 'scans', kind: 'number', show: scansOf },
    ],
    'The table has no index.',
  );
  return panel(signal, {
    title: 'Indexes',
    queries: {
      indexes: { sql: INDEXES, parameters, everyMs: EVERY_MS },
      usage: { sql: SCANS, parameters, isOptional: true, everyMs: EVERY_MS },
    },
    draw: ({ indexes, usage }) =>
      grid.show(indexes.map((index) => ({ scans: '', ...index, ...usage.find((row) => row.index_name === index.name) }))),
  }).element;
}

/**
 * @param {AbortSignal} signal
 * @param {string[]} parameters
 */
function definitionPanel(signal, parameters) {
  const [slot, isNew] = [new Slot(signal), changes()];
  slot.element.setAttribute('aria-busy', 'true');
  follow(signal, { sql: QUOTED_NAME, parameters, everyMs: EVERY_MS }, ({ rows: [table] = [] }) => {
    slot.element.removeAttribute('aria-busy');
    if (!table || !isNew(table)) return;

    const source = table.relkind === 'm' ? { sql: VIEW_DEFINITION, parameters } : { sql: `SHOW CREATE TABLE ${table.name}` };
    slot.show(
      (own) =>
        panel(own, {
          title: 'Definition',
          queries: { definitions: { ...source, everyMs: EVERY_MS } },
          draw: ({ definitions }) => html('pre', { tabindex: 0 }, definitions[0]?.create_statement),
        }).element,
    );
  });
  return slot.element;
}

/** @param {AbortSignal} signal */
export function unusedIndexesPanel(signal) {
  const grid = new Grid(
    [
      { title: 'Index', key: 'index_name', kind: 'name', show: (row) => html('b', {}, row.index_name) },
      { title: 'Table', key: 'table_name', kind: 'name', show: tableLink },
      bytesColumn('Size', 'bytes'),
      { title: 'Routers have counted for', key: 'counted_for', kind: 'number', show: (row) => seconds(row.counted_for) },
    ],
    'Every index has been scanned, or serves a constraint.',
    INDEXES_SHOWN,
  );
  return panel(signal, {
    title: 'Unused indexes',
    lead: 'No statement has scanned these, and they serve no constraint. Counts are lost when a router stops, so check for rare queries before you drop one.',
    queries: { unused: { sql: UNUSED, everyMs: EVERY_MS } },
    draw: ({ unused }) =>
      unused.some((row) => row.counted_for === '')
        ? empty('Unused indexes are unknown while a cell or router does not answer, or runs an older release.')
        : grid.show(unused),
  }).element;
}
