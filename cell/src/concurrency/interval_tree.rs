//! Finds the intervals of keys that overlap a given one, in logarithmic time for each result.
//!
//! The tree is a treap, ordered by the first key. Each node knows the greatest last key in its subtree, so a search skips the
//! subtrees that end too early.
//!
//! Source: Seidel and Aragon, "Randomized Search Trees", 1996.

use super::shards::hash;
use kv::Key;
use std::cmp::Ordering;

/// An interval that includes both of its bounds.
pub(super) trait Interval {
    fn first(&self) -> &Key;
    fn last(&self) -> &Key;
    /// Distinguishes intervals with the same first key.
    fn id(&self) -> u64;
}

struct Node<T> {
    interval: T,
    priority: u64,
    /// The greatest last key of the descendants, if it exceeds this node's own.
    reach_below: Option<Key>,
    left: IntervalTree<T>,
    right: IntervalTree<T>,
}

impl<T: Interval> Node<T> {
    fn reach(&self) -> &Key {
        self.reach_below.as_ref().unwrap_or(self.interval.last())
    }

    fn update_reach(&mut self) {
        let below = self.left.0.iter().chain(&self.right.0).map(|child| child.reach()).max();
        let below = below.filter(|below| *below > self.interval.last());
        if below != self.reach_below.as_ref() {
            self.reach_below = below.cloned();
        }
    }

    fn position(&self) -> (&Key, u64) {
        (self.interval.first(), self.interval.id())
    }
}

pub(super) struct IntervalTree<T>(Option<Box<Node<T>>>);

impl<T> Default for IntervalTree<T> {
    fn default() -> Self {
        IntervalTree(None)
    }
}

impl<T: Interval> IntervalTree<T> {
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub fn insert(&mut self, interval: T) {
        let priority = hash(interval.first()) ^ hash(&interval.id().to_le_bytes());
        let (before, after) = std::mem::take(self).split((interval.first(), interval.id()));
        let node = Node { interval, priority, reach_below: None, left: Self(None), right: Self(None) };
        *self = before.join(Self(Some(Box::new(node)))).join(after);
    }

    /// # Panics
    /// The interval is not in the tree.
    pub fn remove(&mut self, first: &Key, id: u64) {
        let node = self.0.as_mut().expect("only inserted intervals are removed");
        match (first, id).cmp(&node.position()) {
            Ordering::Less => node.left.remove(first, id),
            Ordering::Greater => node.right.remove(first, id),
            Ordering::Equal => {
                *self = std::mem::take(&mut node.left).join(std::mem::take(&mut node.right));
                return;
            }
        }
        node.update_reach();
    }

    /// Visits the intervals that overlap `first..=last`, and returns the number of nodes that it has examined.
    pub fn search(&self, first: &Key, last: &Key, visit: &mut impl FnMut(&T)) -> usize {
        let Some(node) = &self.0 else { return 0 };
        if node.reach() < first {
            return 1;
        }

        let examined = 1 + node.left.search(first, last, visit);
        if node.interval.first() > last {
            return examined;
        }
        if node.interval.last() >= first {
            visit(&node.interval);
        }
        examined + node.right.search(first, last, visit)
    }

    /// Returns the nodes before `position`, and the others.
    fn split(self, position: (&Key, u64)) -> (Self, Self) {
        let Some(mut node) = self.0 else { return (Self(None), Self(None)) };
        if node.position() < position {
            let (before, after) = std::mem::take(&mut node.right).split(position);
            node.right = before;
            (Self::rooted_at(node), after)
        } else {
            let (before, after) = std::mem::take(&mut node.left).split(position);
            node.left = after;
            (before, Self::rooted_at(node))
        }
    }

    /// Appends a tree whose nodes all come after those of this one.
    fn join(self, after: Self) -> Self {
        match (self.0, after.0) {
            (None, only) | (only, None) => Self(only),
            (Some(mut before), Some(after)) if before.priority > after.priority => {
                before.right = std::mem::take(&mut before.right).join(Self(Some(after)));
                Self::rooted_at(before)
            }
            (before, Some(mut after)) => {
                after.left = Self(before).join(std::mem::take(&mut after.left));
                Self::rooted_at(after)
            }
        }
    }

    fn rooted_at(mut node: Box<Node<T>>) -> Self {
        node.update_reach();
        Self(Some(node))
    }
}
