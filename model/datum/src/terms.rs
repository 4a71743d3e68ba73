//! What a condition asks of an inverted index.

pub type Term = Vec<u8>;

/// A value can meet a condition only if it satisfies each group. Without groups any value can.
pub type Groups = Vec<Group>;

/// What `any_of` keeps of the groups of each alternative.
const UNITED_GROUPS_MAX: usize = 16;

/// The terms from `first` on, up to the last that begins with `through`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TermRange {
    pub first: Term,
    pub through: Term,
}

/// A value satisfies it if it has enough of these terms.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group {
    pub terms: Vec<Term>,
    pub ranges: Vec<TermRange>,
    /// How many distinct ones are enough; at least 1.
    pub needed: usize,
}

impl Group {
    /// Without terms no value satisfies it.
    pub fn any(terms: Vec<Term>) -> Group {
        Group { terms, ranges: Vec::new(), needed: 1 }
    }

    pub fn between(first: Term, through: Term) -> Group {
        Group { ranges: vec![TermRange { first, through }], ..Group::any(Vec::new()) }
    }
}

pub fn all_of(terms: impl IntoIterator<Item = Term>) -> Groups {
    terms.into_iter().map(|term| Group::any(vec![term])).collect()
}

/// What a value has that meets one of several searches: any choice of one group from each search, united, is a group of all.
/// The choices here pair the first groups, then the second ones, and so on, as they belong together in searches of one form.
pub fn any_of(mut alternatives: Vec<Groups>) -> Groups {
    if alternatives.len() == 1 || alternatives.iter().any(Vec::is_empty) {
        return alternatives.pop().filter(|_| alternatives.is_empty()).unwrap_or_default();
    }

    let united = |at: usize| {
        let chosen = || alternatives.iter().map(move |groups| &groups[at % groups.len()]);
        Group {
            terms: distinct(chosen().flat_map(|group| &group.terms)),
            ranges: distinct(chosen().flat_map(|group| &group.ranges)),
            needed: chosen().map(|group| group.needed).min().unwrap_or(1),
        }
    };
    (0..alternatives.iter().map(Vec::len).max().unwrap_or(0).min(UNITED_GROUPS_MAX)).map(united).collect()
}

fn distinct<'a, T: Ord + Clone + 'a>(items: impl Iterator<Item = &'a T>) -> Vec<T> {
    items.collect::<std::collections::BTreeSet<_>>().into_iter().cloned().collect()
}
