//! CREATE, ALTER, DROP and COMMENT ON PUBLICATION.

use super::{ObjectName, WrittenExpr};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::parser::Parser;

#[derive(Clone, Debug)]
pub enum PublicationStatement {
    Create { name: String, is_for_all_tables: bool, objects: Objects, options: Options },
    Alter { name: String, action: AlterPublication },
    Drop { names: Vec<String>, if_exists: bool },
}

#[derive(Clone, Debug)]
pub enum AlterPublication {
    Objects(ListChange, Objects),
    Options(Options),
    Rename(String),
    Owner(String),
    Comment(Option<String>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListChange {
    Add,
    Set,
    Drop,
}

/// The names of WITH or SET, each with its value if it has one.
pub type Options = Vec<(String, Option<String>)>;

#[derive(Clone, Debug, Default)]
pub struct Objects {
    pub tables: Vec<WrittenTable>,
    /// `None` stands for CURRENT_SCHEMA.
    pub schemas: Vec<Option<String>>,
}

#[derive(Clone, Debug)]
pub struct WrittenTable {
    pub name: ObjectName,
    pub columns: Vec<String>,
    pub filter: Option<WrittenExpr>,
}

impl PublicationStatement {
    pub fn tables_mut(&mut self) -> &mut [WrittenTable] {
        match self {
            Self::Create { objects, .. }
            | Self::Alter { action: AlterPublication::Objects(_, objects), .. } => &mut objects.tables,
            _ => &mut [],
        }
    }
}

impl Parser<'_> {
    /// Takes such a statement, if one follows.
    pub(in crate::parse) fn publication_statement(&mut self) -> Result<Option<PublicationStatement>> {
        Ok(Some(if self.eat_all(&["create", "publication"]) {
            let name = self.name()?;
            let is_for_all_tables = self.eat_all(&["for", "all", "tables"]);
            let has_list = !is_for_all_tables && self.eat("for");
            let objects = if has_list { self.published_objects()? } else { Objects::default() };
            let options = if self.eat("with") { self.publication_options()? } else { Vec::new() };
            PublicationStatement::Create { name, is_for_all_tables, objects, options }
        } else if self.eat_all(&["alter", "publication"]) {
            PublicationStatement::Alter { name: self.name()?, action: self.publication_action()? }
        } else if self.eat_all(&["drop", "publication"]) {
            let (if_exists, names) = (self.eat_if_exists(), self.name_list()?);
            self.cascade();
            PublicationStatement::Drop { names, if_exists }
        } else if self.eat_all(&["comment", "on", "publication"]) {
            let name = self.name()?;
            self.expect("is")?;
            let text = if self.eat("null") { None } else { Some(self.string()?) };
            PublicationStatement::Alter { name, action: AlterPublication::Comment(text) }
        } else {
            return Ok(None);
        }))
    }

    fn publication_action(&mut self) -> Result<AlterPublication> {
        if self.eat_all(&["rename", "to"]) {
            return self.name().map(AlterPublication::Rename);
        }
        if self.eat_all(&["owner", "to"]) {
            return self.role().map(AlterPublication::Owner);
        }

        let changes = [("add", ListChange::Add), ("set", ListChange::Set), ("drop", ListChange::Drop)];
        match changes.into_iter().find(|(word, _)| self.eat(word)) {
            Some((_, ListChange::Set)) if self.is_punct('(') => {
                self.publication_options().map(AlterPublication::Options)
            }
            Some((_, change)) => Ok(AlterPublication::Objects(change, self.published_objects()?)),
            None => self.unexpected(),
        }
    }

    fn publication_options(&mut self) -> Result<Options> {
        self.paren_list(|p| Ok((p.label()?, p.eat_op("=").then(|| p.parameter_value()).transpose()?)))
    }

    /// An item without TABLE or TABLES IN SCHEMA is of the same kind as the one before it.
    fn published_objects(&mut self) -> Result<Objects> {
        const SCHEMAS: &[&str] = &["tables", "in", "schema"];
        if !self.is("table") && !self.are(SCHEMAS) {
            return Err(PlanError::new(PlanErrorKind::SyntaxError(
                "invalid publication object list".to_owned(),
            ))
            .at(self.at())
            .with_hint("Begin the list with TABLE or TABLES IN SCHEMA."));
        }

        let (mut objects, mut is_schema) = (Objects::default(), false);
        loop {
            is_schema = self.eat_all(SCHEMAS) || (!self.eat("table") && is_schema);
            if is_schema {
                objects.schemas.push(if self.eat("current_schema") { None } else { Some(self.name()?) });
            } else {
                objects.tables.push(self.published_table()?);
            }
            if !self.eat_punct(',') {
                return Ok(objects);
            }
        }
    }

    fn published_table(&mut self) -> Result<WrittenTable> {
        let name = self.table_name()?;
        let columns = if self.is_punct('(') { self.paren_names()? } else { Vec::new() };

        let mut filter = None;
        if self.eat("where") {
            self.expect_punct('(')?;
            filter = Some(self.written_expr()?);
            self.expect_punct(')')?;
        }
        Ok(WrittenTable { name, columns, filter })
    }
}

#[cfg(test)]
mod tests {
    use crate::parse::parse;

    const STATEMENTS: [&str; 5] = [
        "create publication p for table only s . t ( a , b ) where ( a > 1 ) , u * , tables in schema s , current_schema",
        "create publication p for all tables with ( publish = 'insert' , may_export )",
        "alter publication p set ( region = 'eu' ) ; alter publication p drop table tables",
        "alter publication p owner to current_user ; comment on publication p is null",
        "drop publication if exists p , q cascade",
    ];

    #[test]
    fn damaged_statements_never_panic() {
        let mut seed = 1_u64;
        let mut below = |bound: usize| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) as usize % bound
        };

        for statement in STATEMENTS {
            assert!(parse(statement).is_ok(), "{statement}");
            for _ in 0..300 {
                let mut words: Vec<&str> = statement.split(' ').collect();
                let count = words.len();
                words.swap(below(count), below(count));
                words.truncate(below(2 * count));
                drop(parse(&words.join(" ")));
            }
        }
    }
}
