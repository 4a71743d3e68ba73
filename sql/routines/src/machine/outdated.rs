//! Rows in variables whose type has changed while the routine ran.
//!
//! A variable keeps the fields that its type had, and statements are bound by today's. Such a row must not be passed on as a whole:
//! its values would be taken for those of other fields.

use super::runner::Runner;
use super::state::{Flow, fail};
use crate::error::{DATATYPE_MISMATCH, Error};
use datum::Datum;
use planner::bind::variables::fields_of;

impl Runner<'_> {
    /// # Errors
    /// 42804: the value is such a row, or holds one.
    pub fn check_current(&self, value: &Datum) -> Flow {
        match value {
            _ if !self.state.has_new_catalog => Ok(()),
            Datum::Record(record) => {
                if let Some(row) = record.row_type().filter(|row| row.id.is_composite()) {
                    let today = fields_of(row.id.plain(), self.host.catalog).map_err(Error::from);
                    let today = self.answered(today)?;
                    if (&today.numbers, &today.types) != (&row.numbers, &row.types) {
                        let text = format!("type {} has changed since a variable got its fields", row.id);
                        return fail(DATATYPE_MISMATCH, text + ", so name the fields one by one");
                    }
                }
                record.iter().try_for_each(|field| self.check_current(field))
            }
            // Rows get into an array all at once or at its ends. To look at all would make loops over it quadratic.
            Datum::Array(array) if array.element.is_row() => {
                let mut rows = array.values.iter().filter(|element| !element.is_null());
                rows.next().into_iter().chain(rows.next_back()).try_for_each(|row| self.check_current(row))
            }
            _ => Ok(()),
        }
    }
}
