//! The blocks and loops around a place in a body: their labels, and the variables that they declare.

use crate::code::{Address, Meaning, Reference, VariableId};
use std::collections::HashMap;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ScopeKind {
    Block,
    /// CONTINUE leaves all but `depth` blocks and loops, and goes on at `again`.
    Loop {
        again: Address,
        depth: usize,
    },
    /// It only holds names, such as the arguments of a cursor.
    Names,
}

pub struct Scope {
    pub label: Option<String>,
    pub kind: ScopeKind,
    pub variables: HashMap<String, VariableId>,
    /// The jumps to its end.
    pub exits: Vec<Address>,
}

/// The innermost last.
#[derive(Default)]
pub struct Scopes(pub Vec<Scope>);

impl Scopes {
    pub fn open(&mut self, label: Option<String>, kind: ScopeKind) {
        self.0.push(Scope { label, kind, variables: HashMap::new(), exits: Vec::new() });
    }

    /// Returns the jumps to its end.
    pub fn close(&mut self) -> Vec<Address> {
        self.0.pop().map_or_else(Vec::new, |scope| scope.exits)
    }

    pub fn add(&mut self, name: &str, variable: VariableId) {
        if let Some(scope) = self.0.last_mut() {
            scope.variables.insert(name.to_owned(), variable);
        }
    }

    pub fn innermost_has(&self, name: &str) -> bool {
        self.0.last().is_some_and(|scope| scope.variables.contains_key(name))
    }

    /// What a dotted name could mean here.
    pub fn find(&self, name: &[String]) -> Reference {
        let mut meanings = Vec::new();
        for scope in self.0.iter().rev() {
            let labelled = name.split_first().filter(|(label, _)| scope.label.as_ref() == Some(*label));
            for rest in [name].into_iter().chain(labelled.map(|(_, rest)| rest)) {
                if let [own] | [own, _] = rest
                    && let Some(&variable) = scope.variables.get(own)
                {
                    meanings.push(Meaning { variable, field: rest.get(1).cloned() });
                }
            }
        }

        let reachable = meanings.iter().position(|meaning| meaning.field.is_none());
        meanings.truncate(reachable.map_or(usize::MAX, |last| last + 1));
        Reference { name: name.to_vec(), meanings }
    }

    /// The variable that a name means as a whole.
    pub fn variable(&self, name: &[String]) -> Option<VariableId> {
        self.find(name)
            .meanings
            .pop()
            .filter(|meaning| meaning.field.is_none())
            .map(|meaning| meaning.variable)
    }
}
