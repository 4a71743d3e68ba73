//! A short list that only grows. Reading takes no lock, because the machine reads one for each expression that it evaluates.

use std::ops::Deref;
use std::sync::OnceLock;

/// Further items are made for each use. A trigger's function may serve this many tables at full speed.
const LENGTH_MAX: usize = 256;

pub struct Chain<T>(OnceLock<Box<(T, Chain<T>)>>);

/// An item of a chain, or one that found no room there.
pub enum Kept<'a, T> {
    Shared(&'a T),
    Own(Box<T>),
}

impl<T> Deref for Kept<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        match self {
            Kept::Shared(item) => item,
            Kept::Own(item) => item,
        }
    }
}

impl<T> Default for Chain<T> {
    fn default() -> Chain<T> {
        Chain(OnceLock::new())
    }
}

impl<T> Chain<T> {
    /// # Errors
    /// Those of `make`.
    pub fn find_or_add<E>(
        &self,
        fits: impl Fn(&T) -> bool,
        make: impl FnOnce() -> Result<T, E>,
    ) -> Result<Kept<'_, T>, E> {
        let (mut rest, mut length) = (self, 0);
        while let Some(link) = rest.0.get() {
            if fits(&link.0) {
                return Ok(Kept::Shared(&link.0));
            }
            (rest, length) = (&link.1, length + 1);
        }

        let mut own = Some(make()?);
        if length < LENGTH_MAX {
            // Another thread may have added a link meanwhile.
            let link =
                rest.0.get_or_init(|| Box::new((own.take().expect("it is taken once"), Chain::default())));
            if own.is_none() {
                return Ok(Kept::Shared(&link.0));
            }
        }
        Ok(Kept::Own(Box::new(own.expect("the chain has not taken it"))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_beyond_the_bound_are_made_anew() {
        let chain = Chain::default();
        for round in 0..2 {
            for item in 0..LENGTH_MAX + 2 {
                let mut was_made = false;
                let make = || {
                    was_made = true;
                    Ok::<_, ()>(item)
                };
                assert_eq!(*chain.find_or_add(|own| *own == item, make).unwrap(), item);
                assert_eq!(was_made, round == 0 || item >= LENGTH_MAX);
            }
        }
    }
}
