//! What objects use of each other and of roles: `pg_shdepend`, tables in schemas and on types, and the standard's views of usage.

use super::built_in::PG_NAMESPACE;
use super::definition::{Rows, attnum, row};
use super::information_schema::{seen_tables, type_name, udt, yes};
use super::names;
use super::relations::{self, PG_CLASS};
use super::row_security::{self, PG_POLICY};
use catalog::descriptor::privilege;
use catalog::reserved::FIRST_USER_ID;
use catalog::rights::{Acl, Need, Object};
use std::collections::BTreeSet;
use tables::SessionCatalog;

const PG_DEFAULT_ACL: u32 = 826;
const PG_TYPE: u32 = 1247;
const PG_AUTHID: u32 = 1260;
const PG_DATABASE: u32 = 1262;

/// The owners and grantees of databases, and of the schemas, relations, columns, policies, types, routines and default privileges of the session's
/// database. As in PostgreSQL, nothing depends on a role that the system has made.
pub fn pg_shdepend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let (snapshot, own, selected) = (&catalog.snapshot, catalog.database_id, rows.selected.clone());
    let mut add = |database_id: u32, class: u32, id: u32, object: Object<'_>| {
        let listed = Acl::of(object).into_listed(object.privileges);
        let named: BTreeSet<u32> =
            listed.iter().flat_map(|g| [g.grantee, g.grantor]).chain([object.owner]).collect();
        for role in named.into_iter().filter(|role| *role >= FIRST_USER_ID) {
            row!(rows, {
                dbid: database_id, classid: class, objid: id, refclassid: PG_AUTHID, refobjid: role,
                deptype: if role == object.owner { b'o' } else { b'a' },
            });
        }
    };

    snapshot.databases().for_each(|(id, database)| add(0, PG_DATABASE, id, Object::database(database)));
    snapshot.schemas(own).for_each(|(id, schema)| add(own, PG_NAMESPACE, id, Object::schema(schema)));
    selected.tables_and_views(catalog).for_each(|(id, table)| add(own, PG_CLASS, id, Object::table(table)));
    selected.sequences(catalog).for_each(|(id, sequence)| add(own, PG_CLASS, id, Object::sequence(sequence)));
    snapshot.enum_descriptors(own).for_each(|(id, ty)| add(own, PG_TYPE, id, Object::user_type(ty)));
    for publication in snapshot.publications(own) {
        let object = Object::owned("publication", &publication.name, publication.owner);
        add(own, super::publications::PG_PUBLICATION, publication.oid, object);
    }
    for routine in snapshot.routines(own).filter(|routine| routine.descriptor.cast.is_none()) {
        add(
            own,
            super::own_routines::class_of(&routine.descriptor).0,
            routine.id,
            Object::routine(&routine.descriptor),
        );
    }

    for set in snapshot.database_by_id(own).iter().flat_map(|database| &database.default_privileges) {
        for role in set.roles().filter(|role| *role >= FIRST_USER_ID).collect::<BTreeSet<u32>>() {
            row!(rows, {
                dbid: own, classid: PG_DEFAULT_ACL, objid: set.oid, refclassid: PG_AUTHID, refobjid: role,
                deptype: if role == set.role { b'o' } else { b'a' },
            });
        }
    }
    for subscription in super::subscriptions::own(catalog).iter().filter(|own| own.owner >= FIRST_USER_ID) {
        row!(rows, {
            classid: super::subscriptions::PG_SUBSCRIPTION, objid: subscription.oid, refclassid: PG_AUTHID,
            refobjid: subscription.owner, deptype: b'o',
        });
    }
    roles_of_columns_and_policies(rows, catalog);
}

fn roles_of_columns_and_policies(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    // Catalog, object, column, role and kind.
    let mut named: BTreeSet<(u32, u32, u32, u32, u8)> = BTreeSet::new();
    for (id, table) in rows.selected.tables_and_views(catalog) {
        let acl = Acl::of(Object::table(table));
        for grant in acl.on_columns().filter(|grant| table.column(grant.column_id).is_some()) {
            let others = [grant.grantee, grant.grantor].into_iter().filter(|role| *role != table.owner);
            named.extend(others.map(|role| (PG_CLASS, id, grant.column_id, role, b'a')));
        }
    }
    for (_, _, policy) in row_security::all(&rows.selected, catalog) {
        named.extend(policy.roles.iter().map(|role| (PG_POLICY, policy.oid, 0, *role, b'r')));
    }

    for (class, id, column, role, kind) in named.into_iter().filter(|(.., role, _)| *role >= FIRST_USER_ID) {
        row!(rows, {
            dbid: catalog.database_id, classid: class, objid: id, objsubid: i32::from(attnum(column)), refclassid: PG_AUTHID,
            refobjid: role, deptype: kind,
        });
    }
}

