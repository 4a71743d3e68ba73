//! Roles, databases, schemas, and the session itself. Passwords are never shown.

use super::definition::{Rows, oids, row, texts};
use super::{cluster, names, print};
use catalog::rights;
use catalog::{RoleDescriptor, reserved};
use datum::Datum;
use std::sync::Arc;
use tables::SessionCatalog;

const ENCODING_UTF8: i32 = 6;
/// What PostgreSQL's views show instead of a password.
const PASSWORD_HIDDEN: &str = "********";
const TABLESPACE_DEFAULT: u32 = 1663;
const TABLESPACE_GLOBAL: u32 = 1664;

/// As in PostgreSQL, the first superuser has every attribute.
fn bypasses(id: u32, role: &RoleDescriptor) -> bool {
    role.bypass_rls || id == reserved::ROOT_ROLE_ID
}

pub fn pg_authid(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, r) in catalog.snapshot.roles() {
        row!(rows, {
            oid: id, rolname: &r.name, rolsuper: r.superuser, rolinherit: !r.no_inherit, rolcreaterole: r.create_role,
            rolcreatedb: r.create_database, rolcanlogin: r.login, rolconnlimit: r.connection_limit,
            rolbypassrls: bypasses(id, r),
        });
    }
}
pub fn pg_roles(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, r) in catalog.snapshot.roles() {
        row!(rows, {
            rolname: &r.name, rolsuper: r.superuser, rolinherit: !r.no_inherit, rolcreaterole: r.create_role,
            rolcreatedb: r.create_database, rolcanlogin: r.login, rolreplication: false,
            rolconnlimit: r.connection_limit, rolpassword: PASSWORD_HIDDEN, rolbypassrls: bypasses(id, r), oid: id,
            rolconfig: config(&r.default_isolation),
        });
    }
}
fn users(catalog: &SessionCatalog) -> impl Iterator<Item = (u32, &Arc<RoleDescriptor>)> {
    catalog.snapshot.roles().filter(|(_, r)| r.login)
}
/// pg_user and pg_shadow.
pub fn pg_user(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, r) in users(catalog) {
        row!(rows, {
            usename: &r.name, usesysid: id, usecreatedb: r.create_database, usesuper: r.superuser, userepl: false,
            usebypassrls: bypasses(id, r), passwd: PASSWORD_HIDDEN, useconfig: config(&r.default_isolation),
        });
    }
}
pub fn pg_group(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, r) in catalog.snapshot.roles().filter(|(_, r)| !r.login) {
        let members = catalog.snapshot.roles().filter(|(_, m)| m.member_of.contains(&id));
        row!(rows, { groname: &r.name, grosysid: id, grolist: oids(members.map(|(id, _)| id)) });
    }
}
pub fn pg_auth_members(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (member, r) in catalog.snapshot.roles() {
        for role in &r.member_of {
            let admin = r.admin_of.contains(role);
            row!(rows, { roleid: *role, member: member, grantor: reserved::ROOT_ROLE_ID, admin_option: admin });
        }
    }
}

/// information_schema.applicable_roles
pub fn applicable_roles(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for id in rights::inherited(&*catalog.snapshot, catalog.user_id) {
        let Some(r) = catalog.snapshot.role_by_id(id) else { continue };
        for parent in &r.member_of {
            row!(rows, {
                grantee: &r.name, role_name: names::role_name(&catalog.snapshot, *parent),
                is_grantable: if r.admin_of.contains(parent) { "YES" } else { "NO" },
            });
        }
    }
}

/// The settings that a role or a database gives its sessions.
fn config(default_isolation: &str) -> Datum {
    match default_isolation {
        "" => Datum::Null,
        level => texts([format!("default_transaction_isolation={level}")]),
    }
}

pub fn pg_db_role_setting(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let databases = catalog.snapshot.databases().map(|(id, d)| (id, 0, &d.default_isolation));
    let roles = catalog.snapshot.roles().map(|(id, r)| (0, id, &r.default_isolation));
    for (database_id, role_id, level) in databases.chain(roles).filter(|(.., level)| !level.is_empty()) {
        row!(rows, { setdatabase: database_id, setrole: role_id, setconfig: config(level) });
    }
}

pub fn pg_database(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, d) in catalog.snapshot.databases() {
        let locale = d.locale.as_deref().cloned().unwrap_or_default();
        row!(rows, {
            oid: id, datname: &d.name, datdba: d.owner, encoding: ENCODING_UTF8, datlocprovider: if locale.rules.is_icu { b'i' } else { b'c' },
            datallowconn: true, datconnlimit: d.connection_limit.unwrap_or(-1), dattablespace: TABLESPACE_DEFAULT,
            datcollate: locale.lc_collate.as_deref().unwrap_or("C"), datctype: locale.lc_ctype.as_deref().unwrap_or("C"),
            daticulocale: locale.icu_locale.as_ref(), datcollversion: locale.version.as_ref(),
            datacl: print::access_list(&catalog.snapshot, rights::Object::database(d)),
        });
    }
}
/// meridian_catalog.scripts
pub fn scripts(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, d) in catalog.snapshot.databases() {
        for s in &d.scripts {
            let applied = Datum::Timestamptz(cluster::micros(s.applied));
            row!(rows, { database: &d.name, name: &s.name, sha256: &s.sha256, applied: applied });
        }
    }
}
/// The schemas of the session's database: OID, name, owner, and the grants as an access list.
pub fn schemas(catalog: &SessionCatalog) -> Vec<(u32, String, u32, Datum)> {
    let mut out: Vec<_> = names::VIRTUAL_SCHEMAS
        .iter()
        .map(|(oid, name)| (*oid, (*name).to_owned(), reserved::ROOT_ROLE_ID, Datum::Null))
        .collect();
    for (id, s) in catalog.snapshot.schemas(catalog.database_id) {
        let list = print::access_list(&catalog.snapshot, rights::Object::schema(s));
        out.push((id, s.name.clone(), s.owner, list));
    }
    out
}
pub fn pg_namespace(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (oid, name, owner, list) in schemas(catalog) {
        row!(rows, { oid: oid, nspname: name, nspowner: owner, nspacl: list });
    }
}
pub fn pg_tablespace(rows: &mut Rows<'_>) {
    for (oid, name) in [(TABLESPACE_DEFAULT, "pg_default"), (TABLESPACE_GLOBAL, "pg_global")] {
        row!(rows, { oid: oid, spcname: name, spcowner: reserved::ROOT_ROLE_ID });
    }
}
pub fn pg_settings(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for s in (catalog.settings)() {
        let (least, greatest) = s.bounds.unzip();
        row!(rows, {
            name: s.name, setting: s.value, unit: s.unit,
            category: if s.is_fixed { "Preset Options" } else { "Client Connection Defaults" },
            short_desc: s.description, context: if s.is_fixed { "internal" } else { "user" }, vartype: s.kind,
            source: s.source, min_val: least, max_val: greatest,
            enumvals: s.choices.map(|names| texts(names.iter().map(|name| (*name).to_owned()))), boot_val: s.default,
            reset_val: s.reset_value, pending_restart: false,
        });
    }
}
