//! Lists: transactions read whole lists and append to their ends. Every read tells the order of all appends before it,
//! from which `adya` infers who must come before whom, over all keys; a circle breaks serializability.
//!
//! An element is a row: element `n` of list `l` is the cell `l * ELEMENTS_MAX + n`, a read is a scan. So phantoms count.
//!
//! Source: Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020.

use crate::{
    client::{Client, ClientError, Transaction},
    history::Shared,
};
use adya::{
    Opts, Valid,
    history::{Interner, Mop, Op, OpType, ReadValue, Scalar},
};
use rand::{Rng, RngExt};
use std::{fmt::Write, sync::Arc};

/// Rows of one list.
const ELEMENTS_MAX: i64 = 1 << 20;
/// Reads and appends of one transaction.
const OPERATIONS_MAX: i64 = 4;
/// After so many transactions (by their numbers) other lists are used: a read costs what its list is long.
const LISTS_LAST: i64 = 256;
/// Anomalies that a verdict explains.
const EXPLAINED_MAX: usize = 4;

/// Lists of several tables, `lists` of each in use at a time.
#[derive(Clone, Debug)]
pub struct Lists {
    pub tables: Vec<String>,
    pub lists: i64,
}

#[derive(Clone, Debug)]
struct Action {
    table: usize,
    list: i64,
    append: Option<i64>,
    read: Option<Vec<i64>>,
}

/// What all clients did and saw, in order.
#[derive(Clone, Default)]
pub struct Transactions {
    events: Arc<Shared<Vec<(OpType, i64, Vec<Action>)>>>,
}

impl Lists {
    /// Runs one random transaction and records what is known of it. `number` must be unique over the run.
    ///
    /// # Errors
    /// A fatal error of the client, or rows that no list can have, as text.
    pub async fn step(
        &self,
        client: &mut dyn Client,
        rng: &mut (dyn Rng + Send),
        number: i64,
        history: &Transactions,
    ) -> Result<(), String> {
        let mut actions: Vec<Action> = (0..rng.random_range(1..=OPERATIONS_MAX))
            .map(|n| Action {
                table: rng.random_range(0..self.tables.len()),
                list: number / LISTS_LAST * self.lists + rng.random_range(0..self.lists),
                append: (rng.random_range(0..2) == 0).then_some(number * OPERATIONS_MAX + n),
                read: None,
            })
            .collect();
        // Each transaction is a process of its own: sessions promise nothing here.
        history.record(OpType::Invoke, number, &actions);
        let outcome = match self.run(client, rng, &mut actions).await {
            Ok(()) => OpType::Ok,
            Err(ClientError::Retry(_)) => OpType::Fail,
            Err(ClientError::Unknown(_)) => OpType::Info,
            Err(ClientError::Fatal(m)) => return Err(m),
        };
        if outcome != OpType::Ok {
            actions.iter_mut().for_each(|a| a.read = None);
        }
        history.record(outcome, number, &actions);
        Ok(())
    }
    async fn run(
        &self,
        client: &mut dyn Client,
        rng: &mut (dyn Rng + Send),
        actions: &mut [Action],
    ) -> Result<(), ClientError> {
        let mut txn = client.begin().await?;
        for action in actions {
            if rng.random_range(0..6) == 0 {
                self.stray(&mut *txn, action).await?;
            }
            let elements = self.read(&mut *txn, action).await?;
            if let Some(value) = action.append {
                let (table, next) = (&self.tables[action.table], elements.len() as i64);
                let key = action.list * ELEMENTS_MAX + next;
                if rng.random_range(0..2) == 0 && txn.is_serializable() {
                    txn.write(table, key, value).await?;
                } else if !txn.insert(table, key, value).await? {
                    return Err(ClientError::Retry("another append came first".to_owned()));
                }
            }
            action.read = Some(elements);
        }
        txn.commit().await
    }
    async fn read(&self, txn: &mut dyn Transaction, action: &Action) -> Result<Vec<i64>, ClientError> {
        let first = action.list * ELEMENTS_MAX;
        let rows = txn.scan(&self.tables[action.table], first, first + ELEMENTS_MAX - 1).await?;
        let whole = rows.iter().map(|(key, _)| *key).eq(first..first + rows.len() as i64);
        if !whole || rows.iter().any(|(_, value)| *value < 0) {
            return Err(ClientError::Fatal(format!("list {} has these rows: {rows:?}", action.list)));
        }
        Ok(rows.into_iter().map(|(_, value)| value).collect())
    }
    /// Spoils the list and goes back: nobody may ever see it.
    async fn stray(&self, txn: &mut dyn Transaction, action: &Action) -> Result<(), ClientError> {
        let (table, first) = (&self.tables[action.table], action.list * ELEMENTS_MAX);
        txn.savepoint().await?;
        txn.delete(table, first).await?;
        txn.write(table, first + 1, -1).await?;
        txn.rollback_to_savepoint().await
    }
}

