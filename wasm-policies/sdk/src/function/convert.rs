//! The types of Rust that stand for SQL's. An instance serves one block of calls, so what a result owns is never freed.

use alloc::string::String;
use alloc::vec::Vec;

use crate::value::{Bytes, Kind, Text, Value};

/// An error for the client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// A SQLSTATE, such as `22023` for an invalid argument.
    pub code: &'static str,
    pub message: String,
}

impl Failure {
    pub fn new(code: &'static str, message: impl Into<String>) -> Failure {
        Failure { code, message: message.into() }
    }
}

/// A `numeric` as it prints: `Decimal<&str>` as an argument, `Decimal<String>` as a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Decimal<T>(pub T);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Uuid(pub u128);

/// Days since 2000-01-01.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Date(pub i32);

/// Microseconds since 2000-01-01 00:00, in UTC if the type has a time zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timestamp(pub i64);

/// What a function can take.
pub trait Argument<'a>: Sized {
    const KIND: Kind;

    /// `None`: the value is NULL, and this type cannot say so.
    fn read(value: Value<'a>) -> Option<Self>;
}

/// What a function can give.
pub trait Outcome {
    const KIND: Kind;

    /// # Errors
    /// The function has failed.
    fn into_value(self) -> Result<Value<'static>, Failure>;
}

macro_rules! arguments {
    ($($ty:ty: $kind:ident($($part:ident),*) => $read:expr;)*) => {$(
        impl<'a> Argument<'a> for $ty {
            const KIND: Kind = Kind::$kind;

            fn read(value: Value<'a>) -> Option<Self> {
                let Value::$kind($($part),*) = value else { return None };
                Some($read)
            }
        }
    )*};
}

arguments! {
    bool: Boolean(value) => value;
    i64: Int64(value) => value;
    f64: Float64(value) => value;
    Decimal<&'a str>: Decimal(text) => Decimal(text.as_str());
    &'a str: Text(text) => text.as_str();
    &'a [u8]: Bytes(bytes) => bytes.as_slice();
    Uuid: Uuid(high, low) => Uuid(u128::from(high) << 64 | u128::from(low));
    Date: Date(days) => Date(days);
    Timestamp: Timestamp(micros) => Timestamp(micros);
}

impl<'a, T: Argument<'a>> Argument<'a> for Option<T> {
    const KIND: Kind = T::KIND;

    fn read(value: Value<'a>) -> Option<Self> {
        Some(T::read(value))
    }
}

macro_rules! outcomes {
    ($($own:ident: $ty:ty => $kind:ident($($part:expr),*);)*) => {$(
        impl Outcome for $ty {
            const KIND: Kind = Kind::$kind;

            fn into_value(self) -> Result<Value<'static>, Failure> {
                let $own = self;
                Ok(Value::$kind($($part),*))
            }
        }
    )*};
}

outcomes! {
    value: bool => Boolean(value);
    value: i64 => Int64(value);
    value: f64 => Float64(value);
    number: Decimal<String> => Decimal(Text::new(number.0.leak()));
    text: String => Text(Text::new(text.leak()));
    text: &'static str => Text(Text::new(text));
    bytes: Vec<u8> => Bytes(Bytes::new(bytes.leak()));
    uuid: Uuid => Uuid((uuid.0 >> 64) as u64, uuid.0 as u64);
    date: Date => Date(date.0);
    time: Timestamp => Timestamp(time.0);
}

impl<T: Outcome> Outcome for Option<T> {
    const KIND: Kind = T::KIND;

    fn into_value(self) -> Result<Value<'static>, Failure> {
        self.map_or(Ok(Value::Null), T::into_value)
    }
}

impl<T: Outcome> Outcome for Result<T, Failure> {
    const KIND: Kind = T::KIND;

    fn into_value(self) -> Result<Value<'static>, Failure> {
        self?.into_value()
    }
}
