//! Changes the schema, in lone statements and in blocks, and notes what each transaction was to do and what its client was told.

use crate::client::{Client, Error};
use crate::script::{Script, TABLES};
use crate::world::{World, think};
use crate::writer::{Fate, Write, Writer};
use rand::{RngExt, rngs::StdRng, seq::SliceRandom};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::Notify;

/// With so many changes in place, the next one removes one.
const STANDING_MAX: u32 = 5;

#[derive(Clone, Debug)]
enum Effect {
    Adds(String),
    Removes(String),
}

#[derive(Clone)]
struct Change {
    sql: String,
    effect: Effect,
    fits_block: bool,
    undo: Option<Box<Change>>,
}

#[derive(Clone, Copy, PartialEq)]
enum Setting {
    Lone,
    Block,
}

/// What a block has done so far.
#[derive(Default)]
struct Block {
    changes: Vec<Change>,
    writes: Vec<Write>,
}

pub struct Changer {
    pub writer: Writer,
    /// Wakes its waiters just before a COMMIT or a lone statement.
    pub committing: Arc<Notify>,
    script: Script,
    /// The lines that are still to come. Each comes once before any comes again.
    deck: Script,
    last_number: u32,
    /// Each removes what a committed change has added.
    undos: Vec<Change>,
    transactions: Vec<(Fate, Vec<Effect>)>,
}

impl Changer {
    pub fn new(number: u32, script: Script) -> Changer {
        let (writer, last_number) = (Writer::new(number), number * 10_000);
        Changer {
            writer,
            script,
            deck: Script::default(),
            committing: Arc::default(),
            last_number,
            undos: Vec::new(),
            transactions: Vec::new(),
        }
    }

    fn draw(&mut self, setting: Setting, rng: &mut StdRng) -> Change {
        if rng.random_range(0..STANDING_MAX) < self.undos.len() as u32 {
            let at = rng.random_range(0..self.undos.len());
            if setting == Setting::Lone || self.undos[at].fits_block {
                return self.undos.swap_remove(at);
            }
        }

        let (deck, all) = match setting {
            Setting::Lone => (&mut self.deck.lone, &self.script.lone),
            Setting::Block => (&mut self.deck.block, &self.script.block),
        };
        if deck.is_empty() {
            deck.clone_from(all);
            deck.shuffle(rng);
        }
        self.last_number += 1;
        let table = TABLES[rng.random_range(0..TABLES.len())];
        let line = deck.pop().unwrap();
        let fits_block = self.script.block.contains(&line);
        let line = line.replace("{t}", table).replace("{k}", &self.last_number.to_string());

        let mut fields = line.split('|').map(|field| field.trim().to_owned());
        let (sql, name) = (fields.next().unwrap(), fields.next().unwrap_or_default());
        let undo = fields.next().map(|sql| {
            Box::new(Change { sql, effect: Effect::Removes(name.clone()), fits_block, undo: None })
        });
        Change { sql, effect: Effect::Adds(name), fits_block, undo }
    }

    fn note(&mut self, changes: Vec<Change>, fate: Fate) {
        self.transactions.push((fate, changes.iter().map(|change| change.effect.clone()).collect()));
        for change in changes {
            match (fate, &change.effect) {
                (Fate::Committed, _) => self.undos.extend(change.undo.map(|undo| *undo)),
                (Fate::Failed, Effect::Removes(name)) if !name.is_empty() => self.undos.push(change),
                _ => {}
            }
        }
    }

    /// Runs one transaction.
    pub async fn step(&mut self, world: &World, client: &Client, rng: &mut StdRng) {
        let limit = ["lock_timeout", "statement_timeout"].get(rng.random_range(0..12));
        let limit = limit.map(|name| format!("; SET {name} = {}", rng.random_range(10..500)));
        drop(client.run(&format!("RESET ALL{}", limit.unwrap_or_default())).await);

        let tally = &world.cluster.tally;
        if self.script.block.is_empty() || rng.random() {
            let fate = self.run_lone(client, rng).await;
            tally.count(if fate == Fate::Committed { "lone changes" } else { "failed lone changes" });
        } else {
            let fate = self.run_block(client, rng).await;
            tally.count(if fate == Fate::Committed { "blocks" } else { "failed blocks" });
        }
    }

