//! The policy modules of a catalog. Each is loaded, with its code's own tests, before a statement can go by that catalog.

use crate::error::{SqlError, SqlResult};
use catalog::{PolicyModuleDescriptor, PolicyVersion, reserved};
use parking_lot::Mutex;
use policies::{Decision, Error, Host, Loaded, Policy, Residency, Value};
use std::collections::{HashMap, VecDeque};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};
use txn::{Db, Transaction};

use crate::snapshot::CatalogSnapshot;

/// A module as a snapshot of the catalog has it.
#[derive(Clone, Default)]
pub struct PolicyModule {
    pub descriptor: PolicyModuleDescriptor,
    /// Set by [`PolicyModules::provide`].
    policy: OnceLock<policies::Result<Policy>>,
    /// The version that takes its place, or whose place it has taken.
    pub other: Option<Arc<PolicyModule>>,
}

impl PolicyModule {
    pub fn new(descriptor: PolicyModuleDescriptor) -> PolicyModule {
        let other =
            descriptor.other.clone().map(|version| Arc::new(PolicyModule::new(descriptor.with(version))));
        PolicyModule { descriptor, other, ..Default::default() }
    }
    pub(super) fn loaded(
        descriptor: PolicyModuleDescriptor,
        policy: policies::Result<Policy>,
    ) -> PolicyModule {
        PolicyModule { descriptor, policy: OnceLock::from(policy), other: None }
    }
    /// # Errors
    /// It could not be loaded here.
    pub fn policy(&self) -> policies::Result<&Policy> {
        let missing = || Error::Unavailable { reason: format!("{} is not loaded", self.descriptor.name) };
        self.policy.get().ok_or_else(missing)?.as_ref().map_err(Clone::clone)
    }

