//! How traces are sent, by the flags and by OpenTelemetry's variables. A flag outranks a variable.
//!
//! A platform may set these variables for all its programs. So an empty one counts as unset, and a bad one is ignored with a warning.
//! Source: the OpenTelemetry specification, "SDK environment variables" and "OTLP exporter". The exporter itself reads the variables
//! for headers.

use clap::Args;
use runtime::trace::Sampling;
use std::collections::BTreeMap;
use std::time::Duration;

const SHARE_DEFAULT: f64 = 0.01;
const QUEUE_SPANS_DEFAULT: usize = 8_192;
/// The queue takes its memory at the start.
const QUEUE_SPANS_MAX: usize = 1 << 18;
/// With the longest texts of statements, a batch is still below the 4 MiB that a collector takes.
const BATCH_SPANS_DEFAULT: usize = 512;
const DELAY_MS_DEFAULT: usize = 5_000;
const DELAY_MS_MAX: usize = 3_600_000;
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);
/// A timeout of 0 means no limit, which the exporter cannot express.
const TIMEOUT_MAX: Duration = Duration::from_secs(86_400);

#[derive(Args, Default)]
#[group(id = "traces")]
pub struct Options {
    /// The collector that gets traces by OTLP over gRPC, such as http://collector:4317; none are sent without it. Also from
    /// `OTEL_EXPORTER_OTLP_ENDPOINT`
    #[arg(long, global = true)]
    otlp_endpoint: Option<String>,
    /// Share of statements that are traced, 0 to 1. Also from `OTEL_TRACES_SAMPLER_ARG` [default: 0.01]
    #[arg(long, global = true, value_parser = share)]
    otlp_sample: Option<f64>,
}

#[derive(Debug, PartialEq)]
pub struct Settings {
    pub endpoint: String,
    pub sampling: Sampling,
    pub service_name: Option<String>,
    pub resource_attributes: Vec<(String, String)>,
    /// Without it, the system's CAs are trusted.
    pub ca_file: Option<String>,
    /// This process's certificate and key.
    pub identity_files: Option<(String, String)>,
    pub queue_spans: usize,
    pub batch_spans: usize,
    pub delay: Duration,
    pub timeout: Duration,
}

impl Settings {
    /// `None`: tracing is off.
    pub fn read(options: &Options, variables: &mut Variables) -> Option<Settings> {
        let endpoint = endpoint(options, variables)?;
        variables.of_exporter("PROTOCOL", |text| one_of(text, &["grpc"]));

        let mut file = |name| variables.of_exporter(name, any);
        let ca_file = file("CERTIFICATE");
        let identity_files = file("CLIENT_CERTIFICATE").zip(file("CLIENT_KEY"));

        let mut count = |name, max| variables.get(name, |text| number_up_to(text, max));
        let queue_spans = count("OTEL_BSP_MAX_QUEUE_SIZE", QUEUE_SPANS_MAX).unwrap_or(QUEUE_SPANS_DEFAULT);
        let batch_spans = count("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", queue_spans).unwrap_or(BATCH_SPANS_DEFAULT);
        let delay_ms = count("OTEL_BSP_SCHEDULE_DELAY", DELAY_MS_MAX).unwrap_or(DELAY_MS_DEFAULT);

        Some(Settings {
            endpoint,
            sampling: sampling(options, variables),
            service_name: variables.get("OTEL_SERVICE_NAME", any),
            resource_attributes: variables.get("OTEL_RESOURCE_ATTRIBUTES", attributes).unwrap_or_default(),
            ca_file,
            identity_files,
            queue_spans,
            batch_spans: batch_spans.min(queue_spans),
            delay: Duration::from_millis(delay_ms as u64),
            timeout: variables.of_exporter("TIMEOUT", timeout).unwrap_or(TIMEOUT_DEFAULT),
        })
    }
}

