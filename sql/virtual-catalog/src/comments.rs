//! Comments on schemas, sequences, types, row-security policies, databases and roles.

use super::built_in::PG_NAMESPACE;
use super::definition::{Rows, attnum, row};
use super::relations::{PG_CLASS, PG_CONSTRAINT};
use super::row_security::{self, PG_POLICY};
use super::selection::Selection;
use super::subscriptions::{self, PG_SUBSCRIPTION};
use tables::SessionCatalog;
use tables::snapshot::{Entry, Object};

const PG_TYPE: u32 = 1247;
const PG_AUTHID: u32 = 1260;
const PG_DATABASE: u32 = 1262;

/// The OID and the name of the catalog that lists an object, and the comment on the object.
fn of_entry(entry: &Entry) -> Option<(u32, &'static str, &str)> {
    let (class, catalog, text) = match &entry.object {
        Object::Schema(d) if d.name == "public" && d.comment.is_none() => {
            (PG_NAMESPACE, "pg_namespace", "standard public schema")
        }
        Object::Schema(d) => (PG_NAMESPACE, "pg_namespace", d.comment.as_deref()?),
        Object::Sequence(d) => (PG_CLASS, "pg_class", d.comment.as_deref()?),
        Object::Enum(d) => (PG_TYPE, "pg_type", d.comment.as_deref()?),
        Object::Database(d) => (PG_DATABASE, "pg_database", d.comment.as_deref()?),
        Object::Role(d) => (PG_AUTHID, "pg_authid", d.comment.as_deref()?),
        Object::Table(_) | Object::PolicyModule(_) | Object::Routine(_) => return None,
    };
    (!text.is_empty()).then_some((class, catalog, text))
}

fn add(rows: &mut Rows<'_>, catalog: &SessionCatalog, ids: impl Iterator<Item = u32>) {
    for entry in ids.filter_map(|id| catalog.snapshot.entry(id)) {
        if let Some((class, _, text)) = of_entry(entry) {
            row!(rows, { objoid: entry.id, classoid: class, description: text });
        }
    }
}

/// The comments on the constraints of domains and on attributes, each with `classoid`, `objoid` and `objsubid`.
fn of_parts(catalog: &SessionCatalog) -> impl Iterator<Item = ((u32, u32, u32), &String)> {
    catalog.snapshot.enum_descriptors(catalog.database_id).flat_map(|(id, ty)| {
        let id = datum::TypeId(id);
        ty.part_comments.iter().filter(move |(key, _)| ty.has_part(**key)).map(move |(key, text)| {
            (if id.is_domain() { (PG_CONSTRAINT, *key, 0) } else { (PG_CLASS, id.relation_id(), *key) }, text)
        })
    })
}

/// The comment on a constraint of a domain, or on an attribute.
pub fn of_part(catalog: &SessionCatalog, class: u32, oid: u32, number: u32) -> Option<String> {
    of_parts(catalog).find(|(on, _)| *on == (class, oid, number)).map(|(_, text)| text.clone())
}

pub fn pg_description(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let own = rows.selected.entries(catalog).map(|entry| entry.id);
    add(rows, catalog, own);
    for ((class, oid, number), text) in of_parts(catalog) {
        row!(rows, { objoid: oid, classoid: class, objsubid: i32::from(attnum(number)), description: text });
    }
    for (_, _, policy) in
        row_security::all(&rows.selected, catalog).filter(|(.., policy)| policy.comment.is_some())
    {
        row!(rows, { objoid: policy.oid, classoid: PG_POLICY, description: policy.comment.as_ref() });
    }
    for own in subscriptions::own(catalog).iter().filter(|own| own.comment.is_some()) {
        row!(rows, { objoid: own.oid, classoid: PG_SUBSCRIPTION, description: own.comment.as_ref() });
    }
}

pub fn pg_shdescription(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    add(rows, catalog, catalog.snapshot.databases().map(|(id, _)| id));
    add(rows, catalog, catalog.snapshot.roles().map(|(id, _)| id));
}

/// `obj_description`. `listed_in`: the name of the object's catalog.
pub fn of_object(catalog: &SessionCatalog, oid: u32, listed_in: &str) -> Option<String> {
    if listed_in == "pg_subscription" {
        return subscriptions::own(catalog).iter().find(|own| own.oid == oid)?.comment.clone();
    }
    if listed_in == "pg_policy" {
        return row_security::all(&Selection::of_part(catalog, oid), catalog)
            .find(|(.., policy)| policy.oid == oid)?
            .2
            .comment
            .clone();
    }
    let (_, own, text) =
        of_entry(catalog.snapshot.entry(oid).filter(|entry| entry.database_id().is_some())?)?;
    (listed_in == own).then(|| text.to_owned())
}

/// `shobj_description`.
pub fn of_shared(catalog: &SessionCatalog, oid: u32, listed_in: &str) -> Option<String> {
    let (_, own, text) =
        of_entry(catalog.snapshot.entry(oid).filter(|entry| entry.database_id().is_none())?)?;
    (listed_in == own).then(|| text.to_owned())
}
