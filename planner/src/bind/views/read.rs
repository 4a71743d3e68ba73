//! A view in FROM becomes its query, so the rules see through it as they see through a subquery.

use super::{definition, role_of};
use crate::bind::Binder;
use crate::bind::scope::ScopeColumn;
use crate::error::{PlanError, Result};
use crate::parse::view::parse_query;
use crate::plan::{Rel, RelKind, Scan};
use crate::rules::barrier;
use crate::view::TableRef;
use catalog::descriptor::privilege;
use datum::{DatumError, SqlType};
use std::sync::Arc;

impl Binder<'_> {
    /// The rows of a table, a view or a materialised view, and the columns for their scope.
    pub(in crate::bind) fn rows_of(
        &mut self,
        relation: &TableRef,
        alias: &str,
    ) -> Result<(Rel, Vec<ScopeColumn>)> {
        let view = match &relation.descriptor.view {
            Some(view) if !self.views.is_describing && !view.is_populated => view,
            _ => {
                let (rel, mut columns) = self.scan(relation, alias, None);
                self.expand_virtual((&relation.descriptor.name, &relation.descriptor.columns), &mut columns)?;
                return Ok((rel, columns));
            }
        };
        if !relation.descriptor.is_plain_view() {
            let what = format!("materialized view \"{}\" has not been populated", relation.descriptor.name);
            return Err(PlanError::from(DatumError::ObjectNotInPrerequisiteState(what))
                .with_hint("Use the REFRESH MATERIALIZED VIEW command."));
        }

        self.check_unrestricted(relation)?;
        let mut rel = self.query_of(relation, alias)?;
        if view.options.security_barrier() {
            rel = barrier(rel);
        }
        for (column, own) in rel.columns.iter_mut().zip(relation.descriptor.visible_columns()) {
            (column.name, column.source) = (own.name.as_str().into(), Some((relation.id, own.id)));
        }
        let columns =
            rel.columns.iter().map(|c| ScopeColumn { column: c.clone(), hidden: false, expr: None });
        let columns = columns.collect();
        Ok((rel, columns))
    }

    /// The stored query, with the types of the view's columns.
    pub(super) fn query_of(&mut self, view: &TableRef, alias: &str) -> Result<Rel> {
        let types: Vec<SqlType> = view.descriptor.visible_columns().map(|column| column.sql_type()).collect();
        self.in_view(view, alias, |binder| {
            let rel = binder.query(&parse_query(&definition(view)?.sql)?)?;
            binder.cast_columns(rel, &types, 0)
        })
    }

    /// What a locking clause of the query at hand calls a scan: the name of the view that it belongs to, or its own.
    pub(in crate::bind) fn locked_name(&self, scan: &Scan) -> Arc<str> {
        let (id, depth) = (scan.fetch_ids.first(), self.views.frames.len());
        let of_subquery = id.and_then(|id| self.views.subquery_aliases.get(&(*id, depth)));
        let of_view = id.and_then(|id| self.views.origins.get(id)?.get(depth)).map(|view| &view.alias);
        of_subquery.or(of_view).unwrap_or(&scan.alias).clone()
    }

    /// Lets a locking clause name the scans of a subquery in FROM by its alias.
    pub(in crate::bind) fn note_subquery_alias(&mut self, rel: &Rel, alias: &str) {
        if let RelKind::Scan(scan) = &rel.kind
            && let Some(id) = scan.fetch_ids.first()
        {
            self.views.subquery_aliases.insert((*id, self.views.frames.len()), alias.into());
        }
        rel.inputs().into_iter().for_each(|input| self.note_subquery_alias(input, alias));
    }

    /// Locking rows takes UPDATE on their table, and on each view on the way to it. Gives the role that names the table.
    pub(in crate::bind) fn need_to_lock(&mut self, scan: &Scan) -> Option<u32> {
        let origin = scan.fetch_ids.first().and_then(|id| self.views.origins.get(id)).cloned();
        let mut role = self.views.role();
        for frame in origin.iter().flatten().skip(self.views.frames.len()) {
            self.need_columns(role, &frame.view, privilege::UPDATE, []);
            role = role_of(&frame.view);
        }
        self.need_columns(role, &scan.table, privilege::UPDATE, []);
        role
    }
}
