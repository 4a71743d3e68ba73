//! A role's privileges in one database.
//!
//! Grants are expanded into single privileges on the objects that exist. The role gets those of the spec that it lacks, and loses
//! those that only its declaration has. Any other privilege is somebody else's, and stays.

use crate::sql::quoted;
use crds::{Grant, TablePrivilege};
use std::collections::{BTreeMap, BTreeSet};
use tokio_postgres::{Client, Error};

const OWNER: &str = "select pg_get_userbyid(datdba) from pg_database where datname = current_database()";
const SCHEMAS: &str =
    "select nspname, pg_get_userbyid(nspowner) from pg_namespace where nspname = any($1::text[])";
const RELATIONS: &str = "select n.nspname, c.relname, c.relkind = 'S', pg_get_userbyid(c.relowner)
    from pg_class c join pg_namespace n on n.oid = c.relnamespace
    where c.relkind in ('r', 'p', 'v', 'm', 'f', 'S') and n.nspname = any($1::text[])";
const SERIALS: &str = "select n.nspname, s.relname, t.relname
    from pg_depend d join pg_class s on s.oid = d.objid join pg_class t on t.oid = d.refobjid
        join pg_namespace n on n.oid = s.relnamespace
    where d.classid = 'pg_class'::regclass and d.refclassid = 'pg_class'::regclass and d.deptype = 'a' and s.relkind = 'S'
        and n.nspname = any($1::text[])";
/// The first column is the object's kind, in the order of [`Object`].
const HELD: &str = "select 0, '', '', pg_get_userbyid(a.grantee), a.privilege_type
        from pg_database d, aclexplode(d.datacl) a where d.datname = current_database() and a.grantee <> 0
    union all select 1, n.nspname::text, '', pg_get_userbyid(a.grantee), a.privilege_type
        from pg_namespace n, aclexplode(n.nspacl) a where n.nspname = any($1::text[]) and a.grantee <> 0
    union all select case c.relkind when 'S' then 3 else 2 end, n.nspname::text, c.relname::text, pg_get_userbyid(a.grantee), a.privilege_type
        from pg_class c join pg_namespace n on n.oid = c.relnamespace, aclexplode(c.relacl) a
        where n.nspname = any($1::text[]) and a.grantee <> 0 and a.grantee <> c.relowner
    union all select case d.defaclobjtype when 'S' then 5 else 4 end, n.nspname::text, pg_get_userbyid(d.defaclrole)::text,
            pg_get_userbyid(a.grantee), a.privilege_type
        from pg_default_acl d join pg_namespace n on n.oid = d.defaclnamespace, aclexplode(d.defaclacl) a
        where n.nspname = any($1::text[]) and d.defaclobjtype in ('r', 'S') and a.grantee <> 0";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Object {
    Database,
    Schema(String),
    Table { schema: String, name: String },
    Sequence { schema: String, name: String },
    FutureTables { schema: String, creator: String },
    FutureSequences { schema: String, creator: String },
}

/// An object, and the keyword of one privilege on it.
type Privilege = (Object, String);

#[derive(Debug)]
struct Relation {
    schema: String,
    name: String,
    is_sequence: bool,
    owner: String,
}

/// The objects in some schemas of one database, and who holds which privileges on them.
#[derive(Debug, Default)]
pub struct Inventory {
    database: String,
    owner: String,
    /// Each schema's owner.
    schemas: BTreeMap<String, String>,
    relations: Vec<Relation>,
    /// The table of each serial column's sequence, by the sequence's schema and name.
    serials: BTreeMap<(String, String), String>,
    held: BTreeMap<String, BTreeSet<Privilege>>,
}

impl Inventory {
    pub async fn read(sql: &Client, database: &str, schemas: &[String]) -> Result<Inventory, Error> {
        let owner = sql.query_one(OWNER, &[]).await?.try_get(0)?;
        let mut inventory = Inventory { database: database.to_owned(), owner, ..Default::default() };
        for row in sql.query(SCHEMAS, &[&schemas]).await? {
            inventory.schemas.insert(row.try_get(0)?, row.try_get(1)?);
        }
        for row in sql.query(RELATIONS, &[&schemas]).await? {
            let (schema, name) = (row.try_get(0)?, row.try_get(1)?);
            inventory.relations.push(Relation {
                schema,
                name,
                is_sequence: row.try_get(2)?,
                owner: row.try_get(3)?,
            });
        }
        for row in sql.query(SERIALS, &[&schemas]).await? {
            inventory.serials.insert((row.try_get(0)?, row.try_get(1)?), row.try_get(2)?);
        }

        for row in sql.query(HELD, &[&schemas]).await? {
            let (schema, name) = (row.try_get(1)?, row.try_get(2)?);
            let object = match row.try_get::<_, i32>(0)? {
                0 => Object::Database,
                1 => Object::Schema(schema),
                2 => Object::Table { schema, name },
                3 => Object::Sequence { schema, name },
                4 => Object::FutureTables { schema, creator: name },
                _ => Object::FutureSequences { schema, creator: name },
            };
            inventory.held.entry(row.try_get(3)?).or_default().insert((object, row.try_get(4)?));
        }
        Ok(inventory)
    }

