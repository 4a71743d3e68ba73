//! Arrays whose elements are arrays: those of a domain over an array type.
//!
//! No value has a domain as its type, so these need a number of their own. It is that of the elements with the highest bit set, and it is
//! stored. Clients never see it: to them the type is that of the domain's arrays.

use crate::{SqlType, TypeId};

const NESTED: u32 = 1 << 31;

impl TypeId {
    /// The type of arrays whose elements have this array type. `None`: it is no array type, or is nested itself.
    pub fn nested_array(self) -> Option<TypeId> {
        let is_plain_array = self.0 & NESTED == 0 && self.element().is_some() && self.array().is_none();
        is_plain_array.then_some(TypeId(self.0 | NESTED))
    }

    pub const fn is_nested_array(self) -> bool {
        self.0 & NESTED != 0
    }

    /// The elements' type of a nested array, and any other type itself.
    pub(crate) const fn unnested(self) -> TypeId {
        TypeId(self.0 & !NESTED)
    }
}

impl SqlType {
    /// The number by which a result's description names it: its base type, where clients know that.
    pub fn described(self) -> TypeId {
        match self.domain.0 {
            _ if !self.id.is_nested_array() => self.id,
            0 => TypeId::TEXT_ARRAY,
            _ => self.domain,
        }
    }
}
