//! The clauses of other databases that say how the keys of a table or an index lie.
//!
//! ```text
//! CockroachDB   (a, b) USING HASH [WITH (bucket_count = n)]
//! YugabyteDB    (a HASH, b DESC), ((a, b) HASH, c), SPLIT INTO n TABLETS, SPLIT AT VALUES ((1), (2, 'x'))
//! Spanner       INTERLEAVE IN [PARENT] p [ON DELETE CASCADE | NO ACTION]
//! ```

use super::ast::Expr;
use super::ddl::{CreateTable, ObjectName, TableConstraint};
use super::lexer::Tok;
use super::parser::Parser;
use super::storage::Parameters;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::foreign_key::Action;
use catalog::together::{BUCKETS_MAX, Buckets, FIRST_RANGES_MAX};

/// The buckets of an index that does not say how many it has.
pub const BUCKETS_DEFAULT: u32 = 16;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct KeyLayout {
    pub buckets: Option<Buckets>,
    /// The positions of a constraint's descending columns.
    pub descending: Vec<usize>,
    /// The first values of the keys at which ranges begin.
    pub split_at: Vec<Vec<Expr>>,
    /// PostgreSQL's storage parameters, which move no key.
    pub parameters: Parameters,
    /// The last column of a constraint says WITHOUT OVERLAPS.
    pub without_overlaps: bool,
    /// The first column says ASC or DESC.
    is_ordered: bool,
    has_using_hash: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableLayout {
    /// Of the primary key, or else of the row ids.
    pub primary: KeyLayout,
    pub interleave: Option<Interleave>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Interleave {
    pub parent: ObjectName,
    /// The columns that hold the parent's key; empty: they have the parent's names.
    pub columns: Vec<String>,
    /// `None`: PARENT is left out, and so there is no foreign key.
    pub on_delete: Option<Action>,
}

impl KeyLayout {
    pub fn with_buckets(buckets: Option<Buckets>) -> KeyLayout {
        KeyLayout { buckets, ..Default::default() }
    }

    pub fn with_parameters(parameters: Parameters) -> KeyLayout {
        KeyLayout { parameters, ..Default::default() }
    }

    /// Whether it says nothing about how the keys lie.
    pub fn is_plain(&self) -> bool {
        *self == KeyLayout::with_parameters(self.parameters.clone())
    }
}

fn invalid(text: &str, at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::InvalidTableDefinition(text.to_owned())).at(at)
}

fn within(what: &str, value: i64, bounds: std::ops::RangeInclusive<u32>, at: usize) -> Result<u32> {
    u32::try_from(value).ok().filter(|value| bounds.contains(value)).ok_or_else(|| {
        let text = format!("{what} must be between {} and {}, not {value}", bounds.start(), bounds.end());
        PlanError::new(PlanErrorKind::InvalidParameterValue(text)).at(at)
    })
}

impl Parser<'_> {
    /// The columns of a key in parentheses, of which the first may be marked HASH, and USING HASH behind them.
    pub(super) fn key_list<T>(
        &mut self,
        layout: &mut KeyLayout,
        mut column: impl FnMut(&mut Self) -> Result<T>,
    ) -> Result<Vec<T>> {
        self.expect_punct('(')?;
        let (mut columns, mut hashed) = (Vec::new(), 0);
        loop {
            let (before, first) = (columns.len(), self.pos);
            if self.is_hashed_group() {
                columns.extend(self.paren_list(&mut column)?);
            } else {
                columns.push(column(self)?);
            }

            let is_ordered = self.tokens[first + 1..self.pos].iter().any(
                |token| matches!(&token.tok, Tok::Ident { name, quoted: false } if name == "asc" || name == "desc"),
            );
            layout.is_ordered |= is_ordered && before == 0;
            if self.is("hash") {
                if before > hashed || is_ordered {
                    return Err(invalid("hash column not allowed after an ASC/DESC column", self.at()));
                }
                self.pos += 1;
                hashed = columns.len();
            }
            if !self.eat_punct(',') {
                break;
            }
        }
        self.expect_punct(')')?;

        layout.buckets =
            (hashed > 0).then_some(Buckets { count: BUCKETS_DEFAULT, columns: hashed as u32, ranges: 1 });
        self.using_hash(layout, columns.len())?;
        Ok(columns)
    }

    /// Whether `(a, b) HASH` follows.
    fn is_hashed_group(&self) -> bool {
        let is_inside = |ahead: &usize| matches!(self.peek_at(*ahead), Tok::Ident { .. } | Tok::Punct(','));
        let end = (1..).take_while(is_inside).count() + 1;
        self.is_punct('(') && *self.peek_at(end) == Tok::Punct(')') && self.is_at(end + 1, "hash")
    }

    /// The columns of a primary key or a unique constraint.
    pub(super) fn constraint_columns(&mut self, layout: &mut KeyLayout) -> Result<Vec<String>> {
        let (at, mut without_overlaps) = (self.at(), false);
        let columns = self.key_list(layout, |p| {
            let column = (p.name()?, !p.eat("asc") && p.eat("desc"));
            without_overlaps = p.eat_all(&["without", "overlaps"]);
            if without_overlaps && !p.is_punct(')') {
                return p.unexpected();
            }
            Ok(column)
        })?;
        if without_overlaps && columns.len() < 2 {
            let what = "constraint using WITHOUT OVERLAPS needs at least two columns".to_owned();
            return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(at));
        }

        layout.without_overlaps = without_overlaps;
        layout.descending = (0..columns.len()).filter(|at| columns[*at].1).collect();
        Ok(columns.into_iter().map(|(name, _)| name).collect())
    }

    /// What follows PRIMARY KEY or UNIQUE in the definition of a column.
    pub(super) fn column_key_layout(&mut self) -> Result<KeyLayout> {
        let mut layout = KeyLayout::default();
        self.using_hash(&mut layout, 1)?;
        self.key_parameters(&mut layout)?;
        Ok(layout)
    }

    fn using_hash(&mut self, layout: &mut KeyLayout, columns: usize) -> Result<()> {
        let at = self.at();
        if !self.eat_all(&["using", "hash"]) {
            return Ok(());
        }
        if layout.buckets.is_some() {
            return Err(invalid("a key with HASH columns cannot also say USING HASH", at));
        }

        let count =
            if self.eat_all(&["with", "bucket_count"]) { self.bucket_count()? } else { BUCKETS_DEFAULT };
        layout.buckets = Some(Buckets::cut(count, columns as u32));
        layout.has_using_hash = true;
        Ok(())
    }

    fn bucket_count(&mut self) -> Result<u32> {
        if !self.eat_op("=") {
            return self.unexpected();
        }
        let at = self.at();
        within("bucket_count", self.integer()?, 2..=BUCKETS_MAX, at)
    }

    /// `WITH (name = value, ...)` of an index. The `bucket_count` of USING HASH may stand in a list of its own.
    pub(super) fn key_parameters(&mut self, layout: &mut KeyLayout) -> Result<()> {
        let at = self.at();
        let mut parameters = self.storage_parameters()?;
        if layout.has_using_hash {
            parameters.extend(self.storage_parameters()?);
        }

        for (_, value) in parameters.extract_if(.., |(name, _)| name == "bucket_count") {
            let Some(buckets) = layout.buckets.as_mut().filter(|_| layout.has_using_hash) else {
                return Err(invalid("bucket_count needs USING HASH behind the list of columns", at));
            };
            let count = value.parse().map_err(|_| {
                let text =
                    format!("bucket_count must be a whole number between 2 and {BUCKETS_MAX}, not {value}");
                PlanError::new(PlanErrorKind::InvalidParameterValue(text)).at(at)
            })?;
            *buckets = Buckets::cut(within("bucket_count", count, 2..=BUCKETS_MAX, at)?, buckets.columns);
        }
        layout.parameters = parameters;
        Ok(())
    }

    /// SPLIT INTO or SPLIT AT, if one follows. As in YugabyteDB, SPLIT INTO hashes a first column that names no order.
    pub(super) fn split_clause(&mut self, layout: &mut KeyLayout) -> Result<()> {
        let at = self.at();
        if self.eat_all(&["split", "into"]) {
            let count = within("the number of tablets", self.integer()?, 1..=FIRST_RANGES_MAX, at)?;
            self.expect("tablets")?;
            if layout.has_using_hash {
                return Err(invalid(
                    "a key with USING HASH is split by its bucket_count, not by SPLIT INTO",
                    at,
                ));
            }
            if layout.is_ordered {
                return Err(invalid("HASH columns must be present to split by number of tablets", at));
            }
            layout.buckets = Some(Buckets::cut(count, layout.buckets.map_or(1, |buckets| buckets.columns)));
        } else if self.eat_all(&["split", "at"]) {
            if layout.buckets.is_some() {
                return Err(PlanError::not_supported("SPLIT AT VALUES of a hashed key").at(at));
            }
            self.expect("values")?;
            layout.split_at = self.paren_list(|p| p.paren_list(Self::split_value))?;
        }
        Ok(())
    }

    fn split_value(&mut self) -> Result<Expr> {
        if self.is_any(&["minvalue", "maxvalue"]) {
            let error = PlanError::not_supported("MINVALUE or MAXVALUE in SPLIT AT").at(self.at());
            return Err(error.with_hint("A row may have fewer values than the key has columns."));
        }
        self.expr()
    }

    /// GoogleSQL's primary key, which stands behind the list of columns.
    pub(super) fn trailing_primary_key(&mut self, table: &mut CreateTable) -> Result<()> {
        if self.are(&["primary", "key"]) {
            table.constraints.extend(self.table_constraint()?);
        }
        let primary = table.constraints.iter().find_map(|constraint| match constraint {
            TableConstraint::PrimaryKey { layout, .. } => Some(layout),
            _ => None,
        });
        table.layout.primary = primary.cloned().unwrap_or_default();
        Ok(())
    }

    /// Takes a SPLIT or an INTERLEAVE clause of CREATE TABLE, and says whether there was one.
    pub(super) fn table_layout(&mut self, layout: &mut TableLayout) -> Result<bool> {
        let first = self.pos;
        if layout.primary.split_at.is_empty() {
            self.split_clause(&mut layout.primary)?;
        }

        if layout.interleave.is_none()
            && (self.is("interleave") || self.is_punct(',') && self.is_at(1, "interleave"))
        {
            self.eat_punct(',');
            self.expect_all(&["interleave", "in"])?;
            layout.interleave = Some(self.interleave()?);
        }
        Ok(self.pos > first)
    }

    fn interleave(&mut self) -> Result<Interleave> {
        // A table may be called "parent".
        let names_table = matches!(self.peek_at(1), Tok::Ident { .. }) && !self.is_at(1, "locality");
        let has_foreign_key = names_table && self.eat("parent");
        let parent = self.object_name()?;
        let columns = if self.is_punct('(') { self.paren_names()? } else { Vec::new() };

        let mut on_delete = has_foreign_key.then_some(Action::NoAction);
        if has_foreign_key && self.eat_all(&["on", "delete"]) && !self.eat_all(&["no", "action"]) {
            self.expect("cascade")?;
            on_delete = Some(Action::Cascade);
        }
        Ok(Interleave { parent, columns, on_delete })
    }
}
