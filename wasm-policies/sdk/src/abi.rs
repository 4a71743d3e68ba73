//! The contract's exports: what the host calls, from raw pointers to the traits and back.
//!
//! The host copies arguments into memory that it asks `cabi_realloc` for, and reads an answer where the returned pointer says.
//! An instance serves one block of rows and is thrown away, so nothing is ever freed.

// Safety, for all functions below that are unsafe: their arguments are the host's, which keeps to the contract.
#![allow(unsafe_code, clippy::missing_safety_doc)]

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use crate::policy::{Aggregate, Policy, Residency, Shape, ShardKey};
use crate::value::{Column, Text, Value};

/// Shows a text to whoever loads the module. What is logged while stored rows are judged is dropped.
pub fn log(message: &str) {
    #[cfg(target_arch = "wasm32")]
    {
        #[link(wasm_import_module = "meridian:policy/log@1.0.0")]
        unsafe extern "C" {
            #[link_name = "log"]
            fn log(message: *const u8, len: usize);
        }
        // SAFETY: the host reads the text during the call.
        unsafe { log(message.as_ptr(), message.len()) }
    }
    #[cfg(not(target_arch = "wasm32"))]
    let _ = message;
}

/// `result<_, string>`, `result<list<u8>, string>` and `result<string, string>`.
#[repr(C)]
pub struct Answer {
    refused: bool,
    start: *const u8,
    len: usize,
}

impl Answer {
    fn new(answer: Result<&[u8], String>) -> Answer {
        let refused = answer.is_err();
        let bytes = match answer {
            Ok(bytes) => bytes,
            Err(reason) => reason.leak().as_bytes(),
        };
        Answer { refused, start: bytes.as_ptr(), len: bytes.len() }
    }
}

/// `result<u32, string>`.
#[repr(C)]
pub struct Count {
    refused: bool,
    count_or_start: usize,
    len: usize,
}

/// `list<result<string, string>>`.
#[repr(C)]
pub struct Answers {
    start: *const Answer,
    len: usize,
}

fn give<T>(answer: T) -> &'static T {
    Box::leak(Box::new(answer))
}

/// A list that the host has laid into memory for this call.
pub unsafe fn list<'a, T>(start: *const T, len: usize) -> &'a [T] {
    // SAFETY: the caller's; an empty list may have any pointer.
    if len == 0 { &[] } else { unsafe { core::slice::from_raw_parts(start, len) } }
}

unsafe fn texts<'a>(start: *const Text<'a>, len: usize) -> Vec<&'a str> {
    // SAFETY: the caller's.
    unsafe { list(start, len) }.iter().map(Text::as_str).collect()
}

pub unsafe fn configure<P: Policy>(settings: *const [Text<'_>; 2], len: usize) -> Result<P, &'static Answer> {
    let settings = unsafe { list(settings, len) };
    let settings: Vec<(&str, &str)> =
        settings.iter().map(|[name, value]| (name.as_str(), value.as_str())).collect();
    crate::examples::configure(&settings).map_err(|reason| give(Answer::new(Err(reason))))
}

pub fn configured() -> &'static Answer {
    give(Answer::new(Ok(&[])))
}

pub unsafe fn check_columns(policy: &impl Policy, columns: *const Column<'_>, len: usize) -> &'static Answer {
    let columns = unsafe { list(columns, len) };
    give(Answer::new(policy.check_columns(columns).map(|()| &[][..])))
}

pub fn self_test(tested: Result<u32, String>) -> &'static Count {
    give_count(tested)
}

fn give_count(answer: Result<u32, String>) -> &'static Count {
    give(match answer {
        Ok(count) => Count { refused: false, count_or_start: count as usize, len: 0 },
        Err(reason) => {
            let reason = reason.leak();
            Count { refused: true, count_or_start: reason.as_ptr() as usize, len: reason.len() }
        }
    })
}

pub fn describe(policy: &impl ShardKey) -> &'static Shape {
    give(policy.shape())
}

pub unsafe fn map_rows(
    policy: &impl ShardKey,
    columns: usize,
    values: *const Value<'_>,
    len: usize,
) -> &'static Answer {
    let values = unsafe { list(values, len) };
    let width = usize::from(policy.shape().width);
    let mut keys = vec![0; len / columns * width];
    let mut rows = values.chunks_exact(columns).zip(keys.chunks_exact_mut(width));
    let mapped = rows.try_for_each(|(row, key)| policy.key(row, key));
    give(Answer::new(mapped.map(|()| &*keys.leak())))
}

pub unsafe fn place_rows(
    policy: &impl Residency,
    columns: usize,
    values: *const Value<'_>,
    len: usize,
    domiciles: *const Text<'_>,
    domiciles_len: usize,
) -> &'static Answers {
    let (values, domiciles) = unsafe { (list(values, len), texts(domiciles, domiciles_len)) };
    let place = |row| Answer::new(policy.place(row, &domiciles).map(str::as_bytes));
    let answers = Vec::leak(values.chunks_exact(columns).map(place).collect());
    give(Answers { start: answers.as_ptr(), len: answers.len() })
}

pub unsafe fn may_transfer(
    policy: &impl Residency,
    columns: *const Text<'_>,
    len: usize,
    source: Text<'_>,
    destination: Text<'_>,
) -> &'static Answer {
    let columns = unsafe { texts(columns, len) };
    give(Answer::new(policy.transfer(&columns, &source, &destination).map(|()| &[][..])))
}