    /// Asks the module's `policy` in which of `regions` each row lives. It may also answer with a super region of its settings.
    ///
    /// # Errors
    /// The module failed.
    pub fn place_rows<'v>(
        &self,
        policy: &Residency,
        rows: &[impl AsRef<[Value<'v>]>],
        regions: &[&str],
    ) -> policies::Result<Vec<Decision>> {
        let position = |home: &str| regions.iter().position(|region| *region == home);
        let homes = self.descriptor.named_homes().filter(|(name, _)| position(name).is_none());
        let (names, members): (Vec<&str>, Vec<usize>) =
            homes.filter_map(|(name, home)| Some((name, position(home)?))).unzip();

        let in_member = |decision| match decision {
            Decision::Live(at) if at >= regions.len() => Decision::Live(members[at - regions.len()]),
            other => other,
        };
        Ok(policy.place_rows(rows, &[regions, &names].concat())?.into_iter().map(in_member).collect())
    }
}

/// The loaded shard-key modules of all snapshots in this process. The writer of a resharded table has only the table's descriptor, and
/// finds here the module of the shape that is not in force. A module is a function of its version, so any snapshot's will do.
static SHARD_KEYS: Mutex<Vec<Weak<PolicyModule>>> = Mutex::new(Vec::new());

/// Gives a module its policy. Whoever came first has loaded the same.
fn set_policy(module: &Arc<PolicyModule>, policy: policies::Result<Policy>) {
    // It is listed first, since others use the snapshot as soon as it has its policies.
    if matches!(policy, Ok(Policy::ShardKey(_))) {
        let mut all = SHARD_KEYS.lock();
        all.retain(|known| known.strong_count() > 0);
        all.push(Arc::downgrade(module));
    }
    drop(module.policy.set(policy));
}

/// A shard-key module of some snapshot that is in use.
///
/// # Errors
/// None has loaded this version.
pub fn shard_key_module(name: &str, version: &PolicyVersion) -> policies::Result<Arc<PolicyModule>> {
    let is_meant = |module: &Arc<PolicyModule>| {
        let own = &module.descriptor;
        own.name == name
            && (&own.sha256, &own.settings) == (&version.sha256, &version.settings)
            && module.policy().is_ok()
    };
    let found = SHARD_KEYS.lock().iter().filter_map(Weak::upgrade).find(is_meant);
    found.ok_or_else(|| Error::Unavailable { reason: format!("{name} is not loaded") })
}

/// Modules of transactions that are kept; the oldest is loaded again if its transaction still needs it.
const ADDED_MAX: usize = 16;

/// What this router has loaded: the modules of its newest catalog, and those that transactions are about to add.
#[derive(Default)]
pub struct PolicyModules {
    loaded: Mutex<HashMap<PolicyModuleDescriptor, policies::Result<Policy>>>,
    /// Nothing tells of transactions that do not commit.
    added: Mutex<VecDeque<(PolicyModuleDescriptor, policies::Result<Policy>)>>,
}

/// Who reads the code of modules.
pub enum Reader<'a> {
    Db(&'a Db),
    Transaction(&'a Transaction),
}

impl PolicyModules {
    /// Loads what a snapshot needs and this router has not loaded yet. A module that does not load is one that fails whoever asks
    /// it; the rest of the catalog is of use all the same.
    ///
    /// # Errors
    /// Code cannot be read from the system domicile.
    pub async fn provide(&self, snapshot: &CatalogSnapshot, reader: Reader<'_>) -> SqlResult<()> {
        for module in versions(snapshot).filter(|m| m.policy.get().is_none()) {
            let alone = module.descriptor.with(module.descriptor.version());
            let policy = match self.known(&alone) {
                Some(policy) => policy,
                None => self.fetch(&alone, &reader).await?,
            };
            set_policy(module, policy);
        }
        Ok(())
    }

    /// As `provide`, without loading anything. Says whether the snapshot now has all its modules.
    pub fn provide_known(&self, snapshot: &CatalogSnapshot) -> bool {
        versions(snapshot).filter(|module| module.policy.get().is_none()).all(|module| {
            let known = self.known(&module.descriptor.with(module.descriptor.version()));
            known.map(|policy| set_policy(module, policy)).is_some()
        })
    }

    fn known(&self, descriptor: &PolicyModuleDescriptor) -> Option<policies::Result<Policy>> {
        let loaded = self.loaded.lock().get(descriptor).cloned();
        loaded.or_else(|| self.added.lock().iter().find(|(d, _)| d == descriptor).map(|(_, p)| p.clone()))
    }
    async fn fetch(
        &self,
        descriptor: &PolicyModuleDescriptor,
        reader: &Reader<'_>,
    ) -> SqlResult<policies::Result<Policy>> {
        let policy = read_module(descriptor, reader).await?;
        self.loaded.lock().insert(descriptor.clone(), policy.clone());
        Ok(policy)
    }
    /// Remembers what was loaded for a descriptor that is about to be written.
    pub fn keep(&self, descriptor: PolicyModuleDescriptor, policy: policies::Result<Policy>) {
        let mut added = self.added.lock();
        if added.len() >= ADDED_MAX {
            added.pop_front();
        }
        added.push_back((descriptor, policy));
    }

    /// How many modules are loaded.
    pub fn count(&self) -> usize {
        self.loaded.lock().len()
    }

    /// Keeps what a new catalog has, and nothing else. Transactions that go by an older one keep theirs.
    pub fn retain(&self, snapshot: &CatalogSnapshot) {
        let of_it = |m: &Arc<PolicyModule>| {
            Some((m.descriptor.with(m.descriptor.version()), m.policy.get()?.clone()))
        };
        *self.loaded.lock() = versions(snapshot).filter_map(of_it).collect();
    }
}

/// The modules of a catalog, and the versions of them that come or go.
fn versions(snapshot: &CatalogSnapshot) -> impl Iterator<Item = &Arc<PolicyModule>> {
    snapshot.loaded_modules().flat_map(|(_, module)| std::iter::once(module).chain(&module.other))
}

/// Reads the code of a module and loads it.
///
/// # Errors
/// The outer one: the code cannot be read from the system domicile. The inner one: it is gone, or does not load.
pub(super) async fn read_module(
    descriptor: &PolicyModuleDescriptor,
    reader: &Reader<'_>,
) -> SqlResult<policies::Result<Policy>> {
    let key = reserved::policy_code_key(&descriptor.sha256);
    let code = match reader {
        Reader::Db(db) => db.get(key).await?,
        Reader::Transaction(txn) => txn.get(key).await?,
    };
    let Some(code) = code else {
        // It was dropped since the descriptor was read: this catalog is about to be replaced.
        let reason = format!("the code of {} is gone", descriptor.name);
        return Ok(Err(Error::Unavailable { reason }));
    };
    let policy = load(descriptor.clone(), code.to_vec()).await?.map(|loaded| loaded.policy);
    if let Err(error) = &policy {
        tracing::error!(module = %descriptor.name, %error, "a policy module does not load");
    }
    Ok(policy)
}

/// Where the process's host keeps compiled modules.
static KEPT_IN: OnceLock<PathBuf> = OnceLock::new();

/// Keeps compiled modules in a directory, so that the next start of this process compiles nothing. To be called before the first
/// router runs; all routers of a process share the directory. Nobody else may write to it, or it is not used.
pub fn keep_compiled_in(directory: PathBuf) {
    // Whoever came first has named it for all.
    drop(KEPT_IN.set(directory));
}

/// The process's host: its threads sleep while nobody asks.
pub(super) fn host() -> policies::Result<&'static Host> {
    static HOST: OnceLock<policies::Result<Host>> = OnceLock::new();
    let start = || match Host::new(KEPT_IN.get().map(PathBuf::as_path)) {
        Err(error @ Error::NotKept { .. }) => {
            tracing::warn!(%error, "each start of this process compiles all policy modules");
            Host::new(None)
        }
        started => started,
    };
    HOST.get_or_init(start).as_ref().map_err(Clone::clone)
}

/// Compiles and tests a module, off the threads that serve sessions.
///
/// # Errors
/// The outer one: the thread was lost. The inner one: what is wrong with the module.
pub async fn load(descriptor: PolicyModuleDescriptor, code: Vec<u8>) -> SqlResult<policies::Result<Loaded>> {
    let load = move || {
        let settings: Vec<(&str, &str)> =
            descriptor.settings.iter().map(|s| (s.name.as_str(), s.value.as_str())).collect();
        host()?.load(&descriptor.name, &code, &settings)
    };
    let lost = |e: tokio::task::JoinError| SqlError::internal(format!("loading a policy module: {e}"));
    compute(load).await.map_err(lost)
}

/// Runs `work` on the blocking pool. A runtime of one thread, such as the simulator's, runs it in place, so that no race decides the
/// order of its tasks.
pub(super) async fn compute<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, tokio::task::JoinError> {
    match tokio::runtime::Handle::current().runtime_flavor() {
        tokio::runtime::RuntimeFlavor::CurrentThread => Ok(work()),
        _ => tokio::task::spawn_blocking(work).await,
    }
}
