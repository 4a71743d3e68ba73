//! ALTER DATABASE ... POSTGRES_VERSION, which refuses if stored SQL would break or change its meaning.
//!
//! Definitions are bound under both versions and compared. A body in quotes is bound only when it runs, under its caller's search
//! path, so it is judged by the names in it. Dynamic SQL in strings is not examined.

use crate::editor::Editor;
use catalog::routine::Language;
use catalog::view::ViewDefinition;
use catalog::{ColumnDescriptor, DatabaseDescriptor, DescriptorKind};
use datum::PostgresVersion;
use planner::bind::kept::binds_over;
use planner::bind::views::{check_definitions, check_query, view_holds};
use planner::parse::versioned;
use planner::parse::words::SYNTAX_FUNCTIONS_OF_18;
use planner::{RoutineRef, TableRef};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

/// The lines of an error's detail.
const LISTED_MAX: usize = 100;

/// The version of a new database without a template: that of the database `postgres`, to which tools connect first.
pub fn of_new_database(edit: &Editor<'_>) -> PostgresVersion {
    edit.snapshot().database("postgres").map(|(_, own)| own.postgres_version()).unwrap_or_default()
}

/// # Errors
/// 55000: an object would break or change its meaning.
pub async fn set(edit: &mut Editor<'_>, name: &str, version: PostgresVersion) -> SqlResult<()> {
    let Some((id, old)) = edit.snapshot().database(name).map(|(id, own)| (id, own.clone())) else {
        return Err(SqlError::new(
            SqlState::INVALID_CATALOG_NAME,
            format!("database \"{name}\" does not exist"),
        ));
    };
    if old.postgres_version() == version {
        return Ok(());
    }

    let before = within(&edit.catalog, id, name);
    let mut new = DatabaseDescriptor { stored_version: version.stored(), ..(*old).clone() };
    new.default_privileges.retain_mut(|set| {
        set.change_version(version);
        !set.is_implied(version)
    });
    edit.put(id, DescriptorKind::Database(new)).await?;
    let change = Change { before, after: within(&edit.catalog, id, name) };

    let obstacles = change.obstacles();
    edit.check_answered()?;
    if !obstacles.is_empty() {
        let text = format!(
            "cannot change database \"{name}\" to PostgreSQL {version}, because stored SQL would break or change its meaning"
        );
        let remedy =
            if version.is_18() { "Call your own functions with their schema" } else { "Revoke any MAINTAIN" };
        return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
            .with_detail(listing(obstacles))
            .with_hint(format!("{remedy}. Drop the other objects, and create them again afterwards.")));
    }

    let hidden = change.contested_routines();
    if version.is_18() && !hidden.is_empty() {
        let text = "built-in functions now have the names of some of the database's routines";
        let warning = SqlError::warning(SqlState::WARNING, text.to_owned()).with_detail(listing(hidden));
        edit.outcome
            .notices
            .push(warning.with_hint("A call without a schema may now mean the built-in function."));
    }
    Ok(())
}

/// The catalog as a session of another database would see it.
fn within(catalog: &SessionCatalog, database_id: u32, name: &str) -> SessionCatalog {
    SessionCatalog {
        snapshot: Arc::new(catalog.snapshot.within(database_id)),
        database_id,
        database: name.into(),
        search_path: Arc::default(),
        temporary_schema: None,
        restricts_views: false,
        overrides_identities: false,
        time_zone: None,
        ..catalog.clone()
    }
}

fn listing(lines: BTreeSet<String>) -> String {
    let more = (lines.len() > LISTED_MAX).then(|| format!("and {} more", lines.len() - LISTED_MAX));
    lines.into_iter().take(LISTED_MAX).chain(more).collect::<Vec<_>>().join("\n")
}

/// One database under its old version and its new one.
struct Change {
    before: SessionCatalog,
    after: SessionCatalog,
}

impl Change {
    fn version(&self) -> PostgresVersion {
        self.after.postgres_version()
    }

