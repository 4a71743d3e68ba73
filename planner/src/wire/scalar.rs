//! An expression as bytes: a tag, its operands as a list, its type, then what else the node has.

use super::bytes::{Reader, Writer};
use crate::program::{DEPTH_MAX, needs_no_session};
use crate::rules::{nearest, spans};
use crate::scalar::{RowComparison, Scalar};
use datum::{Cast, Operator, SqlType, TypeId};

#[derive(Clone, Copy, PartialEq)]
enum Tag {
    Const,
    Column,
    Call,
    Operator,
    Cast,
    Relabel,
    CastViaText,
    CastArray,
    Typmod,
    And,
    Or,
    Not,
    IsNull,
    IsBool,
    IsDistinct,
    Case,
    Let,
    Operand,
    Coalesce,
    NullIf,
    MinMax,
    InList,
    Quantified,
    Array,
    Subscript,
    RowCompare,
}

/// A tag is written as its place here.
#[rustfmt::skip]
const TAGS: [Tag; 26] = [
    Tag::Const, Tag::Column, Tag::Call, Tag::Operator, Tag::Cast, Tag::Relabel, Tag::CastViaText, Tag::CastArray, Tag::Typmod,
    Tag::And, Tag::Or, Tag::Not, Tag::IsNull, Tag::IsBool, Tag::IsDistinct, Tag::Case, Tag::Let, Tag::Operand, Tag::Coalesce,
    Tag::NullIf, Tag::MinMax, Tag::InList, Tag::Quantified, Tag::Array, Tag::Subscript, Tag::RowCompare,
];
const TRUTHS: [Option<bool>; 3] = [None, Some(false), Some(true)];
const COMPARISONS: [RowComparison; 6] = [
    RowComparison::Equal,
    RowComparison::NotEqual,
    RowComparison::Less,
    RowComparison::LessEqual,
    RowComparison::Greater,
    RowComparison::GreaterEqual,
];

impl Writer {
    pub fn scalars(&mut self, scalars: &[Scalar]) -> Option<()> {
        self.number(scalars.len() as u64);
        scalars.iter().try_for_each(|scalar| self.scalar(scalar))
    }

    /// `None`: only the session can evaluate it.
    pub fn scalar(&mut self, scalar: &Scalar) -> Option<()> {
        if !needs_no_session(scalar) {
            return None;
        }
        let mut details = Writer::default();
        let tag = details.details(scalar)?;
        self.choice(&TAGS, tag)?;

        let operands = scalar.children();
        self.number(operands.len() as u64);
        operands.into_iter().try_for_each(|operand| self.scalar(operand))?;

        self.ty(scalar.ty());
        self.0.append(&mut details.0);
        Some(())
    }