/// Tables, sequences and types depend on their schemas, and checks on the columns that they read.
pub fn pg_depend(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let tables = rows.selected.tables(catalog).filter(|(_, table)| table.view.is_none());
    let tables = tables.map(|(id, table)| (id, table.schema_id));
    for (id, schema_id) in
        tables.chain(rows.selected.sequences(catalog).map(|(id, sequence)| (id, sequence.schema_id)))
    {
        row!(rows, { classid: PG_CLASS, objid: id, refclassid: PG_NAMESPACE, refobjid: schema_id, deptype: b'n' });
    }
    for (id, ty) in catalog.snapshot.enum_descriptors(catalog.database_id) {
        row!(rows, { classid: PG_TYPE, objid: id, refclassid: PG_NAMESPACE, refobjid: ty.schema_id, deptype: b'n' });
    }

    for (id, table) in rows.selected.tables(catalog) {
        for check in table.declared_checks() {
            for column in relations::check_columns(table, &check.check_sql) {
                // It goes with the column, and its expression reads it.
                for kind in [b'a', b'n'] {
                    row!(rows, {
                        classid: relations::PG_CONSTRAINT, objid: check.oid, refclassid: PG_CLASS, refobjid: id,
                        refobjsubid: i32::from(attnum(column.id)), deptype: kind,
                    });
                }
            }
        }
    }
}

/// Names only: no blocks are counted.
pub fn pg_statio_sequences(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, sequence) in rows.selected.sequences(catalog) {
        row!(rows, { relid: id, schemaname: catalog.snapshot.schema_name(sequence.schema_id), relname: &sequence.name });
    }
}

pub fn column_udt_usage(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (schema, table) in seen_tables(rows, catalog) {
        for column in table.visible_columns() {
            let (udt_schema, udt_name) = udt(catalog, column.sql_type().id);
            row!(rows, {
                udt_catalog: &catalog.database, udt_schema: udt_schema, udt_name: udt_name, table_catalog: &catalog.database,
                table_schema: &schema, table_name: &table.name, column_name: &column.name,
            });
        }
    }
}

/// The elements of columns that are arrays.
pub fn element_types(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (schema, table) in seen_tables(rows, catalog) {
        for column in table.visible_columns() {
            let Some(element) = column.sql_type().described().element() else { continue };
            let (udt_schema, udt_name) = udt(catalog, element);
            row!(rows, {
                object_catalog: &catalog.database, object_schema: &schema, object_name: &table.name, object_type: "TABLE",
                collection_type_identifier: column.id.to_string(), data_type: type_name(element),
                udt_catalog: &catalog.database, udt_schema: udt_schema, udt_name: udt_name,
                dtd_identifier: format!("a{}", column.id),
            });
        }
    }
}

/// `usage_privileges` and `role_usage_grants`: USAGE on sequences.
pub fn usage_privileges(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let role = |id| if id == 0 { "PUBLIC".to_owned() } else { names::role_name(&catalog.snapshot, id) };
    let is_mine = |id| id == 0 || catalog.may(Need::Inherit(id)).is_ok();

    for (_, sequence) in rows.selected.sequences(catalog) {
        let grants = Acl::of(Object::sequence(sequence)).into_listed(privilege::SEQUENCE_ALL);
        for g in grants
            .iter()
            .filter(|g| g.privileges & privilege::USAGE != 0 && (is_mine(g.grantee) || is_mine(g.grantor)))
        {
            row!(rows, {
                grantor: role(g.grantor), grantee: role(g.grantee), object_catalog: &catalog.database,
                object_schema: catalog.snapshot.schema_name(sequence.schema_id), object_name: &sequence.name,
                object_type: "SEQUENCE", privilege_type: "USAGE",
                is_grantable: yes(g.grant_options & privilege::USAGE != 0 || g.grantee == sequence.owner),
            });
        }
    }
}
