//! The binary wire format of every type, as PostgreSQL's send and receive functions have it.

use crate::array::{self, Dimension};
use crate::datetime::time::{checked_time, round_time};
use crate::network::mac;
use crate::{Array, Datum, DatumError, EvalContext, Inet, Interval, Numeric, SqlType, TypeId, text_format};

fn invalid(ty: TypeId, why: impl Into<String>) -> DatumError {
    DatumError::InvalidBinaryRepresentation { type_name: ty.to_string(), why: why.into() }
}

/// Appends the body of a value of type `ty` (without the length that precedes it on the wire). NULL appends nothing: the
/// caller writes its length of -1.
pub fn output_into(out: &mut Vec<u8>, datum: &Datum, ty: TypeId) {
    match datum {
        Datum::Null | Datum::Void => {}
        Datum::Bool(b) => out.push(u8::from(*b)),
        Datum::Char(c) => out.push(*c),
        Datum::Int2(v) => out.extend_from_slice(&v.to_be_bytes()),
        Datum::Int4(v) | Datum::Date(v) => out.extend_from_slice(&v.to_be_bytes()),
        Datum::Int8(v) | Datum::Timestamp(v) | Datum::Timestamptz(v) => {
            out.extend_from_slice(&v.to_be_bytes())
        }
        Datum::Float4(v) => out.extend_from_slice(&v.to_be_bytes()),
        Datum::Float8(v) => out.extend_from_slice(&v.to_be_bytes()),
        Datum::Numeric(n) => n.send_into(out),
        Datum::Text(s) | Datum::Json(s) => out.extend_from_slice(s.as_bytes()),
        Datum::Jsonb(document) => document.send_into(out),
        Datum::JsonPath(path) => path.send_into(out),
        Datum::Range(value) => crate::range_types::wire::send(out, value),
        Datum::Enum(v) => out.extend_from_slice(v.label().as_bytes()),
        Datum::Packed(TypeId::XML, bytes) => {
            let mut text = String::new();
            crate::packed::xml::write(&mut text, bytes);
            out.extend_from_slice(text.as_bytes());
        }
        Datum::Packed(own @ (TypeId::TSVECTOR | TypeId::TSQUERY), b) => {
            crate::packed::search::send(out, *own, b)
        }
        Datum::Packed(own, bytes) => match crate::packed::extension::wire(*own) {
            Some(wire) => (wire.send)(out, bytes),
            None => out.extend_from_slice(bytes),
        },
        Datum::Bytea(b) => out.extend_from_slice(b),
        Datum::Time(v) | Datum::Money(v) => out.extend_from_slice(&v.to_be_bytes()),
        Datum::Timetz(time) => time.send_into(out),
        Datum::Bit(bits) | Datum::Varbit(bits) => bits.send_into(out),
        Datum::PgLsn(v) => out.extend_from_slice(&v.to_be_bytes()),
        Datum::Interval(i) => {
            out.extend_from_slice(&i.micros.to_be_bytes());
            out.extend_from_slice(&i.days.to_be_bytes());
            out.extend_from_slice(&i.months.to_be_bytes());
        }
        Datum::Uuid(u) => out.extend_from_slice(u),
        Datum::Inet(inet) | Datum::Cidr(inet) => inet.send_into(out, datum.natural_type()),
        Datum::Macaddr(address) => out.extend_from_slice(address),
        Datum::Macaddr8(address) => out.extend_from_slice(address),
        Datum::Oid(v) => out.extend_from_slice(&v.to_be_bytes()),
        Datum::Array(a) => {
            let vector = ty == TypeId::INT2VECTOR || ty == TypeId::OIDVECTOR;
            let of_empty =
                (vector && a.values.is_empty()).then_some(Dimension { lower: a.lower_bound, length: 0 });
            out.extend_from_slice(&(a.dimension_count().max(vector.into()) as i32).to_be_bytes());
            out.extend_from_slice(&i32::from(a.values.iter().any(Datum::is_null)).to_be_bytes());
            out.extend_from_slice(&a.element.0.to_be_bytes());
            for dimension in a.dimensions().chain(of_empty) {
                out.extend_from_slice(&(dimension.length as i32).to_be_bytes());
                out.extend_from_slice(&dimension.lower.to_be_bytes());
            }
            for v in &a.values {
                element_into(out, v, a.element);
            }
        }
        Datum::Record(fields) => {
            out.extend_from_slice(&(fields.len() as i32).to_be_bytes());
            for (index, v) in fields.iter().enumerate() {
                let ty = fields.field_type(index);
                out.extend_from_slice(&field_oid(ty).to_be_bytes());
                element_into(out, v, ty.id);
            }
        }
    }
}

