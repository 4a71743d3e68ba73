//! What follows OVER: partitions, order and frame.

use super::ast::*;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::plan::{FrameExclude, FrameUnits};

impl Parser<'_> {
    pub fn window_spec(&mut self) -> Result<WindowSpec> {
        let at = self.at();
        self.expect_punct('(')?;
        let base = if self.is_name() && !self.is_any(&["partition", "order", "range", "rows", "groups"]) {
            Some(self.name()?)
        } else {
            None
        };
        let partition_by = if self.eat_all(&["partition", "by"]) { self.expr_list()? } else { vec![] };
        let order_by = if self.eat_all(&["order", "by"]) { self.order_items()? } else { vec![] };
        let frame = self.frame()?;
        self.expect_punct(')')?;
        Ok(WindowSpec { base, partition_by, order_by, frame, at })
    }

    fn frame(&mut self) -> Result<Option<Frame>> {
        let at = self.at();
        let units = if self.eat("range") {
            FrameUnits::Range
        } else if self.eat("rows") {
            FrameUnits::Rows
        } else if self.eat("groups") {
            FrameUnits::Groups
        } else {
            return Ok(None);
        };
        let (start, end) = if self.eat("between") {
            let start = self.frame_bound()?;
            self.expect("and")?;
            (start, self.frame_bound()?)
        } else {
            (self.frame_bound()?, Bound::CurrentRow)
        };
        let wrong = |what: &str| Err(PlanError::new(PlanErrorKind::WindowingError(what.into())).at(at));
        match (&start, &end) {
            (Bound::UnboundedFollowing, _) => return wrong("frame start cannot be UNBOUNDED FOLLOWING"),
            (_, Bound::UnboundedPreceding) => return wrong("frame end cannot be UNBOUNDED PRECEDING"),
            (Bound::CurrentRow, Bound::Preceding(_)) => {
                return wrong("frame starting from current row cannot have preceding rows");
            }
            (Bound::Following(_), Bound::CurrentRow | Bound::Preceding(_)) => {
                return wrong("frame starting from following row cannot have preceding rows");
            }
            _ => {}
        }
        let exclude = if self.eat("exclude") {
            if self.eat_all(&["current", "row"]) {
                FrameExclude::CurrentRow
            } else if self.eat("group") {
                FrameExclude::Group
            } else if self.eat("ties") {
                FrameExclude::Ties
            } else {
                self.expect_all(&["no", "others"])?;
                FrameExclude::NoOthers
            }
        } else {
            FrameExclude::NoOthers
        };
        Ok(Some(Frame { units, start, end, exclude, at }))
    }

    fn frame_bound(&mut self) -> Result<Bound> {
        if self.eat_all(&["current", "row"]) {
            return Ok(Bound::CurrentRow);
        }
        if self.eat_all(&["unbounded", "preceding"]) {
            return Ok(Bound::UnboundedPreceding);
        }
        if self.eat_all(&["unbounded", "following"]) {
            return Ok(Bound::UnboundedFollowing);
        }
        let offset = self.expr()?;
        if self.eat("preceding") {
            return Ok(Bound::Preceding(offset));
        }
        self.expect("following")?;
        Ok(Bound::Following(offset))
    }
}
