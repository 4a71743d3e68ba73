//! Loads modules. A process has one host.

use std::path::Path;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Weak};

use wasmtime::Engine;
use wasmtime::component::{Component, ComponentExportIndex, InstancePre, Linker};

use crate::cache::Cache;
use crate::check;
use crate::clock::Clock;
use crate::component::{Purpose, encode};
use crate::contract::{self, functions, residency, setup, shard_key};
use crate::engine::{self, Guest};
use crate::error::{Error, Result};
use crate::functions::{FunctionError, Functions};
use crate::module::{self, Module, reason_of};
use crate::residency::Residency;
use crate::shard_key::ShardKey;

/// A module that has passed its tests, ready to be asked.
#[derive(Clone)]
pub enum Policy {
    ShardKey(ShardKey),
    Residency(Residency),
}

/// What loading a module gives.
pub struct Loaded {
    pub policy: Policy,
    /// How many examples of its own the module has shown to hold.
    pub self_tests: u32,
    /// What it logged meanwhile, for whoever loads it.
    pub log: Vec<Arc<str>>,
}

pub struct Host {
    engine: Engine,
    linker: Linker<Guest>,
    cache: Option<Cache>,
    clock: Arc<Clock>,
    refill: Sender<Weak<Module>>,
}

impl Host {
    /// Starts a host with two threads that sleep while no module is called. Compiled modules are kept in the directory, which
    /// nobody but this process's user may write to; without one, each start compiles them again.
    ///
    /// # Errors
    /// `NotKept`: the directory cannot be used; others: this machine runs no modules.
    pub fn new(cache: Option<&Path>) -> Result<Host> {
        let unavailable = |e: &dyn std::fmt::Display| Error::Unavailable { reason: format!("{e:#}") };
        let engine = engine::new().map_err(|e| unavailable(&e))?;
        let linker = engine::linker(&engine).map_err(|e| unavailable(&e))?;
        let open = |directory: &Path| {
            Cache::open(directory, &engine).map_err(|e| Error::NotKept {
                directory: directory.display().to_string(),
                reason: e.to_string(),
            })
        };
        let cache = cache.map(open).transpose()?;
        let clock = Clock::start(engine.clone()).map_err(|e| unavailable(&e))?;
        let (refill, modules) = std::sync::mpsc::channel();
        std::thread::Builder::new()
            .name("policy-refill".into())
            .spawn(move || module::refill(&modules))
            .map_err(|e| unavailable(&e))?;
        Ok(Host { engine, linker, cache, clock: Arc::new(clock), refill })
    }

    /// Loads a component, or a core module that exports what the contract asks for, with its settings; runs the module's own
    /// tests, and checks on generated rows that it keeps its word. Blocks the thread
    /// for longer than a call: async callers load off their workers.
    ///
    /// # Errors
    /// The module cannot be used, whatever the error's kind is.
    pub fn load(&self, name: &str, bytes: &[u8], settings: &[(&str, &str)]) -> Result<Loaded> {
        let name: Arc<str> = name.into();
        let (purpose, component) = encode(&name, bytes)?;
        let outside = |e: wasmtime::Error| Error::OutsideContract {
            module: name.clone(),
            reason: reason_of(format!("{e:#}")),
        };
        if purpose == Purpose::Functions {
            let reason = "it is a module of functions, for CREATE FUNCTION".to_owned();
            return Err(Error::OutsideContract { module: name, reason });
        }
        let pre = self.compile(&component).map_err(outside)?;
        let mut settings: Vec<_> = settings.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
        settings.sort();
        let setup = Some(setup::GuestIndices::new(&pre).map_err(outside)?);
        let module =
            Module::new(name.clone(), pre.clone(), setup, settings, self.clock.clone(), self.refill.clone());
        let (self_tests, log) = self_test(&module)?;
        let policy = if purpose == Purpose::ShardKey {
            let policy = ShardKey::new(module, shard_key::GuestIndices::new(&pre).map_err(outside)?)?;
            tried(|columns| policy.check_columns(columns))?;
            Policy::ShardKey(policy)
        } else {
            let exports = residency::GuestIndices::new(&pre).map_err(outside)?;
            let policy = Residency::new(module, exports, may_aggregate(pre.component()).map_err(outside)?);
            tried(|columns| policy.check_columns(columns, &["here", "there"]))?;
            Policy::Residency(policy)
        };
        Ok(Loaded { policy, self_tests, log })
    }

    /// Loads a module of SQL functions. Blocks the thread as `load` does.
    ///
    /// # Errors
    /// `Unfit`.
    pub fn load_functions(&self, bytes: &[u8]) -> std::result::Result<Functions, FunctionError> {
        let name: Arc<str> = "of functions".into();
        let (purpose, component) = encode(&name, bytes).map_err(FunctionError::of_loading)?;
        if purpose != Purpose::Functions {
            return Err(FunctionError::Unfit(format!(
                "it is a policy, and does not export {}",
                contract::FUNCTIONS
            )));
        }

        let unfit = |e: wasmtime::Error| FunctionError::Unfit(reason_of(format!("{e:#}")));
        let pre = self.compile(&component).map_err(unfit)?;
        let exports = functions::GuestIndices::new(&pre).map_err(unfit)?;
        let module = Module::new(name, pre, None, Vec::new(), self.clock.clone(), self.refill.clone());
        Ok(Functions::new(module, exports))
    }

    fn compile(&self, component: &[u8]) -> wasmtime::Result<InstancePre<Guest>> {
        let compiled = match &self.cache {
            Some(cache) => cache.compile(&self.engine, component)?,
            None => Component::from_binary(&self.engine, component)?,
        };
        self.linker.instantiate_pre(&compiled)
    }
}

/// `None`: the module is of version 1.0.0.
fn may_aggregate(component: &Component) -> wasmtime::Result<Option<ComponentExportIndex>> {
    let Some(interface) = component.get_export_index(None, contract::AGGREGATES) else { return Ok(None) };
    let lacking =
        || wasmtime::Error::msg(format!("{} lacks {}", contract::AGGREGATES, contract::MAY_AGGREGATE));
    component.get_export_index(Some(&interface), contract::MAY_AGGREGATE).map(Some).ok_or_else(lacking)
}

fn self_test(module: &Arc<Module>) -> Result<(u32, Vec<Arc<str>>)> {
    let mut instance = module.start()?;
    let answer = module.call_setup(&mut instance, "self-test", |setup, store| setup.call_self_test(store))?;
    let log = std::mem::take(&mut instance.store.data_mut().log);
    match answer {
        Ok(passed) => Ok((passed, log)),
        Err(reason) => Err(Error::SelfTestFailed { module: module.name.clone(), reason: reason_of(reason) }),
    }
}

/// Checks a module on all usual lists of columns that it takes.
fn tried(check: impl Fn(&[crate::Column]) -> Result<()>) -> Result<()> {
    for columns in check::usual_columns() {
        match check(&columns) {
            Ok(()) | Err(Error::ColumnsRefused { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
