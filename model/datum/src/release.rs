//! The release that has brought a built-in function, operator or type.
//!
//! During a rolling upgrade older binaries read the catalog too, so no definition may name what they lack. Each row of the tables of
//! built-ins has a `since`, and the gate of the upgrade reads it. A new row needs nothing else:
//!
//! ```text
//! f(991, "point_distance", &[T::POINT, T::POINT], T::FLOAT8, distance).since(Release::V0_9),
//! POINT 600 "point" "point" 16 'G' false 1017 0 since V0_9;
//! ```

/// Later releases are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// 0.8 or before. The parser has lists of what these releases know.
    Earlier,
    V0_9,
    V0_10,
    V0_11,
}

/// Gives a row of a table of built-ins the method `since`.
macro_rules! dated {
    ($($row:ty),*) => {
        $(impl $row {
            /// The same row, as one that `release` has added.
            pub const fn since(self, release: $crate::Release) -> Self {
                Self { since: release, ..self }
            }
        })*
    };
}
pub(crate) use dated;
