//! Proofs that a right was asked for. Code that reads or changes something takes an [`Allowed`], and only this module makes one, so
//! a path that forgets to ask does not compile. `planner::needs` says what to ask, and `catalog::rights::may` answers.

mod change;
mod columns;
mod function;
mod past;
mod past_access;
mod requirement;
mod restricted;
pub mod row_details;
mod sequence;
mod statement;
mod target;

pub use change::Change;
pub use function::SUPERUSER_PARAMETERS;
pub use restricted::RESTRICTED_OPERATION;
pub use sequence::SequenceId;

/// Something that the current role may use.
#[derive(Clone, Copy, Debug)]
pub struct Allowed<T>(T);

impl<T> std::ops::Deref for Allowed<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

#[cfg(test)]
impl<T> Allowed<T> {
    pub(crate) fn for_test(value: T) -> Allowed<T> {
        Allowed(value)
    }
}
