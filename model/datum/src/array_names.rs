//! The names of array types: the element's name behind an underscore, or behind more of them if another type has that name.

use crate::TypeId;

/// The name, and what remains of it as its leading underscores are removed one by one.
pub fn stems(name: &str) -> impl DoubleEndedIterator<Item = &str> {
    let underscores = name.len() - name.trim_start_matches('_').len();
    (0..=underscores).map(move |count| &name[count..])
}

/// The name of the array type of `element`. `is_taken` knows the types that are no arrays. Those with shorter names choose first.
pub fn array_name(element: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut chosen = String::new();
    for own in stems(element).rev().filter(|own| *own == element || is_taken(own)) {
        chosen = format!("_{}", if chosen.len() > own.len() { chosen.as_str() } else { own });
        while is_taken(&chosen) {
            chosen.insert(0, '_');
        }
    }
    chosen
}

/// The array type with this name, if `find` knows its element.
pub fn array_named(
    name: &str,
    find: impl Fn(&str) -> Option<TypeId>,
    is_taken: impl Fn(&str) -> bool,
) -> Option<TypeId> {
    let element = |stem: &str| find(stem).filter(|_| array_name(stem, &is_taken) == name);
    stems(name).skip(1).find_map(element)?.array()
}
