//! A stretch of a document in which ranks and headlines look for a match, while it grows by one occurrence at a time.

use crate::error::{Host, Result};
use crate::matching::{Words, holds};
use crate::query::{Operand, Query};
use std::collections::BTreeMap;
use std::ptr;

pub(crate) struct Stretch<'q> {
    query: &'q Query,
    /// From right to left. `add` knows them by their indexes, for equal ones may begin at different words of a headline.
    pub operands: Vec<&'q Operand>,
    /// The same indexes, by the operands' addresses.
    numbers: BTreeMap<*const Operand, usize>,
    positions: Vec<Vec<u32>>,
    /// The operands that have some.
    present: Vec<usize>,
}

impl<'q> Stretch<'q> {
    pub fn new(query: &'q Query) -> Stretch<'q> {
        let operands = query.operands();
        let numbers = operands.iter().map(|operand| ptr::from_ref(*operand)).zip(0..).collect();
        Stretch { query, positions: vec![Vec::new(); operands.len()], operands, numbers, present: Vec::new() }
    }

    pub fn clear(&mut self) {
        self.present.drain(..).for_each(|number| self.positions[number].clear());
    }

    pub fn add(&mut self, number: usize, position: u32) {
        if self.positions[number].is_empty() {
            self.present.push(number);
        }
        self.positions[number].push(position);
    }

    pub fn matches(&self, host: &dyn Host) -> Result<bool> {
        self.query.root().map_or(Ok(false), |root| holds(root, self, host))
    }
}

impl Words for Stretch<'_> {
    fn have(&self, operand: &Operand) -> bool {
        !self.positions[self.numbers[&ptr::from_ref(operand)]].is_empty()
    }

    fn positions(&self, operand: &Operand) -> Option<Vec<u32>> {
        let mut positions = self.positions[self.numbers[&ptr::from_ref(operand)]].clone();
        positions.sort_unstable();
        positions.dedup();
        Some(positions)
    }
}
