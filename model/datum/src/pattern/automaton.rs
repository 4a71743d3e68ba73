//! A nondeterministic automaton over characters, of which any fragment can be run in either direction.
//!
//! A back reference is approximated by its group's expression; `divide` compares the text.

use super::regex::Flags;
use super::syntax::{Atom, Count, Direction, Piece, too_complex};
use crate::DatumError;
use regex_automata::util::look::Look;
use regex_syntax::hir::{Class, ClassUnicode, HirKind};
use std::collections::HashMap;

/// Most edges of one automaton: about 16 MB.
const EDGES_MAX: usize = 100_000;

pub(super) type State = u32;

/// The states between two. None of its edges leads to `entry` or from `exit`, so neighbours can share these.
#[derive(Clone, Copy)]
pub(super) struct Fragment {
    pub entry: State,
    pub exit: State,
}

/// What an edge consumes or demands.
#[derive(Clone, Copy)]
pub(super) enum Label {
    Empty,
    Any,
    Char(char),
    /// An index into `Automaton::classes`.
    Class(u32),
    Anchor(Look),
    /// An index into `Automaton::lookarounds`.
    Lookaround {
        index: u32,
        negated: bool,
    },
}

pub(super) struct CharSet {
    /// A bit for each ASCII character, which spares the search among the ranges.
    ascii: u128,
    class: ClassUnicode,
}

impl CharSet {
    fn new(class: ClassUnicode) -> CharSet {
        let members = class.iter().flat_map(|range| range.start()..=range.end()).take_while(char::is_ascii);
        CharSet { ascii: members.fold(0, |bits, c| bits | (1 << u32::from(c))), class }
    }

    pub fn contains(&self, c: char) -> bool {
        if c.is_ascii() {
            return (self.ascii >> u32::from(c)) & 1 == 1;
        }
        let ranges = self.class.ranges();
        ranges.get(ranges.partition_point(|range| range.end() < c)).is_some_and(|range| range.start() <= c)
    }
}

#[derive(Default)]
pub(super) struct Automaton {
    /// The edges that leave each state, and those that reach it.
    pub outgoing: Vec<Vec<(Label, State)>>,
    pub incoming: Vec<Vec<(Label, State)>>,
    pub classes: Vec<CharSet>,
    /// Each comes after those within it.
    pub lookarounds: Vec<(Direction, Fragment)>,
}

pub(super) struct Builder<'s> {
    pub automaton: Automaton,
    pub groups: Vec<&'s Atom>,
    flags: Flags,
    edges: usize,
    leaves: HashMap<&'s str, Label>,
    lookarounds: HashMap<*const Atom, u32>,
    /// A group is being copied for a back reference, to which its constraints do not apply.
    approximating: bool,
}

