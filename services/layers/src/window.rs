//! Windows of time, and the chain of them that leads to a moment.

use kv::Timestamp;

/// The time `(from, to]` whose versions a layer or a backup holds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Message)]
pub struct Window {
    #[prost(message, required, tag = "1")]
    pub from: Timestamp,
    #[prost(message, required, tag = "2")]
    pub to: Timestamp,
    /// It has every version, and so each of its moments can be restored. Otherwise only `to` can.
    #[prost(bool, tag = "3")]
    pub has_history: bool,
}

impl Window {
    /// The rows as they are at `at`. A copy needs nothing older, and hides all that is.
    pub fn copy(at: Timestamp) -> Window {
        Window { from: Timestamp::ZERO, to: at, has_history: false }
    }

    /// The newest version of each key that has changed, deletions included.
    pub fn newest(from: Timestamp, to: Timestamp) -> Window {
        Window { from, to, has_history: false }
    }

    pub fn history(from: Timestamp, to: Timestamp) -> Window {
        Window { from, to, has_history: true }
    }

    pub fn is_copy(&self) -> bool {
        self.from.is_zero()
    }

    pub fn contains(&self, at: Timestamp) -> bool {
        self.from < at && at <= self.to
    }
}

/// One window of a chain, and the part of it that counts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Link {
    /// Its position among the windows that were offered.
    pub position: usize,
    pub counts: Window,
}

/// The newest copy up to `at`, and the fewest windows that lead from there to `at`.
///
/// # Errors
/// There is no such chain. The error says how far one reaches, if there is a copy at all.
pub(crate) fn chain(windows: &[Window], at: Timestamp) -> Result<Vec<Link>, Option<Timestamp>> {
    let (copies, mut later): (Vec<usize>, Vec<usize>) =
        (0..windows.len()).partition(|position| windows[*position].is_copy());
    let copies = copies.into_iter().filter(|position| windows[*position].to <= at);
    let Some(base) = copies.max_by_key(|position| windows[*position].to) else { return Err(None) };

    later.retain(|position| windows[*position].has_history || windows[*position].to <= at);
    later.sort_by_key(|position| windows[*position].from);
    let mut later = later.into_iter().peekable();

    let mut reached = windows[base].to;
    let mut links = vec![Link { position: base, counts: Window::copy(reached) }];
    while reached < at {
        // Of those that reach equally far, the one without history and then the shortest has the least to read.
        let rank = |position: &usize| {
            let window = &windows[*position];
            (window.to.min(at), !window.has_history, window.from)
        };
        let begun = std::iter::from_fn(|| later.next_if(|position| windows[*position].from <= reached));
        let furthest = begun.max_by_key(rank).filter(|position| windows[*position].to > reached);
        let Some(position) = furthest else { return Err(Some(reached)) };

        let counts = Window { from: reached, to: windows[position].to.min(at), ..windows[position] };
        links.push(Link { position, counts });
        reached = counts.to;
    }
    Ok(links)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(wall_ns: u64) -> Timestamp {
        Timestamp::new(wall_ns, 0)
    }

    #[test]
    fn a_chain_begins_at_the_newest_copy_and_ends_only_where_there_is_history() {
        let windows = [
            Window::copy(at(10)),
            Window::history(at(10), at(30)),
            Window::copy(at(20)),
            Window::newest(at(25), at(40)),
        ];
        let of = |moment| {
            let short = |link: &Link| (link.position, link.counts.from.wall_ns);
            chain(&windows, at(moment)).map(|links| links.iter().map(short).collect::<Vec<_>>())
        };

        assert_eq!(of(9), Err(None));
        assert_eq!(of(15), Ok(vec![(0, 0), (1, 10)]));
        assert_eq!(of(35), Err(Some(at(30))));
        assert_eq!(of(40), Ok(vec![(2, 0), (1, 20), (3, 30)]));
    }
}
