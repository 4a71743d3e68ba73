//! SQL functions of `LANGUAGE wasm`. [`functions!`](crate::functions) makes them of ordinary functions, whose parameters are
//! [`Argument`]s and whose result is an [`Outcome`].

mod convert;
#[doc(hidden)]
pub mod exports;

pub use convert::{Argument, Date, Decimal, Failure, Outcome, Timestamp, Uuid};

/// Defines the functions of a module. Use it once.
///
/// ```
/// use meridian_policy::function::Failure;
///
/// meridian_policy::functions! {
///     fn initial(name: &str) -> Option<String> {
///         name.chars().next().map(String::from)
///     }
///
///     fn halve(number: i64) -> Result<i64, Failure> {
///         if number % 2 == 0 { Ok(number / 2) } else { Err(Failure::new("22023", "the number is odd")) }
///     }
/// }
///
/// # fn main() {
/// assert_eq!(halve(8), Ok(4));
/// # }
/// ```
///
/// A function is not called with a NULL for a parameter that is no `Option`: its result is NULL.
#[macro_export]
macro_rules! functions {
    ($($(#[$note:meta])* fn $name:ident($($parameter:ident: $ty:ty),* $(,)?) -> $result:ty $body:block)*) => {
        $($(#[$note])* pub fn $name($($parameter: $ty),*) -> $result $body)*

        #[doc(hidden)]
        pub const FUNCTIONS: &[$crate::function::exports::Function] = &[$($crate::function::exports::Function {
            name: stringify!($name),
            arguments: &[$(<$ty as $crate::function::Argument<'_>>::KIND),*],
            result: <$result as $crate::function::Outcome>::KIND,
            call: |_values| {
                let mut _values = _values.iter();
                $(let Some($parameter) = _values.next().copied().and_then($crate::function::Argument::read) else {
                    return Ok($crate::Value::Null);
                };)*
                $crate::function::Outcome::into_value(self::$name($($parameter),*))
            },
        }),*];

        #[cfg(target_arch = "wasm32")]
        #[allow(unsafe_code)]
        const _: () = {
            use $crate::function::exports::{self, Answer};
            use $crate::{Kind, Value, abi};

            #[unsafe(export_name = "meridian:function/functions@1.0.0#check")]
            unsafe extern "C" fn check(
                name: *const u8,
                name_len: usize,
                arguments: *const Kind,
                len: usize,
                result: Kind,
            ) -> &'static Answer {
                let (name, arguments) = unsafe { (abi::text(name, name_len), abi::list(arguments, len)) };
                Answer::of_check(exports::check(FUNCTIONS, &name, arguments, result))
            }

            #[unsafe(export_name = "meridian:function/functions@1.0.0#call")]
            unsafe extern "C" fn call(
                name: *const u8,
                name_len: usize,
                calls: usize,
                arguments: *const Value<'static>,
                len: usize,
            ) -> &'static Answer {
                let (name, arguments) = unsafe { (abi::text(name, name_len), abi::list(arguments, len)) };
                Answer::of_call(exports::call(FUNCTIONS, &name, calls, arguments))
            }
        };
    };
}
