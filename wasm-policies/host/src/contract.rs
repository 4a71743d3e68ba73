//! The contracts in Rust: types and calls that are generated from `wit/policy.wit` and `wit/function.wit`.

// Of the generated code: it reaches into the engine, and offers more than is used here.
#![allow(unsafe_code, dead_code)]

/// The contract's text, for what reads modules without running them.
pub const WIT: &str = include_str!("../../wit/policy.wit");
pub const WIT_1_1: &str = include_str!("../../wit/policy-1.1.wit");
pub const FUNCTION_WIT: &str = include_str!("../../wit/function.wit");

/// What a module may import: the log, and the contract's types, which are no code.
pub const IMPORTS: [&str; 2] = ["meridian:policy/log@1.0.0", "meridian:policy/types@1.0.0"];

/// The exports that tell what a module is for.
pub const SHARD_KEY: &str = "meridian:policy/shard-key@1.0.0";
pub const RESIDENCY: &str = "meridian:policy/residency@1.0.0";
pub const FUNCTIONS: &str = "meridian:function/functions@1.0.0";

/// What a residency module of version 1.1.0 exports as well, and its one function.
pub const AGGREGATES: &str = "meridian:policy/aggregates@1.1.0";
pub const MAY_AGGREGATE: &str = "may-aggregate";

// No module is of this world: it only names every interface once, so that both kinds share their types.
wasmtime::component::bindgen!({
    path: "../wit/policy.wit",
    inline: "
        package meridian:host;
        world everything {
            import meridian:policy/log@1.0.0;
            export meridian:policy/setup@1.0.0;
            export meridian:policy/shard-key@1.0.0;
            export meridian:policy/residency@1.0.0;
        }",
    imports: { default: trappable },
    ownership: Borrowing { duplicate_if_necessary: false },
});

pub use self::exports::meridian::policy::{residency, setup, shard_key};
pub use self::meridian::policy::{log, types};

mod of_functions {
    wasmtime::component::bindgen!({ path: "../wit/function.wit", world: "function-module" });
}

pub use self::of_functions::exports::meridian::function::functions;