fn endpoint(options: &Options, variables: &mut Variables) -> Option<String> {
    let endpoint = match &options.otlp_endpoint {
        Some(given) => Some(given.clone()).filter(|given| !given.is_empty())?,
        None => {
            let endpoint = variables.of_exporter("ENDPOINT", any)?;
            let is_off = variables.get("OTEL_SDK_DISABLED", boolean) == Some(true)
                || variables.get("OTEL_TRACES_EXPORTER", |text| one_of(text, &["otlp", "none"]))
                    == Some("none");
            (!is_off).then_some(endpoint)?
        }
    };
    if endpoint.contains("://") {
        return Some(endpoint);
    }

    let scheme = if variables.of_exporter("INSECURE", boolean) == Some(true) { "http" } else { "https" };
    Some(format!("{scheme}://{endpoint}"))
}

fn sampling(options: &Options, variables: &mut Variables) -> Sampling {
    const SAMPLERS: [&str; 6] = [
        "parentbased_traceidratio",
        "parentbased_always_on",
        "parentbased_always_off",
        "traceidratio",
        "always_on",
        "always_off",
    ];
    let sampler = variables.get("OTEL_TRACES_SAMPLER", |text| one_of(text, &SAMPLERS)).unwrap_or(SAMPLERS[0]);

    let share = options.otlp_sample.unwrap_or_else(|| match sampler.trim_start_matches("parentbased_") {
        "always_on" => 1.0,
        "always_off" => 0.0,
        _ => variables.get("OTEL_TRACES_SAMPLER_ARG", share).unwrap_or(SHARE_DEFAULT),
    });
    Sampling { share, follows_caller: sampler.starts_with("parentbased_") }
}

/// The environment, and what was found wrong in it.
pub struct Variables {
    values: BTreeMap<String, String>,
    pub warnings: Vec<String>,
}

impl Variables {
    pub fn of_process() -> Variables {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        let values = std::env::vars_os().map(|(name, value)| (text(name), text(value))).collect();
        Variables { values, warnings: Vec::new() }
    }

    fn get<T>(&mut self, name: &str, parse: impl Fn(&str) -> Result<T, String>) -> Option<T> {
        let text = self.values.get(name).map(|text| text.trim()).filter(|text| !text.is_empty())?;
        parse(text).map_err(|why| self.warnings.push(format!("{name}={text} is ignored: {why}"))).ok()
    }

    /// The variable for traces outranks the one for all signals.
    fn of_exporter<T>(&mut self, name: &str, parse: impl Fn(&str) -> Result<T, String>) -> Option<T> {
        self.get(&format!("OTEL_EXPORTER_OTLP_TRACES_{name}"), &parse)
            .or_else(|| self.get(&format!("OTEL_EXPORTER_OTLP_{name}"), &parse))
    }
}

fn any(text: &str) -> Result<String, String> {
    Ok(text.to_owned())
}

