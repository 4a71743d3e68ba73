//! Operators of range values and multiranges (manual 9.20), each with the function that PostgreSQL lets a query call in its place.

use super::op;
use crate::function::{EvalFn, Function, Operator};
use crate::functions::args::{eval, pure};
use crate::functions::f;
use crate::{Datum, RangeValue, TypeId as T};

const RANGE: T = T::ANYRANGE;
const MULTI: T = T::ANYMULTIRANGE;
const ELEMENT: T = T::ANYELEMENT;
const BOOL: T = T::BOOL;

const EQUAL: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.compare(b).is_eq());
const UNEQUAL: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.compare(b).is_ne());
const LESS: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.compare(b).is_lt());
const AT_MOST: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.compare(b).is_le());
const AT_LEAST: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.compare(b).is_ge());
const GREATER: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.compare(b).is_gt());
const OVERLAPS: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.overlaps(b));
const CONTAINS: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.contains(b));
const CONTAINED: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| b.contains(a));
const BEFORE: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.is_before(b));
const AFTER: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| b.is_before(a));
const ENDS_NO_LATER: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.ends_no_later(b));
const STARTS_NO_EARLIER: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.starts_no_earlier(b));
const ADJACENT: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.is_adjacent(b));
const UNION: EvalFn = eval!(|a: &RangeValue, b: &RangeValue| a.union(b));
const DIFFERENCE: EvalFn = eval!(|a: &RangeValue, b: &RangeValue| a.difference(b));
const INTERSECTION: EvalFn = pure!(|a: &RangeValue, b: &RangeValue| a.intersection(b));
const HAS_ELEMENT: EvalFn = pure!(|a: &RangeValue, b: &Datum| a.contains_element(b));
const IS_ELEMENT: EvalFn = pure!(|a: &Datum, b: &RangeValue| b.contains_element(a));

macro_rules! operators {
    ($($oid:literal $name:literal $function_oid:literal $function:literal $left:ident $right:ident $result:ident $eval:ident;)*) => {
        pub static OPERATORS: &[Operator] = &[$(op($oid, $name, Some($left), $right, $result, $eval),)*];
        pub static FUNCTIONS: &[Function] = &[$(f($function_oid, $function, &[$left, $right], $result, $eval),)*];
    };
}

