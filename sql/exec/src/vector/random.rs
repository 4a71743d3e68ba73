//! Seeded values, batches and expressions for the tests that compare column blocks with the row evaluator.

use crate::column;
use crate::rows::Row;
use arrow::record_batch::RecordBatch;
use datum::function::Volatility;
use datum::{Datum, EvalContext, Operator, SqlType, TypeId as T, cast, functions, operators, text_format};
use planner::Scalar;

/// A type, its ordinary values, and those at its edges; `|` stands between values.
const VALUES: &[(T, &str, &str)] = &[
    (T::BOOL, "t|f", "t"),
    (T::INT2, "1|2|-3|7", "0|-1|32767|-32768"),
    (T::INT4, "1|2|-3|7|100", "0|-1|2147483647|-2147483648|65536"),
    (T::INT8, "1|2|-3|7|5000", "0|-1|9223372036854775807|-9223372036854775808|9007199254740993"),
    (T::OID, "1|2|7", "0|4294967295"),
    (T::FLOAT4, "1|0.1|-2.5|7", "0|-0|NaN|Infinity|-Infinity|3e38|1e-40"),
    (T::FLOAT8, "1|0.1|-2.5|7", "0|-0|NaN|Infinity|-Infinity|1e308|1e-320"),
    (
        T::NUMERIC,
        "1|1.0|1.00|0.05|-2.50|7|100|12345.67",
        "0|0.000|NaN|Infinity|-Infinity|9223372036854775807|-92233720368547758.08|1e30|1e-25|1e-100|1e-130|\
         1.0000000000000000000000",
    ),
    (T::TEXT, "a|ab|abab|b|a |a%|%b|%a%b%|%ab%ab|a_|%", "|äöü|_ö%|a\\|a\\%|%%|a%a|12"),
    (T::VARCHAR, "a|ab|a |b", "|ä"),
    (T::BPCHAR, "a|a  |ab |b|ab                  ", "|         |ä |a\t"),
    (
        T::DATE,
        "1994-01-01|1995-03-15|2000-01-01|1999-12-31",
        "infinity|-infinity|0001-12-31 BC|4713-01-01 BC|5874897-12-31",
    ),
    (
        T::TIMESTAMP,
        "1994-01-01|1995-03-15 12:00|1999-12-31 23:59:59.999999",
        "infinity|-infinity|0001-01-01 BC|294276-12-31",
    ),
    (T::TIMESTAMPTZ, "1994-01-01|1995-03-15 12:00+02", "infinity|-infinity"),
    (T::INTERVAL, "1 day|24 hours|1 mon|-3 hours", "0|30 days"),
];

/// Each type has so many columns, and one parameter.
const COLUMNS_OF_TYPE: usize = 2;

pub(crate) fn types() -> Vec<SqlType> {
    VALUES.iter().flat_map(|(ty, ..)| [ty.plain(); COLUMNS_OF_TYPE]).collect()
}

pub(crate) fn batch(rows: &[Row]) -> RecordBatch {
    column::to_batch(&column::schema(&types()), &types(), rows).unwrap()
}

pub(crate) fn operator(name: &str, left: T, right: T) -> &'static Operator {
    operators::by_name(name).iter().find(|o| (o.left, o.right) == (Some(left), right)).unwrap()
}

fn position(ty: T) -> Option<usize> {
    VALUES.iter().position(|(other, ..)| *other == ty)
}

pub(crate) fn has_type(ty: T) -> bool {
    position(ty).is_some()
}

pub(crate) struct Random {
    state: u64,
    /// The ordinary and the edge values of each type.
    values: Vec<[Vec<Datum>; 2]>,
}

impl Random {
    pub fn new(seed: u64) -> Random {
        let ctx = EvalContext::default();
        let parse = |ty: T, texts: &str| -> Vec<Datum> {
            texts.split('|').map(|text| text_format::input(ty.plain(), text, &ctx).unwrap()).collect()
        };
        let values = VALUES.iter().map(|(ty, usual, edges)| [parse(*ty, usual), parse(*ty, edges)]).collect();
        Random { state: seed, values }
    }

