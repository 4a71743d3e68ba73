//! Arrays of any shape, times, bit strings and money survive every format, and their keys order as they do.

use datum::array::{Bounds, Dimension, count_of};
use datum::{Array, Datum, EvalContext, TypeId, binary_format, compare, key, text_format, value_format};

/// A seeded xorshift generator.
struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 8) as usize % end
    }

    /// Its elements are often those of another array, so that the shape decides the order.
    fn array(&mut self) -> Array {
        let count = self.below(4);
        let dimensions: Vec<_> = (0..count)
            .map(|_| Dimension { lower: self.below(3) as i32 - 1, length: 1 + self.below(3) })
            .collect();
        let value = |choice| [Datum::Null, Datum::Int4(2)].get(choice).cloned().unwrap_or(Datum::Int4(1));
        let values = (0..count_of(&dimensions).unwrap()).map(|_| value(self.below(20))).collect();
        Array::shaped(TypeId::INT4, &dimensions, values).unwrap()
    }
}

fn read(ty: TypeId, text: &str) -> Datum {
    text_format::input(ty.plain(), text, &EvalContext::default()).unwrap()
}

fn key_of(ty: TypeId, value: &Datum) -> Vec<u8> {
    let mut bytes = Vec::new();
    key::encode(&mut bytes, ty, value);
    bytes
}

fn stored(value: &Datum) -> Vec<u8> {
    let mut bytes = Vec::new();
    value_format::encode(&mut bytes, value);
    bytes
}

fn check_formats(ty: TypeId, values: &[Datum]) {
    let ctx = EvalContext::default();
    for value in values {
        let (mut sent, mut descending) = (Vec::new(), Vec::new());
        binary_format::output_into(&mut sent, value, ty);
        key::encode_descending(&mut descending, ty, value);
        for back in [
            read(ty, &text_format::output(value, ty, &ctx)),
            binary_format::input(ty.plain(), &sent, &ctx).unwrap(),
            value_format::decode(&mut &stored(value)[..]).unwrap(),
            key::decode(ty, &mut &key_of(ty, value)[..]).unwrap(),
            key::decode_descending(ty, &mut &descending[..]).unwrap(),
        ] {
            assert_eq!(format!("{back:?}"), format!("{value:?}"));
        }

        let bytes = stored(value);
        let mut rest = &bytes[..];
        value_format::skip(&mut rest).unwrap();
        assert!(rest.is_empty(), "{value:?}");
        for other in values {
            let order = key_of(ty, value).cmp(&key_of(ty, other));
            assert_eq!(order, compare::compare(ty, value, other), "{value:?} {other:?}");
        }
    }
}

#[test]
fn arrays_of_any_shape_survive_every_format_and_order_by_their_keys() {
    let mut random = Random(1);
    let arrays: Vec<Datum> = (0..150).map(|_| random.array().into()).collect();
    check_formats(TypeId::INT4_ARRAY, &arrays);
}

#[test]
fn times_bits_and_money_survive_every_format_and_order_by_their_keys() {
    for (ty, texts) in [
        (TypeId::TIME, "00:00|00:00:00.000001|12:30|24:00"),
        (TypeId::TIMETZ, "00:00+15:59|12:00+01|11:00+00|10:00-01|24:00-15:59:59"),
        (TypeId::BIT, "|0|00|1|10|00000000|000000000|100000001"),
        (TypeId::VARBIT, "|0|01|x00FF|xFF00"),
        (TypeId::MONEY, "-92233720368547758.08|-0.01|0|1,000|92233720368547758.07"),
        (TypeId::PG_LSN, "0/0|0/FF|1/0|FFFFFFFF/FFFFFFFF"),
        (TypeId::TID, "(0,0)|(0,256)|(1,0)|(4294967295,65535)"),
        (TypeId::XID8, "0|1|256|18446744073709551615"),
    ] {
        check_formats(ty, &texts.split('|').map(|text| read(ty, text)).collect::<Vec<_>>());
    }
}

