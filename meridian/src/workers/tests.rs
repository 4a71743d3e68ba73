//! Real runtimes. Most have no lookout, which would free a task that is lost behind a worker.

use super::*;
use std::{
    mem::ManuallyDrop,
    sync::{Barrier, mpsc},
    thread,
    time::{Duration, Instant},
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const WORKERS: usize = 4;
const PATIENCE: Duration = Duration::from_secs(60);
/// Long enough for the lookout to give up its timer.
const CHORE_EVERY: Duration = Duration::from_millis(50);

fn builder() -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(WORKERS).enable_all();
    builder
}

fn without_lookout() -> Workers {
    let mut builder = builder();
    let (standby, _) = hook_into(&mut builder);
    Workers { runtime: builder.build().unwrap(), standby }
}

/// Repeats `step` until it says that it is done.
fn until(what: &str, mut step: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !step() {
        assert!(begun.elapsed() < PATIENCE, "never: {what}");
        thread::sleep(Duration::from_micros(100));
    }
}

fn leave_one(workers: &Workers) {
    until("one worker is left", || {
        workers.standby.recruit(workers.runtime.handle());
        workers.standby.count() == WORKERS - 1
    });
}

#[test]
fn tasks_that_block_get_all_workers_back() {
    // After a failure the drop would wait for the blocked tasks.
    let workers = ManuallyDrop::new(Workers::start(&mut builder()).unwrap());
    for _ in 0..2 {
        until("a light load leaves one worker", || {
            workers.runtime.spawn(async {});
            thread::sleep(CHORE_EVERY);
            workers.standby.count() == WORKERS - 1
        });

        let (together, (passed, passes)) = (Arc::new(Barrier::new(WORKERS)), mpsc::channel());
        for _ in 0..WORKERS {
            let (together, passed) = (together.clone(), passed.clone());
            workers.runtime.spawn(async move { passed.send(together.wait()) });
        }
        assert!((0..WORKERS).all(|_| passes.recv_timeout(PATIENCE).is_ok()), "they never ran side by side");
    }
    drop(ManuallyDrop::into_inner(workers));
}

#[test]
fn a_worker_without_a_pause_releases_the_others() {
    let workers = without_lookout();
    leave_one(&workers);

    workers.runtime.spawn(async {
        loop {
            tokio::task::yield_now().await;
        }
    });
    until("all workers are back", || workers.standby.count() == 0);
}

#[test]
fn no_task_is_left_behind_a_worker_that_stands_by() {
    let workers = without_lookout();
    for _ in 0..1_000 {
        workers.standby.release();
        let standby = workers.standby.clone();
        let story = workers.runtime.spawn(async move {
            let (mut near, mut far) = tokio::net::UnixStream::pair().unwrap();
            let reader = tokio::spawn(async move { far.read_u8().await.unwrap() });
            for _ in 0..WORKERS {
                standby.recruit(&tokio::runtime::Handle::current());
                tokio::task::yield_now().await;
            }

            tokio::time::sleep(Duration::from_micros(1)).await;
            near.write_u8(7).await.unwrap();
            reader.await.unwrap()
        });

        until("the tasks end", || {
            if workers.standby.count() < WORKERS - 1 {
                workers.standby.recruit(workers.runtime.handle());
            }
            story.is_finished()
        });
        assert_eq!(workers.block_on(story).unwrap(), 7);
    }
}

#[test]
fn a_runtime_ends_while_workers_stand_by() {
    let workers = without_lookout();
    leave_one(&workers);

    let ending = thread::spawn(|| drop(workers));
    until("the runtime ends", || ending.is_finished());
}

/// Runs in a thread that has two cores.
#[cfg(target_os = "linux")]
fn bind_and_free(cores: &[usize]) {
    use affinity::{Cores, this_thread};

    let mut builder = builder();
    let (_, homes) = hook_into(builder.worker_threads(cores.len()));
    homes.set_workers(cores.len());
    let runtime = builder.build().unwrap();
    until("all workers have parked", || !homes.threads().contains(&0));
    let of_thread = |thread| Cores::of(thread).unwrap().numbers();
    let of_workers = || homes.threads().into_iter().map(of_thread).collect::<Vec<_>>();

    homes.bind().unwrap();
    assert_eq!(of_workers(), [[cores[0]], [cores[1]]]);

    // The thread lives until `_end` is dropped.
    let ((started, start), (_end, ended)) = (mpsc::channel(), mpsc::channel::<()>());
    runtime.spawn(async { thread::spawn(move || (started.send(this_thread()), ended.recv())) });
    let child = start.recv().unwrap();
    assert_eq!(of_thread(child).len(), 1);
    homes.bind().unwrap();
    assert_eq!(of_thread(child), cores);

    homes.free().unwrap();
    assert_eq!(of_workers(), [cores, cores]);
}

#[cfg(target_os = "linux")]
#[test]
fn each_worker_gets_its_own_core_and_a_thread_that_it_starts_gets_all_back() {
    use affinity::{Cores, this_thread};

    let on_two_cores = || {
        if let Some(cores) = Cores::of(this_thread()).unwrap().numbers().get(..2) {
            Cores::with_numbers(cores).give_to(this_thread());
            bind_and_free(cores);
        }
    };
    thread::spawn(on_two_cores).join().unwrap();
}
