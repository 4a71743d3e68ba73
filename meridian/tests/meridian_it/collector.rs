//! A collector of OTLP over gRPC that keeps what it gets.

use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::{KeyValue, any_value::Value};
use opentelemetry_proto::tonic::trace::v1 as otlp;
use prost::Message;
use proto::certs::Pair;
use std::time::Duration;
use tokio::sync::watch;
use tonic::transport::{Identity, Server, ServerTlsConfig, server::TcpIncoming};
use tonic::{Request, Response, Status};

const WAIT_MAX: Duration = Duration::from_secs(60);

/// Clones share the spans. Its listeners end with the test's runtime.
#[derive(Clone, Default)]
pub struct Collector(watch::Sender<Vec<Span>>);

/// With the attributes of its process.
#[derive(Clone, Debug)]
pub struct Span {
    pub otlp: otlp::Span,
    resource: Vec<KeyValue>,
}

/// The spans of one trace that have come so far.
pub struct Trace(pub Vec<Span>);

#[async_trait::async_trait]
impl TraceService for Collector {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        for of_process in request.into_inner().resource_spans {
            let resource = of_process.resource.unwrap_or_default().attributes;
            let spans = of_process.scope_spans.into_iter().flat_map(|scope| scope.spans);
            self.0.send_modify(|all| all.extend(spans.map(|otlp| Span { otlp, resource: resource.clone() })));
        }
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

impl Collector {
    /// Opens a port on loopback, with TLS if it gets a certificate, and gives its endpoint.
    pub fn listen(&self, tls: Option<&Pair>) -> String {
        let incoming = TcpIncoming::bind(([127, 0, 0, 1], 0).into()).expect("a port");
        let address = incoming.local_addr().expect("an address");
        let mut server = Server::builder();
        if let Some(pair) = tls {
            let config = ServerTlsConfig::new().identity(Identity::from_pem(&pair.cert, &pair.key));
            server = server.tls_config(config).expect("a certificate");
        }

        tokio::spawn(server.serve_with_incoming(TraceServiceServer::new(self.clone()), incoming));
        format!("{}://{address}", if tls.is_some() { "https" } else { "http" })
    }

    pub fn trace(&self, id: u128) -> Trace {
        Trace::of(&self.0.borrow(), id)
    }

    /// Waits until a trace has a span at the end of each path. See `Trace::path` for their form; `*` stands for any spans or letters.
    pub async fn wait_for(&self, id: u128, paths: &[&str]) -> Trace {
        let is_complete = |all: &Vec<Span>| {
            let present = Trace::of(all, id).paths();
            paths.iter().all(|wanted| present.iter().any(|path| fits(wanted, path)))
        };
        let mut spans = self.0.subscribe();
        let has_come = tokio::time::timeout(WAIT_MAX, spans.wait_for(is_complete)).await.is_ok();

        let trace = self.trace(id);
        assert!(has_come, "wanted {paths:#?}, and got {:#?}", trace.paths());
        trace
    }

    /// The spans that have these bytes anywhere.
    pub fn spans_with(&self, bytes: &[u8]) -> Vec<Span> {
        let has = |span: &&Span| span.otlp.encode_to_vec().windows(bytes.len()).any(|window| window == bytes);
        self.0.borrow().iter().filter(has).cloned().collect()
    }
}

impl Span {
    /// Of the span or of its process; empty if there is none.
    pub fn attribute(&self, key: &str) -> String {
        let found = self.otlp.attributes.iter().chain(&self.resource).find(|pair| pair.key == key);
        match found.and_then(|pair| pair.value.as_ref()?.value.as_ref()) {
            Some(Value::StringValue(text)) => text.clone(),
            Some(Value::IntValue(number)) => number.to_string(),
            _ => String::new(),
        }
    }
}

impl Trace {
    fn of(all: &[Span], id: u128) -> Trace {
        Trace(all.iter().filter(|span| span.otlp.trace_id == id.to_be_bytes()).cloned().collect())
    }

    pub fn named(&self, name: &str) -> &Span {
        let found = self.0.iter().find(|span| span.otlp.name == name);
        found.unwrap_or_else(|| panic!("no span {name} among {:#?}", self.paths()))
    }

    pub fn paths(&self) -> Vec<String> {
        self.0.iter().map(|span| self.path(span)).collect()
    }

    /// The names of a span's ancestors and its own, as in `COMMIT > commit > send Put`.
    fn path(&self, span: &Span) -> String {
        match self.0.iter().find(|parent| parent.otlp.span_id == span.otlp.parent_span_id) {
            Some(parent) => format!("{} > {}", self.path(parent), span.otlp.name),
            None => span.otlp.name.clone(),
        }
    }
}

fn fits(pattern: &str, text: &str) -> bool {
    let Some((head, rest)) = pattern.split_once('*') else { return pattern == text };
    text.strip_prefix(head).is_some_and(|tail| (0..=tail.len()).any(|at| fits(rest, &tail[at..])))
}
