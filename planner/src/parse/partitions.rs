//! PARTITION BY, PARTITION OF, ATTACH PARTITION and DETACH PARTITION.

use super::ast::Expr;
use super::ddl::{ColumnDef, CreateTable, Ddl, IndexColumnDef, ObjectName};
use super::lexer::tokenize;
use super::like::Like;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::index::Method;
use catalog::partitioning::Strategy;

/// What CREATE TABLE says of partitions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionClauses {
    pub by: Option<PartitionBy>,
    pub of: Option<PartitionOf>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct PartitionBy {
    pub strategy: Strategy,
    /// Each with its position.
    pub keys: Vec<(IndexColumnDef, usize)>,
}

/// The parent's columns come by the statement's LIKE clause.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionOf {
    pub parent: ObjectName,
    /// The defaults and NOT NULL of columns. Their types mean nothing.
    pub options: Vec<ColumnDef>,
    pub bound: WrittenBound,
}

#[derive(Clone, Debug, PartialEq)]
pub struct WrittenBound {
    pub values: BoundValues,
    pub at: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub enum BoundValues {
    Default,
    List(Vec<Expr>),
    /// MINVALUE and MAXVALUE look like columns.
    Range(Vec<Expr>, Vec<Expr>),
    Hash {
        modulus: i64,
        remainder: i64,
    },
}

/// ALTER TABLE or ALTER INDEX of a parent.
#[derive(Clone, Debug)]
pub struct AlterPartition {
    pub parent: ObjectName,
    pub if_exists: bool,
    pub partition: ObjectName,
    pub action: PartitionAction,
}

#[derive(Clone, Debug, PartialEq)]
pub enum PartitionAction {
    Attach(WrittenBound),
    AttachIndex,
    Detach,
    DetachConcurrently,
    FinalizeDetach,
}

impl Parser<'_> {
    /// `[ONLY] name [*]`, or `ONLY (name)`.
    pub(super) fn table_name(&mut self) -> Result<ObjectName> {
        let only = self.eat("only");
        let is_enclosed = only && self.eat_punct('(');
        let name = self.object_name()?;
        if is_enclosed {
            self.expect_punct(')')?;
        }
        self.eat_op("*");
        Ok(ObjectName { only, ..name })
    }

    /// `[PARTITION BY strategy (key, ...)]`
    pub(super) fn partition_by(&mut self) -> Result<Option<PartitionBy>> {
        if !self.eat_all(&["partition", "by"]) {
            return Ok(None);
        }
        let name = self.name()?;
        let method =
            if name.eq_ignore_ascii_case(Strategy::Hash.name()) { Method::Hash } else { Method::Btree };
        let keys = self.paren_list(|p| {
            let (at, key) = (p.at(), p.index_column(method)?);
            if key.descending || key.nulls_first {
                return Err(p.unexpected_at(p.pos - 1));
            }
            Ok((key, at))
        })?;

        let unknown =
            || PlanErrorKind::InvalidParameterValue(format!("unrecognized partitioning strategy \"{name}\""));
        let strategy = Strategy::ALL
            .into_iter()
            .find(|known| name.eq_ignore_ascii_case(known.name()))
            .ok_or_else(unknown)?;
        Ok(Some(PartitionBy { strategy, keys }))
    }

    /// What follows PARTITION OF, up to the bound.
    pub(super) fn partition_of(&mut self, table: &mut CreateTable) -> Result<()> {
        let (parent, mut options) = (self.object_name()?, Vec::new());
        if self.is_punct('(') {
            self.paren_list(|p| {
                if let Some(constraint) = p.table_constraint()? {
                    table.constraints.push(constraint);
                    return Ok(());
                }
                let (column, constraints) = p.column_typed_by(&table.name.name, |p| {
                    p.eat_all(&["with", "options"]);
                    Parser::new("text", tokenize("text")?).type_name()
                })?;
                options.push(column);
                table.constraints.extend(constraints);
                Ok(())
            })?;
        }

        table.likes.push(Like::of_parent(parent.clone()));
        table.partitioning.of = Some(PartitionOf { parent, options, bound: self.partition_bound()? });
        Ok(())
    }

    fn partition_bound(&mut self) -> Result<WrittenBound> {
        let at = self.at();
        if self.eat("default") {
            return Ok(WrittenBound { values: BoundValues::Default, at });
        }
        self.expect_all(&["for", "values"])?;

        let at = self.at();
        let values = if self.eat("in") {
            BoundValues::List(self.paren_list(Self::expr)?)
        } else if self.eat("from") {
            let from = self.paren_list(Self::expr)?;
            self.expect("to")?;
            BoundValues::Range(from, self.paren_list(Self::expr)?)
        } else {
            self.expect("with")?;
            self.hash_bound()?
        };
        Ok(WrittenBound { values, at })
    }

    fn hash_bound(&mut self) -> Result<BoundValues> {
        let wrong = |what: String| PlanError::new(PlanErrorKind::SyntaxError(what));
        let (mut modulus, mut remainder) = (None, None);
        for (at, name, value) in self.paren_list(|p| Ok((p.at(), p.label()?, p.integer()?)))? {
            let given = match name.as_str() {
                "modulus" => &mut modulus,
                "remainder" => &mut remainder,
                _ => {
                    return Err(
                        wrong(format!("unrecognized hash partition bound specification \"{name}\"")).at(at)
                    );
                }
            };
            if given.replace(value).is_some() {
                return Err(wrong(format!("{name} for hash partition provided more than once")).at(at));
            }
        }

        let missing = |name: &str| wrong(format!("{name} for hash partition must be specified"));
        Ok(BoundValues::Hash {
            modulus: modulus.ok_or_else(|| missing("modulus"))?,
            remainder: remainder.ok_or_else(|| missing("remainder"))?,
        })
    }

    /// What may follow the name in ALTER TABLE.
    pub(super) fn alter_partition(&mut self, parent: &ObjectName, if_exists: bool) -> Result<Option<Ddl>> {
        let attaches = self.eat_all(&["attach", "partition"]);
        if !attaches && !self.eat_all(&["detach", "partition"]) {
            return Ok(None);
        }

        let partition = self.object_name()?;
        let action = if attaches {
            PartitionAction::Attach(self.partition_bound()?)
        } else if self.eat("concurrently") {
            PartitionAction::DetachConcurrently
        } else if self.eat("finalize") {
            PartitionAction::FinalizeDetach
        } else {
            PartitionAction::Detach
        };
        Ok(Some(Ddl::AlterPartition(AlterPartition { parent: parent.clone(), if_exists, partition, action })))
    }

    /// What follows ALTER INDEX ... ATTACH PARTITION.
    pub(super) fn attach_index(&mut self, parent: ObjectName, if_exists: bool) -> Result<Ddl> {
        let (partition, action) = (self.object_name()?, PartitionAction::AttachIndex);
        Ok(Ddl::AlterPartition(AlterPartition { parent, if_exists, partition, action }))
    }
}
