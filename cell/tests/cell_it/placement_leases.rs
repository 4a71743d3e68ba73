//! The commands of the placement scripts that are about leases.
//!
//! ```text
//! table 100 cut - a m on 1 2 2             a table of the group: where its ranges begin, and who holds their leases
//! hidden                                   the driver sees only outlines from now on
//! only 101/a 1 3        pin 101/a 3        the cells that may have a lease; where it is pinned
//! leases 20                                follows the advice while each lease costs its holder so many percent
//! ```

use cell::placement::{HeldLease, Usage, advise_leases_together, matching_ranges};
use kv::{DomicileId, Key, RangeDescriptor, RangeId, Span, StoreId, key};
use std::collections::BTreeMap;
use std::fmt::Write as _;

const HOME: DomicileId = DomicileId(16);
const ROUNDS_MAX: usize = 20;

#[derive(Clone, Debug, Default)]
pub struct Leases {
    names: Vec<String>,
    ranges: Vec<RangeDescriptor>,
    held: Vec<HeldLease>,
    group: Vec<Span>,
}

impl Leases {
    pub fn command(&mut self, words: &[&str]) -> String {
        let stores =
            |words: &[&str]| -> Vec<StoreId> { words.iter().map(|w| StoreId(w.parse().unwrap())).collect() };
        let named = || self.names.iter().position(|name| name == words[1]).unwrap();
        match words[0] {
            "table" => {
                let on = words.iter().position(|word| *word == "on").unwrap();
                self.add_table(words[1].parse().unwrap(), &words[3..on], &stores(&words[on + 1..]));
            }
            "hidden" => self.ranges = self.ranges.drain(..).map(RangeDescriptor::outline).collect(),
            "only" => {
                let at = named();
                self.held[at].candidates = stores(&words[2..]);
            }
            "pin" => {
                let at = named();
                self.held[at].pinned_to = stores(&words[2..]).pop();
            }
            "leases" => return self.settle(words[1].parse().unwrap()),
            other => panic!("no command {other}"),
        }
        String::new()
    }

    fn add_table(&mut self, table: u32, starts: &[&str], holders: &[StoreId]) {
        let whole = key::index_span(HOME, table, 1);
        let key = |start: &str| Key::from([&whole.start[..], start.trim_matches('-').as_bytes()].concat());
        for (at, (start, holder)) in starts.iter().zip(holders).enumerate() {
            let end = starts.get(at + 1).map_or(whole.end.clone(), |next| key(next));
            let range_id = self.ranges.len() as u64;
            let span = Span::new(key(start), end);
            self.names.push(format!("{table}/{start}"));
            self.ranges.push(RangeDescriptor { range_id, span, domicile_id: HOME.0, ..Default::default() });
            self.held.push(HeldLease {
                range: RangeId(range_id),
                domicile: HOME,
                holder: *holder,
                candidates: (1..=3).map(StoreId).collect(),
                pinned_to: None,
                is_measured: false,
                cost_us: 0,
                usage: Usage::Idle,
            });
        }
        self.group.push(whole);
    }

    fn settle(&mut self, percent: u32) -> String {
        let sets = matching_ranges(&self.ranges, std::slice::from_ref(&self.group));
        let mut out = String::new();
        for _ in 0..ROUNDS_MAX {
            let mut cpu = BTreeMap::new();
            self.held.iter().for_each(|lease| *cpu.entry(lease.holder).or_default() += percent);
            let moves = advise_leases_together(&self.held, &sets, cpu);
            if moves.is_empty() {
                let places =
                    self.names.iter().zip(&self.held).map(|(name, lease)| format!("{name} {}", lease.holder));
                return out + &places.collect::<Vec<_>>().join(", ") + "\n";
            }
            for step in moves {
                let at = step.range.0 as usize;
                assert!(
                    self.held[at].holder == step.from && self.held[at].candidates.contains(&step.to),
                    "{step:?}"
                );
                writeln!(out, "{} {} -> {}: {}", self.names[at], step.from, step.to, step.why).unwrap();
                self.held[at].holder = step.to;
            }
        }
        panic!("leases keep moving:\n{out}");
    }
}
