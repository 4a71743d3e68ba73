//! The grammar of backups: locations, schedules, BACKUP, RESTORE, VERIFY BACKUP and SHOW BACKUPS.

use super::ast::{Expr, StatementKind};
use super::ddl::Session;
use super::ddl::backup::{BackupStatement, IfTaken, Options, Scope, SiteClause};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

/// The first words of each statement, and its form for the hint of a syntax error. Other databases spell these statements otherwise.
const FORMS: [(&[&str], &str); 8] = [
    (&["backup"], "BACKUP { DATABASE name | CLUSTER } INTO LOCATION name"),
    (&["restore"], "RESTORE { DATABASE name [ TABLES (name, ...) ] | CLUSTER } FROM LOCATION name"),
    (&["verify", "backup"], "VERIFY BACKUP { DATABASE name | CLUSTER } IN LOCATION name"),
    (&["show", "backups"], "SHOW BACKUPS IN LOCATION name"),
    (&["show", "backup", "events"], "SHOW BACKUP EVENTS FOR { DATABASE name | CLUSTER } IN LOCATION name"),
    (&["drop", "backup", "series"], "DROP BACKUP SERIES [ IF EXISTS ] 'name' IN LOCATION name"),
    (
        &["create", "backup", "location"],
        "CREATE BACKUP LOCATION name [ FOR [ SUPER ] REGION \"name\" ] AT 'url'",
    ),
    (
        &["create", "backup", "schedule"],
        "CREATE BACKUP SCHEDULE name FOR { DATABASE name | CLUSTER } INTO LOCATION name",
    ),
];

/// Turns a BACKUP or a RESTORE into its EXPLAIN, which the backup service answers. Returns false for other statements.
pub(super) fn mark_explained(kind: &mut StatementKind) -> bool {
    let StatementKind::Session(command) = kind else { return false };
    let Session::Backup { statement, .. } = &mut **command else { return false };
    let has_plan = matches!(**statement, BackupStatement::Backup { .. } | BackupStatement::Restore { .. });
    if has_plan {
        **statement = BackupStatement::Explain(statement.clone());
    }
    has_plan
}