operators! {
    3882 "=" 3855 "range_eq" RANGE RANGE BOOL EQUAL;
    2860 "=" 4244 "multirange_eq" MULTI MULTI BOOL EQUAL;
    3883 "<>" 3856 "range_ne" RANGE RANGE BOOL UNEQUAL;
    2861 "<>" 4245 "multirange_ne" MULTI MULTI BOOL UNEQUAL;
    3884 "<" 3871 "range_lt" RANGE RANGE BOOL LESS;
    2862 "<" 4274 "multirange_lt" MULTI MULTI BOOL LESS;
    3885 "<=" 3872 "range_le" RANGE RANGE BOOL AT_MOST;
    2863 "<=" 4275 "multirange_le" MULTI MULTI BOOL AT_MOST;
    3886 ">=" 3873 "range_ge" RANGE RANGE BOOL AT_LEAST;
    2864 ">=" 4276 "multirange_ge" MULTI MULTI BOOL AT_LEAST;
    3887 ">" 3874 "range_gt" RANGE RANGE BOOL GREATER;
    2865 ">" 4277 "multirange_gt" MULTI MULTI BOOL GREATER;
    3888 "&&" 3857 "range_overlaps" RANGE RANGE BOOL OVERLAPS;
    2866 "&&" 4246 "range_overlaps_multirange" RANGE MULTI BOOL OVERLAPS;
    2867 "&&" 4247 "multirange_overlaps_range" MULTI RANGE BOOL OVERLAPS;
    2868 "&&" 4248 "multirange_overlaps_multirange" MULTI MULTI BOOL OVERLAPS;
    3890 "@>" 3859 "range_contains" RANGE RANGE BOOL CONTAINS;
    3889 "@>" 3858 "range_contains_elem" RANGE ELEMENT BOOL HAS_ELEMENT;
    4539 "@>" 4541 "range_contains_multirange" RANGE MULTI BOOL CONTAINS;
    2870 "@>" 4250 "multirange_contains_range" MULTI RANGE BOOL CONTAINS;
    2869 "@>" 4249 "multirange_contains_elem" MULTI ELEMENT BOOL HAS_ELEMENT;
    2871 "@>" 4251 "multirange_contains_multirange" MULTI MULTI BOOL CONTAINS;
    3892 "<@" 3861 "range_contained_by" RANGE RANGE BOOL CONTAINED;
    2873 "<@" 4253 "range_contained_by_multirange" RANGE MULTI BOOL CONTAINED;
    3891 "<@" 3860 "elem_contained_by_range" ELEMENT RANGE BOOL IS_ELEMENT;
    2872 "<@" 4252 "elem_contained_by_multirange" ELEMENT MULTI BOOL IS_ELEMENT;
    4540 "<@" 4542 "multirange_contained_by_range" MULTI RANGE BOOL CONTAINED;
    2874 "<@" 4254 "multirange_contained_by_multirange" MULTI MULTI BOOL CONTAINED;
    3893 "<<" 3863 "range_before" RANGE RANGE BOOL BEFORE;
    4395 "<<" 4258 "range_before_multirange" RANGE MULTI BOOL BEFORE;
    4396 "<<" 4259 "multirange_before_range" MULTI RANGE BOOL BEFORE;
    4397 "<<" 4260 "multirange_before_multirange" MULTI MULTI BOOL BEFORE;
    3894 ">>" 3864 "range_after" RANGE RANGE BOOL AFTER;
    4398 ">>" 4261 "range_after_multirange" RANGE MULTI BOOL AFTER;
    4399 ">>" 4262 "multirange_after_range" MULTI RANGE BOOL AFTER;
    4400 ">>" 4263 "multirange_after_multirange" MULTI MULTI BOOL AFTER;
    3895 "&<" 3865 "range_overleft" RANGE RANGE BOOL ENDS_NO_LATER;
    2875 "&<" 4264 "range_overleft_multirange" RANGE MULTI BOOL ENDS_NO_LATER;
    2876 "&<" 4265 "multirange_overleft_range" MULTI RANGE BOOL ENDS_NO_LATER;
    2877 "&<" 4266 "multirange_overleft_multirange" MULTI MULTI BOOL ENDS_NO_LATER;
    3896 "&>" 3866 "range_overright" RANGE RANGE BOOL STARTS_NO_EARLIER;
    3585 "&>" 4267 "range_overright_multirange" RANGE MULTI BOOL STARTS_NO_EARLIER;
    4035 "&>" 4268 "multirange_overright_range" MULTI RANGE BOOL STARTS_NO_EARLIER;
    4142 "&>" 4269 "multirange_overright_multirange" MULTI MULTI BOOL STARTS_NO_EARLIER;
    3897 "-|-" 3862 "range_adjacent" RANGE RANGE BOOL ADJACENT;
    4179 "-|-" 4255 "range_adjacent_multirange" RANGE MULTI BOOL ADJACENT;
    4180 "-|-" 4257 "multirange_adjacent_range" MULTI RANGE BOOL ADJACENT;
    4198 "-|-" 4256 "multirange_adjacent_multirange" MULTI MULTI BOOL ADJACENT;
    3898 "+" 3867 "range_union" RANGE RANGE RANGE UNION;
    4392 "+" 4270 "multirange_union" MULTI MULTI MULTI UNION;
    3899 "-" 3869 "range_minus" RANGE RANGE RANGE DIFFERENCE;
    4393 "-" 4271 "multirange_minus" MULTI MULTI MULTI DIFFERENCE;
    3900 "*" 3868 "range_intersect" RANGE RANGE RANGE INTERSECTION;
    4394 "*" 4272 "multirange_intersect" MULTI MULTI MULTI INTERSECTION;
}
