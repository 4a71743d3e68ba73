//! Runs the program of an update in a cell. `modify::CellUpdate` is the router's half.
//!
//! Every failure declines the update. The router then runs the statement itself and meets the error there, so no error and no value
//! of a row has to travel.

use crate::budget::{Standing, StatementBudget};
use crate::compiled::eval::{Env, eval, passes};
use crate::compiled::modify::VALUE_BYTES_MAX;
use catalog::row::IndexCodec;
use datum::Datum;
use kv::update::{Computed, Update};
use planner::program::RowUpdate;
use planner::wire;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::OnceLock;
use tokio::time::{Duration, Instant};

/// A slower program is left to the router, because it holds a latch.
const TIME_MAX: Duration = Duration::from_millis(20);
/// A thread forgets its decoded programs when their code exceeds so many bytes.
const CACHED_BYTES_MAX: usize = 128 << 10;

thread_local! {
    static CACHE: RefCell<Cache> = RefCell::default();
}

/// Implements `ProgramRunner::update`.
pub fn run(update: &Update, row: &[u8]) -> Computed {
    let decoded = CACHE.with_borrow_mut(|cache| cache.get(&update.code));
    let Some(decoded) = decoded.filter(|_| row.len() <= VALUE_BYTES_MAX) else { return Computed::Declined };

    // Only long computations ask for their standing, so the others never read the clock.
    let first_asked = OnceLock::new();
    let standing = move || match first_asked.get_or_init(Instant::now).elapsed() < TIME_MAX {
        true => Standing::Runs,
        false => Standing::Interrupted(format!("an update has computed for more than {TIME_MAX:?}")),
    };
    datum::budget::within(StatementBudget::new(0, standing), || decoded.run(update, row))
        .unwrap_or(Computed::Declined)
}

#[derive(Default)]
struct Cache {
    by_code: BTreeMap<Vec<u8>, Rc<Decoded>>,
    bytes: usize,
}

impl Cache {
    fn get(&mut self, code: &[u8]) -> Option<Rc<Decoded>> {
        if let Some(decoded) = self.by_code.get(code) {
            return Some(decoded.clone());
        }

        let program = wire::update::decode(code)?;
        let (codec, all_columns) = (program.layout.codec().ok()?, vec![true; program.columns]);
        let decoded = Rc::new(Decoded { program, codec, all_columns });
        if self.bytes > CACHED_BYTES_MAX {
            *self = Cache::default();
        }
        self.bytes += code.len();
        self.by_code.insert(code.to_vec(), decoded.clone());
        Some(decoded)
    }
}

struct Decoded {
    program: RowUpdate,
    codec: IndexCodec,
    all_columns: Vec<bool>,
}

impl Decoded {
    fn run(&self, update: &Update, stored: &[u8]) -> Option<Computed> {
        let RowUpdate { columns, arguments, filter, assignments, not_null, checks, returning, .. } =
            &self.program;
        let mut old = vec![Datum::Null; columns + arguments];
        self.codec.decode(&update.key, stored, &self.all_columns, &mut old[..*columns]).ok()?;
        let settings = wire::update::decode_arguments(&update.arguments, &mut old[*columns..])?;
        let env = Env { ctx: &settings, params: &[], slots: &[] };
        if !passes(filter.as_ref(), &old, env).ok()? {
            return Some(Computed::Unchanged);
        }

        let mut new = old.clone();
        for (position, value) in assignments {
            new[*position] = eval(value, &old, env).ok()?;
        }

        let is_small = |value: Datum| value.extent().encoded_bytes() <= VALUE_BYTES_MAX;
        let is_valid = not_null.iter().all(|position| !new[*position].is_null())
            && checks
                .iter()
                .all(|check| matches!(eval(check, &new, env), Ok(Datum::Bool(true) | Datum::Null)))
            && returning.iter().all(|value| eval(value, &new, env).is_ok_and(is_small));
        let value = is_valid.then(|| self.codec.encode_successor(&new, stored))?.ok()?;
        self.codec.check_size(&update.key, &value).ok()?;
        (value.len() <= VALUE_BYTES_MAX).then_some(Computed::Value(value))
    }
}
