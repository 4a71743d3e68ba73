//! An operator without one of its inputs, to be put on top of each path of that input.

use crate::plan::Rel;
use crate::rules::estimate::Price;
use crate::rules::path::Path;

#[derive(Clone)]
pub(super) struct Shell {
    pub rel: Rel,
    /// The position of the input.
    at: usize,
    /// The rows that it is expected to yield for each that it reads.
    growth: f64,
}

impl Shell {
    pub fn open(mut rel: Rel, at: usize) -> (Shell, Rel) {
        let input = std::mem::replace(rel.inputs_mut().swap_remove(at), Rel::one_row());
        let growth = if rel.rows > 0.0 && input.rows > 0.0 { rel.rows / input.rows } else { 1.0 };
        (Shell { rel, at, growth }, input)
    }

    /// A path has its own number of rows, since it may take its table for larger than the estimates do.
    pub fn rows(&self, input: &Price) -> f64 {
        input.rows * self.growth
    }

    pub fn around(mut self, input: Rel) -> Rel {
        *self.rel.inputs_mut().swap_remove(self.at) = input;
        self.rel
    }

    /// `price` gets that of the input, and the rows that the operator makes of it.
    pub fn around_each(self, paths: Vec<Path>, price: impl Fn(Price, f64) -> Price) -> Vec<Path> {
        let shells = std::iter::repeat_n(self, paths.len());
        let on_top = |(path, shell): (Path, Shell)| Path {
            price: price(path.price, shell.rows(&path.price)),
            plan: shell.around(path.plan),
        };
        paths.into_iter().zip(shells).map(on_top).collect()
    }
}
