//! LIKE among the columns of CREATE TABLE.

use super::ddl::ObjectName;
use super::parser::Parser;
use crate::error::Result;

/// What LIKE copies besides the names, types and NOT NULL of columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Included {
    Comments,
    Constraints,
    Defaults,
    Generated,
    Identity,
    Indexes,
    Statistics,
}

/// Tables have nothing of the last two that could be copied.
const OPTIONS: [(&str, Option<Included>); 9] = [
    ("comments", Some(Included::Comments)),
    ("constraints", Some(Included::Constraints)),
    ("defaults", Some(Included::Defaults)),
    ("generated", Some(Included::Generated)),
    ("identity", Some(Included::Identity)),
    ("indexes", Some(Included::Indexes)),
    ("statistics", Some(Included::Statistics)),
    ("compression", None),
    ("storage", None),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Like {
    pub source: ObjectName,
    /// How many of the statement's own columns stand before it.
    pub position: usize,
    included: Vec<Included>,
}

impl Like {
    /// What a new partition takes over with the columns of its parent.
    pub fn of_parent(source: ObjectName) -> Like {
        Like { source, position: 0, included: vec![Included::Defaults, Included::Generated] }
    }

    pub fn includes(&self, what: Included) -> bool {
        self.included.contains(&what)
    }
}

impl Parser<'_> {
    /// What follows LIKE.
    pub(super) fn like_clause(&mut self, position: usize) -> Result<Like> {
        let mut like = Like { source: self.object_name()?, position, included: Vec::new() };
        while self.is_any(&["including", "excluding"]) {
            let is_including = self.is("including");
            self.pos += 1;
            let named: Vec<_> = OPTIONS.iter().filter(|(word, _)| self.is(word) || self.is("all")).collect();
            if named.is_empty() {
                return self.unexpected();
            }
            self.pos += 1;

            for what in named.into_iter().filter_map(|(_, what)| *what) {
                like.included.retain(|other| *other != what);
                like.included.extend(is_including.then_some(what));
            }
        }
        Ok(like)
    }
}
