//! ALTER, and the actions of ALTER TABLE and ALTER TYPE.

use super::ddl::*;
use super::parser::Parser;
use super::storage::StorageAction;
use super::types::resolve_or_defer;
use crate::error::{PlanError, Result};

impl Parser<'_> {
    pub(super) fn alter(&mut self, at: usize) -> Result<Ddl> {
        if self.eat("table") {
            return self.alter_table();
        }
        if let Some(word) = self.routine_word() {
            return self.alter_routine(word);
        }
        if let Some(kind) = self.view_kind() {
            return self.alter_view(kind);
        }
        if self.eat("index") {
            let if_exists = self.eat_if_exists();
            let name = self.object_name()?;
            if self.eat_all(&["attach", "partition"]) {
                return self.attach_index(name, if_exists);
            }
            if !self.eat("rename") {
                return self.alter_index(name, if_exists);
            }
            self.expect("to")?;
            return Ok(Ddl::RenameIndex { name, if_exists, to: self.name()? });
        }
        if self.eat("sequence") {
            let if_exists = self.eat_if_exists();
            let name = self.object_name()?;
            if self.eat_all(&["rename", "to"]) {
                return Ok(Ddl::RenameSequence { name, if_exists, to: self.name()? });
            }
            if self.eat_all(&["set", "schema"]) {
                return Ok(Ddl::MoveSequence { name, if_exists, schema: self.name()? });
            }
            if self.eat_all(&["owner", "to"]) {
                return Ok(Ddl::Owner { object: OwnedObject::Sequence(name), owner: self.role()? });
            }
            return Ok(Ddl::AlterSequence { name, if_exists, options: self.sequence_options()? });
        }
        if self.eat("type") {
            return self.alter_type(at);
        }
        if self.eat("domain") {
            return self.alter_domain();
        }
        if self.eat("schema") {
            let name = self.name()?;
            if self.eat_all(&["owner", "to"]) {
                return Ok(Ddl::Owner { object: OwnedObject::Schema(name), owner: self.role()? });
            }
            self.expect_all(&["rename", "to"])?;
            return Ok(Ddl::RenameSchema { name, to: self.name()? });
        }
        if self.eat("database") {
            let name = self.name()?;
            if self.eat_all(&["owner", "to"]) {
                return Ok(Ddl::Owner { object: OwnedObject::Database(name), owner: self.role()? });
            }
            if let Some(options) = self.altered_database_options()? {
                return Ok(Ddl::AlterDatabaseOptions { database: name, options });
            }
            if *self.peek_at(1) == super::lexer::Tok::Punct('(') && self.eat("set") {
                return Ok(Ddl::RetainDatabase { database: name, retention: self.retention()? });
            }
            if let Some(schedule) = self.purge_schedule(&name)? {
                return Ok(schedule);
            }
            self.refuse_bare_retention("set")?;
            if *self.peek_at(2) != super::lexer::Tok::Punct('.') && self.eat_all(&["set", "postgres_version"])
            {
                self.eat("to");
                return Ok(Ddl::SetPostgresVersion { database: name, version: self.postgres_version()? });
            }
            if self.eat_all(&["with", "postgres_version"]) || self.eat("postgres_version") {
                return Ok(Ddl::SetPostgresVersion { database: name, version: self.postgres_version()? });
            }
            if self.eat_all(&["refresh", "collation", "version"]) {
                return Ok(Ddl::Collation(super::collation::CollationStatement::RefreshDatabase(name)));
            }
            if self.eat_all(&["record", "script"]) {
                let script = self.string()?;
                self.expect_all(&["hash"])?;
                return Ok(Ddl::RecordScript { database: name, name: script, sha256: self.string()? });
            }
            if let Some(change) = self.region_change(&name)? {
                return Ok(change);
            }
            if self.is("set") && self.is_at(1, "tablespace") {
                return Err(PlanError::not_supported("ALTER DATABASE ... SET TABLESPACE").at(at));
            }
            if self.is_any(&["set", "reset"]) {
                let (variable, value) = self.stored_setting()?;
                return Ok(Ddl::AlterDatabaseSet { database: name, variable, value });
            }
            self.expect_all(&["rename", "to"])?;
            return Ok(Ddl::RenameDatabase { name, to: self.name()? });
        }
        if self.is_any(&["role", "user"]) && !(self.is("user") && self.is_at(1, "mapping")) {
            self.pos += 1;
            return self.alter_role();
        }
        if self.eat("group") {
            return self.alter_group();
        }
        if self.eat("collation") {
            return self.alter_collation();
        }
        if self.eat("extension") {
            return self.alter_extension();
        }
        if self.eat_all(&["default", "privileges"]) {
            return self.alter_default_privileges();
        }
        if self.eat("trigger") {
            return self.alter_trigger();
        }
        if self.eat_row_policy() {
            return self.alter_row_policy();
        }
        if self.eat_all(&["policy", "module"]) {
            return self.alter_policy_module();
        }
        if self.eat("statistics") {
            return self.alter_statistics();
        }
        Err(self.refuse("ALTER", at))
    }

    fn alter_type(&mut self, at: usize) -> Result<Ddl> {
        let name = self.object_name()?;
        if self.eat_all(&["owner", "to"]) {
            return Ok(Ddl::Owner { object: OwnedObject::Type(name), owner: self.role()? });
        }
        if self.is_at(1, "attribute") {
            return self.alter_composite(name);
        }
        let action = if self.eat_all(&["add", "value"]) {
            let if_not_exists = self.eat_if_not_exists();
            let label = self.string()?;
            let place = if self.eat("before") {
                ValuePlace::Before(self.string()?)
            } else if self.eat("after") {
                ValuePlace::After(self.string()?)
            } else {
                ValuePlace::Last
            };
            AlterType::AddValue { label, if_not_exists, place }
        } else if self.eat_all(&["rename", "value"]) {
            let from = self.string()?;
            self.expect("to")?;
            AlterType::RenameValue { from, to: self.string()? }
        } else if self.eat_all(&["rename", "to"]) {
            AlterType::Rename { to: self.name()? }
        } else if self.eat_all(&["set", "schema"]) {
            AlterType::SetSchema { to: self.name()? }
        } else {
            return Err(PlanError::not_supported("this ALTER TYPE").at(at));
        };
        Ok(Ddl::AlterType { name, action })
    }

    pub(super) fn alter_table(&mut self) -> Result<Ddl> {
        let if_exists = self.eat_if_exists();
        let name = self.table_name()?;
        if let Some(statement) = self.alter_partition(&name, if_exists)? {
            return Ok(statement);
        }
        if let Some(statement) = self.reshard_table(&name, if_exists)? {
            return Ok(statement);
        }
        if self.is("of") || self.are(&["not", "of"]) {
            return self.set_table_type(name, if_exists);
        }
        let actions = if self.eat("rename") {
            vec![self.rename_action()?]
        } else if self.eat_all(&["set", "schema"]) {
            vec![AlterTable::SetSchema { to: self.name()? }]
        } else {
            self.comma_list(|p| p.alter_table_action(&name.name))?
        };
        Ok(Ddl::AlterTable { name, if_exists, actions })
    }

    fn rename_action(&mut self) -> Result<AlterTable> {
        if self.eat("to") {
            return Ok(AlterTable::RenameTable { to: self.name()? });
        }
        if self.eat("constraint") {
            let from = self.name()?;
            self.expect("to")?;
            return Ok(AlterTable::RenameConstraint { from, to: self.name()? });
        }
        self.eat("column");
        let from = self.name()?;
        self.expect("to")?;
        Ok(AlterTable::RenameColumn { from, to: self.name()? })
    }

    fn alter_table_action(&mut self, table: &str) -> Result<AlterTable> {
        let at = self.at();
        if self.eat("add") {
            if let Some(constraint) = self.table_constraint()? {
                return Ok(AlterTable::AddConstraint(constraint));
            }
            self.eat("column");
            let if_not_exists = self.eat_if_not_exists();
            let (column, mut constraints) = self.column_def(table)?;
            super::redundant_keys::merge(&mut constraints);
            return Ok(AlterTable::AddColumn { column, if_not_exists, constraints });
        }
        if let Some(action) = self.row_security_action() {
            return Ok(action);
        }
        if let Some(switch) = self.trigger_switch()? {
            return Ok(AlterTable::Triggers(switch));
        }
        if let Some(action) = self.residency_action()? {
            return Ok(action);
        }
        if self.eat("drop") {
            if self.eat("constraint") {
                let if_exists = self.eat_if_exists();
                return Ok(AlterTable::DropConstraint {
                    if_exists,
                    name: self.name()?,
                    cascade: self.cascade(),
                });
            }
            self.eat("column");
            let if_exists = self.eat_if_exists();
            return Ok(AlterTable::DropColumn { if_exists, name: self.name()?, cascade: self.cascade() });
        }
        if self.eat_all(&["alter", "constraint"]) {
            return self.alter_constraint();
        }
        if self.eat("alter") {
            self.eat("column");
            let column = self.name()?;
            return self.alter_column(column);
        }
        if self.eat_all(&["owner", "to"]) {
            return Ok(AlterTable::Owner { to: self.role()? });
        }
        if self.eat_all(&["validate", "constraint"]) {
            return Ok(AlterTable::ValidateConstraint { name: self.name()? });
        }
        if self.eat_all(&["set", "locality"]) {
            return Ok(AlterTable::SetLocality(self.locality()?));
        }
        if self.eat_all(&["set", "columnar", "replica"]) || self.eat_all(&["set", "tiflash", "replica"]) {
            return Ok(AlterTable::Columnar(ColumnarReplicas {
                count: self.integer()?,
                is_inherited: false,
            }));
        }
        if self.eat_all(&["set", "cell", "class"]) {
            return Ok(AlterTable::CellClass(if self.eat("default") { None } else { Some(self.string()?) }));
        }
        if self.eat_all(&["set", "copies"]) {
            return Ok(AlterTable::Copies(if self.eat("default") { None } else { Some(self.integer()?) }));
        }
        if let Some(action) = self.table_storage_action()? {
            return Ok(AlterTable::Storage(action));
        }
        if self.eat("inherit") {
            return Ok(AlterTable::Inherit { parent: self.object_name()? });
        }
        if self.eat_all(&["no", "inherit"]) {
            return Ok(AlterTable::NoInherit { parent: self.object_name()? });
        }
        if self.is_any(&["enable", "disable", "force", "set", "reset", "no", "of", "split"]) {
            return Err(PlanError::not_supported(format!(
                "ALTER TABLE ... {}",
                self.word().unwrap_or("").to_uppercase()
            ))
            .at(at));
        }
        self.unexpected()
    }

    pub(super) fn alter_column(&mut self, column: String) -> Result<AlterTable> {
        if self.eat_all(&["set", "default"]) {
            let start = self.start();
            self.expr()?;
            return Ok(AlterTable::SetDefault { column, sql: self.text_since(start) });
        }
        if self.eat_all(&["drop", "default"]) {
            return Ok(AlterTable::DropDefault { column });
        }
        if self.eat_all(&["set", "not", "null"]) {
            return Ok(AlterTable::SetNotNull { column });
        }
        if self.eat_all(&["drop", "not", "null"]) {
            return Ok(AlterTable::DropNotNull { column });
        }
        if self.eat_all(&["drop", "identity"]) {
            return Ok(AlterTable::DropIdentity { column, if_exists: self.eat_if_exists() });
        }
        if self.eat_all(&["set", "expression", "as"]) {
            return Ok(AlterTable::SetExpression { column, generation: self.generation_expression()? });
        }
        if self.eat_all(&["drop", "expression"]) {
            return Ok(AlterTable::DropExpression { column, if_exists: self.eat_if_exists() });
        }
        if self.eat_all(&["add", "generated"]) {
            let always = self.eat("always");
            if !always {
                self.expect_all(&["by", "default"])?;
            }
            self.expect_all(&["as", "identity"])?;
            let mut options = SequenceOptions::default();
            if self.eat_punct('(') {
                options = self.sequence_options()?;
                self.expect_punct(')')?;
            }
            return Ok(AlterTable::AddIdentity { column, identity: Identity { always, options } });
        }
        let set_type = self.eat_all(&["set", "data", "type"]);
        if set_type || self.eat("type") {
            let ty_name = self.type_name()?;
            let (ty, type_name) = resolve_or_defer(ty_name)?;
            let collate = if self.eat("collate") { self.collation()? } else { Default::default() };
            let using_sql = if self.eat("using") {
                let start = self.start();
                self.expr()?;
                Some(super::stored::rename_columns(&self.text_since(start), |_| None)?)
            } else {
                None
            };
            return Ok(AlterTable::AlterColumnType { name: column, ty, type_name, collate, using_sql });
        }
        if let Some(option) = self.column_option()? {
            return Ok(AlterTable::Storage(StorageAction::Column(column, option)));
        }
        self.alter_identity(column)
    }
}
