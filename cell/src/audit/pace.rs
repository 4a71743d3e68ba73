//! Makes a search background work: it yields its core, waits for its turn after each piece, and ends when nobody waits for it.

use runtime::background::{self, Class, Paced};
use std::io;

/// A few milliseconds of reading.
const PIECE_BYTES: usize = 1 << 20;
/// What a row or a batch counts for besides its bytes.
const STEP_BYTES: usize = 64;
/// What a seek, or a look at a file, counts for.
pub(super) const SEEK_BYTES: usize = 16 << 10;

/// For the thread that makes it, which must run no tasks.
pub(crate) struct Pace<'a> {
    paced: Paced,
    bytes: usize,
    is_abandoned: &'a dyn Fn() -> bool,
}

impl<'a> Pace<'a> {
    pub fn new(is_abandoned: &'a dyn Fn() -> bool) -> Pace<'a> {
        Pace { paced: Paced::begin(Class::Background), bytes: 0, is_abandoned }
    }

    /// Notes that so many bytes have been read.
    ///
    /// # Errors
    /// As `check`.
    pub(super) fn advance(&mut self, bytes: usize) -> io::Result<()> {
        if bytes >= SEEK_BYTES {
            background::offer_core();
        } else {
            background::step();
        }

        self.bytes += bytes + STEP_BYTES;
        if self.bytes < PIECE_BYTES {
            return Ok(());
        }
        self.bytes = 0;
        self.paced.next_piece(Class::Background);
        self.check()
    }

    /// # Errors
    /// The search is to end.
    pub(super) fn check(&self) -> io::Result<()> {
        if (self.is_abandoned)() { Err(io::Error::other("the search was given up")) } else { Ok(()) }
    }
}
