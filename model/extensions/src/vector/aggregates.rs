//! The aggregates `sum` and `avg` of vectors. A sum has the precision of its elements, and a mean is accumulated in double precision.

use super::element::Element;
use super::functions::add;
use super::value::{Vector, check_dimensions, collect, element, expect_dimensions, overflow};
use datum::function::Accumulator;
use datum::functions::args::{FromDatum, get};
use datum::{Array, Datum, DatumError, EvalContext, TypeId};
use std::marker::PhantomData;

pub(super) struct Sum<E> {
    /// NULL before the first vector.
    total: Datum,
    element: PhantomData<E>,
}

impl<E: Element> Sum<E> {
    pub fn create(_: &[TypeId]) -> Box<dyn Accumulator> {
        Box::new(Sum::<E> { total: Datum::Null, element: PhantomData })
    }
}

impl<E: Element> Accumulator for Sum<E> {
    fn add(&mut self, _: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        let Some(next) = get::<Option<Vector<E>>>(args, 0)? else { return Ok(()) };
        self.total = match Vector::from_datum(&self.total) {
            Some(total) => add(total, next)?,
            None => next.to_datum(),
        };
        Ok(())
    }

    fn state(&self) -> Vec<Datum> {
        vec![self.total.clone()]
    }

    fn merge(&mut self, ctx: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        self.add(ctx, state)
    }

    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        Ok(self.total.clone())
    }

    fn size(&self) -> usize {
        size_of::<Self>() + self.total.payload_bytes()
    }
}

/// The number of vectors so far, and the sum of each dimension. SQL sees this state as one array, with the number first.
pub(super) struct Mean<E> {
    count: f64,
    sums: Vec<f64>,
    element: PhantomData<E>,
}

impl<E: Element> Mean<E> {
    pub fn create(_: &[TypeId]) -> Box<dyn Accumulator> {
        Box::new(Mean::<E> { count: 0.0, sums: Vec::new(), element: PhantomData })
    }

    /// Reads the state in the argument at `index`.
    fn read(args: &[Datum], index: usize) -> Result<Mean<E>, DatumError> {
        let state: &Array = get(args, index)?;
        let numbers: Option<Vec<f64>> = state.values.iter().map(f64::from_datum).collect();
        match numbers.as_deref() {
            Some([count, sums @ ..]) if !state.is_multidimensional() => {
                Ok(Mean { count: *count, sums: sums.to_vec(), element: PhantomData })
            }
            _ => Err(DatumError::InvalidParameterValue(
                "expected state array: a count, followed by sums".into(),
            )),
        }
    }

    fn to_array(&self) -> Datum {
        Datum::array(
            TypeId::FLOAT8,
            [self.count].iter().chain(&self.sums).copied().map(Datum::Float8).collect(),
        )
    }

    /// Adds the `sums` of `count` more vectors.
    fn include(
        &mut self,
        count: f64,
        dimensions: usize,
        sums: impl Iterator<Item = f64>,
    ) -> Result<(), DatumError> {
        self.count += count;
        if self.sums.is_empty() {
            self.sums.extend(sums);
            return Ok(());
        }

        expect_dimensions(self.sums.len(), dimensions)?;
        self.sums.iter_mut().zip(sums).for_each(|(own, other)| *own += other);
        if self.sums.iter().any(|sum| sum.is_infinite()) { Err(overflow()) } else { Ok(()) }
    }

    /// The function `vector_accum`.
    pub fn accumulate(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
        let mut mean = Mean::<E>::read(args, 0)?;
        mean.add(ctx, &args[1..]).map(|()| mean.to_array())
    }

    /// The function `vector_combine`.
    pub fn combine(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
        let mut mean = Mean::<E>::read(args, 0)?;
        mean.merge(ctx, &args[1..]).map(|()| mean.to_array())
    }

    /// The function `vector_avg`.
    pub fn finish(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
        Mean::<E>::read(args, 0)?.result(ctx)
    }
}

impl<E: Element> Accumulator for Mean<E> {
    fn add(&mut self, _: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        let next: Vector<E> = get(args, 0)?;
        self.include(1.0, next.dimensions(), next.floats().map(f64::from))
    }

    fn state(&self) -> Vec<Datum> {
        vec![self.to_array()]
    }

    fn merge(&mut self, _: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        let other = Mean::<E>::read(state, 0)?;
        if other.count == 0.0 {
            return Ok(());
        }
        if self.count == 0.0 {
            self.sums.clear();
        }
        self.include(other.count, other.sums.len(), other.sums.into_iter())
    }

    fn result(&self, _: &EvalContext) -> Result<Datum, DatumError> {
        if self.count == 0.0 {
            return Ok(Datum::Null);
        }
        check_dimensions::<E>(self.sums.len())?;
        collect(self.sums.iter().map(|sum| element::<E>((sum / self.count) as f32)))
    }

    fn size(&self) -> usize {
        size_of::<Self>() + size_of_val(self.sums.as_slice())
    }
}

#[cfg(test)]
mod tests {
    use super::super::element::Single;
    use super::*;

    #[test]
    fn partial_states_merge_to_the_whole() {
        let ctx = EvalContext::default();
        let rows =
            [[1.0, -2.0], [2.0, 4.0], [6.0, 1.0]].map(|row| Vector(&row.map(f32::to_le_bytes)).to_datum());
        let aggregates: [(fn(&[TypeId]) -> Box<dyn Accumulator>, [f32; 2]); 2] =
            [(Sum::<Single>::create, [9.0, 3.0]), (Mean::<Single>::create, [3.0, 1.0])];

        for (create, expected) in aggregates {
            let part = |rows: &[Datum]| {
                let mut part = create(&[]);
                rows.chunks(1).for_each(|row| part.add(&ctx, row).unwrap());
                part
            };
            for split in 0..=rows.len() {
                let mut whole = part(&rows[..split]);
                whole.merge(&ctx, &part(&rows[split..]).state()).unwrap();
                let result = whole.result(&ctx).unwrap();
                assert!(Vector::<Single>::from_datum(&result).unwrap().floats().eq(expected));
            }
        }
    }
}