    async fn run_lone(&mut self, client: &Client, rng: &mut StdRng) -> Fate {
        let change = self.draw(Setting::Lone, rng);
        self.committing.notify_waiters();
        let fate = match client.run(&change.sql).await {
            // A detached job goes on when its client stops waiting for it.
            Err(error)
                if error.code.starts_with("57") || ["55000", "55006"].contains(&error.code.as_str()) =>
            {
                Fate::Unknown
            }
            told => Fate::of(&told),
        };
        self.note(vec![change], fate);
        fate
    }

    async fn run_block(&mut self, client: &Client, rng: &mut StdRng) -> Fate {
        let mut block = Block::default();
        let fate = if self.fill_block(client, &mut block, rng).await.is_ok() && rng.random_ratio(4, 5) {
            self.committing.notify_waiters();
            Fate::of(&client.run("COMMIT").await)
        } else {
            Fate::Failed
        };
        while fate != Fate::Committed && client.run("ROLLBACK").await.is_err() && !client.is_closed() {
            think(rng, 100).await;
        }

        self.writer.note(&block.writes, fate);
        self.note(block.changes, fate);
        fate
    }

    async fn fill_block(
        &mut self,
        client: &Client,
        block: &mut Block,
        rng: &mut StdRng,
    ) -> Result<(), Error> {
        client.run("BEGIN").await?;
        for _ in 0..rng.random_range(1..=3) {
            if rng.random_ratio(3, 4) {
                self.change_and_write(client, block, rng).await?;
                continue;
            }

            client.run("SAVEPOINT s").await?;
            let mut undone = Block::default();
            drop(self.change_and_write(client, &mut undone, rng).await);
            self.note(undone.changes, Fate::Failed);
            client.run("ROLLBACK TO s").await?;
        }

        // The receipt ties the rows of the transaction to its schema changes.
        self.last_number += 1;
        let sql = format!("INSERT INTO receipts VALUES ({})", self.last_number);
        block.changes.push(Change {
            sql: sql.clone(),
            effect: Effect::Adds(self.last_number.to_string()),
            fits_block: true,
            undo: None,
        });
        client.run(&sql).await.map(drop)
    }

    /// One change, with own rows before and after it.
    async fn change_and_write(
        &mut self,
        client: &Client,
        block: &mut Block,
        rng: &mut StdRng,
    ) -> Result<(), Error> {
        let change = self.draw(Setting::Block, rng);
        block.changes.push(change.clone());

        self.perhaps_write(client, block, rng).await?;
        for sql in change.sql.split("; ") {
            client.run(sql).await?;
            think(rng, 100).await;
        }
        self.perhaps_write(client, block, rng).await
    }

    async fn perhaps_write(
        &mut self,
        client: &Client,
        block: &mut Block,
        rng: &mut StdRng,
    ) -> Result<(), Error> {
        if rng.random_ratio(1, 3) {
            let write = self.writer.draw(rng);
            client.run(&write.sql).await?;
            block.writes.push(write);
        }
        Ok(())
    }

    /// Each transaction must have all of its effects or none, and as its client was told.
    pub fn judge(&self, names: &BTreeSet<String>) -> Result<(), String> {
        let not_failed = self.transactions.iter().filter(|(fate, _)| *fate != Fate::Failed);
        let removed =
            |effect: &Effect| if let Effect::Removes(name) = effect { Some(name.clone()) } else { None };
        let perhaps_removed: BTreeSet<String> =
            not_failed.flat_map(|(_, effects)| effects).filter_map(removed).collect();

        for (fate, effects) in &self.transactions {
            let has_happened = |effect: &Effect| match effect {
                Effect::Adds(name) | Effect::Removes(name) if name.is_empty() => None,
                Effect::Adds(name) => (!perhaps_removed.contains(name)).then(|| names.contains(name)),
                Effect::Removes(name) if *fate == Fate::Failed && perhaps_removed.contains(name) => None,
                Effect::Removes(name) => Some(!names.contains(name)),
            };
            let seen: Vec<Option<bool>> = effects.iter().map(has_happened).collect();
            let told = (*fate != Fate::Unknown).then_some(*fate == Fate::Committed);
            if seen.iter().chain([&told]).flatten().collect::<BTreeSet<_>>().len() > 1 {
                return Err(format!(
                    "a transaction is {fate:?}, and its effects {effects:?} are there: {seen:?}"
                ));
            }
        }
        Ok(())
    }
}
