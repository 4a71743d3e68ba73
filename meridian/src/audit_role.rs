//! `meridian audit`: checks saved logs for missing and changed audit lines.

use anstream::println;
use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use router::audit::verify::{ChainReport, Fault, Place, Verifier};
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

/// Faults that are printed for each chain. All are counted.
const PRINTED_MAX: usize = 20;
/// A longer line is read in pieces. No audit line is as long.
const LINE_BYTES_MAX: u64 = 4 << 20;

#[derive(Args)]
pub struct Options {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Checks the chain of each process in logs of text or JSON; fails if a line is missing or changed
    Verify(Verify),
}

#[derive(Args)]
struct Verify {
    /// The logs, uncompressed and in any order; - is standard input
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Accepts a chain whose first lines are in none of the files, as after old logs were deleted
    #[arg(long)]
    partial: bool,
    /// Also fails for a chain without the line that a process writes when it stops
    #[arg(long)]
    closed: bool,
}

pub fn run(options: &Options) -> anyhow::Result<()> {
    let What::Verify(verify) = &options.what;
    let mut verifier = Verifier::default();
    for (file, path) in verify.files.iter().enumerate() {
        read(&mut verifier, file, path).with_context(|| format!("{} cannot be checked", path.display()))?;
    }

    let mut faults = verifier.malformed.len();
    for place in verifier.malformed.iter().take(PRINTED_MAX) {
        println!("{}: the audit line is cut off or malformed", verify.name(*place));
    }
    let chains = verifier.finish();
    if chains.is_empty() && faults == 0 {
        bail!(
            "the logs have no audit lines; set pgaudit.log or pgaudit.role, and pass the standard error of the routers"
        );
    }

    for chain in &chains {
        faults += verify.print(chain);
    }
    if faults > 0 {
        bail!("the audit log is not intact (faults: {faults})");
    }
    println!("the audit log is intact");
    Ok(())
}

fn read(verifier: &mut Verifier, file: usize, path: &Path) -> anyhow::Result<()> {
    let source: Box<dyn Read> = if path == Path::new("-") {
        Box::new(std::io::stdin())
    } else {
        Box::new(std::fs::File::open(path)?)
    };
    let (mut source, mut bytes) = (BufReader::new(source), Vec::new());
    match source.fill_buf()? {
        [0x1f, 0x8b, ..] | [0x28, 0xb5, 0x2f, 0xfd, ..] => {
            bail!("it is compressed; unpack it, or pipe it to -")
        }
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => bail!("it is in UTF-16; convert it to UTF-8"),
        _ => {}
    }

    let mut line = 1;
    while source.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes)? > 0 {
        let added = verifier.add(&String::from_utf8_lossy(&bytes), Place { file, line });
        added.context("check fewer files at once, with --partial")?;
        line += u64::from(bytes.ends_with(b"\n"));
        bytes.clear();
    }
    Ok(())
}

impl Verify {
    fn name(&self, place: Place) -> String {
        format!("{}:{}", self.files[place.file].display(), place.line)
    }

    /// Returns the number of the chain's faults.
    fn print(&self, chain: &ChainReport) -> usize {
        let ChainReport { id, first, last, last_hash, is_closed, faults } = chain;
        let state = if *is_closed { "closed" } else { "open" };
        println!("chain {id:016x}: lines {first} to {last}, {state}, last hash {last_hash:032x}");

        let (lacks_start, lacks_end) = (*first > 1 && !self.partial, !is_closed && self.closed);
        if lacks_start {
            println!("  lines 1 to {} are missing; add the older files, or pass --partial", first - 1);
        }
        for fault in faults.iter().take(PRINTED_MAX) {
            match fault {
                Fault::Missing { first, last } if first == last => println!("  line {first} is missing"),
                Fault::Missing { first, last } => println!("  lines {first} to {last} are missing"),
                Fault::Changed { number, place } => {
                    println!("  line {number} does not match its hash, at {}", self.name(*place));
                }
                Fault::Ambiguous { number, place } => {
                    println!("  line {number} has several versions, one at {}", self.name(*place));
                }
            }
        }
        if lacks_end {
            println!(
                "  lines after {last} may be missing: the process still runs, or was killed, or the log was cut"
            );
        }
        faults.len() + usize::from(lacks_start) + usize::from(lacks_end)
    }
}
