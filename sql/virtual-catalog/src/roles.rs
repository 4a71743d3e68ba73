//! Roles, databases, schemas, and the session itself. Passwords are never shown.

use super::definition::{Rows, oids, row, texts};
use super::{cluster, names, print};
use catalog::descriptor::StoredSetting;
use catalog::rights::{self, predefined};
use catalog::{RoleDescriptor, reserved};
use datum::Datum;
use std::collections::BTreeSet;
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

fn valid_until(role: &RoleDescriptor) -> Option<Datum> {
    role.valid_until_micros.map(Datum::Timestamptz)
}

/// The roles that catalogs list. One that this version of PostgreSQL lacks appears once it has members, so that `pg_auth_members`
/// never refers to a missing role.
pub fn listed(catalog: &SessionCatalog) -> impl Iterator<Item = (u32, &Arc<RoleDescriptor>)> {
    let has_members = |id: u32| catalog.snapshot.roles().any(|(_, role)| role.member_of.contains(&id));
    let has_maintain = catalog.postgres_version().is_18() || has_members(predefined::MAINTAIN);
    let has_verifiers = has_members(predefined::READ_VERIFIERS);
    catalog.snapshot.roles().filter(move |(id, _)| match *id {
        predefined::MAINTAIN => has_maintain,
        predefined::READ_VERIFIERS => has_verifiers,
        _ => true,
    })
}

pub fn pg_authid(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, r) in listed(catalog) {
        row!(rows, {
            oid: id, rolname: &r.name, rolsuper: r.superuser, rolinherit: !r.no_inherit, rolcreaterole: r.create_role,
            rolcreatedb: r.create_database, rolcanlogin: r.login, rolconnlimit: r.connection_limit,
            rolreplication: r.replication, rolbypassrls: bypasses(id, r), rolvaliduntil: valid_until(r),
        });
    }
}
pub fn pg_roles(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, r) in listed(catalog) {
        row!(rows, {
            rolname: &r.name, rolsuper: r.superuser, rolinherit: !r.no_inherit, rolcreaterole: r.create_role,
            rolcreatedb: r.create_database, rolcanlogin: r.login, rolreplication: r.replication,
            rolconnlimit: r.connection_limit, rolpassword: PASSWORD_HIDDEN, rolbypassrls: bypasses(id, r), oid: id,
            rolvaliduntil: valid_until(r), rolconfig: config(&r.default_isolation, &r.settings, 0),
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
            usename: &r.name, usesysid: id, usecreatedb: r.create_database, usesuper: r.superuser, userepl: r.replication,
            usebypassrls: bypasses(id, r), passwd: PASSWORD_HIDDEN, valuntil: valid_until(r),
            useconfig: config(&r.default_isolation, &r.settings, 0),
        });
    }
}
pub fn pg_group(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, r) in listed(catalog).filter(|(_, r)| !r.login) {
        let members = catalog.snapshot.roles().filter(|(_, m)| m.member_of.contains(&id));
        row!(rows, { groname: &r.name, grosysid: id, grolist: oids(members.map(|(id, _)| id)) });
    }
}
pub fn pg_auth_members(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (member, r) in catalog.snapshot.roles() {
        for role in &r.member_of {
            let admin = r.admin_of.contains(role);
            row!(rows, {
                oid: role.rotate_left(16) ^ member, roleid: *role, member: member, grantor: reserved::ROOT_ROLE_ID,
                admin_option: admin, inherit_option: r.inherits(*role), set_option: r.may_set_role(*role),
            });
        }
    }
}

/// information_schema.applicable_roles
pub fn applicable_roles(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    list_memberships(rows, catalog, |_, _| true);
}

/// information_schema.administrable_role_authorizations
pub fn administrable_roles(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    list_memberships(rows, catalog, |member, role| member.admin_of.contains(&role));
}

