//! The statements of sessions, and how often a run draws each.
//!
//! A run that does everything seldom gets deep into anything, and some statements hide the faults of others: any reader frees
//! the lock that SKIP LOCKED would pass for ever. So most mixes leave most kinds out.
//!
//! Source: Groce et al., "Swarm Testing", 2012.

use rand::{RngExt, rngs::StdRng};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statement {
    Get,
    /// Reads the rows with one id in all domiciles.
    GetTwins,
    /// Reads one row as an index entry, and then another row that the first read has prefetched.
    Lookup,
    Scan,
    /// Reads a row under a lock of any strength, waiting or not.
    Lock,
    /// Takes the first row that nobody has locked, and updates it.
    Claim,
    Put,
    /// Reads a row of one domicile, locking it or not, and leaves its new value in the buffer.
    Update,
    Insert,
    Delete,
    /// Updates one row many times, with a savepoint before each.
    Rewrite,
    Savepoint,
    RollbackTo,
    /// Reads the next row of the cursor, which it opens if there is none.
    Fetch,
}

impl Statement {
    pub fn name(self) -> &'static str {
        match self {
            Statement::Get | Statement::GetTwins | Statement::Scan => "reads",
            Statement::Lookup => "index lookups",
            Statement::Lock => "locking reads",
            Statement::Claim => "reads with SKIP LOCKED",
            Statement::Put | Statement::Update | Statement::Insert | Statement::Delete => "writes",
            Statement::Rewrite => "rewrites",
            Statement::Savepoint => "savepoints",
            Statement::RollbackTo => "rollbacks to savepoints",
            Statement::Fetch => "fetches",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mix {
    Everything,
    /// Transactions read two rows and write one of them, so that refreshes fail.
    Conflicts,
    /// Rows come and go, and nobody reads.
    Churn,
    Cursors,
    /// Workers take rows with SKIP LOCKED, and die often.
    Queue,
    /// Short updates of rows in different ranges, which commit in one round.
    Transfers,
    /// Transactions read spans and rows, write elsewhere, and half of them are prepared.
    Prepared,
    /// Transactions read rows only through index lookups, and write one of them.
    Lookups,
}

impl Mix {
    /// `Transfers`, `Prepared` and `Lookups` have seeds of their own.
    pub const IN_TURN: [Mix; 5] = [Mix::Everything, Mix::Conflicts, Mix::Churn, Mix::Cursors, Mix::Queue];

    /// The statements of one transaction.
    pub(super) fn draw(self, rng: &mut StdRng) -> Vec<Statement> {
        use Statement::*;
        let mut some = |among: &[Statement], count_max: usize| -> Vec<Statement> {
            (0..rng.random_range(1..=count_max)).map(|_| among[rng.random_range(0..among.len())]).collect()
        };
        match self {
            Mix::Everything => some(
                &[Get, Lookup, Scan, Lock, Claim, Put, Insert, Delete, Rewrite, Savepoint, RollbackTo, Fetch],
                6,
            ),
            Mix::Conflicts => [vec![GetTwins], some(&[Lock], 2), vec![Put]].concat(),
            Mix::Lookups => [some(&[Lookup], 2), vec![Put]].concat(),
            Mix::Churn => some(&[Insert, Delete], 1),
            Mix::Cursors => some(&[Fetch, Fetch, Fetch, Fetch, Put, Put, Delete, Savepoint, RollbackTo], 9),
            Mix::Queue => some(&[Claim], 2),
            Mix::Prepared => {
                let between = some(&[Lock, Put, Savepoint, RollbackTo], 2);
                [some(&[Get, GetTwins, Scan], 1), between, some(&[Put, Insert, Delete], 1)].concat()
            }
            Mix::Transfers => {
                [some(&[Get, Scan, Update, Update, Update, Update], 1), some(&[Update], 1)].concat()
            }
        }
    }

    /// Of a thousand transactions. Each death holds its rows up for five seconds.
    pub(super) fn deaths_per_mille(self) -> u32 {
        match self {
            Mix::Everything | Mix::Transfers => 10,
            Mix::Queue => 40,
            Mix::Conflicts | Mix::Churn | Mix::Cursors | Mix::Prepared | Mix::Lookups => 0,
        }
    }

    pub fn lost_answers_percent(self) -> u32 {
        match self {
            Mix::Churn => 25,
            Mix::Transfers => 12,
            _ => 3,
        }
    }
}