    /// Source: Steele, Lea and Flood, "Fast splittable pseudorandom number generators".
    pub fn below(&mut self, bound: usize) -> usize {
        self.state = self.state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        (mixed ^ (mixed >> 31)) as usize % bound
    }

    pub fn percent(&mut self, chance: usize) -> bool {
        self.below(100) < chance
    }

    pub fn pick<V: Clone>(&mut self, choices: &[V]) -> V {
        choices[self.below(choices.len())].clone()
    }

    pub fn ty(&mut self) -> T {
        self.pick(VALUES).0
    }

    fn value(&mut self, ty: T, null_percent: usize, edge_percent: usize) -> Datum {
        if self.percent(null_percent) {
            return Datum::Null;
        }
        let (ty, kind) = (position(ty).unwrap(), usize::from(self.percent(edge_percent)));
        let at = self.below(self.values[ty][kind].len());
        self.values[ty][kind][at].clone()
    }

    pub fn params(&mut self) -> Row {
        VALUES.iter().map(|(ty, ..)| self.value(*ty, 10, 15)).collect()
    }

    /// Rows of `types()`. Most columns have no edge values, since one of those can keep a kernel from running.
    pub fn rows(&mut self, len: usize) -> Vec<Row> {
        let mut rows = vec![Vec::new(); len];
        for ty in types() {
            let (nulls, edges) = (self.pick(&[0, 0, 0, 20, 20, 20, 70, 100]), self.pick(&[0, 0, 10, 60]));
            rows.iter_mut().for_each(|row| row.push(self.value(ty.id, nulls, edges)));
        }
        rows
    }

    fn constant(&mut self, ty: T) -> Scalar {
        match self.percent(25) {
            true => Scalar::Param { index: position(ty).unwrap(), ty: ty.plain() },
            false => Scalar::constant(self.value(ty, 5, 15), ty),
        }
    }

    /// An expression over `types()` and `params()` that is at most `depth` calls deep.
    pub fn scalar(&mut self, ty: T, depth: usize) -> Scalar {
        if let Some(call) = depth.checked_sub(1).and_then(|depth| self.inner(ty, depth)) {
            return call;
        }
        match self.percent(70) {
            true => Scalar::column(position(ty).unwrap() * COLUMNS_OF_TYPE + self.below(COLUMNS_OF_TYPE), ty),
            false => self.constant(ty),
        }
    }

    fn child(&mut self, ty: T, depth: usize) -> Scalar {
        let depth = self.below(depth + 1);
        self.scalar(ty, depth)
    }

    fn children(&mut self, ty: T, depth: usize) -> Vec<Scalar> {
        (0..2 + self.below(2)).map(|_| self.child(ty, depth)).collect()
    }

    fn inner(&mut self, ty: T, depth: usize) -> Option<Scalar> {
        match self.below(if ty == T::BOOL { 18 } else { 10 }) {
            0..=3 => self.operation(ty, depth),
            4 => self.cast(ty, depth),
            5 | 6 => self.call(ty, depth),
            7 => {
                let when = |_| (self.child(T::BOOL, depth), self.child(ty, depth));
                let whens = (0..2).map(when).collect();
                Some(Scalar::Case { whens, otherwise: self.child(ty, depth).into(), ty: ty.plain() })
            }
            8 => Some(Scalar::Coalesce { args: self.children(ty, depth), ty: ty.plain() }),
            9 => {
                let args = vec![Scalar::Operand { ty: ty.plain() }, self.child(ty, 0)];
                let body = Box::new(Scalar::Coalesce { args, ty: ty.plain() });
                Some(Scalar::Let { value: self.child(ty, depth).into(), body })
            }
            _ => Some(self.condition(depth)),
        }
    }

