//! Makes packed vectors of others. Each function can fail with `TooLarge`.

use super::packed::{Builder, Entry, Vector, Writer};
use super::position::{Position, Weight};
use crate::error::Result;
use std::collections::HashSet;

/// A vector without positions.
///
/// # Errors
/// See the module.
pub fn of_lexemes(lexemes: &[&str]) -> Result<Vec<u8>> {
    let mut builder = Builder::default();
    lexemes.iter().try_for_each(|lexeme| builder.add((*lexeme).to_owned(), []))?;
    builder.finish()
}

impl Vector<'_> {
    /// Keeps the entries for which `change` says so, with the positions that it leaves.
    fn changed(self, change: impl Fn(Entry<'_>, &mut Vec<Position>) -> bool) -> Result<Vec<u8>> {
        let (mut writer, mut positions) = (Writer::new(), Vec::new());
        for entry in self.entries() {
            positions.clear();
            positions.extend(entry.positions());
            if change(entry, &mut positions) {
                writer.push(entry.bytes, &positions);
            }
        }
        writer.finish()
    }

    /// Without positions.
    pub fn stripped(self) -> Result<Vec<u8>> {
        self.changed(|_, positions| {
            positions.clear();
            true
        })
    }

    /// Gives a weight to the positions of these lexemes, or of all.
    pub fn with_weight(self, weight: Weight, lexemes: Option<&[&str]>) -> Result<Vec<u8>> {
        let chosen: Option<HashSet<&str>> = lexemes.map(|lexemes| lexemes.iter().copied().collect());
        self.changed(|entry, positions| {
            if chosen.as_ref().is_none_or(|chosen| chosen.contains(entry.lexeme())) {
                positions.iter_mut().for_each(|position| position.weight = weight);
            }
            true
        })
    }

    pub fn without(self, lexemes: &[&str]) -> Result<Vec<u8>> {
        let lexemes: HashSet<&str> = lexemes.iter().copied().collect();
        self.changed(|entry, _| !lexemes.contains(entry.lexeme()))
    }

    /// Only the positions with one of these weights, and their lexemes.
    pub fn filtered(self, weights: &[Weight]) -> Result<Vec<u8>> {
        let wanted = weights.iter().fold(0, |set, weight| set | weight.bit());
        self.changed(|_, positions| {
            positions.retain(|position| wanted & position.weight.bit() != 0);
            !positions.is_empty()
        })
    }

    /// The vector of a document that goes on with another.
    pub fn followed_by(self, other: Vector<'_>) -> Result<Vec<u8>> {
        let last = self.entries().flat_map(Entry::positions).map(|position| position.at).max().unwrap_or(0);
        let mut builder = Builder::default();
        for entry in self.entries() {
            builder.add(entry.lexeme().to_owned(), entry.positions())?;
        }

        for entry in other.entries() {
            // Of the positions that fall on the last possible one, the earliest keeps its weight.
            let own = self.entries_from(entry.lexeme()).next().filter(|own| own.bytes == entry.bytes);
            let mut is_full = own.is_some_and(|own| own.positions().any(|own| own.at == Position::LAST));
            let moved =
                entry.positions().map(|own| Position::new(u32::from(own.at) + u32::from(last), own.weight));
            let kept = moved.take_while(|own| !std::mem::replace(&mut is_full, own.at == Position::LAST));
            builder.add(entry.lexeme().to_owned(), kept)?;
        }
        builder.finish()
    }
}
