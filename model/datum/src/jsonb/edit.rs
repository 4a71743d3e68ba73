//! Changed copies of a document: joined, with something removed, or with a value set at a path.

use super::cost::Cost;
use super::{Jsonb, Node, build};
use crate::json::error::{Condition, invalid, too_deep};
use crate::json::part::{parse_index, position};
use crate::json::{DEPTH_MAX, Kind};
use crate::{Datum, DatumError};

/// Nulls that one assignment may put into arrays to reach its subscripts.
const GAP_ELEMENTS_MAX: usize = 1 << 20;

/// `a || b`. Unless both are objects, what is no array counts as an array of itself.
pub(crate) fn concat(a: Node<'_>, b: Node<'_>) -> Result<Jsonb, DatumError> {
    if (a.kind(), b.kind()) == (Kind::Object, Kind::Object) {
        return build::object(a.members().chain(b.members()));
    }
    build::array(
        [a, b]
            .into_iter()
            .flat_map(|side| side.elements().chain((side.kind() != Kind::Array).then_some(side))),
    )
}

/// Without these keys of an object, or these strings of an array.
pub(crate) fn delete_keys(document: Node<'_>, keys: &[Datum]) -> Result<Jsonb, DatumError> {
    crate::budget::reserve(size_of_val(keys))?;
    let mut names: Vec<&str> = keys.iter().filter_map(Datum::as_str).collect();
    names.sort_unstable();

    let is_named = |text: &str| names.binary_search(&text).is_ok();
    match document.kind() {
        Kind::Object => build::unmeasured_object(document.members().filter(|(key, _)| !is_named(key))),
        Kind::Array => build::unmeasured_array(
            document.elements().filter(|element| !element.as_str().is_some_and(is_named)),
        ),
        _ => invalid("cannot delete from scalar"),
    }
}

pub(crate) fn delete_element(document: Node<'_>, index: i32) -> Result<Jsonb, DatumError> {
    match document.kind() {
        Kind::Array => {
            let deleted = position(index, document.count());
            let kept = document.elements().enumerate().filter(|(at, _)| Some(*at) != deleted);
            build::unmeasured_array(kept.map(|(_, element)| element))
        }
        Kind::Object => invalid("cannot delete from object using integer index"),
        _ => invalid("cannot delete from scalar"),
    }
}

/// Without the members of objects whose value is null, at any depth.
pub(crate) fn strip_nulls(value: Node<'_>, in_arrays: bool) -> Result<Jsonb, DatumError> {
    match value.kind() {
        Kind::Array => {
            let kept = value.elements().filter(|element| !in_arrays || element.kind() != Kind::Null);
            let elements =
                kept.map(|element| strip_nulls(element, in_arrays)).collect::<Result<Vec<_>, _>>()?;
            build::unmeasured_array(elements.iter().map(Jsonb::root))
        }
        Kind::Object => {
            let mut members = Vec::new();
            for (key, member) in value.members().filter(|(_, member)| member.kind() != Kind::Null) {
                members.push((key, strip_nulls(member, in_arrays)?));
            }
            build::unmeasured_object(members.iter().map(|(key, member)| (*key, member.root())))
        }
        _ => Ok(value.into()),
    }
}

/// What happens at the end of a path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Delete,
    /// Sets a value that is there.
    Replace,
    /// As `Replace`, and adds the last step if it is missing.
    Set,
    InsertBefore,
    InsertAfter,
    /// The assignment to subscripts: adds all missing steps, and fills arrays with nulls up to the index.
    Assign,
}

/// A change at a path of keys and indexes.
pub(crate) struct Edit<'a> {
    pub action: Action,
    pub path: &'a [Datum],
    pub value: Node<'a>,
}