/// Whether the type has a binary format. That of an extension may lack one.
pub fn exists_for(ty: TypeId) -> bool {
    !ty.is_of_extension() || ty.innermost().codec().is_none_or(|codec| codec.wire.is_some())
}

/// Before `output_into`, for a value that a statement has computed.
///
/// # Errors
/// As `budget::reserve`.
pub fn reserve_output(datum: &Datum) -> Result<(), DatumError> {
    let own = datum.natural_type();
    if !exists_for(own) {
        return Err(crate::packed::extension::no_binary_format(own.innermost(), "output"));
    }

    let extent = datum.extent();
    let is_document = |ty: TypeId| ty == TypeId::JSONB || ty.element() == Some(TypeId::JSONB);
    // A document goes out as text, in which a control character takes six bytes.
    let is_printed = matches!(datum, Datum::Record(_)) || is_document(own);
    let factor = if is_printed { 6 } else { 1 };
    crate::value::Extent { payload_bytes: extent.payload_bytes.saturating_mul(factor), ..extent }
        .reserve_encoding()
}

/// A value with its length before it, -1 for NULL.
pub fn element_into(out: &mut Vec<u8>, datum: &Datum, ty: TypeId) {
    if datum.is_null() {
        out.extend_from_slice(&(-1i32).to_be_bytes());
        return;
    }
    let at = out.len();
    out.extend_from_slice(&[0; 4]);
    output_into(out, datum, ty);
    let len = (out.len() - at - 4) as i32;
    out[at..at + 4].copy_from_slice(&len.to_be_bytes());
}

fn exact<const N: usize>(ty: TypeId, body: &[u8]) -> Result<[u8; N], DatumError> {
    body.try_into().map_err(|_| invalid(ty, format!("{} bytes where {N} are expected", body.len())))
}

/// Checks the bytes of a text from a client.
///
/// # Errors
/// `CharacterNotInRepertoire`: they are not UTF-8, or hold a NUL.
pub fn utf8(body: &[u8]) -> Result<&str, DatumError> {
    let text = std::str::from_utf8(body).map_err(|e| {
        let at = e.valid_up_to();
        let bytes: Vec<String> = body[at..].iter().take(1).map(|b| format!("0x{b:02x}")).collect();
        let text = format!("invalid byte sequence for encoding \"UTF8\": {}", bytes.join(" "));
        DatumError::CharacterNotInRepertoire(text)
    })?;
    if text.contains('\0') {
        let text = "invalid byte sequence for encoding \"UTF8\": 0x00".to_string();
        return Err(DatumError::CharacterNotInRepertoire(text));
    }
    Ok(text)
}

/// The text of a format that is a version number and then text.
pub(crate) fn versioned_text(ty: TypeId, version: u8, body: &[u8]) -> Result<&str, DatumError> {
    match body {
        [first, text @ ..] if *first == version => utf8(text),
        [other, ..] => Err(invalid(ty, format!("version number {other} where {version} is expected"))),
        [] => Err(invalid(ty, "insufficient data left in message")),
    }
}