    fn details(&mut self, scalar: &Scalar) -> Option<Tag> {
        Some(match scalar {
            Scalar::Const { value, .. } => {
                self.datum(value);
                Tag::Const
            }
            Scalar::Column { index, .. } => {
                self.number(*index as u64);
                Tag::Column
            }
            Scalar::Call { function, spread, .. } => {
                self.signature(function.name, function.args);
                self.flag(*spread);
                Tag::Call
            }
            Scalar::Operator { operator, .. } => self.operator(operator, Tag::Operator),
            Scalar::Cast { cast, explicit, .. } => self.cast(cast).flagged(*explicit, Tag::Cast),
            Scalar::Relabel { .. } => Tag::Relabel,
            Scalar::CastViaText { .. } => Tag::CastViaText,
            Scalar::CastArray { cast, explicit, .. } => self.cast(cast).flagged(*explicit, Tag::CastArray),
            Scalar::Typmod { explicit, .. } => self.flagged(*explicit, Tag::Typmod),
            Scalar::And(_) => Tag::And,
            Scalar::Or(_) => Tag::Or,
            Scalar::Not(_) => Tag::Not,
            Scalar::IsNull { negated, .. } => self.flagged(*negated, Tag::IsNull),
            Scalar::IsBool { value, negated, .. } => {
                self.choice(&TRUTHS, *value)?;
                self.flagged(*negated, Tag::IsBool)
            }
            Scalar::IsDistinct { equal, negated, .. } => {
                self.flagged_operator(equal, *negated, Tag::IsDistinct)
            }
            Scalar::Case { .. } => Tag::Case,
            Scalar::Let { .. } => Tag::Let,
            Scalar::Operand { .. } => Tag::Operand,
            Scalar::Coalesce { .. } => Tag::Coalesce,
            Scalar::NullIf { equal, .. } => self.operator(equal, Tag::NullIf),
            Scalar::MinMax { less, greatest, .. } => self.flagged_operator(less, *greatest, Tag::MinMax),
            Scalar::InList { operator, all, .. } => self.flagged_operator(operator, *all, Tag::InList),
            Scalar::Quantified { operator, all, .. } => {
                self.flagged_operator(operator, *all, Tag::Quantified)
            }
            Scalar::Array { element, .. } => {
                self.number(element.0.into());
                Tag::Array
            }
            Scalar::Subscript { .. } => Tag::Subscript,
            Scalar::RowCompare { comparison, equal, strict, .. } => {
                self.choice(&COMPARISONS, *comparison)?;
                for operators in [equal, strict] {
                    self.number(operators.len() as u64);
                    operators
                        .iter()
                        .for_each(|operator| self.signature(operator.name, &operand_types(operator)));
                }
                Tag::RowCompare
            }
            _ => return None,
        })
    }

    fn flagged(&mut self, flag: bool, tag: Tag) -> Tag {
        self.flag(flag);
        tag
    }

    fn operator(&mut self, operator: &Operator, tag: Tag) -> Tag {
        self.signature(operator.name, &operand_types(operator));
        tag
    }

    fn flagged_operator(&mut self, operator: &Operator, flag: bool, tag: Tag) -> Tag {
        self.operator(operator, tag);
        self.flagged(flag, tag)
    }

    fn cast(&mut self, cast: &Cast) -> &mut Writer {
        // No type has the number 0. It marks the casts of version 18.
        if datum::cast::of_18::contains(cast) {
            self.number(0);
        }
        self.number(cast.from.0.into());
        self.number(cast.to.0.into());
        self
    }
}

fn operand_types(operator: &Operator) -> Vec<TypeId> {
    operator.left.into_iter().chain([operator.right]).collect()
}