    /// Describes the first schema or table of these grants that does not exist.
    pub fn missing(&self, grants: &[Grant]) -> Option<String> {
        self.own(grants).find_map(|Grant { database, schema, tables, .. }| {
            if !self.schemas.contains_key(schema) {
                return Some(format!("schema {schema} of database {database}"));
            }
            let exists = |table: &str| {
                self.relations.iter().any(|it| it.schema == *schema && it.name == table && !it.is_sequence)
            };
            let table = tables.iter().find(|table| !exists(table))?;
            let hint = if table.contains('.') { " (the schema belongs in the field `schema`)" } else { "" };
            Some(format!("table {schema}.{table} of database {database}{hint}"))
        })
    }

    /// The statements that take a role from the grants `before` to `wanted`. Grants for other databases are ignored.
    pub fn statements(&self, role: &str, before: &[Grant], wanted: &[Grant]) -> Vec<String> {
        let (before, wanted, none) = (self.expand(role, before), self.expand(role, wanted), BTreeSet::new());
        let held = self.held.get(role).unwrap_or(&none);
        let revoked = before.difference(&wanted).filter(|privilege| held.contains(*privilege));

        let mut statements = self.render(revoked, "REVOKE", &format!("FROM {}", quoted(role)));
        statements.extend(self.render(wanted.difference(held), "GRANT", &format!("TO {}", quoted(role))));
        statements
    }

    fn own<'a>(&'a self, grants: &'a [Grant]) -> impl Iterator<Item = &'a Grant> {
        grants.iter().filter(|grant| grant.database == self.database)
    }

    /// Leaves out the objects that the role owns, so that it never loses an owner's privileges.
    fn expand(&self, role: &str, grants: &[Grant]) -> BTreeSet<Privilege> {
        let mut all = BTreeSet::new();
        let mut add = |owner: &str, object: Object, keywords: &[&str]| {
            if owner != role {
                all.extend(keywords.iter().map(|keyword| (object.clone(), (*keyword).to_owned())));
            }
        };

        for grant in self.own(grants) {
            add(&self.owner, Object::Database, &["CONNECT"]);
            let Some(schema_owner) = self.schemas.get(&grant.schema) else { continue };
            let on_schema: &[&str] = if grant.create { &["USAGE", "CREATE"] } else { &["USAGE"] };
            add(schema_owner, Object::Schema(grant.schema.clone()), on_schema);

            let on_tables: Vec<&str> = grant.privileges.iter().map(|it| keywords(*it).0).collect();
            let on_sequences: Vec<&str> = grant.privileges.iter().filter_map(|it| keywords(*it).1).collect();
            let covers = |table: Option<&String>| {
                grant.all_tables || table.is_some_and(|it| grant.tables.contains(it))
            };
            for relation in self.relations.iter().filter(|relation| relation.schema == grant.schema) {
                let (schema, name) = (relation.schema.clone(), relation.name.clone());
                if !relation.is_sequence && covers(Some(&name)) {
                    add(&relation.owner, Object::Table { schema, name }, &on_tables);
                } else if relation.is_sequence && covers(self.serials.get(&(schema.clone(), name.clone()))) {
                    add(&relation.owner, Object::Sequence { schema, name }, &on_sequences);
                }
            }

            for owner in [&self.owner, schema_owner].into_iter().filter(|_| grant.all_tables) {
                let (schema, creator) = (grant.schema.clone(), owner.clone());
                add(
                    owner,
                    Object::FutureTables { schema: schema.clone(), creator: creator.clone() },
                    &on_tables,
                );
                add(owner, Object::FutureSequences { schema, creator }, &on_sequences);
            }
        }
        all
    }

