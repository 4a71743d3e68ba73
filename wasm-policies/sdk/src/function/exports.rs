//! The two exports of `wit/function.wit`, over the list that `functions!` makes.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use super::convert::Failure;
use crate::value::{Kind, Value};

pub struct Function {
    pub name: &'static str,
    pub arguments: &'static [Kind],
    pub result: Kind,
    pub call: fn(&[Value<'_>]) -> Result<Value<'static>, Failure>,
}

fn named<'a>(functions: &'a [Function], name: &str) -> Result<&'a Function, String> {
    functions.iter().find(|function| function.name == name).ok_or_else(|| {
        let names: Vec<&str> = functions.iter().map(|function| function.name).collect();
        ["it has no function ", name, ", but ", &names.join(", ")].concat()
    })
}

fn sql_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Boolean => "boolean",
        Kind::Int64 => "bigint",
        Kind::Float64 => "double precision",
        Kind::Decimal => "numeric",
        Kind::Text => "text",
        Kind::Bytes => "bytea",
        Kind::Uuid => "uuid",
        Kind::Date => "date",
        Kind::Timestamp => "timestamp",
    }
}

pub fn check(functions: &[Function], name: &str, arguments: &[Kind], result: Kind) -> Result<(), String> {
    let own = named(functions, name)?;
    if own.arguments == arguments && own.result == result {
        return Ok(());
    }
    let arguments: Vec<&str> = own.arguments.iter().copied().map(sql_name).collect();
    Err(["its function is ", name, "(", &arguments.join(", "), ") returns ", sql_name(own.result)].concat())
}

pub fn call(
    functions: &[Function],
    name: &str,
    calls: usize,
    arguments: &[Value<'_>],
) -> Result<Vec<Value<'static>>, Failure> {
    let function = named(functions, name).map_err(|message| Failure::new("42883", message))?;
    let width = function.arguments.len();
    let mut results = Vec::with_capacity(calls);
    for call in 0..calls {
        results.push((function.call)(&arguments[call * width..][..width])?);
    }
    Ok(results)
}

/// `result<_, string>` and `result<list<value>, failure>`: whether it has failed, then pointers and lengths.
#[repr(C)]
pub struct Answer {
    has_failed: bool,
    lists: [[usize; 2]; 2],
}

fn list<T>(items: &[T]) -> [usize; 2] {
    [items.as_ptr() as usize, items.len()]
}

impl Answer {
    pub fn of_check(checked: Result<(), String>) -> &'static Answer {
        let (has_failed, reason) = (checked.is_err(), checked.err().unwrap_or_default());
        Box::leak(Box::new(Answer { has_failed, lists: [list(reason.leak().as_bytes()), [0; 2]] }))
    }

    pub fn of_call(called: Result<Vec<Value<'static>>, Failure>) -> &'static Answer {
        Box::leak(Box::new(match called {
            Ok(values) => Answer { has_failed: false, lists: [list(values.leak()), [0; 2]] },
            Err(Failure { code, message }) => {
                Answer { has_failed: true, lists: [list(code.as_bytes()), list(message.leak().as_bytes())] }
            }
        }))
    }
}
