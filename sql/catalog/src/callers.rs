//! The routines that the descriptor of a table or a view calls.

use crate::descriptor::TableDescriptor;
use crate::trigger::Trigger;
use crate::view::ViewDefinition;

impl TableDescriptor {
    /// The routines without which one of its parts cannot be. One may come several times.
    pub fn called_routine_ids(&self) -> Vec<u32> {
        let policies = self.row_policies().iter().flat_map(|policy| policy.expressions());
        let of_queries = policies.chain(self.view.as_deref()).flat_map(ViewDefinition::routine_ids);
        of_queries.chain(self.triggers.iter().flat_map(Trigger::routine_ids)).collect()
    }
}
