//! Numbered commits, on real cells.

use crate::cells::{Cells, split};
use crate::{bytes, number, row};
use kv::Key;
use txn::{CommitInfo, Db, TxnOptions};

const WRITERS: u64 = 9;
const COMMITS_EACH: u64 = 10;

async fn commit_numbered(db: &Db, key: Key) -> (i64, CommitInfo) {
    let txn = db.begin(TxnOptions::default());
    let old = number(txn.get(key.clone()).await.unwrap());
    txn.put(key, bytes(old + 1)).await.unwrap();

    let not_before = txn.number_commit(row(16, 0));
    let info = txn.commit().await.expect("no other transaction touches its row");
    assert!(info.commit_ts >= not_before);
    (txn.commit_number().expect("no answer is lost"), info)
}

#[tokio::test(start_paused = true)]
async fn commits_get_each_number_once_in_the_order_of_their_timestamps_and_never_restart() {
    let cells = Cells::start(&[16, 17], 50_000_000).await;
    split(&cells.db(), row(16, 100)).await;

    // Beside the counter, in another range, and in another domicile.
    let write = async |writer: u64| {
        let key = [row(16, 1 + writer), row(16, 100 + writer), row(17, writer)][writer as usize % 3].clone();
        let (db, mut commits) = (cells.db(), Vec::new());
        for _ in 0..COMMITS_EACH {
            commits.push(commit_numbered(&db, key.clone()).await);
        }
        commits
    };
    let mut commits = futures::future::join_all((0..WRITERS).map(write)).await.concat();

    commits.sort_by_key(|(_, info)| info.commit_ts);
    let numbers: Vec<i64> = commits.iter().map(|(number, _)| *number).collect();
    assert_eq!(numbers, (1..=(WRITERS * COMMITS_EACH) as i64).collect::<Vec<_>>());
    assert!(commit_numbered(&cells.db(), row(16, 1)).await.1.one_phase);
}
