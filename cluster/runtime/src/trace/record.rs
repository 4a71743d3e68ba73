//! A span as the exporter gets it.

use kv::TraceParent;
use std::borrow::Cow;
use std::time::{Duration, SystemTime};

/// A span that has ended.
#[derive(Clone, Debug)]
pub struct Record {
    /// Its trace, and its own id.
    pub id: TraceParent,
    /// 0: it is the first of its trace.
    pub parent_id: u64,
    pub is_parent_remote: bool,
    pub kind: Kind,
    pub name: Cow<'static, str>,
    pub start: SystemTime,
    pub duration: Duration,
    pub attributes: Vec<(&'static str, Value)>,
    pub error_type: Option<&'static str>,
}

/// The role of a span in a call between processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Internal,
    Client,
    Server,
}

/// Of an attribute. Only numbers and constant texts convert to it, so that a search for `Text` finds all others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    Number(u64),
    Word(&'static str),
    /// Names of objects, or a statement without its constants.
    Text(String),
}

impl From<u64> for Value {
    fn from(number: u64) -> Value {
        Value::Number(number)
    }
}

impl From<&'static str> for Value {
    fn from(word: &'static str) -> Value {
        Value::Word(word)
    }
}

/// What a span may say of an error. Its message may quote values, so this is a constant.
pub trait ErrorType {
    fn error_type(&self) -> &'static str;
}