/// Reads the body of a value that is not NULL and applies the modifier.
///
/// # Errors
/// `InvalidBinaryRepresentation`, `CharacterNotInRepertoire`, and those of the modifier: for the client.
pub fn input(ty: SqlType, body: &[u8], ctx: &EvalContext) -> Result<Datum, DatumError> {
    crate::budget::reserve(body.len() + crate::budget::CALL_STEPS)?;
    let id = ty.id;
    Ok(match id {
        TypeId::BOOL => Datum::Bool(exact::<1>(id, body)?[0] != 0),
        TypeId::CHAR => Datum::Char(exact::<1>(id, body)?[0]),
        TypeId::INT2 => Datum::Int2(i16::from_be_bytes(exact(id, body)?)),
        TypeId::INT4 => Datum::Int4(i32::from_be_bytes(exact(id, body)?)),
        TypeId::INT8 => Datum::Int8(i64::from_be_bytes(exact(id, body)?)),
        TypeId::FLOAT4 => Datum::Float4(f32::from_be_bytes(exact(id, body)?)),
        TypeId::FLOAT8 => Datum::Float8(f64::from_be_bytes(exact(id, body)?)),
        TypeId::NUMERIC => Datum::Numeric(Numeric::receive(body)?.coerce_typmod(ty.typmod)?),
        TypeId::TEXT | TypeId::CITEXT | TypeId::UNKNOWN | TypeId::CSTRING => Datum::text(utf8(body)?),
        TypeId::VARCHAR => text_format::varchar_input(utf8(body)?, ty.typmod)?,
        TypeId::BPCHAR => text_format::bpchar_input(utf8(body)?, ty.typmod)?,
        TypeId::NAME => {
            let text = utf8(body)?;
            if text.len() > text_format::NAME_BYTES_MAX {
                return Err(DatumError::InvalidParameterValue("identifier too long".to_string()));
            }
            Datum::text(text)
        }
        TypeId::BYTEA => Datum::bytea(body),
        TypeId::DATE => {
            let v = i32::from_be_bytes(exact(id, body)?);
            if !crate::datetime::date_is_valid(v) {
                return Err(DatumError::DatetimeFieldOverflow("date out of range".to_string()));
            }
            Datum::Date(v)
        }
        TypeId::TIMESTAMP => {
            let v = crate::datetime::checked_timestamp(i64::from_be_bytes(exact(id, body)?))?;
            Datum::Timestamp(crate::datetime::round_timestamp(v, ty.typmod))
        }
        TypeId::TIMESTAMPTZ => {
            let v = crate::datetime::checked_timestamp(i64::from_be_bytes(exact(id, body)?))?;
            Datum::Timestamptz(crate::datetime::round_timestamp(v, ty.typmod))
        }
        TypeId::TIME => {
            Datum::Time(round_time(checked_time(i64::from_be_bytes(exact(id, body)?))?, ty.typmod))
        }
        TypeId::TIMETZ => Datum::Timetz(crate::Timetz::receive(exact(id, body)?)?.rounded(ty.typmod)),
        TypeId::BIT => Datum::Bit(crate::Bits::receive(body, ty)?),
        TypeId::VARBIT => Datum::Varbit(crate::Bits::receive(body, ty)?),
        TypeId::MONEY => Datum::Money(i64::from_be_bytes(exact(id, body)?)),
        TypeId::PG_LSN => Datum::PgLsn(u64::from_be_bytes(exact(id, body)?)),
        TypeId::INTERVAL => {
            let body: [u8; 16] = exact(id, body)?;
            let word = |at: usize| i32::from_be_bytes([body[at], body[at + 1], body[at + 2], body[at + 3]]);
            let micros = i64::from_be_bytes(*body.first_chunk().expect("16 bytes checked"));
            Datum::Interval(Interval::new(word(12), word(8), micros).coerce_typmod(ty.typmod)?)
        }
        TypeId::UUID => Datum::Uuid(exact(id, body)?),
        TypeId::INET => Datum::Inet(Inet::receive(body, id)?),
        TypeId::CIDR => Datum::Cidr(Inet::receive(body, id)?),
        TypeId::MACADDR => Datum::Macaddr(exact(id, body)?),
        TypeId::MACADDR8 if body.len() == 6 => Datum::Macaddr8(mac::widen(exact(id, body)?)),
        TypeId::MACADDR8 => Datum::Macaddr8(exact(id, body)?),
        TypeId::JSON => crate::json::parse(utf8(body)?)?,
        TypeId::JSONB => Datum::Jsonb(crate::Jsonb::receive(body)?),
        TypeId::JSONPATH => Datum::JsonPath(crate::JsonPath::receive(body)?),
        TypeId::ACLITEM | TypeId::REFCURSOR => crate::system_types::input(id, utf8(body)?)?,
        TypeId::OID | TypeId::XID | TypeId::CID => Datum::Oid(u32::from_be_bytes(exact(id, body)?)),
        _ if id.is_reg() => Datum::Oid(u32::from_be_bytes(exact(id, body)?)),
        TypeId::XML => crate::packed::xml::parse(utf8(body)?, ctx)?,
        TypeId::TSVECTOR | TypeId::TSQUERY => crate::packed::search::receive(id, body)?,
        _ if id.codec().is_some() => crate::packed::extension::receive(ty, body)?,
        _ if id.is_packed() => crate::packed::receive(id, body)?,
        _ if id.is_enum() => ctx.enums.get(id)?.value(utf8(body)?)?,
        _ if id.is_composite() => receive_row(id, body, ctx)?,
        TypeId::VOID => Datum::Void,
        _ => match ty.element() {
            Some(element) => receive_array(id, element, body, ctx)?,
            None => {
                let lacking = || format!("no binary input function available for type {id}");
                let kind = id.range_type().ok_or_else(|| DatumError::FeatureNotSupported(lacking()))?;
                crate::range_types::wire::receive(kind, id, body, ctx)?
            }
        },
    })
}