fn list_memberships(
    rows: &mut Rows<'_>,
    catalog: &SessionCatalog,
    is_listed: fn(&RoleDescriptor, u32) -> bool,
) {
    for id in rights::inherited(&*catalog.snapshot, catalog.user_id) {
        let Some(r) = catalog.snapshot.role_by_id(id) else { continue };
        let implied = (rights::Roles::database_owner(&*catalog.snapshot) == Some(id))
            .then_some(predefined::DATABASE_OWNER);
        for parent in r.member_of.iter().chain(&implied).filter(|parent| is_listed(r, **parent)) {
            row!(rows, {
                grantee: &r.name, role_name: names::role_name(&catalog.snapshot, *parent),
                is_grantable: if r.admin_of.contains(parent) { "YES" } else { "NO" },
            });
        }
    }
}

/// The settings that a role or a database gives its sessions in one database, or in all (0).
fn config(default_isolation: &str, settings: &[StoredSetting], database_id: u32) -> Option<Datum> {
    let level = Some(default_isolation).filter(|level| !level.is_empty() && database_id == 0);
    let others = settings.iter().filter(|setting| setting.database_id == database_id);
    let mut all: Vec<String> = others.map(|setting| format!("{}={}", setting.name, setting.value)).collect();
    all.extend(level.map(|level| format!("default_transaction_isolation={level}")));
    (!all.is_empty()).then(|| texts(all))
}

pub fn pg_db_role_setting(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let mut add = |database_id: u32, role_id: u32, config: Option<Datum>| {
        if let Some(config) = config {
            row!(rows, { setdatabase: database_id, setrole: role_id, setconfig: config });
        }
    };

    for (id, d) in catalog.snapshot.databases() {
        add(id, 0, config(&d.default_isolation, &d.settings, 0));
    }
    for (id, r) in catalog.snapshot.roles() {
        add(0, 0, config("", &r.settings, catalog::descriptor::StoredSetting::WHOLE_CLUSTER));
        let named = r.settings.iter().map(|setting| setting.database_id);
        let living = named.filter(|database| catalog.snapshot.database_by_id(*database).is_some());
        for database_id in living.chain([0]).collect::<BTreeSet<u32>>() {
            add(database_id, id, config(&r.default_isolation, &r.settings, database_id));
        }
    }
}

pub fn pg_database(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (id, d) in catalog.snapshot.databases() {
        let locale = d.locale.as_deref().cloned().unwrap_or_default();
        row!(rows, {
            oid: id, datname: &d.name, datdba: d.owner, encoding: ENCODING_UTF8, datlocprovider: if locale.rules.is_icu { b'i' } else { b'c' },
            datistemplate: d.is_template,
            datallowconn: d.restoring_job_id == 0 && !d.refuses_connections, datconnlimit: d.connection_limit.unwrap_or(-1), dattablespace: TABLESPACE_DEFAULT,
            datcollate: locale.lc_collate.as_deref().unwrap_or("C"), datctype: locale.ctype().unwrap_or(catalog::collation::DEFAULT_CTYPE),
            daticulocale: locale.icu_locale.as_ref(), datlocale: locale.icu_locale.as_ref(), datcollversion: locale.version.as_ref(),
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
        let is_reserved = tables::rights::SUPERUSER_PARAMETERS.contains(&s.name);
        let context = if s.is_fixed {
            "internal"
        } else if is_reserved {
            "superuser"
        } else {
            "user"
        };
        row!(rows, {
            name: s.name, setting: s.value, unit: s.unit,
            category: if s.is_fixed { "Preset Options" } else { "Client Connection Defaults" },
            short_desc: s.description, context: context, vartype: s.kind,
            source: s.source, min_val: least, max_val: greatest,
            enumvals: s.choices.map(|names| texts(names.iter().map(|name| (*name).to_owned()))), boot_val: s.default,
            reset_val: s.reset_value, pending_restart: false,
        });
    }
}
