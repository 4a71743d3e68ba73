//! Enum types: their values, and the members that give a value its label.
//!
//! A value holds the place of its member in the order and the label, so that comparing and printing need no catalog. Only
//! the place is stored: a label that is renamed changes no row.
//!
//! A place is a string of printable characters; places order by bytes as the members do. Between any two there is room for
//! another, so that a new member changes no row either. Places are on disk.

use crate::{Datum, DatumError, TypeId};
use std::sync::Arc;

/// The lowest digit of a place, which none ends in: above `a` and below `a!` there would be no room.
const ZERO: u8 = b'!';
/// Above the highest digit.
const TOP: u8 = b'~' + 1;
const DIGITS: usize = (TOP - ZERO) as usize;

/// A value of an enum type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EnumValue {
    pub ty: TypeId,
    /// The place; then, unless the value comes from storage and nobody has named it yet, NUL and the label.
    text: Arc<str>,
}

impl EnumValue {
    pub fn new(ty: TypeId, place: &str, label: &str) -> EnumValue {
        EnumValue { ty, text: format!("{place}\0{label}").into() }
    }
    /// What `text` gave, or a place alone.
    pub fn from_text(ty: TypeId, text: &str) -> EnumValue {
        EnumValue { ty, text: text.into() }
    }
    /// Place, NUL, label: sorts as the value does, and equal values have equal texts within one version of the catalog.
    pub fn text(&self) -> &str {
        &self.text
    }
    pub fn place(&self) -> &str {
        self.text.split_once('\0').map_or(&*self.text, |(place, _)| place)
    }
    /// Empty where the value has not been named yet.
    pub fn label(&self) -> &str {
        self.text.split_once('\0').map_or("", |(_, label)| label)
    }
}

/// An enum type at one version of the catalog.
#[derive(Clone, Debug)]
pub struct EnumType {
    pub id: TypeId,
    /// By place.
    members: Vec<EnumValue>,
}

impl EnumType {
    /// `members`: places and labels.
    pub fn new<'a>(id: TypeId, members: impl IntoIterator<Item = (&'a str, &'a str)>) -> EnumType {
        let mut members: Vec<EnumValue> =
            members.into_iter().map(|(place, label)| EnumValue::new(id, place, label)).collect();
        members.sort_by(|a, b| a.place().cmp(b.place()));
        EnumType { id, members }
    }
    pub fn id(&self) -> TypeId {
        self.id
    }
    /// All values, in order.
    pub fn members(&self) -> &[EnumValue] {
        &self.members
    }
    /// # Errors
    /// `InvalidEnumLabel`, for the client.
    pub fn value(&self, label: &str) -> Result<Datum, DatumError> {
        let found = self.members.iter().find(|m| m.label() == label);
        found
            .cloned()
            .map(Datum::Enum)
            .ok_or_else(|| DatumError::InvalidEnumLabel { ty: self.id, label: label.to_owned() })
    }
    /// Gives a value from storage, or the elements of an array, their labels.
    ///
    /// # Errors
    /// `UnknownEnumPlace`: the value was written by a newer version of the catalog.
    pub fn name(&self, datum: &mut Datum) -> Result<(), DatumError> {
        match datum {
            Datum::Enum(value) => {
                let at = self.members.binary_search_by(|m| m.place().cmp(value.place()));
                *value = self.members[at.map_err(|_| DatumError::UnknownEnumPlace(self.id))?].clone();
                Ok(())
            }
            Datum::Array(array) => {
                Arc::make_mut(array).values.iter_mut().try_for_each(|element| self.name(element))
            }
            _ => Ok(()),
        }
    }
}

/// Places for the members of a new type.
pub fn places(count: usize) -> Vec<String> {
    let mut width = 1;
    // At least one place is free between two.
    while DIGITS.pow(width) < 2 * (count + 1) {
        width += 1;
    }
    let digits = |mut number: usize| {
        let mut place: Vec<u8> = (0..width)
            .map(|_| {
                let digit = (number % DIGITS) as u8 + ZERO;
                number /= DIGITS;
                digit
            })
            .collect();
        place.reverse();
        String::from_utf8_lossy(&place).trim_end_matches(ZERO as char).to_owned()
    };
    (1..=count).map(|i| digits(i * DIGITS.pow(width) / (count + 1))).collect()
}

/// A place above `low` (empty: the beginning) and below `high` (`None`: the end).
pub fn place_between(low: &str, high: Option<&str>) -> String {
    let mut high = high.map(str::as_bytes);
    let mut place = String::new();
    for at in 0.. {
        let from = low.as_bytes().get(at).copied().unwrap_or(ZERO);
        let to = high.and_then(|h| h.get(at)).copied().unwrap_or(TOP);
        let gap = to.saturating_sub(from);
        if gap > 1 {
            // Most members are added at the end: small steps keep their places short.
            let step = if high.is_some() { gap / 2 } else { (gap / 8).max(1) };
            place.push((from + step) as char);
            break;
        }
        place.push(from as char);
        if gap == 1 {
            high = None; // whatever follows is below it already
        }
    }
    place
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const MOOD: TypeId = TypeId(16_384);

    #[test]
    fn places_of_a_new_type_ascend_and_are_short() {
        for count in [0, 1, 3, 46, 47, 5_000] {
            let places = places(count);
            assert_eq!(places.len(), count);
            assert!(places.is_sorted_by(|a, b| a < b), "{count}");
            assert!(places.iter().all(|p| !p.is_empty() && !p.ends_with('!')), "{count}");
        }
        assert_eq!(places(3), ["8", "P", "g"], "places are on disk");
        assert!(places(46).iter().all(|p| p.len() == 1));
    }

    #[test]
    fn a_hundred_members_at_the_end_keep_short_places() {
        let last = (0..100).fold(String::new(), |last, _| place_between(&last, None));
        assert!(last.len() <= 5, "{last}");
    }

    proptest! {
        #[test]
        fn there_is_always_room_between_two(steps in proptest::collection::vec(any::<prop::sample::Index>(), 1..200)) {
            let mut all = places(2);
            for step in steps {
                let at = step.index(all.len() + 1);
                let low = at.checked_sub(1).map_or("", |i| all[i].as_str());
                let place = place_between(low, all.get(at).map(String::as_str));
                prop_assert!(!place.ends_with('!'));
                all.insert(at, place);
                prop_assert!(all.is_sorted_by(|a, b| a < b), "{:?}", all);
            }
        }
    }

    #[test]
    fn a_stored_value_gets_its_label_back_or_says_that_it_is_newer() {
        let mood = EnumType::new(MOOD, [("P", "ok"), ("8", "sad")]);
        let labels: Vec<&str> = mood.members().iter().map(EnumValue::label).collect();
        assert_eq!(labels, ["sad", "ok"]);
        let stored = |place| Datum::Enum(EnumValue::from_text(MOOD, place));
        let mut array = Datum::array(MOOD, vec![stored("P"), Datum::Null]);
        mood.name(&mut array).unwrap();
        let Datum::Array(array) = array else { panic!("it was an array") };
        assert_eq!(array.values[0].label(), Some("ok"));
        assert_eq!(mood.name(&mut stored("Q")), Err(DatumError::UnknownEnumPlace(MOOD)));
    }

    #[test]
    fn an_unknown_label_is_refused() {
        let mood = EnumType::new(MOOD, [("8", "sad")]);
        assert_eq!(mood.value("sad").unwrap().label(), Some("sad"));
        assert!(matches!(mood.value("SAD"), Err(DatumError::InvalidEnumLabel { .. })));
    }
}
