//! The random values of the load and of the terminals (clauses 2.1.6 and 4.3.2).

use super::schema::Database;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

const SYLLABLES: [&str; 10] =
    ["BAR", "OUGHT", "ABLE", "PRI", "PRES", "ESE", "ANTI", "CALLY", "ATION", "EING"];
/// How many last names there are.
pub const NAMES: i32 = 1_000;
const LETTERS: &[u8] = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
const ORIGINAL: &str = "ORIGINAL";

/// The constants C of the non-uniform function. The two for names must differ by 65 to 119, and by neither 96 nor 112.
const C_NAME_LOADED: i32 = 140;
const C_NAME_ASKED: i32 = 210;
const C_CUSTOMER: i32 = 571;
const C_ITEM: i32 = 3_307;

pub fn last_name(number: i32) -> String {
    [number / 100, number / 10 % 10, number % 10].map(|digit| SYLLABLES[digit as usize]).concat()
}

pub struct Random(StdRng);

impl Random {
    pub fn from_seed(seed: u64) -> Random {
        Random(StdRng::seed_from_u64(seed))
    }

    /// Both bounds are included.
    pub fn within(&mut self, low: i32, high: i32) -> i32 {
        self.0.random_range(low..=high)
    }

    pub fn in_percent(&mut self, percent: i32) -> bool {
        self.within(1, 100) <= percent
    }

    /// From an exponential distribution that is cut off at ten times its mean.
    pub fn think_time_s(&mut self, mean_s: f64) -> f64 {
        (1.0 - self.0.random::<f64>()).ln().abs().min(10.0) * mean_s
    }

    /// The numbers from 1 to `count` in some order.
    pub fn permutation(&mut self, count: i32) -> Vec<i32> {
        let mut numbers: Vec<i32> = (1..=count).collect();
        numbers.shuffle(&mut self.0);
        numbers
    }

    fn non_uniform(&mut self, a: i32, c: i32, low: i32, high: i32) -> i32 {
        ((self.within(0, a) | self.within(low, high)) + c) % (high - low + 1) + low
    }

    pub fn customer(&mut self, database: &Database) -> i32 {
        self.non_uniform(1_023, C_CUSTOMER, 1, database.customers())
    }

    pub fn item(&mut self, database: &Database) -> i32 {
        self.non_uniform(8_191, C_ITEM, 1, database.items())
    }

    pub fn name_to_load(&mut self) -> String {
        last_name(self.non_uniform(255, C_NAME_LOADED, 0, NAMES - 1))
    }

    /// One that each district has, also in a database that is shrunk.
    pub fn name_to_ask_for(&mut self, database: &Database) -> String {
        last_name(self.non_uniform(255, C_NAME_ASKED, 0, NAMES.min(database.customers()) - 1))
    }

    /// Another warehouse than `home`, if there is one.
    pub fn remote_warehouse(&mut self, database: &Database, home: i32) -> i32 {
        match database.warehouses {
            1 => home,
            all => (home - 1 + self.within(1, all - 1)) % all + 1,
        }
    }

    /// Letters and digits.
    pub fn text(&mut self, length_min: i32, length_max: i32) -> String {
        let length = self.within(length_min, length_max);
        (0..length).map(|_| char::from(LETTERS[self.0.random_range(0..LETTERS.len())])).collect()
    }

    pub fn digits(&mut self, length: usize) -> String {
        (0..length).map(|_| char::from(self.0.random_range(b'0'..=b'9'))).collect()
    }

    /// What is said of an item or of its stock. A tenth are originals.
    pub fn description(&mut self) -> String {
        let mut text = self.text(26, 50);
        if self.in_percent(10) {
            let at = self.0.random_range(0..=text.len() - ORIGINAL.len());
            text.replace_range(at..at + ORIGINAL.len(), ORIGINAL);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_last_name_spells_the_digits_of_its_number() {
        assert_eq!([last_name(371), last_name(40)], ["PRICALLYOUGHT", "BARPRESBAR"]);
    }

    #[test]
    fn a_remote_warehouse_is_any_but_the_own() {
        let database = Database { urls: Vec::new(), warehouses: 4, shrink: 1, regions: Vec::new() };
        let mut random = Random::from_seed(1);
        let drawn: BTreeSet<i32> = (0..200).map(|_| random.remote_warehouse(&database, 3)).collect();
        assert_eq!(Vec::from_iter(drawn), [1, 2, 4]);
    }

    #[test]
    fn some_customers_come_far_more_often_than_others() {
        let database = Database { urls: Vec::new(), warehouses: 1, shrink: 1, regions: Vec::new() };
        let (mut random, mut visits) = (Random::from_seed(1), vec![0; 3_000]);
        (0..30_000).for_each(|_| visits[random.customer(&database) as usize - 1] += 1);
        assert!(visits.iter().any(|count| *count > 200), "ten would be the average");
    }
}