/// Drivers compare it with `pg_attribute.atttypid`.
fn field_oid(ty: SqlType) -> u32 {
    ty.declared().id.0
}

fn receive_row(id: TypeId, mut rest: &[u8], ctx: &EvalContext) -> Result<Datum, DatumError> {
    let short = || invalid(id, "insufficient data left in message");
    let word = |rest: &mut &[u8]| -> Result<i32, DatumError> {
        let (head, tail) = rest.split_first_chunk::<4>().ok_or_else(short)?;
        *rest = tail;
        Ok(i32::from_be_bytes(*head))
    };
    let row_type = ctx.enums.composite(id)?;
    let (count, wanted) = (word(&mut rest)?, row_type.types.len());
    if usize::try_from(count) != Ok(wanted) {
        let text = format!("wrong number of columns: {count}, expected {wanted}");
        return Err(DatumError::DatatypeMismatch(text));
    }

    let mut values = Vec::with_capacity(wanted);
    for ty in &row_type.types {
        let (oid, len) = (word(&mut rest)? as u32, word(&mut rest)?);
        if oid != ty.id.0 && oid != field_oid(*ty) {
            let (own, column) = (field_oid(*ty), values.len() + 1);
            let text =
                format!("binary data has type {oid} instead of expected {own} in record column {column}");
            return Err(DatumError::DatatypeMismatch(text));
        }
        if len == -1 {
            values.push(Datum::Null);
            continue;
        }
        let body;
        (body, rest) =
            usize::try_from(len).ok().and_then(|len| rest.split_at_checked(len)).ok_or_else(short)?;
        values.push(input(*ty, body, ctx)?);
    }

    if !rest.is_empty() {
        return Err(invalid(id, "bytes left over"));
    }
    Ok(Datum::Record(crate::Record::typed(row_type, values)))
}

