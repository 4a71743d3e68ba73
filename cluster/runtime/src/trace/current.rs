//! The current span: a property of a future, which its thread has while it polls that future.

use super::recorder::is_on;
use kv::TraceParent;
use std::cell::RefCell;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::task::{Context, Poll};

thread_local! {
    static CURRENT: RefCell<Parent> = const { RefCell::new(Parent(None)) };
}

/// What the children of a span share.
#[derive(Debug)]
pub(super) struct Node {
    pub id: TraceParent,
    /// Requests to cells that were sent right below it.
    pub requests: AtomicU64,
}

/// A span under which others can begin, also after its end. The default is none.
#[derive(Clone, Debug, Default)]
pub struct Parent(pub(super) Option<Arc<Node>>);

impl Parent {
    #[inline]
    pub fn current() -> Parent {
        if is_on() { CURRENT.with_borrow(Parent::clone) } else { Parent(None) }
    }

    #[inline]
    pub fn is_recorded(&self) -> bool {
        self.0.is_some()
    }

    /// As it is sent to another process.
    pub fn to_message(&self) -> Option<Box<TraceParent>> {
        self.0.as_ref().map(|node| Box::new(node.id))
    }

    /// Makes it the current span within `work`.
    pub fn around<F: Future>(self, work: F) -> Carried<F> {
        Carried { work, parent: self }
    }

    /// Makes it the current span during a call.
    #[inline]
    pub(super) fn during<T>(&self, call: impl FnOnce() -> T) -> T {
        let _outer = is_on().then(|| Outer(CURRENT.replace(self.clone())));
        call()
    }
}

/// Becomes the current span again when it is dropped, so also after a panic.
struct Outer(Parent);

impl Drop for Outer {
    fn drop(&mut self) {
        CURRENT.set(std::mem::take(&mut self.0));
    }
}

/// Keeps `work` under the span that is current now, wherever it is polled.
pub fn carry<F: Future>(work: F) -> Carried<F> {
    Parent::current().around(work)
}

pin_project_lite::pin_project! {
    /// See [`Parent::around`].
    pub struct Carried<F> {
        #[pin]
        work: F,
        parent: Parent,
    }
}

impl<F: Future> Future for Carried<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.project();
        let work = this.work;
        this.parent.during(|| work.poll(cx))
    }
}