impl<'s> Builder<'s> {
    pub fn new(root: &'s Atom, flags: Flags) -> Builder<'s> {
        let mut groups = Vec::new();
        root.collect_groups(&mut groups);
        let (leaves, lookarounds) = (HashMap::new(), HashMap::new());
        Builder {
            automaton: Automaton::default(),
            groups,
            flags,
            edges: 0,
            leaves,
            lookarounds,
            approximating: false,
        }
    }

    pub fn state(&mut self) -> State {
        self.automaton.outgoing.push(Vec::new());
        self.automaton.incoming.push(Vec::new());
        (self.automaton.outgoing.len() - 1) as State
    }

    pub fn detached(&mut self) -> Fragment {
        Fragment { entry: self.state(), exit: self.state() }
    }

    /// A fragment with states of its own, as one way through `outer`.
    pub fn within(&mut self, outer: Fragment) -> Result<Fragment, DatumError> {
        let inner = self.detached();
        self.edge(outer.entry, Label::Empty, inner.entry)?;
        self.edge(inner.exit, Label::Empty, outer.exit)?;
        Ok(inner)
    }

    /// Cuts a fragment into `count` consecutive ones.
    pub fn chain(&mut self, whole: Fragment, count: usize) -> Result<Vec<Fragment>, DatumError> {
        if count > EDGES_MAX {
            return Err(too_complex());
        }
        if count == 0 {
            self.edge(whole.entry, Label::Empty, whole.exit)?;
        }

        let mut entry = whole.entry;
        let link = |i| {
            let exit = if i == count { whole.exit } else { self.state() };
            Fragment { entry: std::mem::replace(&mut entry, exit), exit }
        };
        Ok((1..=count).map(link).collect())
    }

    fn edge(&mut self, from: State, label: Label, to: State) -> Result<(), DatumError> {
        self.edges += 1;
        if self.edges > EDGES_MAX {
            return Err(too_complex());
        }
        self.automaton.outgoing[from as usize].push((label, to));
        self.automaton.incoming[to as usize].push((label, from));
        Ok(())
    }

    pub fn branch(&mut self, pieces: &'s [Piece], at: Fragment) -> Result<(), DatumError> {
        let links = self.chain(at, pieces.len())?;
        pieces.iter().zip(links).try_for_each(|(piece, link)| self.repeat(&piece.atom, piece.count, link))
    }

    pub fn repeat(&mut self, atom: &'s Atom, count: Count, at: Fragment) -> Result<(), DatumError> {
        let copies = count.max.unwrap_or(count.min.max(1));
        for (i, mut link) in self.chain(at, copies)?.into_iter().enumerate() {
            if i >= count.min {
                self.edge(link.entry, Label::Empty, at.exit)?;
            }
            if count.max.is_none() && i + 1 == copies {
                link = self.looped(link)?;
            }
            self.atom(atom, link)?;
        }
        Ok(())
    }

    /// A fragment that is passed once or more on the way through `outer`.
    fn looped(&mut self, outer: Fragment) -> Result<Fragment, DatumError> {
        let body = self.within(outer)?;
        self.edge(body.exit, Label::Empty, body.entry)?;
        Ok(body)
    }

    pub fn atom(&mut self, atom: &'s Atom, at: Fragment) -> Result<(), DatumError> {
        let label = match atom {
            Atom::Alternatives(branches) => {
                return branches.iter().try_for_each(|branch| self.branch(branch, at));
            }
            Atom::Group(_, inner) => return self.atom(inner, at),
            Atom::BackReference(group) => return self.back_reference(*group, at),
            Atom::Leaf(text) => self.leaf(text)?,
            Atom::Lookaround { .. } if self.approximating => Label::Empty,
            Atom::Lookaround { direction, negated, inner } => {
                Label::Lookaround { index: self.lookaround(*direction, inner)?, negated: *negated }
            }
        };
        let is_waived = self.approximating && matches!(label, Label::Anchor(_));
        self.edge(at.entry, if is_waived { Label::Empty } else { label }, at.exit)
    }

    fn back_reference(&mut self, group: usize, at: Fragment) -> Result<(), DatumError> {
        // Within a copy any text will do, so a chain of references does not deepen the recursion.
        if self.approximating {
            let body = self.looped(at)?;
            self.edge(body.entry, Label::Any, body.exit)?;
            return self.edge(at.entry, Label::Empty, at.exit);
        }

        self.approximating = true;
        let copied = self.atom(self.groups[group - 1], at);
        self.approximating = false;
        copied
    }

    fn lookaround(&mut self, direction: Direction, inner: &'s Atom) -> Result<u32, DatumError> {
        if let Some(index) = self.lookarounds.get(&std::ptr::from_ref(inner)) {
            return Ok(*index);
        }

        let fragment = self.detached();
        self.atom(inner, fragment)?;
        let index = self.automaton.lookarounds.len() as u32;
        self.automaton.lookarounds.push((direction, fragment));
        self.lookarounds.insert(inner, index);
        Ok(index)
    }

    fn leaf(&mut self, text: &'s str) -> Result<Label, DatumError> {
        if let Some(label) = self.leaves.get(text) {
            return Ok(*label);
        }

        let mut parser =
            regex_syntax::ParserBuilder::new().case_insensitive(self.flags.folds_unicode()).build();
        let label = match parser.parse(text).map(|leaf| leaf.into_kind()) {
            Ok(HirKind::Literal(bytes)) => String::from_utf8_lossy(&bytes.0).chars().next().map(Label::Char),
            Ok(HirKind::Look(look)) => Look::from_repr(look.as_repr()).map(Label::Anchor),
            Ok(HirKind::Class(Class::Unicode(class))) => Some(self.class(class)),
            Ok(HirKind::Class(Class::Bytes(class))) => {
                class.to_unicode_class().map(|class| self.class(class))
            }
            _ => None,
        };
        let label =
            label.ok_or_else(|| DatumError::Internal(format!("{text} is no single character or anchor")))?;
        self.leaves.insert(text, label);
        Ok(label)
    }

    fn class(&mut self, class: ClassUnicode) -> Label {
        // An edge with its state takes as much memory as 16 ranges.
        self.edges += class.ranges().len() / 16;
        self.automaton.classes.push(CharSet::new(class));
        Label::Class(self.automaton.classes.len() as u32 - 1)
    }
}
