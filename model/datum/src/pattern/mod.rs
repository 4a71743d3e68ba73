//! Pattern matching: LIKE, SIMILAR TO and POSIX regular expressions.
//!
//! The `regex` crate tells quickly whether and where a match begins, but it ends matches as Perl does: the first alternative
//! that fits wins. PostgreSQL takes the longest match, or the shortest if the first quantifier is not greedy, and divides it
//! among the groups by the same rule (manual 9.7.3.5). So ends and groups are found here:
//!
//! `translate` reads a pattern into `syntax`; `automaton` and `parts` compile it; `scan` runs a fragment of the automaton over a
//! text; `starts` stands in for the crate where a text is long; `divide` finds the groups; `engine` puts these together.

pub mod ascii;
mod automaton;
mod divide;
pub mod engine;
pub mod like;
mod parts;
mod positions;
pub mod regex;
mod scan;
pub mod similar;
mod starts;
mod syntax;
mod translate;
