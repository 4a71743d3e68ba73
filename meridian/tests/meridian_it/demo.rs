//! `meridian demo` as a child process, without its sample.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

/// How long the demo may take until it prints its URL.
const START: Duration = Duration::from_secs(90);

/// The running program; killed when dropped, so also when a test fails.
pub struct Demo {
    child: Child,
    /// Of the first region.
    pub url: String,
    /// Of every region's router.
    pub urls: Vec<String>,
    /// host:port of /metrics.
    pub http: String,
    data: Option<tempfile::TempDir>,
}

impl Demo {
    pub fn start() -> Self {
        Self::start_with(&[])
    }
    pub fn start_with(options: &[&str]) -> Self {
        Self::start_by(crate::binary::command(), options)
    }
    /// Starts a demo with the maximum clock offset of production, so that its reads have uncertainty.
    pub fn with_clock_offset() -> Self {
        Self::start_with(&["--max-offset-ms", "250"])
    }
    /// One that a few clients can overload on any machine.
    pub fn with_one_worker() -> Self {
        let mut command = crate::binary::command();
        command.env("TOKIO_WORKER_THREADS", "1");
        Self::start_by(command, &[])
    }
    fn start_by(command: Command, options: &[&str]) -> Self {
        let data = tempfile::tempdir().expect("a temporary directory");
        let mut demo = Self::open_by(command, data.path(), options, Stdio::inherit());
        demo.data = Some(data);
        demo
    }
    /// The most resident memory that it has had, with mapped files.
    pub fn peak_bytes(&self) -> usize {
        self.status_bytes("VmHWM:")
    }
    /// Resident pages of files, which the system can take back.
    pub fn mapped_bytes(&self) -> usize {
        self.status_bytes("RssFile:")
    }
    /// The most that is resident of one stack. Stacks are known by their size.
    pub fn deepest_stack_bytes(&self) -> usize {
        const STACK_KIBIBYTES: &str = "131072";
        let maps = std::fs::read_to_string(format!("/proc/{}/smaps", self.child.id())).expect("it runs");
        let values = |field: &'static str| {
            maps.lines().filter_map(move |line| line.strip_prefix(field)?.split_whitespace().next())
        };
        let stacks = values("Size:").zip(values("Anonymous:")).filter(|(size, _)| *size == STACK_KIBIBYTES);
        stacks.filter_map(|(_, resident)| resident.parse::<usize>().ok()).max().expect("it has threads") << 10
    }
    fn status_bytes(&self, field: &str) -> usize {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id())).expect("it runs");
        let value = status.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next());
        value.and_then(|kibibytes| kibibytes.parse::<usize>().ok()).expect("a number") << 10
    }
    /// Over a directory that outlives it; `log` takes standard error.
    pub fn open(data: &Path, options: &[&str], log: Stdio) -> Self {
        Self::open_by(crate::binary::command(), data, options, log)
    }
    /// As `open`, with the bookshop.
    pub fn with_sample(data: &Path, options: &[&str], log: Stdio) -> Self {
        Self::spawn(crate::binary::command(), data, options, log)
    }
    fn open_by(command: Command, data: &Path, options: &[&str], log: Stdio) -> Self {
        Self::spawn(command, data, &[&["--no-sample"][..], options].concat(), log)
    }
    fn spawn(mut command: Command, data: &Path, options: &[&str], log: Stdio) -> Self {
        let child = command
            .args(["demo", "--listen-sql", "127.0.0.1:0", "--listen-http", "127.0.0.1:0", "--data-dir"])
            .arg(data)
            .args(options)
            // It would change plans and traffic at moments that no test knows.
            .env("MERIDIAN_AUTO_ANALYZE", "off")
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()
            .expect("the program starts");
        let mut demo = Self { child, url: String::new(), urls: Vec::new(), http: String::new(), data: None };
        let out = demo.child.stdout.take().expect("stdout is piped");
        let (found, url) = mpsc::channel();
        // Reads to the end, so that the program never blocks on a full pipe.
        std::thread::spawn(move || {
            for line in BufReader::new(out).lines().map_while(Result::ok) {
                let metrics = line.find("http://").filter(|_| line.contains("/metrics"));
                if let Some(at) = line.find("postgresql://").or(metrics) {
                    let url: String = line[at..].chars().take_while(|c| !"';".contains(*c)).collect();
                    drop(found.send(url));
                }
            }
        });
        let next = || url.recv_timeout(START).expect("the demo prints its URLs in time");
        let regions = if options.contains(&"--super-region") { 4 } else { 3 };
        demo.urls = (0..regions).map(|_| next()).collect();
        demo.url = demo.urls[0].clone();
        demo.http = next().trim_start_matches("http://").trim_end_matches("/metrics").to_owned();
        demo
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
        drop(self.data.take());
    }
}