impl Parser<'_> {
    /// A statement on backups, if one begins here.
    pub(super) fn backup_statement(&mut self) -> Result<Option<Session>> {
        let start = self.pos;
        let error = match self.backup_command() {
            Ok(command) => return Ok(command),
            Err(error) => error,
        };

        self.pos = start;
        Err(match FORMS.iter().find(|(words, _)| self.eat_all(words)) {
            Some((_, form)) => error.with_hint(format!("The statement begins {form}.")),
            None => error,
        })
    }

    fn backup_command(&mut self) -> Result<Option<Session>> {
        let (statement, as_of) = if self.eat("backup") {
            let (scope, location) = (self.backup_scope()?, self.backup_location("into")?);
            let as_of = self.as_of()?;
            (BackupStatement::Backup { scope, location, options: self.backup_options()? }, as_of)
        } else if self.eat("restore") {
            self.restore_statement()?
        } else if self.eat_all(&["verify", "backup"]) {
            let (scope, location) = (self.backup_scope()?, self.backup_location("in")?);
            let as_of = self.as_of()?;
            (BackupStatement::Verify { scope, location, options: self.backup_options()? }, as_of)
        } else if self.eat_all(&["show", "backups"]) {
            (BackupStatement::Show { location: self.backup_location("in")? }, None)
        } else if self.eat_all(&["show", "backup", "events"]) {
            self.expect("for")?;
            let (scope, location) = (self.backup_scope()?, self.backup_location("in")?);
            let as_of = self.as_of()?;
            (BackupStatement::ShowEvents { scope, location, options: self.backup_options()? }, as_of)
        } else if self.eat_all(&["create", "backup"]) {
            (self.create_backup_object(IfTaken::Fail)?, None)
        } else if self.eat_all(&["create", "or", "replace", "backup"]) {
            (self.create_backup_object(IfTaken::Replace)?, None)
        } else if self.eat_all(&["drop", "backup", "series"]) {
            let (if_exists, series, location) =
                (self.eat_if_exists(), self.string()?, self.backup_location("in")?);
            let before = if self.eat("before") { Some(self.expr()?) } else { None };
            (
                BackupStatement::DropSeries { series, location, options: self.backup_options()?, if_exists },
                before,
            )
        } else if self.eat_all(&["drop", "backup"]) {
            (self.drop_backup_object()?, None)
        } else {
            return Ok(None);
        };
        Ok(Some(Session::Backup { statement: Box::new(statement), as_of }))
    }

    fn restore_statement(&mut self) -> Result<(BackupStatement, Option<Expr>)> {
        let scope = self.backup_scope()?;
        let has_tables = scope != Scope::Cluster && self.eat("tables");
        let tables = if has_tables { self.paren_list(Self::restored_table)? } else { Vec::new() };

        let (location, as_of) = (self.backup_location("from")?, self.as_of()?);
        Ok((BackupStatement::Restore { scope, tables, location, options: self.backup_options()? }, as_of))
    }

    fn restored_table(&mut self) -> Result<(Option<String>, String)> {
        let first = self.name()?;
        Ok(if self.eat_punct('.') { (Some(first), self.label()?) } else { (None, first) })
    }

    fn create_backup_object(&mut self, mut if_taken: IfTaken) -> Result<BackupStatement> {
        let is_schedule = self.eat("schedule");
        if !is_schedule {
            self.expect("location")?;
        }
        if if_taken == IfTaken::Fail && self.eat_if_not_exists() {
            if_taken = IfTaken::Skip;
        }
        let name = self.name()?;

        if is_schedule {
            self.expect("for")?;
            let (scope, location) = (self.backup_scope()?, self.backup_location("into")?);
            let options = self.backup_options()?;
            return Ok(BackupStatement::CreateSchedule { name, scope, location, options, if_taken });
        }

        let mut site = self.site_clause()?.unwrap_or(SiteClause::Default);
        if let SiteClause::SuperRegion { members, .. } = &mut site
            && self.eat("values")
        {
            *members = self.comma_list(Self::region_of_site)?;
        }
        self.expect("at")?;
        let (url, options) = (self.string()?, self.backup_options()?);
        Ok(BackupStatement::CreateLocation { name, site, url, options, if_taken })
    }

    fn drop_backup_object(&mut self) -> Result<BackupStatement> {
        if self.eat("schedule") {
            let if_exists = self.eat_if_exists();
            return Ok(BackupStatement::DropSchedule { name: self.name()?, if_exists });
        }

        self.expect("location")?;
        let (if_exists, name) = (self.eat_if_exists(), self.name()?);
        Ok(BackupStatement::DropLocation { name, site: self.site_clause()?, if_exists })
    }

    fn site_clause(&mut self) -> Result<Option<SiteClause>> {
        Ok(if self.eat_all(&["for", "default"]) {
            Some(SiteClause::Default)
        } else if self.eat_all(&["for", "region"]) {
            Some(SiteClause::Region(self.region_of_site()?))
        } else if self.eat_all(&["for", "super", "region"]) {
            Some(SiteClause::SuperRegion { name: self.region_of_site()?, members: Vec::new() })
        } else {
            None
        })
    }

    fn region_of_site(&mut self) -> Result<String> {
        match self.peek() {
            Tok::String(name) if name.is_empty() => self.unexpected(),
            Tok::String(_) => self.string(),
            _ => self.name(),
        }
    }

    fn backup_scope(&mut self) -> Result<Scope> {
        if self.eat("cluster") {
            return Ok(Scope::Cluster);
        }
        self.expect("database")?;
        self.name().map(Scope::Database)
    }

    fn backup_location(&mut self, preposition: &str) -> Result<String> {
        self.expect_all(&[preposition, "location"])?;
        self.name()
    }

    /// `WITH a = 'x', b`, with or without parentheses.
    fn backup_options(&mut self) -> Result<Options> {
        if !self.eat("with") {
            return Ok(Vec::new());
        }
        let at = self.at();
        let options = match self.is_punct('(') {
            true => self.paren_list(Self::named_option)?,
            false => self.comma_list(Self::named_option)?,
        };

        let mut names = std::collections::BTreeSet::new();
        if let Some((name, _)) = options.iter().find(|(name, _)| !names.insert(name.clone())) {
            let what = format!("option \"{name}\" is given more than once");
            return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(at));
        }
        Ok(options)
    }

    /// `name [ = value ]`. The value is `true` if it is left out.
    pub(super) fn named_option(&mut self) -> Result<(String, String)> {
        let name = self.label()?;
        if !self.eat_op("=") {
            return Ok((name, "true".to_owned()));
        }

        let at = self.pos;
        match self.next() {
            Tok::String(value) | Tok::Number(value) | Tok::Ident { name: value, .. } => Ok((name, value)),
            _ => Err(self.unexpected_at(at)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{BackupStatement, IfTaken, Scope, Session, SiteClause};
    use crate::parse::ast::StatementKind;

    /// The statement, and whether it names a time.
    fn parsed(sql: &str) -> (BackupStatement, bool) {
        let StatementKind::Session(command) = crate::parse::parse(sql).unwrap().remove(0).kind else {
            panic!("{sql} is of another kind")
        };
        let Session::Backup { statement, as_of } = *command else { panic!("{sql} is another command") };
        (*statement, as_of.is_some())
    }

    #[test]
    fn options_follow_a_time_with_or_without_parentheses() {
        let wanted = BackupStatement::Restore {
            scope: Scope::Database("shop".into()),
            tables: vec![(None, "a".into()), (Some("s".into()), "B".into())],
            location: "main".into(),
            options: vec![("new_db_name".into(), "before".into()), ("detached".into(), "true".into())],
        };
        let head = r#"RESTORE DATABASE shop TABLES (a, s."B") FROM LOCATION main AS OF SYSTEM TIME '-1h'"#;
        assert_eq!(parsed(&format!("{head} WITH new_db_name = 'before', detached")), (wanted.clone(), true));
        assert_eq!(parsed(&format!("{head} WITH (new_db_name = before, detached = true)")), (wanted, true));
    }

    #[test]
    fn a_site_names_its_region_either_way() {
        let wanted = BackupStatement::CreateLocation {
            name: "main".into(),
            site: SiteClause::Region("eu-west".into()),
            url: "file:///b".into(),
            options: Vec::new(),
            if_taken: IfTaken::Replace,
        };
        for region in ["'eu-west'", "\"eu-west\""] {
            let sql = format!("CREATE OR REPLACE BACKUP LOCATION main FOR REGION {region} AT 'file:///b'");
            assert_eq!(parsed(&sql), (wanted.clone(), false));
        }
    }

    #[test]
    fn a_syntax_error_shows_the_form() {
        for (sql, form) in [
            ("RESTORE TABLE orders FROM LOCATION main", "TABLES (name, ...)"),
            ("BACKUP DATABASE shop INTO 'file:///b'", "INTO LOCATION name"),
            ("SHOW BACKUPS", "IN LOCATION name"),
            ("SHOW BACKUP EVENTS IN LOCATION main", "FOR { DATABASE name | CLUSTER }"),
            ("DROP BACKUP SERIES abc IN LOCATION main", "'name'"),
            ("CREATE BACKUP LOCATION main FOR REGION eu-west AT 'file:///b'", "REGION \"name\""),
        ] {
            let error = crate::parse::parse(sql).unwrap_err();
            assert!(error.0.hint.as_deref().is_some_and(|hint| hint.contains(form)), "{sql}: {error:?}");
        }
    }

    #[test]
    fn malformed_statements_are_refused() {
        for sql in [
            "BACKUP DATABASE shop",
            "CREATE BACKUP LOCATION main FOR REGION a VALUES b AT 'file:///b'",
            "CREATE BACKUP LOCATION main FOR SUPER REGION eu VALUES a, '' AT 'file:///b'",
            "DROP BACKUP LOCATION main FOR SUPER REGION eu VALUES a",
            "BACKUP CLUSTER INTO LOCATION main WITH detached, detached",
            "BACKUP CLUSTER INTO LOCATION main WITH label =",
            "RESTORE CLUSTER TABLES (a) FROM LOCATION main",
            "CREATE OR REPLACE BACKUP LOCATION IF NOT EXISTS main AT 'file:///b'",
            "CREATE BACKUP LOCATION main FOR REGION '' AT 'file:///b'",
        ] {
            assert!(crate::parse::parse(sql).is_err(), "{sql}");
        }
    }
}
