//! A loaded module and its instances.
//!
//! ```text
//!   refill thread:  instantiate, configure --> ready --> a block of rows --> spent --> dropped by the refill thread
//! ```
//!
//! A caller that finds none ready makes one itself, so nobody waits for anybody.
//!
//! Failures are not counted. One costs no more than an answer may, and a module that were asked no more after some of them could be
//! taken from everybody by whoever may write a row that it fails for.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use wasmtime::component::{self, InstancePre};
use wasmtime::{Store, Trap};

use crate::block::Block;
use crate::clock::{CALL_TICKS, Clock};
use crate::contract::setup;
use crate::engine::{Guest, shorten};
use crate::error::{Error, Fault, Result};
use crate::limits::{
    ANSWER_BYTES_MAX, BLOCKS_PER_AUDIT, CALL_TIME_MAX, FUEL_SETUP, READY_LOW, READY_MAX, REASON_BYTES_MAX,
    STACK_BYTES_MAX,
};

/// An instance that has been configured, and has seen no row yet.
pub struct Instance {
    pub store: Store<Guest>,
    pub exports: component::Instance,
}

pub struct Module {
    pub name: Arc<str>,
    pre: InstancePre<Guest>,
    /// Absent in a module of functions.
    setup: Option<setup::GuestIndices>,
    pub settings: Vec<(String, String)>,
    clock: Arc<Clock>,
    refill: Sender<Weak<Module>>,
    instances: Mutex<Instances>,
    /// Blocks of more than one row that were asked about.
    blocks: AtomicU32,
}

#[derive(Default)]
struct Instances {
    ready: Vec<Instance>,
    /// Kept to be dropped off the path of requests: giving memory back takes longer than a call.
    spent: Vec<Instance>,
    refilling: bool,
}

impl Module {
    pub fn new(
        name: Arc<str>,
        pre: InstancePre<Guest>,
        setup: Option<setup::GuestIndices>,
        settings: Vec<(String, String)>,
        clock: Arc<Clock>,
        refill: Sender<Weak<Module>>,
    ) -> Arc<Module> {
        Arc::new(Module {
            name,
            pre,
            setup,
            settings,
            clock,
            refill,
            instances: Mutex::default(),
            blocks: AtomicU32::new(0),
        })
    }

    /// Calls the module. The caller chooses the instance, so that a check can use one twice.
    pub fn call<T>(
        &self,
        instance: &mut Instance,
        fuel: u64,
        call: impl FnOnce(&mut Store<Guest>, &component::Instance) -> wasmtime::Result<T>,
    ) -> std::result::Result<T, Fault> {
        let store = &mut instance.store;
        self.arm(store, fuel);
        call(store, &instance.exports).map_err(|error| fault(store, fuel, &error))
    }

    fn arm(&self, store: &mut Store<Guest>, fuel: u64) {
        store.set_fuel(fuel).expect("the engine counts fuel");
        store.set_epoch_deadline(CALL_TICKS);
        self.clock.call_begins();
    }

    /// An instance for one block of rows.
    fn take(self: &Arc<Self>) -> std::result::Result<Instance, Fault> {
        let taken = {
            let mut instances = self.instances.lock();
            let taken = instances.ready.pop();
            if instances.ready.len() < READY_LOW && !instances.refilling {
                // Without the thread that refills, each caller makes its own.
                instances.refilling = self.refill.send(Arc::downgrade(self)).is_ok();
            }
            taken
        };
        match taken {
            Some(instance) => Ok(instance),
            None => self.instantiate(),
        }
    }

    /// Takes an instance back that has seen rows; it is not used again.
    fn discard(&self, instance: Instance) {
        let mut instances = self.instances.lock();
        if instances.refilling && instances.spent.len() < READY_MAX {
            instances.spent.push(instance);
        } else {
            drop(instances);
            drop(instance);
        }
    }

    /// Makes a new instance and configures it.
    pub fn instantiate(&self) -> std::result::Result<Instance, Fault> {
        let mut store = Store::new(self.pre.engine(), Guest::default());
        store.limiter(|guest| guest);
        store.set_hostcall_fuel(ANSWER_BYTES_MAX);
        self.arm(&mut store, FUEL_SETUP);
        let settings: Vec<(&str, &str)> =
            self.settings.iter().map(|(n, v)| (n.as_str(), v.as_str())).collect();
        let configured = self.pre.instantiate(&mut store).and_then(|exports| {
            let Some(setup) = &self.setup else { return Ok((exports, Ok(()))) };
            let setup = setup.load(&mut store, &exports)?;
            Ok((exports, setup.call_configure(&mut store, &settings)?))
        });
        match configured {
            Ok((exports, Ok(()))) => Ok(Instance { store, exports }),
            Ok((_, Err(reason))) => Err(Fault::SettingsRefused(reason_of(reason))),
            Err(error) => Err(fault(&mut store, FUEL_SETUP, &error)),
        }
    }

