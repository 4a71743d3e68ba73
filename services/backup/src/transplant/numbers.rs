//! New numbers for the objects of a database.
//!
//! An id also stands inside other numbers: those of a type's arrays, of a table's row type, of an index's constraint
//! (`datum::catalog_types`). Ids are replaced in pairs of an even and an odd one, in their order. So a type keeps its arrays beside it,
//! and whatever is sorted by OID stays sorted.

use catalog::reserved::FIRST_USER_ID;
use datum::catalog_types::OBJECT_IDS_END;
use datum::range_types::RANGE_IDS_END;
use datum::{TypeId, TypeKind};
use std::collections::BTreeMap;

/// What a number in a descriptor stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sort {
    /// An object of the database or a part of one, which may be gone. It may also be built in.
    Object,
    /// The value of a reg* type, which may be any number.
    Value,
    Role,
    /// A group of tables, whose number is that of an object or of a role.
    Group,
    Domicile,
}

impl Sort {
    pub fn of_reg_type(ty: TypeId) -> Sort {
        if ty == TypeId::REGROLE { Sort::Role } else { Sort::Value }
    }
}

/// The id that stands in a number, and by how many bits it is shifted there. `None`: the number is built in.
fn id_in(number: u32) -> Option<(u32, u32)> {
    let own = TypeId(number).catalog_type();
    let (id, shift) = match own.and_then(TypeId::kind) {
        Some(TypeKind::TableRow) => (own?.table_id()?, 1),
        Some(TypeKind::Range | TypeKind::Multirange) => (number % RANGE_IDS_END, 0),
        _ => (number % OBJECT_IDS_END, 0),
    };
    (id >= FIRST_USER_ID).then_some((id, shift))
}

/// The even id of the pair that a number needs.
pub fn pair_of(number: u32) -> Option<u32> {
    id_in(number).map(|(id, _)| id & !1)
}

#[derive(Default)]
pub struct Numbers {
    /// The even id of each old pair, ascending.
    pub pairs: Vec<u32>,
    /// The even id of the first new pair.
    pub first_id: u32,
    pub roles: BTreeMap<u32, u32>,
    /// The ids that become those of existing objects. They take precedence over `pairs`.
    pub existing: BTreeMap<u32, u32>,
}

impl Numbers {
    /// Maps only the objects that have counterparts in an existing database.
    pub fn of_counterparts(counterparts: &BTreeMap<u32, u32>) -> Numbers {
        let ids = counterparts.iter().filter_map(|(old, new)| Some((id_in(*old)?.0, id_in(*new)?.0)));
        Numbers { existing: ids.collect(), ..Default::default() }
    }

    /// Different numbers stay different, so keys do. One that names nothing of the database stays, unless a new object has it.
    pub fn object(&self, number: u32) -> u32 {
        let Some((id, shift)) = id_in(number) else { return number };
        if let Some(existing) = self.existing.get(&id) {
            return (number - (id << shift)).wrapping_add(existing << shift);
        }
        let pair = match self.pairs.binary_search(&(id & !1)) {
            Ok(position) => self.first_id + 2 * position as u32,
            Err(_) => {
                let mut free = id & !1;
                while let Some(old) = self.old_pair(free) {
                    free = old;
                }
                free
            }
        };
        (number - (id << shift)).wrapping_add((pair | (id & 1)) << shift)
    }

    fn old_pair(&self, new: u32) -> Option<u32> {
        self.pairs.get((new.checked_sub(self.first_id)? / 2) as usize).copied()
    }

    /// The value of a reg* type.
    pub fn value(&self, ty: TypeId, number: u32) -> u32 {
        match Sort::of_reg_type(ty) {
            Sort::Role => self.roles.get(&number).copied().unwrap_or(number),
            _ => self.object(number),
        }
    }
}
