//! Tokens that move between tables: a move deletes a row here and inserts it there, so every reader must see each token
//! in exactly one place.

use crate::client::{Client, ClientError, Transaction};
use rand::{Rng, RngExt};

/// Tokens `0..count`, each a row in one of the tables.
#[derive(Clone, Debug)]
pub struct Tokens {
    pub tables: Vec<String>,
    pub count: i64,
}

impl Tokens {
    /// Puts all tokens into the first table.
    ///
    /// # Errors
    /// As the client.
    pub async fn load(&self, client: &mut dyn Client) -> Result<(), ClientError> {
        let mut txn = client.begin().await?;
        for token in 0..self.count {
            txn.write(&self.tables[0], token, 0).await?;
        }
        txn.commit().await
    }

    /// Moves one token to another table; some moves go the wrong way first and back to a savepoint.
    ///
    /// # Errors
    /// As the client; on `Retry` nothing was moved.
    pub async fn step(&self, client: &mut dyn Client, rng: &mut (dyn Rng + Send)) -> Result<(), ClientError> {
        let token = rng.random_range(0..self.count);
        let shift = rng.random_range(1..self.tables.len());
        let strays = rng.random_range(0..3) == 0;
        let mut txn = client.begin().await?;
        let Some((at, moves)) = self.find(&mut *txn, token).await? else {
            return Err(ClientError::Fatal(format!("token {token} is nowhere")));
        };
        let to = (at + shift) % self.tables.len();
        if strays {
            txn.savepoint().await?;
            for table in &self.tables {
                txn.delete(table, token).await?;
                txn.write(table, self.count + token, -1).await?;
            }
            txn.rollback_to_savepoint().await?;
        }
        txn.delete(&self.tables[at], token).await?;
        if !txn.insert(&self.tables[to], token, moves + 1).await? {
            // Another move has committed since this one read; it cannot commit.
            return Err(ClientError::Retry(format!("token {token} has moved")));
        }
        txn.commit().await
    }
    async fn find(&self, txn: &mut dyn Transaction, token: i64) -> Result<Option<(usize, i64)>, ClientError> {
        for (at, table) in self.tables.iter().enumerate() {
            if let Some(moves) = txn.read(table, token).await? {
                return Ok(Some((at, moves)));
            }
        }
        Ok(None)
    }

    /// Reads all tables in one transaction.
    ///
    /// # Errors
    /// As the client; the inner result says what was wrong.
    pub async fn audit(&self, client: &mut dyn Client) -> Result<Result<(), String>, ClientError> {
        let mut txn = client.begin().await?;
        let mut seen = Vec::new();
        for table in &self.tables {
            seen.extend(txn.scan(table, 0, 2 * self.count).await?.iter().map(|(token, _)| *token));
        }
        txn.commit().await?;
        seen.sort_unstable();
        let right = seen.iter().copied().eq(0..self.count);
        Ok(if right { Ok(()) } else { Err(format!("of {} tokens a reader saw {seen:?}", self.count)) })
    }
}
