//! Finds extensions and their members.
//!
//! Some extensions are part of this crate. The binary *adds* the others at its start, so that an edit of one rebuilds nothing else.
//! Their types, operators and casts join the built-in ones. Their functions do not: users' routines may have the same names,
//! so `functions::by_name` and its kin lack them, and a caller asks for the extensions that a database has.

use super::classes::{Class, Nearest};
use super::types::{Codec, TYPE_OIDS, Type};
use super::{Extension, OWN};
use crate::types::TypeInfo;
use crate::{Aggregate, Cast, Function, TypeId};
use std::collections::HashMap;
use std::sync::OnceLock;

/// No function or operator of an extension has a lower OID. The binder asks about all overloads of a name, and most are built in.
const FIRST_OID: u32 = 9_000;

static ADDED: OnceLock<&'static [Extension]> = OnceLock::new();

/// Adds the extensions of another crate. The first call counts.
pub fn install(extensions: &'static [Extension]) {
    ADDED.get_or_init(|| extensions);
}

/// A look-up table that includes members of extensions. It is built again after `install`, so the order of start-up does not matter.
pub(crate) struct Lookup<T>([OnceLock<T>; 2]);

impl<T> Lookup<T> {
    pub const fn new() -> Lookup<T> {
        Lookup([OnceLock::new(), OnceLock::new()])
    }

    pub fn get(&self, build: impl FnOnce() -> T) -> &T {
        self.0[usize::from(ADDED.get().is_some())].get_or_init(build)
    }
}

pub fn added() -> impl Iterator<Item = &'static Extension> {
    ADDED.get().copied().unwrap_or_default().iter()
}

pub fn all() -> impl Iterator<Item = &'static Extension> {
    OWN.iter().chain(added())
}

pub fn by_name(name: &str) -> Option<&'static Extension> {
    all().find(|extension| extension.name == name)
}

/// The extension of this crate that has all functions of this name.
pub fn of_function(name: &str) -> Option<&'static Extension> {
    OWN.iter().find(|extension| extension.routines().any(|(_, routine)| routine == name))
}

/// The extension in whose schema a function of `pg_catalog` is found too.
pub fn of_alias(name: &str) -> Option<&'static Extension> {
    OWN.iter().find(|extension| extension.aliases.contains(&name))
}

/// The added extensions that a call by this name may mean: for a function of any kind, or for a cast to a type.
pub fn called(name: &str) -> &'static [&'static Extension] {
    static NAMES: Lookup<HashMap<&'static str, Vec<&'static Extension>>> = Lookup::new();
    let names = NAMES.get(|| {
        let mut names: HashMap<&'static str, Vec<&'static Extension>> = HashMap::new();
        for extension in added() {
            let types = extension.types.iter().map(|ty| ty.info.name);
            for name in extension.routines().map(|(_, name)| name).chain(types) {
                let owners = names.entry(name).or_default();
                owners.push(extension);
                owners.dedup_by_key(|owner| owner.name);
            }
        }
        names
    });
    names.get(name).map_or(&[], Vec::as_slice)
}

/// The scalar functions of this name in all added extensions.
pub fn functions(name: &str) -> impl Iterator<Item = &'static Function> {
    called(name).iter().flat_map(|extension| extension.functions).filter(move |own| own.name == name)
}

/// The aggregates of this name in all added extensions.
pub fn aggregates(name: &str) -> impl Iterator<Item = &'static Aggregate> {
    called(name).iter().flat_map(|extension| extension.aggregates).filter(move |own| own.name == name)
}

pub fn casts() -> impl Iterator<Item = &'static Cast> {
    added().flat_map(|extension| extension.casts)
}

/// The extension that has the function or aggregate with this OID.
pub fn of_routine(oid: u32) -> Option<&'static Extension> {
    static OIDS: Lookup<HashMap<u32, &'static Extension>> = Lookup::new();
    if oid < FIRST_OID {
        return None;
    }
    let oids = OIDS.get(|| {
        all().flat_map(|extension| extension.routines().map(move |(oid, _)| (oid, extension))).collect()
    });
    oids.get(&oid).copied()
}

/// The extension that has the operator with this OID.
pub fn of_operator(oid: u32) -> Option<&'static Extension> {
    static OIDS: Lookup<HashMap<u32, &'static Extension>> = Lookup::new();
    if oid < FIRST_OID {
        return None;
    }
    let oids = OIDS.get(|| {
        all().flat_map(|extension| extension.operators.iter().map(move |own| (own.oid, extension))).collect()
    });
    oids.get(&oid).copied()
}

/// The function with this OID, if it is among the `row_functions` of an extension.
pub fn row_function(oid: u32) -> Option<&'static Function> {
    let extension = added().find(|extension| extension.row_functions.contains(&oid))?;
    extension.functions.iter().find(|function| function.oid == oid)
}

/// The operator class with this OID, and the added extension that declares it.
pub fn class(oid: u32) -> Option<(&'static Extension, &'static Class)> {
    added().find_map(|extension| Some((extension, extension.classes.iter().find(|class| class.oid == oid)?)))
}

/// The searches of all classes of vector indexes.
pub fn nearest() -> impl Iterator<Item = &'static Nearest> {
    added().flat_map(|extension| extension.classes).filter_map(|class| class.nearest.as_ref())
}

/// The type with this name in `pg_type`, and its extension.
pub fn type_named(name: &str) -> Option<(&'static Extension, TypeId)> {
    all().find_map(|extension| Some((extension, extension.type_infos().find(|info| info.name == name)?.id)))
}

/// Finds a type by its OID or by that of its arrays. Comparisons of values ask, so it does not search.
fn declaration(ty: TypeId) -> Option<(&'static Extension, &'static Type)> {
    static TYPES: Lookup<Vec<Option<(&'static Extension, &'static Type)>>> = Lookup::new();
    if !TYPE_OIDS.contains(&ty.0) {
        return None;
    }

    let types = TYPES.get(|| {
        let find = |oid: u32| {
            all().find_map(|extension| {
                Some((extension, extension.types.iter().find(|own| own.info.id.0 == oid)?))
            })
        };
        TYPE_OIDS.step_by(2).map(find).collect()
    });
    types[(ty.0 - TYPE_OIDS.start) as usize / 2]
}

impl TypeId {
    /// The extension that has this type, or the type of its elements.
    pub fn extension(self) -> Option<&'static Extension> {
        declaration(self).map(|(extension, _)| extension)
    }

    pub fn is_of_extension(self) -> bool {
        declaration(self).is_some()
    }

    /// `None` for a type of arrays, and for a type of no extension.
    fn declared(self) -> Option<&'static Type> {
        declaration(self).map(|(_, own)| own).filter(|own| own.info.id == self)
    }

    /// The codec of an extension's packed type.
    pub fn codec(self) -> Option<&'static Codec> {
        self.declared()?.codec.as_ref()
    }

    /// The base type of an extension's domain.
    pub fn extension_base(self) -> Option<TypeId> {
        self.declared()?.base
    }

    pub(crate) fn extension_info(self) -> Option<&'static TypeInfo> {
        declaration(self).map(|(_, own)| if own.info.id == self { &own.info } else { &own.array })
    }
}
