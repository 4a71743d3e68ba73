//! A span from its beginning to its end.

use super::current::{Node, Parent};
use super::record::{ErrorType, Kind, Record, Value};
use super::recorder::{Caller, is_on, recorder};
use kv::TraceParent;
use std::borrow::Cow;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant, SystemTime};

/// Requests to cells that are recorded right below one span. A large scan would push all other spans out of the exporter's queue.
pub(super) const REQUESTS_MAX: u64 = 256;

/// Ends when it is dropped. The default is one that is not recorded.
#[derive(Default)]
#[must_use = "a span ends when it is dropped"]
pub struct Span(Option<Box<Open>>);

struct Open {
    /// Itself.
    parent: Parent,
    begun: Instant,
    record: Record,
}

/// Begins a child of the current span.
#[inline]
pub fn span(name: &'static str) -> Span {
    Parent::current().child(name)
}

/// Begins this process's part of a trace, if it is sampled: below the span of an application, or as a new trace.
pub fn root(name: &'static str, caller: Option<Caller>) -> Span {
    let Some(recorder) = recorder() else { return Span(None) };
    let parent = caller.map_or_else(|| TraceParent::new(rand::random::<u128>().max(1), 0), |c| c.parent);
    if !recorder.sampling.takes(parent, caller) {
        return Span(None);
    }
    Span::below(parent, name).edit(|record| record.is_parent_remote = caller.is_some())
}

/// For work that a statement may or may not have started.
pub fn span_or_root(name: &'static str) -> Span {
    let current = Parent::current();
    if current.is_recorded() { current.child(name) } else { root(name, None) }
}

/// Begins a child of the span that another process has sent.
#[inline]
pub fn follow(name: &'static str, sent: Option<&TraceParent>) -> Span {
    match sent {
        Some(parent) if is_on() => Span::below(*parent, name).edit(|record| record.is_parent_remote = true),
        _ => Span(None),
    }
}

impl Parent {
    #[inline]
    pub fn child(&self, name: &'static str) -> Span {
        self.0.as_ref().map_or(Span(None), |node| Span::below(node.id, name))
    }
}

impl Span {
    #[cold]
    fn below(parent: TraceParent, name: &'static str) -> Span {
        let id = TraceParent { span_id: rand::random::<u64>().max(1), ..parent };
        let record = Record {
            id,
            parent_id: parent.span_id,
            is_parent_remote: false,
            kind: Kind::Internal,
            name: name.into(),
            start: SystemTime::now(),
            duration: Duration::ZERO,
            attributes: Vec::new(),
            error_type: None,
        };
        let node = Arc::new(Node { id, requests: AtomicU64::new(0) });
        Span(Some(Box::new(Open { parent: Parent(Some(node)), begun: Instant::now(), record })))
    }

    #[inline]
    fn edit(mut self, edit: impl FnOnce(&mut Record)) -> Span {
        if let Some(open) = &mut self.0 {
            edit(&mut open.record);
        }
        self
    }

    #[inline]
    pub fn is_recorded(&self) -> bool {
        self.0.is_some()
    }

    /// For its children.
    pub fn as_parent(&self) -> Parent {
        self.0.as_ref().map_or_else(Parent::default, |open| open.parent.clone())
    }

    pub fn named(self, name: impl Into<Cow<'static, str>>) -> Span {
        self.edit(|record| record.name = name.into())
    }

    pub fn of_kind(self, kind: Kind) -> Span {
        self.edit(|record| record.kind = kind)
    }

    #[inline]
    pub fn with(self, key: &'static str, value: impl Into<Value>) -> Span {
        self.edit(|record| record.attributes.push((key, value.into())))
    }

    /// Adds a text that is made only if the span is recorded. It must hold no value of a row.
    pub fn with_text(self, key: &'static str, text: impl FnOnce() -> String) -> Span {
        self.edit(|record| record.attributes.push((key, Value::Text(text()))))
    }

    pub fn failed(self, error_type: &'static str) -> Span {
        self.edit(|record| record.error_type = Some(error_type))
    }

    /// Makes it the current span within `work`. It ends with `work`, and takes the type of its error.
    pub fn run<T, E: ErrorType, F: Future<Output = Result<T, E>>>(self, work: F) -> Running<F> {
        Running { work, span: self }
    }

    fn during<T>(&self, call: impl FnOnce() -> T) -> T {
        match &self.0 {
            Some(open) => open.parent.during(call),
            None => Parent::default().during(call),
        }
    }
}

impl Drop for Span {
    #[inline]
    fn drop(&mut self) {
        if let Some(open) = self.0.take() {
            open.end();
        }
    }
}

impl Open {
    #[cold]
    fn end(self) {
        let Open { parent, begun, mut record } = self;
        record.duration = begun.elapsed();

        let requests = parent.0.map_or(0, |node| node.requests.load(Ordering::Relaxed));
        if requests > REQUESTS_MAX {
            record.attributes.push(("meridian.requests_left_out", (requests - REQUESTS_MAX).into()));
        }
        if let Some(recorder) = recorder() {
            (recorder.export)(record);
        }
    }
}

pin_project_lite::pin_project! {
    /// See [`Span::run`].
    pub struct Running<F> {
        #[pin]
        work: F,
        span: Span,
    }
}

impl<T, E: ErrorType, F: Future<Output = Result<T, E>>> Future for Running<F> {
    type Output = Result<T, E>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<T, E>> {
        let this = self.project();
        let work = this.work;
        let done = ready!(this.span.during(|| work.poll(cx)));

        if let Some(mut open) = this.span.0.take() {
            open.record.error_type = done.as_ref().err().map(E::error_type);
            open.end();
        }
        Poll::Ready(done)
    }
}
