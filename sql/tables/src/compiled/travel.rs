//! Whether rows may travel to whoever reads them: a table's residency policy is asked for each region that a read goes to.

use super::entries::Guard;
use super::table::TableCodec;
use crate::error::SqlResult;
use crate::policy::{self, Border, Purpose};
use catalog::row::Part;
use datum::EvalContext;
use kv::request::ColumnIds;
use txn::Transaction;

/// What a read would carry out of another region, and who says whether it may: the columns that it wants, and those in keys, which
/// travel whole.
#[derive(Clone)]
pub struct Travel {
    module: u32,
    border: Border,
    columns: Vec<String>,
}

impl Travel {
    /// `reads`: numbers of indexes, and what is wanted of the values of their entries, as `IndexCodec::value_ids` has it. `None`: no
    /// policy says where the table's rows live.
    pub fn of(codec: &TableCodec, reads: &[(usize, &ColumnIds)]) -> Option<Travel> {
        let table = codec.descriptor();
        let (_, used) = policy::uses(table).find(|(_, used)| used.purpose == Purpose::Region)?;
        let carried =
            |at| reads.iter().any(|(i, wanted)| codec.indexes[*i].codec.carries(at, Some(&wanted.ids)));
        Some(Travel {
            module: used.module,
            border: Border::of(table),
            columns: policy::named_columns(table, carried),
        })
    }
    /// Returns the check for a read of `txn` that does not know yet how far it goes.
    pub fn guard(self, txn: &Transaction, ctx: &EvalContext) -> Guard {
        let (home, session) = (txn.gateway_region().to_owned(), ctx.session.clone());

        // A cell that computes a summary for another member has no session to ask. It has checked the border before it began, and
        // its reads name this region, so the leaseholders check it again.
        let is_checked = self.border == Border::SuperRegion
            && txn.findings_go_to().is_some_and(|(destination, _)| destination == home);
        Box::new(move |region| match is_checked || region == home {
            true => Ok(()),
            false => {
                policy::check_travel(session.as_ref(), self.module, self.border, &self.columns, region, &home)
            }
        })
    }
    /// `parts`: where the read goes; `home`: where it comes from.
    ///
    /// # Errors
    /// 42501: the policy does not let them travel; 38000: it has no answer.
    pub fn check<'p>(
        &self,
        parts: impl Iterator<Item = &'p Part>,
        home: &str,
        ctx: &EvalContext,
    ) -> SqlResult<()> {
        for region in parts.filter_map(|part| part.region.label()).filter(|region| *region != home) {
            policy::check_travel(
                ctx.session.as_ref(),
                self.module,
                self.border,
                &self.columns,
                region,
                home,
            )?;
        }
        Ok(())
    }
}