fn one_of(text: &str, words: &[&'static str]) -> Result<&'static str, String> {
    let found = words.iter().copied().find(|word| word.eq_ignore_ascii_case(text));
    found.ok_or_else(|| format!("it must be {}", words.join(" or ")))
}

fn boolean(text: &str) -> Result<bool, String> {
    one_of(text, &["true", "false"]).map(|word| word == "true")
}

fn share(text: &str) -> Result<f64, String> {
    let share = text.parse::<f64>().ok().filter(|share| (0.0..=1.0).contains(share));
    share.ok_or_else(|| "it must be a number from 0 to 1".to_owned())
}

fn timeout(text: &str) -> Result<Duration, String> {
    match text.parse::<u64>() {
        Ok(0) => Ok(TIMEOUT_MAX),
        Ok(ms) => Ok(Duration::from_millis(ms).min(TIMEOUT_MAX)),
        Err(_) => Err("it must be a number of milliseconds, or 0 for no limit".to_owned()),
    }
}

fn attributes(text: &str) -> Result<Vec<(String, String)>, String> {
    let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
    pairs.map(|(key, value)| Ok((percent_decoded(key.trim())?, percent_decoded(value.trim())?))).collect()
}

/// A `%` without two hexadecimal digits stands for itself.
fn percent_decoded(text: &str) -> Result<String, String> {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        let digits = piece.get(..2).filter(|digits| !digits.starts_with('+'));
        let escaped = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        bytes.push(escaped.unwrap_or(b'%'));
        bytes.extend(piece.bytes().skip(if escaped.is_some() { 2 } else { 0 }));
    }
    String::from_utf8(bytes).map_err(|_| "its percent-encoded bytes must be UTF-8".to_owned())
}

fn number_up_to(text: &str, max: usize) -> Result<usize, String> {
    let number = text.parse::<usize>().ok().filter(|number| (1..=max).contains(number));
    number.ok_or_else(|| format!("it must be a number from 1 to {max}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDPOINT: (&str, &str) = ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://all:4317");

    fn read(options: &Options, pairs: &[(&str, &str)]) -> (Option<Settings>, Vec<String>) {
        let values = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let mut variables = Variables { values, warnings: Vec::new() };
        (Settings::read(options, &mut variables), variables.warnings)
    }

    fn settings(pairs: &[(&str, &str)]) -> Option<Settings> {
        read(&Options::default(), pairs).0
    }

    #[test]
    fn an_empty_variable_is_unset_and_a_bad_one_is_named() {
        assert_eq!(settings(&[(ENDPOINT.0, "")]), None);
        for (name, bad) in [
            ("OTEL_TRACES_SAMPLER_ARG", "half"),
            ("OTEL_TRACES_SAMPLER_ARG", "NaN"),
            ("OTEL_TRACES_SAMPLER_ARG", "2"),
            ("OTEL_TRACES_SAMPLER", "xray"),
            ("OTEL_SDK_DISABLED", "perhaps"),
            ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"),
            ("OTEL_BSP_MAX_QUEUE_SIZE", "99999999999999"),
            ("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "0"),
            ("OTEL_BSP_SCHEDULE_DELAY", "0"),
            ("OTEL_EXPORTER_OTLP_TIMEOUT", "-1"),
            ("OTEL_RESOURCE_ATTRIBUTES", "team=%FF"),
        ] {
            assert_eq!(read(&Options::default(), &[ENDPOINT, (name, "")]), (settings(&[ENDPOINT]), vec![]));

            let (read, warnings) = read(&Options::default(), &[ENDPOINT, (name, bad)]);
            assert_eq!(read, settings(&[ENDPOINT]));
            assert!(matches!(&warnings[..], [one] if one.starts_with(&format!("{name}={bad} is ignored"))));
        }
    }

    #[test]
    fn the_more_special_setting_wins() {
        let of_traces = ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "traces:4317");
        assert_eq!(settings(&[ENDPOINT, of_traces]).unwrap().endpoint, "https://traces:4317");
        let insecure = ("OTEL_EXPORTER_OTLP_INSECURE", "TRUE");
        assert_eq!(settings(&[of_traces, insecure]).unwrap().endpoint, "http://traces:4317");
        assert_eq!(settings(&[ENDPOINT, ("OTEL_SDK_DISABLED", "true")]), None);
        assert_eq!(settings(&[ENDPOINT, ("OTEL_TRACES_EXPORTER", "none")]), None);

        let always = ("OTEL_TRACES_SAMPLER", "always_on");
        assert_eq!(
            settings(&[ENDPOINT, always]).unwrap().sampling,
            Sampling { share: 1.0, follows_caller: false }
        );

        let flags = Options { otlp_endpoint: Some("http://flag:1".to_owned()), otlp_sample: Some(0.5) };
        let read = read(&flags, &[of_traces, always]).0.unwrap();
        assert_eq!((&*read.endpoint, read.sampling.share), ("http://flag:1", 0.5));
    }
}
