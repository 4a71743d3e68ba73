//! A cache that gets no announcements, beside routers that change the catalog.

use crate::world::{ONE_REGION, World, in_peace};
use futures::future::join_all;
use schema::cache::CatalogCache;
use std::cell::Cell;
use tables::snapshot::{CatalogSnapshot, Lack};

const ROUNDS: u64 = 8;

/// Compares the tables of a snapshot with those that were stored at its version.
async fn assert_exact(world: &World, snapshot: &CatalogSnapshot, database: u32) {
    let parts = [Lack::Database(database)];
    let stored = CatalogCache::new(world.db.clone()).at(snapshot.loaded_at, &parts).await.unwrap();
    assert_eq!(stored.version, snapshot.version);
    assert_eq!(stored.tables(database).collect::<Vec<_>>(), snapshot.tables(database).collect::<Vec<_>>());
}

#[test]
fn loads_and_the_change_log_give_exact_versions_while_commits_overtake_each_other() {
    in_peace(ONE_REGION, async |world| {
        let follower = CatalogCache::new(world.db.clone());
        let database = follower.refresh().await.unwrap().database("app").unwrap().0;
        let whole = [Lack::Database(database)];
        let first = follower.provide(&whole).await.unwrap();

        let change = async |n: u64| {
            let client = world.connect(n % 3, "changer").await;
            client.lines(&format!("create table kept{n} (id int primary key)")).await;
            for round in 0..ROUNDS {
                client
                    .lines(&format!(
                        "create table new{n} (c{round} int primary key); insert into new{n} values (1)"
                    ))
                    .await;
                client.lines(&format!("drop table kept{n}; alter table new{n} rename to kept{n}")).await;
            }
        };
        let is_done = Cell::new(false);
        let changes = async {
            join_all((0..4).map(change)).await;
            is_done.set(true);
        };
        let follow = async {
            while !is_done.get() {
                let snapshot = follower.refresh().await.unwrap();
                assert!(snapshot.covers(&whole[0]), "it has loaded the catalog anew");
                assert_exact(world, &snapshot, database).await;
            }
        };
        let load_and_follow = async {
            while !is_done.get() {
                let cache = CatalogCache::new(world.db.clone());
                cache.refresh().await.unwrap();
                let (loaded, _) = tokio::try_join!(cache.provide(&whole), cache.refresh()).unwrap();
                assert_exact(world, &loaded, database).await;
            }
        };
        tokio::join!(changes, follow, load_and_follow);

        let last = follower.refresh().await.unwrap();
        assert!(last.version >= first.version + 4 * 2 * ROUNDS);
        assert_eq!(last.tables(database).count(), 4);
    });
}