pub unsafe fn may_aggregate(
    policy: &impl Residency,
    function: Text<'_>,
    columns: &[Text<'_>],
    keys: &[Text<'_>],
    source: Text<'_>,
    destination: Text<'_>,
) -> &'static Count {
    let (columns, keys) =
        unsafe { (texts(columns.as_ptr(), columns.len()), texts(keys.as_ptr(), keys.len())) };
    let aggregate = Aggregate { function: &function, columns: &columns, keys: &keys };
    give_count(policy.aggregate(aggregate, &source, &destination))
}

/// A text whose pointer and length came as two arguments.
pub unsafe fn text<'a>(start: *const u8, len: usize) -> Text<'a> {
    // SAFETY: the host passes only valid text as text.
    Text::new(unsafe { core::str::from_utf8_unchecked(list(start, len)) })
}

/// Makes a type the module's shard key: `export_shard_key!(MyPolicy);`
#[macro_export]
macro_rules! export_shard_key {
    ($policy:ty) => {
        $crate::export_policy!($policy, ShardKey);

        #[cfg(target_arch = "wasm32")]
        #[allow(unsafe_code)]
        const _: () = {
            use $crate::{Shape, Value, abi};

            #[unsafe(export_name = "meridian:policy/shard-key@1.0.0#describe")]
            extern "C" fn describe() -> &'static Shape {
                abi::describe(policy())
            }

            #[unsafe(export_name = "meridian:policy/shard-key@1.0.0#map-rows")]
            unsafe extern "C" fn map_rows(
                columns: usize,
                values: *const Value<'static>,
                len: usize,
            ) -> &'static abi::Answer {
                unsafe { abi::map_rows(policy(), columns, values, len) }
            }
        };
    };
}

/// Makes a type the module's residency policy: `export_residency!(MyPolicy);`
#[macro_export]
macro_rules! export_residency {
    ($policy:ty) => {
        $crate::export_policy!($policy, Residency);

        #[cfg(target_arch = "wasm32")]
        #[allow(unsafe_code)]
        const _: () = {
            use $crate::{Text, Value, abi};

            #[unsafe(export_name = "meridian:policy/residency@1.0.0#place-rows")]
            unsafe extern "C" fn place_rows(
                columns: usize,
                values: *const Value<'static>,
                len: usize,
                domiciles: *const Text<'static>,
                domiciles_len: usize,
            ) -> &'static abi::Answers {
                unsafe { abi::place_rows(policy(), columns, values, len, domiciles, domiciles_len) }
            }

            #[unsafe(export_name = "meridian:policy/residency@1.0.0#may-transfer")]
            unsafe extern "C" fn may_transfer(
                columns: *const Text<'static>,
                len: usize,
                source: *const u8,
                source_len: usize,
                destination: *const u8,
                destination_len: usize,
            ) -> &'static abi::Answer {
                unsafe {
                    let (source, destination) =
                        (abi::text(source, source_len), abi::text(destination, destination_len));
                    abi::may_transfer(policy(), columns, len, source, destination)
                }
            }

            #[unsafe(export_name = "meridian:policy/aggregates@1.1.0#may-aggregate")]
            unsafe extern "C" fn may_aggregate(
                function: *const u8,
                function_len: usize,
                columns: *const Text<'static>,
                columns_len: usize,
                keys: *const Text<'static>,
                keys_len: usize,
                source: *const u8,
                source_len: usize,
                destination: *const u8,
                destination_len: usize,
            ) -> &'static abi::Count {
                unsafe {
                    abi::may_aggregate(
                        policy(),
                        abi::text(function, function_len),
                        abi::list(columns, columns_len),
                        abi::list(keys, keys_len),
                        abi::text(source, source_len),
                        abi::text(destination, destination_len),
                    )
                }
            }
        };
    };
}

/// What modules of both kinds export; the two macros above use it.
#[doc(hidden)]
#[macro_export]
macro_rules! export_policy {
    ($policy:ty, $kind:ident) => {
        // Tests call the traits.
        #[cfg(not(target_arch = "wasm32"))]
        const _: fn() -> Result<u32, String> = <$policy as $crate::$kind>::self_test;

        /// The policy of this instance. There is one thread, and the host configures before it asks.
        #[cfg(target_arch = "wasm32")]
        #[allow(unsafe_code)]
        fn policy() -> &'static $policy {
            unsafe { (*&raw const POLICY).as_ref().expect("configured") }
        }

        #[cfg(target_arch = "wasm32")]
        static mut POLICY: Option<$policy> = None;

        #[cfg(target_arch = "wasm32")]
        #[allow(unsafe_code)]
        const _: () = {
            use $crate::{Column, Text, abi};

            #[unsafe(export_name = "meridian:policy/setup@1.0.0#configure")]
            unsafe extern "C" fn configure(
                settings: *const [Text<'static>; 2],
                len: usize,
            ) -> &'static abi::Answer {
                match unsafe { abi::configure(settings, len) } {
                    Ok(policy) => {
                        unsafe { POLICY = Some(policy) };
                        abi::configured()
                    }
                    Err(refusal) => refusal,
                }
            }

            #[unsafe(export_name = "meridian:policy/setup@1.0.0#check-columns")]
            unsafe extern "C" fn check_columns(
                columns: *const Column<'static>,
                len: usize,
            ) -> &'static abi::Answer {
                unsafe { abi::check_columns(policy(), columns, len) }
            }

            #[unsafe(export_name = "meridian:policy/setup@1.0.0#self-test")]
            extern "C" fn self_test() -> &'static abi::Count {
                abi::self_test(<$policy as $crate::$kind>::self_test())
            }
        };
    };
}
