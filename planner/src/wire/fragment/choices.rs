//! The enumerations of operators. A member is written as its place in its list.

use crate::plan::{FrameExclude, FrameUnits, JoinKind, JoinStrategy, SetOpKind};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Tag {
    Values,
    Scan,
    CteScan,
    Filter,
    Project,
    Aggregate,
    Window,
    Sort,
    Limit,
    Distinct,
    DistinctOn,
    Join,
    LookupJoin,
    Apply,
    SetOp,
}

#[rustfmt::skip]
pub(super) const TAGS: [Tag; 15] = [
    Tag::Values, Tag::Scan, Tag::CteScan, Tag::Filter, Tag::Project, Tag::Aggregate, Tag::Window, Tag::Sort, Tag::Limit,
    Tag::Distinct, Tag::DistinctOn, Tag::Join, Tag::LookupJoin, Tag::Apply, Tag::SetOp,
];
pub(super) const JOIN_KINDS: [JoinKind; 5] =
    [JoinKind::Inner, JoinKind::Left, JoinKind::Full, JoinKind::Semi, JoinKind::Anti];
/// A lookup join has a tag of its own, because its reader must know of the outer row before it reads the right side.
pub(super) const STRATEGIES: [JoinStrategy; 5] = [
    JoinStrategy::Hash { build_left: true },
    JoinStrategy::Hash { build_left: false },
    JoinStrategy::Merge,
    JoinStrategy::Nested,
    JoinStrategy::Interval,
];
pub(super) const SET_OPS: [SetOpKind; 3] = [SetOpKind::Union, SetOpKind::Intersect, SetOpKind::Except];
pub(super) const UNITS: [FrameUnits; 3] = [FrameUnits::Rows, FrameUnits::Range, FrameUnits::Groups];
pub(super) const EXCLUDES: [FrameExclude; 4] =
    [FrameExclude::NoOthers, FrameExclude::CurrentRow, FrameExclude::Group, FrameExclude::Ties];