impl Transactions {
    fn record(&self, kind: OpType, process: i64, actions: &[Action]) {
        self.events.with(|e| e.push((kind, process, actions.to_vec())));
    }
    pub fn len(&self) -> usize {
        self.events.with(|e| e.len()) / 2
    }
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
    /// Judges the history as serializable, or also against the order in real time (`strict`).
    ///
    /// # Errors
    /// The anomalies, explained.
    pub fn check(&self, strict: bool) -> Result<(), String> {
        self.check_as(if strict { "strict-serializable" } else { "serializable" })
    }

    /// Judges the history by one of `adya`'s consistency models.
    ///
    /// # Errors
    /// The anomalies, explained.
    pub fn check_as(&self, model: &str) -> Result<(), String> {
        let mut names = Interner::default();
        let ops: Vec<Op> = self.events.with(|events| {
            let op = |(index, (kind, process, actions)): (usize, &(OpType, i64, Vec<Action>))| Op {
                index: index as u64,
                kind: *kind,
                process: Some(*process),
                value: actions.iter().flat_map(|a| a.operations(&mut names)).collect(),
                time: None,
            };
            events.iter().enumerate().map(op).collect()
        });
        if ops.is_empty() {
            return Ok(());
        }
        let options = Opts { models: vec![model.to_owned()], ..Opts::default() };
        let history = adya::History::from_ops(ops, names);
        let report = adya::check(&history, adya::Workload::ListAppend, &options);
        if report.valid == Valid::True {
            return Ok(());
        }
        let mut text = format!("lists are not {model}: {:?}", report.anomaly_types);
        for anomaly in report.anomalies.values().flatten().take(EXPLAINED_MAX) {
            write!(text, "\n{}: {}", anomaly.kind, anomaly.explanation).expect("a string takes all");
            for op in history.ops.iter().filter(|o| anomaly.ops.contains(&o.index)) {
                write!(text, "\n  {} {:?} {:?}", op.index, op.kind, show(&history, op))
                    .expect("a string takes all");
            }
        }
        Err(text)
    }
}

impl Action {
    /// An append has read the list before; without an answer a read tells nothing.
    fn operations(&self, names: &mut Interner) -> Vec<Mop> {
        let key = names.intern(Scalar::Str(format!("{}/{}", self.table, self.list)));
        let value = match &self.read {
            None => ReadValue::Nil,
            Some(read) => ReadValue::List(read.iter().map(|v| names.intern(Scalar::Int(*v))).collect()),
        };
        let append = self.append.map(|value| Mop::Append { key, value: names.intern(Scalar::Int(value)) });
        [Mop::Read { key, value }].into_iter().chain(append).collect()
    }
}

fn show(history: &adya::History, op: &Op) -> Vec<String> {
    let one = |mop: &Mop| {
        let key = history.show(mop.key());
        match mop {
            Mop::Append { value, .. } | Mop::Write { value, .. } => {
                format!("{key} += {}", history.show(*value))
            }
            Mop::Read { value: ReadValue::List(all), .. } => {
                let all: Vec<String> = all.iter().map(|v| history.show(*v).to_string()).collect();
                format!("{key} = {}", all.join(" "))
            }
            Mop::Read { .. } => format!("{key} = ?"),
        }
    };
    op.value.iter().map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(list: i64, elements: &[i64]) -> Action {
        Action { table: 0, list, append: None, read: Some(elements.to_vec()) }
    }
    fn append(list: i64, value: i64) -> Action {
        Action { table: 0, list, append: Some(value), read: Some(Vec::new()) }
    }
    /// Transactions that overlap all.
    fn at_once(transactions: &[Vec<Action>]) -> Transactions {
        let history = Transactions::default();
        for kind in [OpType::Invoke, OpType::Ok] {
            (0..).zip(transactions).for_each(|(n, t)| history.record(kind, n, t));
        }
        history
    }

    #[test]
    fn write_skew_is_found() {
        let skew = [vec![read(1, &[]), append(2, 1)], vec![read(2, &[]), append(1, 2)]];
        let last = vec![read(1, &[2]), read(2, &[1])];
        let error = at_once(&[&skew[..], &[last]].concat()).check(false).unwrap_err();
        assert!(error.contains("G2-item"), "{error}");
    }

    #[test]
    fn a_stale_read_breaks_only_the_order_in_real_time() {
        let history = Transactions::default();
        for (process, actions) in [(1, vec![append(1, 1)]), (2, vec![read(1, &[])]), (3, vec![read(1, &[1])])]
        {
            history.record(OpType::Invoke, process, &actions);
            history.record(OpType::Ok, process, &actions);
        }
        history.check(false).unwrap();
        assert!(history.check(true).is_err());
    }
}