fn receive_array(id: TypeId, element: SqlType, body: &[u8], ctx: &EvalContext) -> Result<Datum, DatumError> {
    let mut rest = body;
    let mut word = || -> Result<i32, DatumError> {
        let Some((head, tail)) = rest.split_first_chunk::<4>() else {
            return Err(invalid(id, "insufficient data left in message"));
        };
        rest = tail;
        Ok(i32::from_be_bytes(*head))
    };
    let (dimension_count, flags, oid) = (word()?, word()?, word()? as u32);
    if flags != 0 && flags != 1 {
        return Err(invalid(id, format!("invalid array flags {flags}")));
    }
    if oid != element.id.0 && oid != field_oid(element) {
        return Err(invalid(id, format!("element type {oid} where {} is expected", element.id.0)));
    }
    let Ok(dimension_count) = usize::try_from(dimension_count) else {
        return Err(invalid(id, format!("invalid number of dimensions {dimension_count}")));
    };
    array::check_dimension_count(dimension_count)?;
    let mut dimensions = [Dimension::from_one(0); array::DIMENSIONS_MAX];
    let dimensions = &mut dimensions[..dimension_count];
    for dimension in dimensions.iter_mut() {
        *dimension = Dimension { length: word()? as u32 as usize, lower: word()? };
    }
    let count = array::count_of(dimensions)?;
    // Each element has at least its length.
    if count > rest.len() / 4 {
        return Err(invalid(id, "insufficient data left in message"));
    }
    crate::budget::reserve(count * size_of::<Datum>())?;
    let mut values = Vec::with_capacity(count);
    for _ in 0..count {
        let Some((head, tail)) = rest.split_first_chunk::<4>() else {
            return Err(invalid(id, "insufficient data left in message"));
        };
        rest = tail;
        let len = i32::from_be_bytes(*head);
        if len == -1 {
            values.push(Datum::Null);
            continue;
        }
        let Some((value, tail)) = usize::try_from(len).ok().and_then(|len| rest.split_at_checked(len)) else {
            return Err(invalid(id, "insufficient data left in message"));
        };
        rest = tail;
        values.push(input(element, value, ctx)?);
    }
    if !rest.is_empty() {
        return Err(invalid(id, "bytes left over"));
    }
    match dimensions {
        // An empty int2vector or oidvector still begins at 0.
        [only] => Ok(Array::starting_at(element.id, only.lower, values).into()),
        _ => Array::shaped(element.id, dimensions, values).map(Datum::from),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn send(ty: TypeId, d: &Datum) -> Vec<u8> {
        let mut out = Vec::new();
        output_into(&mut out, d, ty);
        out
    }

    #[test]
    fn an_array_of_a_domain_may_name_the_domain_or_its_base() {
        let domain = crate::TypeKind::Domain.type_id(16_390);
        let ty = TypeId::INT4.plain().in_domain(domain).array().unwrap();
        let mut bytes = send(ty.id, &Datum::array(TypeId::INT4, vec![Datum::Int4(1)]));
        for (element, is_accepted) in [(TypeId::INT4, true), (domain, true), (TypeId::OID, false)] {
            bytes[8..12].copy_from_slice(&element.0.to_be_bytes());
            assert_eq!(input(ty, &bytes, &EvalContext::default()).is_ok(), is_accepted);
        }
    }

    /// Bytes of PostgreSQL's own send functions.
    #[test]
    fn golden_bytes_are_those_of_postgresql() {
        let numeric = |s: &str| Datum::Numeric(s.parse().unwrap());
        let cases: Vec<(TypeId, Datum, &str)> = vec![
            (TypeId::BOOL, Datum::Bool(true), "01"),
            (TypeId::INT2, Datum::Int2(-2), "fffe"),
            (TypeId::INT4, Datum::Int4(1), "00000001"),
            (TypeId::INT8, Datum::Int8(-1), "ffffffffffffffff"),
            (TypeId::FLOAT4, Datum::Float4(1.5), "3fc00000"),
            (TypeId::FLOAT8, Datum::Float8(1.5), "3ff8000000000000"),
            (TypeId::NUMERIC, numeric("0"), "0000000000000000"),
            (TypeId::NUMERIC, numeric("0.00"), "0000000000000002"),
            (TypeId::NUMERIC, numeric("1.10"), "0002000000000002000103e8"),
            (TypeId::NUMERIC, numeric("-12345.678"), "0003000140000003000109291a7c"),
            (TypeId::NUMERIC, numeric("100000000"), "00010002000000000001"),
            (TypeId::NUMERIC, numeric("0.00001"), "0001fffe0000000503e8"),
            (TypeId::NUMERIC, numeric("NaN"), "00000000c0000000"),
            (TypeId::NUMERIC, numeric("Infinity"), "00000000d0000020"),
            (TypeId::TEXT, Datum::text("hé"), "68c3a9"),
            (TypeId::DATE, Datum::Date(1), "00000001"),
            (TypeId::TIMESTAMPTZ, Datum::Timestamptz(1), "0000000000000001"),
            (TypeId::INTERVAL, Datum::Interval(Interval::new(1, 2, 3)), "00000000000000030000000200000001"),
            (
                TypeId::INT4_ARRAY,
                Datum::array(TypeId::INT4, vec![Datum::Int4(1), Datum::Null]),
                "00000001000000010000001700000002000000010000000400000001ffffffff",
            ),
            (TypeId::TEXT_ARRAY, Datum::array(TypeId::TEXT, vec![]), "000000000000000000000019"),
        ];
        for (ty, datum, want) in cases {
            let bytes = send(ty, &datum);
            assert_eq!(hex::encode(&bytes), want, "{ty} {datum:?}");
            let back = input(ty.plain(), &bytes, &EvalContext::default()).unwrap();
            assert_eq!(format!("{back:?}"), format!("{datum:?}"));
        }
    }

    proptest! {
        #[test]
        fn numerics_come_back(digits: i128, scale in 0u16..300) {
            let n = Datum::Numeric(Numeric::new(digits, scale));
            let back = input(TypeId::NUMERIC.plain(), &send(TypeId::NUMERIC, &n), &EvalContext::default()).unwrap();
            prop_assert_eq!(format!("{:?}", back), format!("{:?}", n));
        }
        #[test]
        fn foreign_bytes_are_errors_not_panics(bytes in proptest::collection::vec(any::<u8>(), 0..60)) {
            for t in crate::types::TYPES {
                let _ = input(t.id.plain(), &bytes, &EvalContext::default());
            }
        }
    }
}
