//! Steps the innermost machine, and serves what it wants.

use super::reports;
use crate::session::Session;
use datum::EvalContext;
use planner::routine::{Answer, Host, Returned, Step, Want};
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::SqlResult;

/// What a machine sees of its session. Only some wants can change it.
struct Surroundings {
    catalog: Arc<SessionCatalog>,
    epoch: u64,
    eval: EvalContext,
}

impl Session {
    /// Runs the innermost machine to its end. `answer`: to its last want.
    pub(super) async fn drive(&mut self, mut answer: Answer) -> SqlResult<Returned> {
        let mut around = self.surroundings().await?;
        loop {
            let want = match self.step_machine(answer, &around) {
                Step::Want(want) => want,
                Step::Done(returned) => return self.loading.wanted.lacks.check().map(|()| returned),
                Step::Failed(failure) => return Err(reports::of_failure(failure)),
            };

            let is_quiet =
                matches!(want, Want::Pause | Want::Notice(_) | Want::Checkpoint | Want::Close { .. });
            let mut served = self.serve_want(want).await;
            if !is_quiet && !matches!(served, Err(_) | Ok(Answer::FailedAfter(..))) {
                match self.surroundings().await {
                    Ok(present) => around = present,
                    Err(error) => served = Err(error),
                }
            }
            if let Err(error) = &served {
                // Errors of syntax, names and privileges come before any row is read.
                self.reads.has_untraced_error |=
                    self.frames.history().has_changed_schema && !error.code().as_str().starts_with("42");
            }
            answer = served.unwrap_or_else(|error| Answer::Failed(self.failure(error)));
        }
    }

    async fn surroundings(&mut self) -> SqlResult<Surroundings> {
        let catalog = match self.current_catalog() {
            Some(catalog) => catalog,
            None => Box::pin(self.load_catalog(None)).await?,
        };
        Ok(Surroundings { catalog, epoch: self.catalog_epoch(), eval: self.eval_context() })
    }

    fn step_machine(&mut self, answer: Answer, around: &Surroundings) -> Step {
        let mut machine =
            self.frames.innermost().machine.take().expect("a frame has its machine between steps");
        let host = Host {
            catalog: &*around.catalog,
            epoch: around.epoch,
            has_answered: &|| self.loading.wanted.lacks.is_empty(),
            eval: &around.eval,
            callers: &|| self.frames.context(),
        };
        let step = machine.step(answer, host);
        self.frames.innermost().machine = Some(machine);
        step
    }

    async fn serve_want(&mut self, want: Want) -> SqlResult<Answer> {
        if matches!(want, Want::Run(_) | Want::Open(_) | Want::Fetch { .. } | Want::Pause) {
            // The machine has what it has lacked, and the bound on loads holds for each statement by itself.
            self.loading.wanted.lacks.check()?;
            self.loading.wanted.clear();
        }

        match want {
            Want::Run(run) => return runtime::boxed(|| self.run_for_machine(run)).await,
            Want::Open(open) => return Box::pin(self.open_for_machine(open)).await.map(Answer::Opened),
            Want::Fetch { cursor, count, is_move } => {
                return Box::pin(self.fetch_for_machine(&cursor, count, is_move)).await.map(Answer::Rows);
            }
            Want::Close { cursor } => self.close_for_machine(&cursor)?,
            Want::Checkpoint => Box::pin(self.set_checkpoint()).await?,
            Want::Release => self.release_checkpoint()?,
            Want::Undo { number, reads_error } => {
                if reads_error {
                    self.reads.admit_error(&self.shared.catalog());
                }
                Box::pin(self.undo_checkpoint(number)).await?
            }
            Want::Commit { chain } => Box::pin(self.end_for_procedure(txn::Verdict::Commit, chain)).await?,
            Want::Rollback { chain } => {
                Box::pin(self.end_for_procedure(txn::Verdict::RollBack, chain)).await?
            }
            Want::Notice(report) if self.is_heard(report.level) => {
                self.notice_of_machine(*report);
                Box::pin(self.shared.routine_notices.room()).await;
            }
            Want::Notice(_) => {}
            Want::Load => {
                self.loading.wanted.grow(self.database_id)?;
            }
            Want::Pause => {
                datum::budget::check(0)?;
                tokio::task::yield_now().await;
            }
        }
        Ok(Answer::Done)
    }
}
