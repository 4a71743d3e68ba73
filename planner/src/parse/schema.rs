//! CREATE, DROP, COMMENT and their kin; ALTER, tables and privileges have files of their own.

use super::ddl::routine::RoutineWord;
use super::ddl::*;
use super::layout::KeyLayout;
use super::lexer::Tok;
use super::parser::Parser;
use super::types::resolve_type;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::view::ViewKind;
use datum::TypeId;

impl Parser<'_> {
    /// A schema statement, if the first word begins one.
    pub fn schema_statement(&mut self) -> Result<Option<Ddl>> {
        let Some(word) = self.word().map(str::to_string) else { return Ok(None) };
        let at = self.at();
        self.pos += 1;
        Ok(Some(match word.as_str() {
            "create" => self.create(at)?,
            "drop" => self.drop(at)?,
            "alter" if self.is_autovacuum_switch() => self.autovacuum_switch()?,
            "alter"
                if self.are(&["system", "set", "pgaudit"]) || self.are(&["system", "reset", "pgaudit"]) =>
            {
                self.expect("system")?;
                let (variable, value) = self.stored_setting()?;
                Ddl::AlterRoleSet { name: None, database: None, variable, value }
            }
            "alter" => match self.access_setting()? {
                Some(change) => change,
                None if self.is("system") => {
                    let hint = "It sets only the login rules, pgaudit.* and autovacuum. Use ALTER DATABASE ... SET or ALTER ROLE ... SET.";
                    let refusal = crate::error::PlanError::not_supported("ALTER SYSTEM of this parameter");
                    return Err(refusal.at(at).with_hint(hint));
                }
                None => self.alter(at)?,
            },
            "truncate" => {
                self.eat("table");
                let names = self.comma_list(Self::table_name)?;
                let restart_identity = self.eat_all(&["restart", "identity"]);
                if !restart_identity {
                    self.eat_all(&["continue", "identity"]);
                }
                Ddl::Truncate { names, restart_identity, cascade: self.cascade() }
            }
            "reassign" => {
                self.expect("owned")?;
                self.expect("by")?;
                let roles = self.comma_list(Self::role)?;
                self.expect("to")?;
                Ddl::ReassignOwned { roles, to: self.role()? }
            }
            "refresh" => self.refresh()?,
            "grant" => self.grant()?,
            "revoke" => self.revoke()?,
            "comment" => self.comment()?,
            "purge" => self.purge_statement()?,
            "vacuum" => self.vacuum_statement()?,
            "analyze" | "analyse" => self.analyze_statement()?,
            "reindex" => self.reindex()?,
            "cluster" => Ddl::Cluster(self.cluster()?),
            _ => {
                self.pos -= 1;
                return Ok(None);
            }
        }))
    }
    pub(super) fn cascade(&mut self) -> bool {
        if self.eat("cascade") {
            return true;
        }
        self.eat("restrict");
        false
    }

    fn create(&mut self, at: usize) -> Result<Ddl> {
        if let Some(provider) = self.create_token_provider()? {
            return Ok(provider);
        }
        if let Some(routine) = self.create_routine(at)? {
            return Ok(routine);
        }
        if let Some(routine) = self.create_built_routine()? {
            return Ok(routine);
        }
        if let Some(view) = self.create_view()? {
            return Ok(view);
        }
        if self.eat("database") {
            return self.create_database();
        }
        if self.eat("schema") {
            let if_not_exists = self.eat_if_not_exists();
            let mut name = if self.is("authorization") { None } else { Some(self.name()?) };
            let owner = if self.eat("authorization") { Some(self.role()?) } else { None };
            let Some(name) = name.take().or_else(|| owner.clone()) else { return self.unexpected() };
            if if_not_exists && self.is_any(&["create", "grant"]) {
                let what = "CREATE SCHEMA IF NOT EXISTS cannot include schema elements".to_owned();
                return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)).at(self.at()));
            }
            let elements = self.schema_elements()?;
            if !elements.is_empty() {
                return Ok(Ddl::CreateSchemaWith { name, owner, elements });
            }
            return Ok(Ddl::CreateSchema { name, if_not_exists, owner });
        }
        if self.is_any(&["role", "user", "group"]) {
            let user = self.eat("user");
            if !user {
                self.pos += 1;
            }
            let if_not_exists = self.eat_if_not_exists();
            let name = self.new_role()?;
            let options = self.role_options(&[])?;
            return Ok(Ddl::CreateRole { name, user, if_not_exists, options });
        }
        if let Some(trigger) = self.create_trigger()? {
            return Ok(trigger);
        }
        if self.eat_row_policy() {
            return self.create_row_policy();
        }
        if self.eat_all(&["policy", "module"]) {
            return self.create_policy_module();
        }
        let unlogged = self.eat("unlogged");
        let temporary = !unlogged && {
            let scope = self.eat("local") || self.eat("global");
            let temp = self.eat("temporary") || self.eat("temp");
            if scope && !temp {
                return self.unexpected();
            }
            temp
        };
        if temporary && !self.is_any(&["table", "sequence"]) {
            let what = self.word().unwrap_or("table").to_uppercase();
            return Err(PlanError::not_supported(format!("CREATE TEMPORARY {what}")).at(at));
        }
        if self.eat("table") {
            use super::table::Persistence;
            return self.create_table(match (temporary, unlogged) {
                (true, _) => Persistence::Temporary,
                (_, true) => Persistence::Unlogged,
                _ => Persistence::Unsaid,
            });
        }
        if self.eat("sequence") {
            let if_not_exists = self.eat_if_not_exists();
            let name = self.object_name()?;
            let name = if temporary { name.into_temporary()? } else { name };
            let options = self.sequence_options()?;
            return Ok(Ddl::CreateSequence { name, if_not_exists, is_unlogged: unlogged, options });
        }
        if self.eat("type") {
            return self.create_type(at);
        }
        if self.eat("domain") {
            return self.create_domain();
        }
        let unique = self.eat("unique");
        if self.eat("index") {
            return self.create_index(unique);
        }
        if self.eat("collation") {
            return self.create_collation();
        }
        if self.eat("extension") {
            return self.create_extension();
        }
        if self.eat("statistics") {
            return self.create_statistics();
        }
        Err(self.refuse("CREATE", at))
    }
    /// `CREATE RULE is not supported` and the like; a syntax error for what PostgreSQL does not know either.
    pub(super) fn refuse(&self, verb: &str, at: usize) -> PlanError {
        const KNOWN: &[&str] = &[
            "or",
            "recursive",
            "trigger",
            "operator",
            "rule",
            "server",
            "foreign",
            "event",
            "conversion",
            "language",
            "statistics",
            "tablespace",
            "text",
            "transform",
            "access",
            "constraint",
            "default",
            "large",
            "system",
            "user",
            "unlogged",
        ];
        match self.word() {
            Some(w) if KNOWN.contains(&w) => {
                let count = match w {
                    "or" => 3,
                    "event" | "foreign" | "default" | "access" | "text" | "large" | "constraint"
                    | "operator" => 2,
                    _ => 1,
                };
                let words = (0..count).map_while(|ahead| match self.peek_at(ahead) {
                    Tok::Ident { name, quoted: false } => Some(format!(" {}", name.to_uppercase())),
                    _ => None,
                });
                let statement = format!("{verb}{}", words.collect::<String>());
                let hint = if statement.ends_with(" RULE") {
                    Some("Use a trigger. On a view, an INSTEAD OF trigger does the work of an INSTEAD rule.")
                } else {
                    matches!(w, "foreign" | "server").then_some(
                        "To read another PostgreSQL server's tables, copy them with CREATE SUBSCRIPTION. Load files with COPY.",
                    )
                };
                hint.into_iter().fold(PlanError::not_supported(statement).at(at), PlanError::with_hint)
            }
            _ => self.unexpected_at(self.pos),
        }
    }

    fn create_type(&mut self, at: usize) -> Result<Ddl> {
        let name = self.object_name()?;
        if *self.peek_at(1) == Tok::Punct('(') && self.eat("as") {
            return self.create_composite(name);
        }
        if self.eat_all(&["as", "range"]) {
            return self.create_range(name);
        }
        if !self.eat_all(&["as", "enum"]) {
            if self.eat("as") {
                return self.unexpected();
            }
            return Err(PlanError::not_supported("CREATE TYPE of a base type").at(at));
        }
        self.expect_punct('(')?;
        let labels = if self.is_punct(')') { vec![] } else { self.comma_list(Self::string)? };
        self.expect_punct(')')?;
        Ok(Ddl::CreateEnum { name, labels })
    }

    fn create_index(&mut self, unique: bool) -> Result<Ddl> {
        let concurrently = self.eat("concurrently");
        let if_not_exists = self.eat_if_not_exists();
        let name = if self.is("on") && !if_not_exists { None } else { Some(self.name()?) };
        self.expect("on")?;
        let table = self.table_name()?;
        let method = self.access_method()?;
        let mut layout = KeyLayout::default();
        let columns = self.key_list(&mut layout, |p| p.index_column(method))?;
        let include = self.included_columns()?;
        let nulls_not_distinct = self.nulls_not_distinct();
        self.key_parameters(&mut layout)?;
        if self.eat("tablespace") {
            self.tablespace()?;
        }
        self.split_clause(&mut layout)?;
        let predicate = self.index_predicate()?;
        Ok(Ddl::CreateIndex(CreateIndex {
            name,
            table,
            if_not_exists,
            unique,
            concurrently,
            method,
            layout,
            columns,
            include,
            nulls_not_distinct,
            predicate,
        }))
    }

    pub fn sequence_options(&mut self) -> Result<SequenceOptions> {
        self.more_sequence_options(SequenceOptions::default())
    }
    pub(super) fn more_sequence_options(&mut self, mut o: SequenceOptions) -> Result<SequenceOptions> {
        loop {
            if self.eat("as") {
                let ty = self.type_name()?;
                o.ty = Some(resolve_type(&ty)?.id);
                if !matches!(o.ty, Some(TypeId::INT2 | TypeId::INT4 | TypeId::INT8)) {
                    return Err(PlanError::new(PlanErrorKind::InvalidParameterValue(
                        "sequence type must be smallint, integer, or bigint".into(),
                    ))
                    .at(ty.at));
                }
            } else if self.eat("start") {
                self.eat("with");
                o.start = Some(self.integer()?);
            } else if self.eat("increment") {
                self.eat("by");
                o.increment = Some(self.integer()?);
            } else if self.eat("minvalue") {
                o.min = Some(Some(self.integer()?));
            } else if self.eat_all(&["no", "minvalue"]) {
                o.min = Some(None);
            } else if self.eat("maxvalue") {
                o.max = Some(Some(self.integer()?));
            } else if self.eat_all(&["no", "maxvalue"]) {
                o.max = Some(None);
            } else if self.eat("cache") {
                o.cache = Some(self.integer()?);
            } else if self.eat("cycle") {
                o.cycle = Some(true);
            } else if self.eat_all(&["no", "cycle"]) {
                o.cycle = Some(false);
            } else if self.eat_all(&["owned", "by"]) {
                o.owned_by = Some(if self.eat("none") {
                    None
                } else {
                    let mut name = self.object_name()?;
                    let column = std::mem::take(&mut name.name);
                    let Some(table) = name.schema.take() else {
                        return Err(PlanError::new(PlanErrorKind::SyntaxError(
                            "invalid OWNED BY option".into(),
                        ))
                        .with_hint("Specify OWNED BY table.column or OWNED BY NONE."));
                    };
                    Some((
                        ObjectName {
                            database: None,
                            schema: name.database.take(),
                            name: table,
                            at: name.at,
                            only: false,
                        },
                        column,
                    ))
                });
            } else if self.eat("restart") {
                self.eat("with");
                let signed = matches!(self.peek(), Tok::Number(_)) || self.is_op("-") || self.is_op("+");
                o.restart = Some(if signed { Some(self.integer()?) } else { None });
            } else if self.eat_all(&["sequence", "name"]) {
                o.name = Some(self.object_name()?);
            } else {
                return Ok(o);
            }
        }
    }

    /// What follows CONNECTION among the options of a database; -1 means no limit.
    pub(super) fn connection_limit(&mut self) -> Result<i64> {
        self.expect("limit")?;
        self.eat_op("=");
        if self.eat("default") { Ok(-1) } else { self.integer() }
    }

    fn drop(&mut self, at: usize) -> Result<Ddl> {
        if self.eat_all(&["token", "provider"]) {
            return self.drop_token_provider();
        }
        if let Some(word) = self.routine_word() {
            return self.drop_routine(word);
        }
        if let Some(kind) = self.view_kind() {
            return self.drop_view(kind);
        }
        if self.eat("table") {
            let if_exists = self.eat_if_exists();
            return Ok(Ddl::DropTable { names: self.object_names()?, if_exists, cascade: self.cascade() });
        }
        if self.eat("index") {
            let concurrently = self.eat("concurrently");
            let if_exists = self.eat_if_exists();
            return Ok(Ddl::DropIndex {
                names: self.object_names()?,
                if_exists,
                cascade: self.cascade(),
                concurrently,
            });
        }
        if self.eat("sequence") {
            let if_exists = self.eat_if_exists();
            return Ok(Ddl::DropSequence { names: self.object_names()?, if_exists, cascade: self.cascade() });
        }
        if self.eat("domain") {
            return self.drop_domain();
        }
        if self.eat("type") {
            let if_exists = self.eat_if_exists();
            return Ok(Ddl::DropType { names: self.object_names()?, if_exists, cascade: self.cascade() });
        }
        if self.eat("schema") {
            let if_exists = self.eat_if_exists();
            return Ok(Ddl::DropSchema { names: self.name_list()?, if_exists, cascade: self.cascade() });
        }
        if self.eat("database") {
            return self.drop_database();
        }
        if self.is_any(&["role", "user", "group"]) && !(self.is("user") && self.is_at(1, "mapping")) {
            self.pos += 1;
            let if_exists = self.eat_if_exists();
            return Ok(Ddl::DropRole { names: self.comma_list(Self::role)?, if_exists });
        }
        if self.eat_all(&["owned", "by"]) {
            return Ok(Ddl::DropOwned { roles: self.comma_list(Self::role)?, cascade: self.cascade() });
        }
        if self.eat("trigger") {
            return self.drop_trigger();
        }
        if self.eat_row_policy() {
            return self.drop_row_policy();
        }
        if self.eat_all(&["policy", "module"]) {
            return self.drop_policy_module();
        }
        if self.eat("collation") {
            return self.drop_collation();
        }
        if self.eat("extension") {
            let if_exists = self.eat_if_exists();
            let names = self.name_list()?;
            return Ok(Ddl::DropExtension { names, if_exists, cascade: self.cascade() });
        }
        if self.eat("statistics") {
            return self.drop_statistics();
        }
        Err(self.refuse("DROP", at))
    }

    fn comment(&mut self) -> Result<Ddl> {
        self.expect("on")?;
        let kind = self.label()?;
        let on = match kind.as_str() {
            "table" => CommentObject::Table(self.object_name()?),
            "view" => CommentObject::View(ViewKind::Plain, self.object_name()?),
            "materialized" if self.eat("view") => {
                CommentObject::View(ViewKind::Materialized, self.object_name()?)
            }
            "column" => {
                let mut name = self.object_name()?;
                let column = std::mem::take(&mut name.name);
                let Some(table) = name.schema.take() else {
                    return Err(PlanError::new(PlanErrorKind::SyntaxError(
                        "column name must be qualified".into(),
                    ))
                    .at(name.at));
                };
                CommentObject::Column(
                    ObjectName {
                        database: None,
                        schema: name.database.take(),
                        name: table,
                        at: name.at,
                        only: false,
                    },
                    column,
                )
            }
            "constraint" => {
                let name = self.name()?;
                self.expect("on")?;
                if self.is("domain") && !self.is_at(1, "is") && *self.peek_at(1) != Tok::Punct('.') {
                    self.pos += 1;
                    CommentObject::DomainConstraint(self.object_name()?, name)
                } else {
                    CommentObject::Constraint(self.object_name()?, name)
                }
            }
            "database" => CommentObject::Database(self.name()?),
            "schema" => CommentObject::Schema(self.name()?),
            "collation" => return self.comment_on_collation(),
            "extension" => CommentObject::Extension(self.name()?),
            "index" => CommentObject::Index(self.object_name()?),
            "statistics" => CommentObject::Statistics(self.object_name()?),
            "sequence" => CommentObject::Sequence(self.object_name()?),
            "type" | "domain" => CommentObject::Type(self.object_name()?),
            "role" => CommentObject::Role(self.name()?),
            "function" => CommentObject::Routine(self.routine_name(RoutineWord::Function)?),
            "procedure" => CommentObject::Routine(self.routine_name(RoutineWord::Procedure)?),
            "routine" => CommentObject::Routine(self.routine_name(RoutineWord::Routine)?),
            "aggregate" => CommentObject::Routine(self.routine_name(RoutineWord::Aggregate)?),
            "operator" if !self.is_any(&["class", "family"]) => CommentObject::Routine(self.operator_name()?),
            "cast" => CommentObject::Routine(self.cast_name()?),
            "policy" if !self.is_at(1, "on") && self.eat("module") => {
                CommentObject::PolicyModule(self.name()?)
            }
            "policy" => self.name_on_table().map(|(name, table)| CommentObject::RowPolicy(table, name))?,
            "trigger" => self.name_on_table().map(|(name, table)| CommentObject::Trigger(table, name))?,
            _ => {
                self.pos -= 1;
                return Err(self.refuse("COMMENT ON", self.at()));
            }
        };
        self.expect("is")?;
        let text = if self.eat("null") { None } else { Some(self.string()?) };
        Ok(Ddl::Comment { on, text })
    }
}