#[test]
fn the_bytes_on_disk_stay() {
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    for (ty, text, key, value) in [
        (TypeId::BOOL_ARRAY, "[0:0]={t}", "0101010080000000", "1610000102"),
        (
            TypeId::BOOL_ARRAY,
            "{{t}}",
            "01010100ffffffff8280000001800000018000000180000001",
            "601002020102010102",
        ),
        (TypeId::TIME, "00:00:00.000001", "018000000000000001", "6102"),
        (TypeId::TIMETZ, "00:00+00", "0180000000000000007fffffff", "620000"),
        (TypeId::BIT, "101", "01a0000100000003", "630301a0"),
        (TypeId::VARBIT, "101", "01a0000100000003", "640301a0"),
        (TypeId::MONEY, "0.01", "018000000000000001", "6502"),
        (TypeId::PG_LSN, "0/1", "010000000000000001", "6601"),
        (TypeId::TID, "(16909060,1286)", "010102030405060001", "671b06010203040506"),
    ] {
        let datum = read(ty, text);
        assert_eq!((hex(key_of(ty, &datum)), hex(stored(&datum))), (key.into(), value.into()), "{text}");
    }
}

#[test]
fn a_key_of_release_0_5_with_the_greatest_lower_bound_still_reads() {
    let old = Datum::from(Array::starting_at(TypeId::INT4, i32::MAX, vec![Datum::Int4(1), Datum::Int4(2)]));
    let bytes = [key_of(TypeId::INT4_ARRAY, &old), key_of(TypeId::INT4, &Datum::Null)].concat();

    let mut rest = &bytes[..];
    assert!(compare::equal(TypeId::INT4_ARRAY, &key::decode(TypeId::INT4_ARRAY, &mut rest).unwrap(), &old));
    assert!(key::decode(TypeId::INT4, &mut rest).unwrap().is_null());
}

#[test]
fn a_slice_reads_back_what_was_assigned_to_it() {
    let mut random = Random(2);
    for _ in 0..300 {
        let mut array = random.array();
        let mut within = |dimension: Dimension| {
            let lower = dimension.lower + random.below(dimension.length) as i32;
            let upper = lower + random.below((dimension.upper() - i64::from(lower)) as usize + 1) as i32;
            Bounds { lower: Some(lower), upper: Some(upper) }
        };
        let bounds: Vec<Bounds> = array.dimensions().map(&mut within).collect();
        let new: Vec<Datum> =
            (0..array.slice(&bounds).values.len()).map(|n| Datum::Int4(100 + n as i32)).collect();

        array.set_slice(&bounds, &new).unwrap();
        assert_eq!(format!("{:?}", array.slice(&bounds).values), format!("{new:?}"));
        assert_eq!(array.values.iter().filter(|value| value.as_i64() >= Some(100)).count(), new.len());
        let last: Vec<i32> = bounds.iter().filter_map(|bounds| bounds.upper).collect();
        assert_eq!(array.get(&last).and_then(Datum::as_i64), new.last().and_then(Datum::as_i64));
    }
}

#[test]
fn any_text_is_refused_or_reads_as_a_value_that_prints() {
    let (mut random, ctx) = (Random(3), EvalContext::default());
    for (ty, pieces) in [
        (TypeId::TEXT_ARRAY, "{|{|{|}|}|}|,|a|\"|\\| |[1:2]|=|é"),
        (TypeId::TIMETZ, "12|:|04:05|.|5| |pm|t|+|-|2020-02-29|j|est|Europe/Paris|99999999999"),
        (TypeId::VARBIT, "0|1|x|b|F|é"),
        (TypeId::MONEY, "$|-|(|)|,|.|5|9999999999| |é"),
    ] {
        let pieces: Vec<&str> = pieces.split('|').collect();
        let mut accepted = 0;
        for _ in 0..20_000 {
            let text: String = (0..random.below(9)).map(|_| pieces[random.below(pieces.len())]).collect();
            let Ok(value) = text_format::input(ty.plain(), &text, &ctx) else { continue };
            assert!(compare::equal(ty, &read(ty, &text_format::output(&value, ty, &ctx)), &value), "{text}");
            accepted += 1;
        }
        assert!(accepted > 0, "{ty}");
    }
}