    fn has_routine(&self, name: &str) -> bool {
        !self.before.snapshot.routines_named(self.before.database_id, name).is_empty()
    }

    fn contested_routines(&self) -> BTreeSet<String> {
        let all = self.before.snapshot.routines(self.before.database_id);
        let contested = all.filter(|routine| versioned::differs(&routine.descriptor.name));
        contested.map(|routine| self.before.routine_description(&routine)).collect()
    }

    /// One line for each object and reason.
    fn obstacles(&self) -> BTreeSet<String> {
        let (snapshot, database_id) = (&self.before.snapshot, self.before.database_id);
        let mut lines = BTreeSet::new();
        let mut add = |object: String, reasons: Vec<String>| {
            lines.extend(reasons.into_iter().map(|reason| format!("{object} {reason}")));
        };
        let qualified = |schema_id: u32, name: &str| {
            format!("{}.{name}", snapshot.schema_name(schema_id).unwrap_or_default())
        };

        for table in snapshot.tables_and_views(database_id).filter_map(|(id, _)| snapshot.table(id)) {
            let own = &table.descriptor;
            add(
                format!("{} {}", own.kind_name(), qualified(own.schema_id, &own.name)),
                self.of_table(&table),
            );
        }
        for (_, ty) in snapshot.enum_descriptors(database_id) {
            let Some(definition) = &ty.definition else { continue };
            let value = |own: &ColumnDescriptor| ColumnDescriptor { name: "value".to_owned(), ..own.clone() };
            let columns: Vec<ColumnDescriptor> = definition.columns.iter().take(1).map(value).collect();

            let mut reasons: Vec<String> =
                definition.expressions().filter_map(|sql| self.of_expression(&columns, sql)).collect();
            reasons.extend(self.of_collations(definition.named_collations()));
            add(format!("type {}", qualified(ty.schema_id, &ty.name)), reasons);
        }
        for routine in snapshot.routines(database_id) {
            add(self.before.routine_description(&routine), self.of_routine(&routine));
        }
        lines
    }

    fn of_table(&self, table: &TableRef) -> Vec<String> {
        let own = &table.descriptor;
        // The expressions of indexes name columns by aliases.
        let aliased = own.columns.iter().map(|column| ColumnDescriptor {
            name: catalog::index::IndexExpression::alias(column.id),
            ..column.clone()
        });
        let columns: Vec<ColumnDescriptor> = own.columns.iter().cloned().chain(aliased).collect();
        let mut reasons: Vec<String> =
            own.stored_expressions().filter_map(|sql| self.of_expression(&columns, sql)).collect();
        reasons.extend(self.of_collations(own.named_collations()));

        for query in own.kept_conditions().chain(own.view.as_deref()) {
            reasons.extend(self.of_names(query, &query.sql));
            if let (Ok(()), Err(error)) = (check_query(query, &self.before), check_query(query, &self.after))
            {
                reasons.push(format!("would fail: {error}"));
            }
        }
        if reasons.is_empty()
            && own.view.is_some()
            && view_holds(table, &self.before)
            && !view_holds(table, &self.after)
        {
            reasons.push("would have columns of other types".to_owned());
        }

        if !self.version().is_18() {
            let grantee =
                |id: u32| self.before.snapshot.role_by_id(id).map_or("PUBLIC", |role| role.name.as_str());
            let object = catalog::rights::Object::table(own);
            reasons.extend(object.maintainers().map(|id| format!("grants MAINTAIN to {}", grantee(id))));

            let unproven = own.not_nulls().into_iter().filter(|constraint| !constraint.column.not_null);
            reasons.extend(
                unproven.map(|constraint| format!("has the NOT VALID constraint {}", constraint.name)),
            );
            let computed = own.columns.iter().filter(|column| column.is_virtual);
            reasons.extend(computed.map(|column| format!("has the virtual column {}", column.name)));
            reasons.extend(own.temporal_keys().map(|name| format!("has the temporal key {name}")));
        }
        reasons
    }

