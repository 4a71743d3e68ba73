//! The client of the collector: its TLS, and one line in the log when it goes away and when it is back.

use super::settings::Settings;
use anyhow::Context;
use base64::{Engine, prelude::BASE64_STANDARD};
use opentelemetry_otlp::tonic_types::transport::{Certificate, ClientTlsConfig, Identity};
use opentelemetry_otlp::{WithExportConfig, WithTonicConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{SpanData, SpanExporter};
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Debug)]
pub struct Exporter {
    otlp: opentelemetry_otlp::SpanExporter,
    is_failing: AtomicBool,
}

impl Exporter {
    /// Connects with the first batch, in the runtime within which this is called.
    ///
    /// # Errors
    /// The endpoint is no URL, or a file of TLS cannot be used.
    pub fn new(settings: &Settings) -> anyhow::Result<Exporter> {
        let mut builder = opentelemetry_otlp::SpanExporter::builder()
            .with_tonic()
            .with_endpoint(&settings.endpoint)
            .with_timeout(settings.timeout);
        if settings.endpoint.to_ascii_lowercase().starts_with("https://") {
            builder = builder.with_tls_config(tls(settings)?);
        }
        Ok(Exporter { otlp: builder.build()?, is_failing: AtomicBool::new(false) })
    }
}

impl SpanExporter for Exporter {
    /// Never fails, because the SDK would log an error for each batch.
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let sent = self.otlp.export(batch).await;
        match (self.is_failing.swap(sent.is_err(), Ordering::Relaxed), sent) {
            (false, Err(error)) => tracing::warn!(%error, "spans are dropped until the collector takes them"),
            (true, Ok(())) => tracing::info!("the collector takes spans again"),
            _ => {}
        }
        Ok(())
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.otlp.set_resource(resource);
    }
}

fn tls(settings: &Settings) -> anyhow::Result<ClientTlsConfig> {
    let read = |path: &String| std::fs::read(path).with_context(|| format!("cannot read {path}"));
    let trusted = match &settings.ca_file {
        Some(path) => vec![Certificate::from_pem(read(path)?)],
        None => roots_of_system(),
    };

    let config = ClientTlsConfig::new().ca_certificates(trusted);
    Ok(match &settings.identity_files {
        Some((certificate, key)) => config.identity(Identity::from_pem(read(certificate)?, read(key)?)),
        None => config,
    })
}

fn roots_of_system() -> Vec<Certificate> {
    let roots = rustls_native_certs::load_native_certs().certs;
    let pem = |der: &[u8]| {
        format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", BASE64_STANDARD.encode(der))
    };
    roots.iter().map(|der| Certificate::from_pem(pem(der))).collect()
}