impl Reader<'_> {
    pub fn scalars(&mut self) -> Option<Vec<Scalar>> {
        self.list(Reader::scalar)
    }

    pub fn scalar(&mut self) -> Option<Scalar> {
        if self.depth == DEPTH_MAX {
            return None;
        }
        let tag = self.choice(&TAGS)?;
        self.depth += 1;
        let operands = self.scalars()?;
        self.depth -= 1;

        let ty = self.ty()?;
        self.node(tag, operands, ty).filter(needs_no_session)
    }

    fn node(&mut self, tag: Tag, mut args: Vec<Scalar>, ty: SqlType) -> Option<Scalar> {
        Some(match tag {
            Tag::Const => Scalar::Const { value: self.datum()?, ty },
            Tag::Column => Scalar::Column { index: self.position()?, ty },
            Tag::Call => {
                let (name, types) = self.signature()?;
                let listed =
                    datum::functions::by_name(name).iter().copied().find(|function| function.args == types);
                let function = listed.or_else(|| datum::functions::unlisted(name));
                let is_it = |own: &&datum::Function| own.name == name && own.args == types;
                let function = function.or_else(|| datum::collation::functions::all().find(is_it));
                let function = function.or_else(|| datum::extensions::functions(name).find(is_it));
                let function = function.or_else(|| types.first()?.codec()?.assign_subscript.filter(is_it));
                let of_searches = datum::extensions::nearest().map(|class| class.estimate);
                let function = function.or_else(|| of_searches.chain([&nearest::APPROXIMATE]).find(is_it));
                let function = function.or_else(|| spans::FUNCTIONS.into_iter().find(is_it))?;
                Scalar::Call { function, args, spread: self.flag()?, ty }
            }
            Tag::Operator => Scalar::Operator { operator: self.operator()?, args, ty },
            Tag::Cast => Scalar::Cast { cast: self.cast()?, explicit: self.flag()?, arg: one(args)?, ty },
            Tag::Relabel => Scalar::Relabel { arg: one(args)?, ty },
            Tag::CastViaText => Scalar::CastViaText { arg: one(args)?, ty },
            Tag::CastArray => {
                Scalar::CastArray { cast: self.cast()?, explicit: self.flag()?, arg: one(args)?, ty }
            }
            Tag::Typmod => Scalar::Typmod { explicit: self.flag()?, arg: one(args)?, ty },
            Tag::And => Scalar::And(args),
            Tag::Or => Scalar::Or(args),
            Tag::Not => Scalar::Not(one(args)?),
            Tag::IsNull => Scalar::IsNull { arg: one(args)?, negated: self.flag()? },
            Tag::IsBool => {
                Scalar::IsBool { arg: one(args)?, value: self.choice(&TRUTHS)?, negated: self.flag()? }
            }
            Tag::IsDistinct => {
                let [left, right] = two(args)?;
                Scalar::IsDistinct { equal: self.operator()?, negated: self.flag()?, left, right }
            }
            Tag::Case => {
                let otherwise = Box::new(args.pop()?);
                let mut rest = args.into_iter();
                let whens = std::iter::from_fn(|| rest.next().zip(rest.next())).collect();
                Scalar::Case { whens, otherwise, ty }
            }
            Tag::Let => two(args).map(|[value, body]| Scalar::Let { value, body })?,
            Tag::Operand => Scalar::Operand { ty },
            Tag::Coalesce => Scalar::Coalesce { args, ty },
            Tag::NullIf => {
                let [left, right] = two(args)?;
                Scalar::NullIf { equal: self.operator()?, left, right, ty }
            }
            Tag::MinMax => Scalar::MinMax { less: self.operator()?, greatest: self.flag()?, args, ty },
            Tag::InList => {
                let mut rest = args.into_iter();
                let arg = Box::new(rest.next()?);
                Scalar::InList { operator: self.operator()?, all: self.flag()?, arg, list: rest.collect() }
            }
            Tag::Quantified => {
                let [arg, array] = two(args)?;
                Scalar::Quantified { operator: self.operator()?, all: self.flag()?, arg, array }
            }
            Tag::Array => Scalar::Array { element: self.type_id()?, items: args, ty },
            Tag::Subscript => two(args).map(|[array, index]| Scalar::Subscript { array, index, ty })?,
            Tag::RowCompare => {
                let comparison = self.choice(&COMPARISONS)?;
                let (equal, strict) = (self.list(Reader::operator)?, self.list(Reader::operator)?);
                let right = args.split_off(args.len() / 2);
                Scalar::RowCompare { comparison, equal, strict, left: args, right }
            }
        })
    }

    pub fn operator(&mut self) -> Option<&'static Operator> {
        let (name, types) = self.signature()?;
        datum::operators::by_name(name).iter().copied().find(|operator| operand_types(operator) == types)
    }

    fn cast(&mut self) -> Option<&'static Cast> {
        match self.type_id()? {
            TypeId(0) => datum::cast::of_18::find(self.type_id()?, self.type_id()?),
            from => datum::cast::find_cast(from, self.type_id()?),
        }
    }
}

fn one(operands: Vec<Scalar>) -> Option<Box<Scalar>> {
    <[Scalar; 1]>::try_from(operands).ok().map(|[only]| Box::new(only))
}

fn two(operands: Vec<Scalar>) -> Option<[Box<Scalar>; 2]> {
    <[Scalar; 2]>::try_from(operands).ok().map(|both| both.map(Box::new))
}
