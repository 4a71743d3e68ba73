//! Allows the use of a sequence. Each call asks, since an argument may be computed.

use super::Allowed;
use crate::SessionCatalog;
use catalog::rights::{Need, Object};
use datum::{DatumError, TypeId};

/// A sequence of the session's database.
#[derive(Clone, Copy, Debug)]
pub struct SequenceId {
    pub id: u32,
}

impl SessionCatalog {
    /// Allows a sequence of this database on which the role has any of `privileges`.
    ///
    /// # Errors
    /// For the client: it is no such sequence, or the role has none of them.
    pub fn allow_sequence(&self, id: u32, privileges: u32) -> Result<Allowed<SequenceId>, DatumError> {
        let found = self.snapshot.sequence(id).filter(|(_, s)| s.database_id == self.database_id);
        let Some((_, sequence)) = found else {
            return Err(match self.virtuals.reg_out(self, TypeId::REGCLASS.0, id) {
                Some(name) => DatumError::WrongObjectType(format!("\"{name}\" is not a sequence")),
                None => DatumError::UndefinedTable(id.to_string()),
            });
        };

        self.may(Need::Any(Object::sequence(sequence), privileges))?;
        Ok(Allowed(SequenceId { id }))
    }
}

impl Allowed<SequenceId> {
    /// The right to write a table covers its identity columns. Only the binder can name their function, in a plan that asks for it.
    pub fn of_identity_column(id: u32) -> Self {
        Allowed(SequenceId { id })
    }
}
