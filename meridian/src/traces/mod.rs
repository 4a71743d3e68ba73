//! Sends the spans of `runtime::trace` to a collector, by OTLP over gRPC.
//!
//! ```text
//! a span ends --> bounded queue --> the SDK's thread makes batches --> a runtime of one thread has the connection
//! ```
//! Nothing waits for the collector: a span that finds the queue full is dropped.

mod settings;
mod exporter;

pub use settings::Options;

use opentelemetry::trace::{SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::TelemetryResourceDetector;
use opentelemetry_sdk::trace::{BatchConfigBuilder, BatchSpanProcessor, SpanData, SpanProcessor};
use runtime::trace::{self, Kind, Record, Value};
use settings::{Settings, Variables};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// How long a process that ends waits for the collector to take its last spans.
const LAST_SPANS_WAIT: Duration = Duration::from_millis(500);

/// Sends the last spans when it is dropped.
pub struct Export {
    queue: Arc<BatchSpanProcessor>,
    _connection: ConnectionThread,
}

impl Drop for Export {
    fn drop(&mut self) {
        // The SDK logs a failure.
        drop(self.queue.shutdown_with_timeout(LAST_SPANS_WAIT));
    }
}

/// The connection has a runtime of its own, because the end of the main one would wait for a look-up of the collector's name.
struct ConnectionThread(Option<Runtime>);

impl Drop for ConnectionThread {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Turns tracing on if a collector is named. What is wrong with the settings is logged, and the process runs without it.
pub fn start(options: &Options, role: &str) -> Option<Export> {
    let mut variables = Variables::of_process();
    let settings = Settings::read(options, &mut variables);
    for warning in variables.warnings {
        tracing::warn!("{warning}");
    }

    let started = export(settings?, role);
    started.inspect_err(|error| tracing::warn!("no traces are sent: {error:#}")).ok()
}

fn export(settings: Settings, role: &str) -> anyhow::Result<Export> {
    let threads = Builder::new_multi_thread().worker_threads(1).thread_name("otlp").enable_all().build()?;
    let handle = threads.handle().clone();
    let connection = ConnectionThread(Some(threads));
    let exporter = {
        let _within = handle.enter();
        exporter::Exporter::new(&settings)?
    };

    let batches = BatchConfigBuilder::default()
        .with_max_queue_size(settings.queue_spans)
        .with_max_export_batch_size(settings.batch_spans)
        .with_scheduled_delay(settings.delay);
    let mut queue = BatchSpanProcessor::builder(exporter).with_batch_config(batches.build()).build();
    queue.set_resource(&resource(&settings, role));

    let queue = Arc::new(queue);
    let (sink, scope) =
        (queue.clone(), InstrumentationScope::builder("meridian").with_version(VERSION).build());
    trace::install(settings.sampling, move |record| sink.on_end(span_data(record, scope.clone())));
    Ok(Export { queue, _connection: connection })
}

/// `OTEL_SERVICE_NAME` outranks `OTEL_RESOURCE_ATTRIBUTES`, and that outranks what the process knows of itself.
fn resource(settings: &Settings, role: &str) -> Resource {
    let own = [
        KeyValue::new("service.name", format!("meridian-{role}")),
        KeyValue::new("service.version", VERSION),
        KeyValue::new("service.instance.id", format!("{:032x}", rand::random::<u128>())),
        KeyValue::new("process.pid", i64::from(std::process::id())),
    ];
    Resource::builder_empty()
        .with_attributes(own)
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_attributes(
            settings.resource_attributes.iter().map(|(key, value)| KeyValue::new(key.clone(), value.clone())),
        )
        .with_attributes(settings.service_name.clone().map(|name| KeyValue::new("service.name", name)))
        .build()
}

fn span_data(record: Record, scope: InstrumentationScope) -> SpanData {
    let attribute = |(key, value): (&'static str, Value)| match value {
        Value::Number(number) => KeyValue::new(key, number.cast_signed()),
        Value::Word(word) => KeyValue::new(key, word),
        Value::Text(text) => KeyValue::new(key, text),
    };
    let error_type = record.error_type.map(|word| ("error.type", Value::Word(word)));
    let (trace_id, span_id) = (TraceId::from(record.id.trace_id()), SpanId::from(record.id.span_id));

    SpanData {
        span_context: SpanContext::new(trace_id, span_id, TraceFlags::SAMPLED, false, TraceState::default()),
        parent_span_id: SpanId::from(record.parent_id),
        parent_span_is_remote: record.is_parent_remote,
        span_kind: match record.kind {
            Kind::Internal => SpanKind::Internal,
            Kind::Client => SpanKind::Client,
            Kind::Server => SpanKind::Server,
        },
        name: record.name,
        start_time: record.start,
        end_time: record.start + record.duration,
        attributes: record.attributes.into_iter().chain(error_type).map(attribute).collect(),
        dropped_attributes_count: 0,
        events: Default::default(),
        links: Default::default(),
        status: record.error_type.map_or(Status::Unset, |_| Status::error("")),
        instrumentation_scope: scope,
    }
}