impl Edit<'_> {
    pub fn apply(&self, document: Node<'_>) -> Result<Jsonb, DatumError> {
        let only_changes = matches!(self.action, Action::Delete | Action::Replace);
        match self.action {
            Action::Assign if self.path.len() > DEPTH_MAX => Err(too_deep()),
            Action::Assign => build::finish(self.within(document, 0)?),
            Action::Delete if document.kind().is_scalar() => invalid("cannot delete path in scalar"),
            _ if document.kind().is_scalar() => invalid("cannot set path in scalar"),
            _ if self.path.is_empty() || only_changes && document.count() == 0 => Ok(document.into()),
            _ => build::finish(self.within(document, 0)?),
        }
    }

    fn step(&self, level: usize) -> Result<&str, DatumError> {
        self.path.get(level).and_then(Datum::as_str).ok_or_else(|| {
            DatumError::NullValueNotAllowed(format!("path element at position {} is null", level + 1))
        })
    }

    /// Whether a step that the document does not have is added.
    fn adds(&self, level: usize) -> bool {
        match self.action {
            Action::Delete | Action::Replace => false,
            Action::Assign => true,
            Action::Set | Action::InsertBefore | Action::InsertAfter => level + 1 == self.path.len(),
        }
    }

    /// What takes the place of `node`, to which the first `level` steps have led.
    fn within(&self, node: Node<'_>, level: usize) -> Result<Jsonb, DatumError> {
        if level == self.path.len() {
            Cost::default().add_bytes(self.value.size(), level)?;
            return Ok(self.value.into());
        }
        let step = self.step(level)?;
        match node.kind() {
            Kind::Object => self.within_object(node, step, level),
            Kind::Array => self.within_array(node, step, level),
            _ if self.action == Action::Assign => {
                let error = Condition::InvalidParameterValue.error("cannot replace existing key");
                Err(error
                    .with_detail("The path assumes key is a composite object, but it is a scalar value.")
                    .into())
            }
            _ => Ok(node.into()),
        }
    }

    fn within_object(&self, object: Node<'_>, key: &str, level: usize) -> Result<Jsonb, DatumError> {
        let is_last = level + 1 == self.path.len();
        let new = match (object.field(key), self.action) {
            (Some(_), Action::Delete) if is_last => return delete_keys(object, &self.path[level..]),
            (Some(_), Action::InsertBefore | Action::InsertAfter) if is_last => {
                let error = Condition::InvalidParameterValue.error("cannot replace existing key");
                return Err(error.with_hint("Try using the function jsonb_set to replace key value.").into());
            }
            (Some(old), _) => self.within(old, level + 1)?,
            (None, _) if self.adds(level) => self.created(level + 1)?,
            (None, _) => return Ok(object.into()),
        };
        build::unmeasured_object(object.members().chain([(key, new.root())]))
    }

    fn within_array(&self, array: Node<'_>, step: &str, level: usize) -> Result<Jsonb, DatumError> {
        let Some(index) = parse_index(step) else {
            let what = format!("path element at position {} is not an integer: \"{step}\"", level + 1);
            return Err(DatumError::MalformedText(what));
        };
        let Some(at) = position(index, array.count()) else { return self.beyond_array(array, index, level) };

        let is_last = level + 1 == self.path.len();
        let new = self.within(array.value(at), level + 1)?;
        let mut elements: Vec<Node<'_>> = array.elements().collect();
        match self.action {
            Action::Delete if is_last => {
                elements.remove(at);
            }
            Action::InsertBefore if is_last => elements.insert(at, new.root()),
            Action::InsertAfter if is_last => elements.insert(at + 1, new.root()),
            _ => elements[at] = new.root(),
        }
        build::unmeasured_array(elements)
    }

    /// An index before the first element or after the last.
    fn beyond_array(&self, array: Node<'_>, index: i32, level: usize) -> Result<Jsonb, DatumError> {
        if !self.adds(level) {
            return Ok(array.into());
        }
        let new = self.created(level + 1)?;
        match (usize::try_from(index), self.action) {
            (Ok(at), Action::Assign) => {
                build::unmeasured_array(array.elements().chain(gap(at - array.count())?).chain([new.root()]))
            }
            (Ok(_), _) => build::unmeasured_array(array.elements().chain([new.root()])),
            (Err(_), Action::Assign) => {
                invalid(format!("path element at position {} is out of range: {index}", level + 1))
            }
            (Err(_), _) => build::unmeasured_array([new.root()].into_iter().chain(array.elements())),
        }
    }

    /// The value within a new container for each step from `level` on: an array for an index, else an object.
    fn created(&self, level: usize) -> Result<Jsonb, DatumError> {
        (level..self.path.len()).rev().try_fold(Jsonb::from(self.value), |inner, level| {
            // Refuses what is too large before each container around it copies it.
            Cost::default().add_bytes(inner.size(), level + 1)?;
            let step = self.step(level)?;
            match parse_index(step) {
                Some(index) => {
                    build::unmeasured_array(gap(usize::try_from(index).unwrap_or(0))?.chain([inner.root()]))
                }
                None => build::unmeasured_object([(step, inner.root())]),
            }
        })
    }
}

fn gap<'a>(count: usize) -> Result<impl Iterator<Item = Node<'a>>, DatumError> {
    if count > GAP_ELEMENTS_MAX {
        let what =
            format!("jsonb subscript lies {count} elements beyond the array, more than {GAP_ELEMENTS_MAX}");
        return Err(DatumError::ProgramLimitExceeded(what));
    }
    Ok(std::iter::repeat_n(Node::NULL, count))
}
