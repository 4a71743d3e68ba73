//! LIKE among the columns of CREATE TABLE.

use super::ddl::ObjectName;
use super::parser::Parser;
use crate::error::Result;

/// What LIKE copies besides the names, types and NOT NULL of columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Included {
    Comments,
    Compression,
    Constraints,
    Defaults,
    Generated,
    Identity,
    Indexes,
    /// With the residency policy.
    Locality,
    Statistics,
    Storage,
}

const OPTIONS: [(&str, Included); 10] = [
    ("comments", Included::Comments),
    ("compression", Included::Compression),
    ("constraints", Included::Constraints),
    ("defaults", Included::Defaults),
    ("generated", Included::Generated),
    ("identity", Included::Identity),
    ("indexes", Included::Indexes),
    ("locality", Included::Locality),
    ("statistics", Included::Statistics),
    ("storage", Included::Storage),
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
        Like {
            source,
            position: 0,
            included: vec![Included::Compression, Included::Defaults, Included::Generated, Included::Storage],
        }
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

            for what in named.into_iter().map(|(_, what)| *what) {
                like.included.retain(|other| *other != what);
                like.included.extend(is_including.then_some(what));
            }
        }
        Ok(like)
    }
}