    fn of_collations(&self, oids: impl IntoIterator<Item = u32>) -> Option<String> {
        let missing = oids.into_iter().find(|oid| !self.version().has_collation(*oid))?;
        Some(format!("uses the collation {}", datum::collation::predefined::by_oid(missing)?.name))
    }

    /// A stored expression calls routines by their ids, so a name in it means a built-in function.
    fn of_expression(&self, columns: &[ColumnDescriptor], sql: &str) -> Option<String> {
        let lost = versioned::calls(sql).into_iter().find(|call| !call.fits_15 && !self.version().is_18());
        if let Some(call) = lost {
            return Some(format!("calls the built-in function {}", call.name));
        }
        let error = binds_over(columns, sql, &self.after).err()?;
        binds_over(columns, sql, &self.before).is_ok().then(|| format!("would fail: {error}"))
    }

    /// A definition has noted the routines that it calls, and keeps them. Only the syntax of SQL/JSON would come before them.
    fn of_names(&self, names: &ViewDefinition, sql: &str) -> Vec<String> {
        let is_routine = |name: &str| names.routines.iter().any(|routine| routine.name == name);
        let is_captured = |call: &versioned::VersionedCall| {
            self.version().is_18() && SYNTAX_FUNCTIONS_OF_18.contains(&&*call.name) && is_routine(&call.name)
        };
        let captured = versioned::calls(sql).into_iter().filter(is_captured);
        let mut reasons: Vec<String> = captured.map(|call| ambiguous(&call.name)).collect();

        for source in names.sources.iter().filter(|source| source.is_system) {
            let is_read = |name: &String| source.columns.iter().any(|own| own.is_read && own.name == *name);
            reasons.extend(self.of_system_table(&source.name, is_read));
        }
        reasons
    }

    fn of_routine(&self, routine: &RoutineRef) -> Vec<String> {
        let own = &*routine.descriptor;
        let mut reasons = Vec::new();
        if let (Ok(()), Err(error)) =
            (check_definitions(own, &self.before), check_definitions(own, &self.after))
        {
            reasons.push(format!("would fail: {error}"));
        }
        match &own.body_names {
            Some(names) => reasons.extend(self.of_names(names, &own.body)),
            None if matches!(own.language(), Language::Sql | Language::Plpgsql) => {
                reasons.extend(self.of_body(&own.body));
            }
            None => {}
        }
        reasons
    }

    fn of_body(&self, body: &str) -> Vec<String> {
        let (is_18, mut reasons) = (self.version().is_18(), Vec::new());
        for call in versioned::calls(body) {
            if !call.is_qualified && self.has_routine(&call.name) {
                reasons.push(ambiguous(&call.name));
            } else if !call.fits_15 && !is_18 {
                reasons.push(format!("calls the built-in function {}", call.name));
            }
        }

        let words = versioned::words(body);
        if !is_18 && words.contains("system_user") {
            reasons.push("uses system_user".to_owned());
        }
        reasons
            .extend(words.iter().filter_map(|word| self.of_system_table(word, |name| words.contains(name))));
        reasons
    }

    /// Says whether a system table of this name, or one of its columns for which `is_read` holds, ceases to exist.
    fn of_system_table(&self, table: &str, is_read: impl Fn(&String) -> bool) -> Option<String> {
        let columns = |catalog: &SessionCatalog| {
            let find = |schema: &str| catalog.virtuals.find(catalog.postgres_version(), schema, table);
            let found = find("pg_catalog").or_else(|| find("information_schema"))?;
            Some(found.columns.iter().map(|(name, _)| name.to_string()).collect::<Vec<_>>())
        };
        let old = columns(&self.before)?;
        let Some(new) = columns(&self.after) else { return Some(format!("reads {table}")) };
        let lost = old.into_iter().find(|column| !new.contains(column) && is_read(column))?;
        Some(format!("reads {table}.{lost}"))
    }
}

fn ambiguous(function: &str) -> String {
    format!("calls {function}, which is both a routine of the database and built into PostgreSQL 18")
}
