//! Modules of SQL functions.

use policies::{Error, Fault, FunctionError, Functions, Host, Value, ValueKind};

use crate::fixtures::{LATER, module};

fn code() -> Vec<u8> {
    wat::parse_file("tests/fixtures/functions.wat").unwrap()
}

fn call(
    module: &Functions,
    name: &str,
    values: &[Value<'static>],
) -> Result<Vec<Value<'static>>, FunctionError> {
    let rows: Vec<_> = values.iter().map(|value| vec![value.clone()]).collect();
    Ok(module.calls(name, &rows).collect::<Result<Vec<_>, _>>()?.concat())
}

#[test]
fn values_of_every_kind_come_back_as_they_went() {
    let module = Host::new(None).unwrap().load_functions(&code()).unwrap();
    let kinds = [
        Value::Null,
        Value::Boolean(true),
        Value::Int64(i64::MIN),
        Value::Float64(-0.5),
        Value::Decimal("1.50".into()),
        Value::Text("Zürich".into()),
        Value::Bytes(vec![0, 255].into()),
        Value::Uuid(std::array::from_fn(|at| at as u8)),
        Value::Date(-1),
        Value::Timestamp(7),
    ];
    let values: Vec<_> = kinds.iter().cycle().take(2_500).cloned().collect();
    assert_eq!(call(&module, "echo", &values).unwrap(), values);
}

#[test]
fn calls_that_succeed_alone_succeed_together() {
    let module = Host::new(None).unwrap().load_functions(&code()).unwrap();
    let heavy = vec![Value::Int64(5_000_000); 4];
    assert_eq!(call(&module, "work", &heavy).unwrap(), heavy);

    let endless = [Value::Int64(1), Value::Int64(i64::MAX)];
    assert!(matches!(call(&module, "work", &endless), Err(FunctionError::Failed(Fault::OutOfFuel(_)))));
}

#[test]
fn a_function_that_breaks_its_word_or_a_limit_fails() {
    let module = Host::new(None).unwrap().load_functions(&code()).unwrap();
    let error = |name| call(&module, name, &[Value::Int64(1), Value::Int64(2)]).unwrap_err();
    assert_eq!(error("count"), Fault::Unsteady.into());
    assert_eq!(error("none"), Fault::RowCount { found: 0, rows: 1 }.into());
    assert!(matches!(error("memory"), FunctionError::Failed(Fault::OutOfMemory { .. })));
    assert_eq!(
        error("raise"),
        FunctionError::Raised { code: "22012".into(), message: "no such thing".into() }
    );

    let large = [Value::Bytes(vec![0; 3 << 20].into())];
    assert!(matches!(call(&module, "echo", &large), Err(FunctionError::ArgumentsTooLarge(_))));
}

#[test]
fn the_module_says_which_functions_it_has() {
    let module = Host::new(None).unwrap().load_functions(&code()).unwrap();
    assert_eq!(module.check("echo", &[ValueKind::Text], ValueKind::Text), Ok(()));
    assert_eq!(
        module.check("absent", &[], ValueKind::Text),
        Err(FunctionError::Unfit("no such thing".into()))
    );
}

#[test]
fn policies_and_functions_are_not_taken_for_each_other() {
    let host = Host::new(None).unwrap();
    assert!(matches!(host.load("m", &code(), &[]), Err(Error::OutsideContract { .. })));
    assert!(matches!(host.load_functions(&module("good", LATER)), Err(FunctionError::Unfit(_))));

    let refusal = host.load_functions(&module("clock", LATER)).err().unwrap();
    assert!(refusal.to_string().contains("clock_time_get"), "{refusal}");
}

/// `template.wasm` is `function-template` as `cargo wasm` builds it.
#[test]
fn the_library_keeps_the_contract() {
    let module =
        Host::new(None).unwrap().load_functions(include_bytes!("../fixtures/template.wasm")).unwrap();
    module.check("share", &[ValueKind::Int64; 2], ValueKind::Float64).unwrap();
    let refusal = module.check("slug", &[ValueKind::Int64], ValueKind::Text).unwrap_err();
    assert_eq!(refusal.to_string(), "its function is slug(text) returns text");

    let slugs = call(&module, "slug", &[Value::Text("Hello, World!".into()), Value::Null]).unwrap();
    assert_eq!(slugs, [Value::Text("hello-world".into()), Value::Null]);

    let share = |whole| module.calls("share", &[vec![Value::Int64(1), whole]]).next().unwrap();
    assert_eq!(share(Value::Null), Ok(vec![Value::Float64(1.0)]));
    assert!(matches!(share(Value::Int64(0)), Err(FunctionError::Raised { code, .. }) if code == "22012"));
}
