//! Aggregates, operators and casts: routines that have no body, but are built from functions.
//!
//! An operator has its symbol as its name, and its operands as inputs. A cast is named `CAST_NAME`, lies in no schema, and has its
//! two types as inputs.

use datum::{CastContext, TypeId};
use prost::{Enumeration, Message};

pub const CAST_NAME: &str = "::";

/// A function that another routine is built from.
#[derive(Clone, PartialEq, Message)]
pub struct Support {
    /// In `pg_proc`.
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    /// Set if the function is built in.
    #[prost(string, optional, tag = "2")]
    pub built_in: Option<String>,
}

/// One way to compute an aggregate.
#[derive(Clone, PartialEq, Message)]
pub struct AggregateSteps {
    #[prost(message, required, tag = "1")]
    pub transition: Support,
    /// As `pg_aggregate` lists it: a domain by its own OID.
    #[prost(uint32, tag = "2")]
    pub state_type: u32,
    #[prost(string, optional, tag = "3")]
    pub initial: Option<String>,
    #[prost(message, optional, tag = "4")]
    pub finish: Option<Support>,
    /// `finish` also takes a NULL for each argument.
    #[prost(bool, tag = "5")]
    pub finish_takes_arguments: bool,
    /// The letter of FINALFUNC_MODIFY.
    #[prost(string, tag = "6")]
    pub finish_modify: String,
    #[prost(int32, tag = "7")]
    pub state_bytes: i32,
    /// COMBINEFUNC; of the moving steps, MINVFUNC.
    #[prost(message, optional, tag = "8")]
    pub further: Option<Support>,
}

#[derive(Clone, PartialEq, Message)]
pub struct AggregateDefinition {
    #[prost(message, required, tag = "1")]
    pub steps: AggregateSteps,
    /// Only the catalog shows these, `AggregateSteps::further` and the sort operator.
    #[prost(message, optional, tag = "2")]
    pub moving: Option<AggregateSteps>,
    #[prost(uint32, tag = "3")]
    pub sort_operator: u32,
}

#[derive(Clone, PartialEq, Message)]
pub struct OperatorDefinition {
    #[prost(message, required, tag = "1")]
    pub function: Support,
    /// The symbols of two operators that need not exist. Only the catalog shows them, and the two flags.
    #[prost(string, optional, tag = "2")]
    pub commutator: Option<String>,
    #[prost(string, optional, tag = "3")]
    pub negator: Option<String>,
    #[prost(bool, tag = "4")]
    pub hashes: bool,
    #[prost(bool, tag = "5")]
    pub merges: bool,
}

/// The stored form of `CastContext`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum CastUse {
    Explicit = 0,
    Assignment = 1,
    Implicit = 2,
}

#[derive(Clone, PartialEq, Message)]
pub struct CastDefinition {
    /// `None`: WITH INOUT.
    #[prost(message, optional, tag = "1")]
    pub function: Option<Support>,
    /// The function may take the target's modifier, and whether the cast was written.
    #[prost(uint32, tag = "2")]
    pub argument_count: u32,
    #[prost(enumeration = "CastUse", tag = "3")]
    pub used: i32,
}

impl Support {
    /// `None`: it is built in.
    pub fn routine_id(&self) -> Option<u32> {
        self.built_in.is_none().then_some(self.oid)
    }
}

impl AggregateDefinition {
    fn all_steps(&self) -> impl Iterator<Item = &AggregateSteps> {
        std::iter::once(&self.steps).chain(&self.moving)
    }

    pub fn functions(&self) -> impl Iterator<Item = &Support> {
        self.all_steps()
            .flat_map(|steps| std::iter::once(&steps.transition).chain(&steps.finish).chain(&steps.further))
    }

    pub fn state_types(&self) -> impl Iterator<Item = TypeId> {
        self.all_steps().map(|steps| TypeId(steps.state_type))
    }
}

impl CastDefinition {
    pub fn context(&self) -> CastContext {
        match self.used() {
            CastUse::Explicit => CastContext::Explicit,
            CastUse::Assignment => CastContext::Assignment,
            CastUse::Implicit => CastContext::Implicit,
        }
    }
}
