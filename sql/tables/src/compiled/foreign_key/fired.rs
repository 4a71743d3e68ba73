//! The triggers of a child table during an action. Their functions run at the gateway, so no remote task acts on such rows.

use super::changes::Event;
use super::link::{Link, Scope};
use crate::compiled::table::TableCodec;
use crate::compiled::triggers::{Firing, RowChange, Target, with_generated_columns};
use crate::error::{SqlError, SqlResult};
use crate::host::{Host, already_modified};
use crate::reads::SharedRowSources;
use catalog::foreign_key::Action;
use catalog::trigger::{Moment, Operation};
use datum::Datum;
use kv::Key;
use planner::TableRef;
use std::sync::Arc;
use txn::Watch;

/// One action on one child table. As in PostgreSQL, it counts as a statement on the table that has declared the foreign key.
pub struct Fired {
    firing: Arc<Firing>,
    /// Over the rows of all child tables of the pass.
    watch: Arc<Watch>,
    operation: Operation,
    declared: TableRef,
    child: TableRef,
    /// The ids of the columns that the action sets, in `declared` and in `child`.
    assigned: [Vec<u32>; 2],
    sets_default: bool,
}

impl Fired {
    pub fn new(firing: Arc<Firing>, watch: Arc<Watch>, scope: &Scope, link: &Link, event: Event) -> Fired {
        let child = link.child.codec.table.clone();
        let (declared, oid) = scope.links.catalog.declaration(&child, link.key.oid);
        let set_by = |key: &catalog::ForeignKey| match &key.delete_set_column_ids {
            listed if event == Event::Delete && !listed.is_empty() => listed.clone(),
            _ => key.column_ids.clone(),
        };

        let declared_key = declared.descriptor.foreign_key(oid).unwrap_or(&link.key);
        let assigned = [
            with_generated_columns(&declared.descriptor, set_by(declared_key)),
            with_generated_columns(&child.descriptor, set_by(&link.key)),
        ];
        let (operation, sets_default) = (event.operation(link), event.action(link) == Action::SetDefault);
        Fired { firing, watch, operation, declared, child, assigned, sets_default }
    }

    fn statement(&self) -> Target<'_> {
        Target { table: &self.declared, operation: self.operation, assigned: &self.assigned[0] }
    }

    fn rows(&self) -> Target<'_> {
        Target { table: &self.child, operation: self.operation, assigned: &self.assigned[1] }
    }

    /// Whether a trigger gets the rows that the action changes.
    pub fn reads_rows(&self) -> bool {
        [Moment::Before, Moment::After].into_iter().any(|moment| self.firing.fires(moment, self.rows()))
            || self.firing.captures(self.statement())
    }

    /// Whether a function may run before a row is written.
    pub fn comes_before_rows(&self) -> bool {
        self.firing.fires(Moment::Before, self.rows())
    }

    /// As `Firing::calls_after`.
    pub fn calls_after(&self) -> SqlResult<bool> {
        self.firing.calls_after(&self.child)
    }

    /// Refuses a row that a trigger has changed since the pass began.
    pub fn check_unchanged(&self, row: &Key) -> SqlResult<()> {
        let verb = if self.operation == Operation::Delete { "deleted" } else { "updated" };
        if self.watch.is_written(row) { Err(already_modified(verb)) } else { Ok(()) }
    }

    /// 0A000 for rows that would have to leave their region.
    pub fn refusal(&self, link: &Link) -> SqlError {
        let text = format!(
            "foreign key \"{}\" cannot act on rows of table \"{}\" in another region, because the table has triggers",
            link.key.name,
            link.child.name()
        );
        SqlError::unsupported(text)
            .with_detail("Triggers run in the region of the connection, and these rows may not leave theirs.")
            .with_hint("Run the statement in the region of the rows.")
    }

    pub async fn begin(&self, scope: &Scope) -> SqlResult<()> {
        self.firing.begin(self.statement(), &scope.eval).await
    }

    pub async fn end(&self, scope: &Scope) -> SqlResult<()> {
        self.firing.end(self.statement(), &scope.eval).await
    }

    /// The sources of a row that the action has just changed, for `before`, `before_arriving` and `check_sources`.
    pub fn sources(&self, scope: &Scope) -> Option<SharedRowSources> {
        let sources = self.firing.guard.as_ref().filter(|_| self.operation == Operation::Update)?.sources();
        if let Some(host) = Host::of(&scope.eval).filter(|_| self.sets_default) {
            sources.lock().undeclared.merge(&host.caller.values.lock());
        }
        Some(sources)
    }

    /// Refuses a complete row of `table` if a default or a trigger may have put values from abroad into it.
    pub async fn check_sources(
        &self,
        scope: &Scope,
        sources: Option<SharedRowSources>,
        (table, new): (&TableCodec, &[Datum]),
    ) -> SqlResult<()> {
        match self.firing.guard.as_ref().zip(sources).filter(|(_, sources)| !sources.lock().is_empty()) {
            Some((guard, sources)) => guard.check_triggered_row(&scope.txn, table, &sources, new).await,
            None => Ok(()),
        }
    }

    /// Says whether the row goes on.
    pub async fn before(
        &self,
        scope: &Scope,
        old: &[Datum],
        new: Option<&mut [Datum]>,
        sources: Option<SharedRowSources>,
    ) -> SqlResult<bool> {
        let row = RowChange { old: Some(old), new, placed: None, sources };
        self.firing.before_row(Moment::Before, self.rows(), row, &scope.eval).await
    }

    pub async fn after(&self, scope: &Scope, old: &[Datum], new: Option<&[Datum]>) -> SqlResult<()> {
        self.firing.after_row(self.rows(), [Some(old), new], &scope.eval).await?;
        let rows = [Some(old), new].map(|row| Some((&self.child, row?)));
        self.firing.capture((self.declared.id, self.operation), rows)
    }

    /// Fires BEFORE DELETE of a row that leaves its partition. Says whether it goes on.
    pub async fn before_leaving(&self, scope: &Scope, old: &[Datum]) -> SqlResult<bool> {
        let row = RowChange { old: Some(old), new: None, placed: None, sources: None };
        self.firing
            .before_row(Moment::Before, Target::of(&self.child, Operation::Delete), row, &scope.eval)
            .await
    }

    /// Fires BEFORE INSERT in its new partition. Says whether it goes on.
    pub async fn before_arriving(
        &self,
        scope: &Scope,
        to: &TableCodec,
        new: &mut [Datum],
        sources: Option<SharedRowSources>,
    ) -> SqlResult<bool> {
        let row = RowChange { old: None, new: Some(new), placed: None, sources };
        self.firing
            .before_row(Moment::Before, Target::of(&to.table, Operation::Insert), row, &scope.eval)
            .await
    }

    /// As `Firing::after_move`.
    pub async fn after_move(
        &self,
        scope: &Scope,
        old: &[Datum],
        new: Option<(&TableRef, &[Datum])>,
    ) -> SqlResult<()> {
        self.firing.after_move(self.declared.id, (&self.child, old), new, &scope.eval).await
    }
}