    /// As above, for whoever loads a module rather than uses it.
    pub fn start(&self) -> Result<Instance> {
        self.instantiate().map_err(|fault| match fault {
            Fault::SettingsRefused(reason) => Error::SettingsRefused { module: self.name.clone(), reason },
            fault => self.failed("configure", fault),
        })
    }

    /// Calls a function of the `setup` interface on an instance.
    pub fn call_setup<T>(
        &self,
        instance: &mut Instance,
        function: &'static str,
        call: impl FnOnce(setup::Guest, &mut Store<Guest>) -> wasmtime::Result<T>,
    ) -> Result<T> {
        let setup = self.setup.as_ref().expect("only policies are set up");
        self.call(instance, FUEL_SETUP, |store, exports| call(setup.load(&mut *store, exports)?, store))
            .map_err(|fault| self.failed(function, fault))
    }

    pub fn failed(&self, function: &'static str, fault: Fault) -> Error {
        Error::Failed { module: self.name.clone(), function, fault }
    }

    /// Asks an unused instance about a block of rows; now and then a second one about the same rows in reverse, whose answer must
    /// agree.
    pub fn ask<T>(
        self: &Arc<Self>,
        function: &'static str,
        block: &Block<'_>,
        call: impl Fn(&mut Instance, &Block<'_>) -> std::result::Result<T, Fault>,
        agree: impl Fn(&T, &T) -> bool,
    ) -> Result<T> {
        self.ask_once(function, |instance| {
            let ahead = call(instance, block)?;
            if block.rows() > 1 && self.is_audit_due() {
                let mut second = self.take()?;
                let back = call(&mut second, &block.reversed())?;
                if !agree(&ahead, &back) {
                    return Err(Fault::Unsteady);
                }
            }
            Ok(ahead)
        })
    }

    /// Asks an unused instance once.
    pub fn ask_once<T>(
        self: &Arc<Self>,
        function: &'static str,
        call: impl FnOnce(&mut Instance) -> std::result::Result<T, Fault>,
    ) -> Result<T> {
        self.with_instance(call).map_err(|fault| self.failed(function, fault))
    }

    /// Lends an unused instance, which is not used again.
    pub fn with_instance<T>(
        self: &Arc<Self>,
        call: impl FnOnce(&mut Instance) -> std::result::Result<T, Fault>,
    ) -> std::result::Result<T, Fault> {
        let mut instance = self.take()?;
        let answer = call(&mut instance);
        self.discard(instance);
        answer
    }

    /// Counts a block of several rows, and says whether a second instance is to be asked about it.
    pub fn is_audit_due(&self) -> bool {
        self.blocks.fetch_add(1, Ordering::Relaxed).is_multiple_of(BLOCKS_PER_AUDIT)
    }
}

/// What a module says, cut to a length that fits into an error.
pub fn reason_of(text: String) -> String {
    shorten(text, REASON_BYTES_MAX)
}

/// Which limit or mistake ended a call.
fn fault(store: &mut Store<Guest>, fuel: u64, error: &wasmtime::Error) -> Fault {
    if let Some(fault) = store.data_mut().fault.take() {
        return fault;
    }
    match error.downcast_ref::<Trap>() {
        Some(Trap::OutOfFuel) => Fault::OutOfFuel(fuel),
        Some(Trap::Interrupt) => Fault::OutOfTime(CALL_TIME_MAX),
        Some(Trap::StackOverflow) => Fault::OutOfStack(STACK_BYTES_MAX),
        // What the panic said is not known: it might hold values of rows.
        Some(Trap::UnreachableCodeReached) => Fault::Trapped("unreachable code, as after a panic".into()),
        Some(trap) => Fault::Trapped(trap.to_string().replace("wasm trap: ", "")),
        None => Fault::Unreadable(shorten(format!("{error:#}"), REASON_BYTES_MAX)),
    }
}

/// Keeps instances ready, for all modules of a host. Ends with the host and its last module.
pub fn refill(modules: &std::sync::mpsc::Receiver<Weak<Module>>) {
    while let Ok(module) = modules.recv() {
        let Some(module) = module.upgrade() else { continue };
        let (spent, missing) = {
            let mut instances = module.instances.lock();
            (std::mem::take(&mut instances.spent), READY_MAX - instances.ready.len().min(READY_MAX))
        };
        drop(spent);
        for _ in 0..missing {
            // What fails here fails for the caller too, who reports it.
            let Ok(instance) = module.instantiate() else { break };
            module.instances.lock().ready.push(instance);
        }
        module.instances.lock().refilling = false;
    }
}