    /// Objects of one kind with the same privileges share a statement.
    fn render<'a>(
        &self,
        privileges: impl Iterator<Item = &'a Privilege>,
        verb: &str,
        grantee: &str,
    ) -> Vec<String> {
        let mut by_object: BTreeMap<&Object, Vec<&str>> = BTreeMap::new();
        for (object, keyword) in privileges {
            by_object.entry(object).or_default().push(keyword);
        }

        let mut by_head: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (object, keywords) in by_object {
            let on = format!("{verb} {} ON", keywords.join(", "));
            let future = |schema: &str, creator: &str| {
                format!(
                    "ALTER DEFAULT PRIVILEGES FOR ROLE {} IN SCHEMA {} {on}",
                    quoted(creator),
                    quoted(schema)
                )
            };
            let (head, target) = match object {
                Object::Database => (format!("{on} DATABASE"), quoted(&self.database)),
                Object::Schema(name) => (format!("{on} SCHEMA"), quoted(name)),
                Object::Table { schema, name } => {
                    (format!("{on} TABLE"), format!("{}.{}", quoted(schema), quoted(name)))
                }
                Object::Sequence { schema, name } => {
                    (format!("{on} SEQUENCE"), format!("{}.{}", quoted(schema), quoted(name)))
                }
                Object::FutureTables { schema, creator } => (future(schema, creator), "TABLES".to_owned()),
                Object::FutureSequences { schema, creator } => {
                    (future(schema, creator), "SEQUENCES".to_owned())
                }
            };
            by_head.entry(head).or_default().push(target);
        }

        // Default privileges for tables and for sequences can have the same head, and take no list.
        let statements = by_head.into_iter().flat_map(|(head, targets)| {
            let lists = if head.starts_with("ALTER") { targets } else { vec![targets.join(", ")] };
            lists.into_iter().map(move |list| format!("{head} {list} {grantee}"))
        });
        statements.collect()
    }
}

/// The keyword of a privilege on a table, and of the one that it needs on the table's sequences.
fn keywords(privilege: TablePrivilege) -> (&'static str, Option<&'static str>) {
    match privilege {
        TablePrivilege::Select => ("SELECT", Some("SELECT")),
        TablePrivilege::Insert => ("INSERT", Some("USAGE")),
        TablePrivilege::Update => ("UPDATE", Some("USAGE")),
        TablePrivilege::Delete => ("DELETE", None),
        TablePrivilege::Truncate => ("TRUNCATE", None),
        TablePrivilege::References => ("REFERENCES", None),
        TablePrivilege::Trigger => ("TRIGGER", None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, from_value, json};

    fn inventory() -> Inventory {
        let relation = |name: &str, owner: &str| Relation {
            schema: "public".to_owned(),
            name: name.to_owned(),
            is_sequence: name.ends_with("_seq"),
            owner: owner.to_owned(),
        };
        Inventory {
            database: "app".to_owned(),
            owner: "app".to_owned(),
            schemas: [("public".to_owned(), "app".to_owned())].into(),
            relations: vec![
                relation("a", "app"),
                relation("a_seq", "app"),
                relation("b\"", "app"),
                relation("own", "web"),
            ],
            serials: [(("public".to_owned(), "a_seq".to_owned()), "a".to_owned())].into(),
            held: BTreeMap::new(),
        }
    }

    fn grants(all: Value) -> Vec<Grant> {
        from_value(all).unwrap()
    }

    #[test]
    fn all_tables_includes_sequences_and_those_of_tomorrow() {
        let wanted = grants(
            json!([{ "database": "app", "allTables": true, "privileges": ["SELECT"] }, { "database": "other" }]),
        );
        assert_eq!(
            inventory().statements("web", &[], &wanted),
            [
                r#"ALTER DEFAULT PRIVILEGES FOR ROLE "app" IN SCHEMA "public" GRANT SELECT ON TABLES TO "web""#,
                r#"ALTER DEFAULT PRIVILEGES FOR ROLE "app" IN SCHEMA "public" GRANT SELECT ON SEQUENCES TO "web""#,
                r#"GRANT CONNECT ON DATABASE "app" TO "web""#,
                r#"GRANT SELECT ON SEQUENCE "public"."a_seq" TO "web""#,
                r#"GRANT SELECT ON TABLE "public"."a", "public"."b""" TO "web""#,
                r#"GRANT USAGE ON SCHEMA "public" TO "web""#,
            ]
        );
    }

    #[test]
    fn only_privileges_that_were_declared_are_revoked() {
        let on_a = |privileges: Value| {
            grants(json!([{ "database": "app", "tables": ["a", "later"], "privileges": privileges }]))
        };
        let (before, mut inventory) = (on_a(json!(["SELECT", "INSERT"])), inventory());
        let held = inventory.expand("web", &on_a(json!(["SELECT", "INSERT", "DELETE"])));
        inventory.held.insert("web".to_owned(), held);

        assert!(inventory.statements("web", &before, &before).is_empty());
        assert_eq!(inventory.missing(&before).unwrap(), "table public.later of database app");
        assert_eq!(
            inventory.statements("web", &before, &on_a(json!(["SELECT"]))),
            [
                r#"REVOKE INSERT ON TABLE "public"."a" FROM "web""#,
                r#"REVOKE USAGE ON SEQUENCE "public"."a_seq" FROM "web""#
            ]
        );
    }
}