    fn operation(&mut self, ty: T, depth: usize) -> Option<Scalar> {
        const NAMES: &[&str] = &["<", "<=", "=", "<>", ">=", ">", "+", "-", "*", "/", "%", "||", "~~", "!~~"];
        let fits = |o: &&Operator| o.result == ty && o.left.is_none_or(has_type) && has_type(o.right);
        let choices: Vec<_> = operators::all().filter(fits).filter(|o| NAMES.contains(&o.name)).collect();
        let operator = *choices.get(self.below(choices.len().max(1)))?;

        let args =
            operator.left.into_iter().chain([operator.right]).map(|ty| self.child(ty, depth)).collect();
        Some(Scalar::Operator { operator, args, ty: ty.plain() })
    }

    fn cast(&mut self, ty: T, depth: usize) -> Option<Scalar> {
        let choices: Vec<_> = cast::casts().iter().filter(|c| c.to == ty && has_type(c.from)).collect();
        let cast = *choices.get(self.below(choices.len().max(1)))?;
        let typmod = match ty {
            T::NUMERIC if self.percent(20) => datum::numeric::typmod(6, 1),
            T::VARCHAR | T::BPCHAR if self.percent(20) => 4 + 1,
            _ => -1,
        };
        let arg = Box::new(self.child(cast.from, depth));
        Some(Scalar::Cast { cast, arg, ty: SqlType::new(ty, typmod), explicit: self.percent(50) })
    }

    fn call(&mut self, ty: T, depth: usize) -> Option<Scalar> {
        let named =
            ["extract", "substring", "abs", "length", "upper"].into_iter().flat_map(functions::by_name);
        let choices: Vec<_> = named
            .filter(|f| f.result == ty && f.volatility != Volatility::Volatile)
            .filter(|f| f.args.iter().all(|arg| has_type(*arg)))
            .collect();
        let function = **choices.get(self.below(choices.len().max(1)))?;

        let mut args: Vec<Scalar> = function.args.iter().map(|ty| self.child(*ty, depth)).collect();
        if function.name == "extract" {
            let unit = self.pick(&["year", "quarter", "month", "day", "dow", "hour"]);
            args[0] = Scalar::constant(Datum::text(unit), T::TEXT);
        } else if self.percent(60) {
            args[1..].iter_mut().for_each(|arg| *arg = self.constant(arg.ty().id));
        }
        Some(Scalar::Call { function, args, spread: false, ty: ty.plain() })
    }

    fn condition(&mut self, depth: usize) -> Scalar {
        let ty = Some(self.ty()).filter(|ty| *ty != T::VARCHAR).unwrap_or(T::TEXT);
        let (arg, flag) = (Box::new(self.child(ty, depth)), self.percent(50));
        let (name, len) = (self.pick(&["=", "=", "<>", "<>", "<"]), self.pick(&[0, 1, 3, 12]));
        let (operator, all) = (operator(name, ty, ty), (name == "<>") != self.percent(10));
        match self.below(10) {
            0 | 1 => Scalar::And(self.children(T::BOOL, depth)),
            2 => Scalar::Or(self.children(T::BOOL, depth)),
            3 => Scalar::Not(self.child(T::BOOL, depth).into()),
            4 => Scalar::IsNull { arg, negated: flag },
            5 => {
                let value = self.pick(&[None, Some(true), Some(false)]);
                Scalar::IsBool { arg: self.child(T::BOOL, depth).into(), value, negated: flag }
            }
            6 => {
                let ty = self.pick(&[T::TEXT, T::BPCHAR]);
                let args = vec![self.child(ty, depth), self.constant(T::TEXT)];
                let operator = self::operator(if flag { "~~" } else { "!~~" }, ty, T::TEXT);
                Scalar::Operator { operator, args, ty: T::BOOL.plain() }
            }
            7 => {
                let items = Datum::array(ty, (0..len).map(|_| self.value(ty, 5, 10)).collect());
                let array =
                    Scalar::constant(if self.percent(10) { Datum::Null } else { items }, ty.array().unwrap());
                Scalar::Quantified { operator, all, arg, array: array.into() }
            }
            _ => {
                let item = |_| if self.percent(5) { self.child(ty, depth) } else { self.constant(ty) };
                Scalar::InList { operator, all, arg, list: (0..len).map(item).collect() }
            }
        }
    }
}
