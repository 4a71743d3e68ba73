//! `meridian residency`: fetches a report of where a database's rows are, and checks one without a connection.

use anstream::{eprintln, println};
use anyhow::Context;
use clap::{Args, Subcommand};
use evidence::purge::{PURGE_LIMITS, PurgeAttestation, PurgeVerdict};
use evidence::{Forgery, Report, Summary, Verdict, Verified, printable};
use proto::signature::Authorities;
use std::collections::HashMap;
use std::path::{Path, PathBuf};

/// Findings that are printed. The report and its page have all.
const PRINTED_MAX: usize = 20;

#[derive(Args)]
pub struct Options {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Has every cell search its disk for rows of a database that it may not hold; fails unless the verdict is clean
    Report {
        /// The database; that of the URL unless given
        #[arg(long, value_name = "NAME")]
        database: Option<String>,
        /// Where the report goes, as JSON; standard output unless given
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
        /// Also writes it as a page for people
        #[arg(long, value_name = "FILE")]
        html: Option<PathBuf>,
        /// Also checks it as `verify` does, with this certificate of the cluster's CA
        #[arg(long, value_name = "FILE")]
        ca: Option<PathBuf>,
        /// With --ca: the regions that must have signed, separated by commas
        #[arg(long, value_name = "NAME", value_delimiter = ',', requires = "ca")]
        region: Vec<String>,
        /// Such as postgresql://user@host:5432/database?sslmode=verify-full&sslrootcert=ca.crt
        #[arg(long, env = "DATABASE_URL", hide_env_values = true)]
        url: Option<String>,
    },
    /// Checks the signatures of a report, or of a purge's attestation, without a connection; fails unless it is genuine and its verdict is clean or complete
    Verify {
        /// The report or the attestation, as JSON
        file: PathBuf,
        /// The certificate of the cluster's CA, or of several
        #[arg(long, value_name = "FILE")]
        ca: PathBuf,
        /// The regions that must have signed, separated by commas; without it, one region's key can leave out all others
        #[arg(long, value_name = "NAME", value_delimiter = ',')]
        region: Vec<String>,
        /// Writes a genuine report as a page for people
        #[arg(long, value_name = "FILE")]
        html: Option<PathBuf>,
    },
}

/// Does what is asked for. Files are written whatever the verdict is.
///
/// # Errors
/// A file or the database cannot be reached, the report is not genuine, or its verdict is not clean: the text says which.
pub async fn run(options: Options) -> anyhow::Result<()> {
    match options.what {
        What::Report { database, out, html, ca, region, url } => {
            let url = url.context("no database is named: give --url, or set DATABASE_URL")?;
            are_apart(&[("--ca", ca.as_deref()), ("--out", out.as_deref()), ("--html", html.as_deref())])?;
            let authorities = ca.as_deref().map(authorities).transpose()?;
            let report = fetch(&url, database).await?;

            let json = serde_json::to_string_pretty(&report)?;
            match &out {
                Some(path) => write(path, &(json + "\n"))?,
                None => println!("{json}"),
            }
            let verified = authorities.map(|authorities| verify(&report, &authorities, &region)).transpose();
            let verified = verified.inspect_err(|_| warn_of_old_page(html.as_deref()))?;
            summary(&report, verified.as_ref()).iter().for_each(|line| eprintln!("{line}"));
            conclude(&report, verified.as_ref(), html.as_deref())
        }
        What::Verify { file, ca, region, html } => {
            are_apart(&[("the report", Some(&file)), ("--ca", Some(&ca)), ("--html", html.as_deref())])?;
            // The file may be a pipe, which can be read only once.
            let text = read_document(&file).inspect_err(|_| warn_of_old_page(html.as_deref()))?;
            let purge = PurgeAttestation::from_json(&text).map_err(anyhow::Error::msg);
            if let Some(attestation) = purge.with_context(|| file.display().to_string())? {
                anyhow::ensure!(html.is_none(), "--html shows only residency reports; leave it out");
                return verify_purge(&attestation, &authorities(&ca)?, &region);
            }

            let (report, verified) =
                verify_file(&file, &text, &ca, &region).inspect_err(|_| warn_of_old_page(html.as_deref()))?;

            summary(&report, Some(&verified)).iter().for_each(|line| println!("{line}"));
            conclude(&report, Some(&verified), html.as_deref())
        }
    }
}

/// Fails if two arguments name one file, so that no output replaces the evidence.
fn are_apart(arguments: &[(&str, Option<&Path>)]) -> anyhow::Result<()> {
    let mut seen = HashMap::new();
    for (argument, path) in arguments {
        let Some(path) = path else { continue };
        // An output may not exist yet.
        let file = std::fs::canonicalize(path).or_else(|_| std::path::absolute(path))?;
        if let Some(earlier) = seen.insert(file, argument) {
            anyhow::bail!(
                "{earlier} and {argument} are both {}; give each a file of its own",
                path.display()
            );
        }
    }
    Ok(())
}

fn warn_of_old_page(html: Option<&Path>) {
    if let Some(path) = html.filter(|path| path.is_file()) {
        eprintln!("caution: {} is left as it was, and does not show this report", path.display());
    }
}

fn read(path: &Path) -> anyhow::Result<String> {
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

fn read_document(path: &Path) -> anyhow::Result<String> {
    let text = read(path)?;
    anyhow::ensure!(
        !text.trim().is_empty(),
        "{} is empty; a purge has no attestation until its cells have signed",
        path.display()
    );
    Ok(text)
}

fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

fn authorities(ca: &Path) -> anyhow::Result<Authorities> {
    Authorities::from_pem(&read(ca)?).with_context(|| format!("--ca {}", ca.display()))
}

async fn fetch(url: &str, database: Option<String>) -> anyhow::Result<Report> {
    let client = crate::database_url::connect(url).await?;
    let sql =
        "SELECT pg_catalog.meridian_residency_report(coalesce($1::text, current_database()::text))::text";
    // The owner of the database could otherwise choose what these names mean.
    client.batch_execute("SET search_path = pg_catalog").await?;
    let row = client.query_one(sql, &[&database]).await.context("the database has made no report")?;
    Report::from_json(row.try_get::<_, &str>(0)?).map_err(anyhow::Error::msg)
}

fn verify_file(file: &Path, text: &str, ca: &Path, regions: &[String]) -> anyhow::Result<(Report, Verified)> {
    let report = Report::from_json(text).map_err(anyhow::Error::msg);
    let report = report.with_context(|| file.display().to_string())?;
    let verified = verify(&report, &authorities(ca)?, regions)?;
    Ok((report, verified))
}

fn verify(report: &Report, authorities: &Authorities, regions: &[String]) -> anyhow::Result<Verified> {
    evidence::verify(report, authorities, regions).map_err(|forgery| refusal("report", &forgery))
}

fn refusal(document: &str, forgery: &Forgery) -> anyhow::Error {
    // The cause may also be a misspelt region, or certificates that name none.
    let is_unsigned = matches!(forgery, Forgery::UnsignedRegion { .. });
    let fault = if is_unsigned { "does not satisfy --region" } else { "is not genuine" };
    anyhow::anyhow!("the {document} {fault}: {}", printable(&forgery.to_string()))
}

fn verify_purge(
    attestation: &PurgeAttestation,
    authorities: &Authorities,
    regions: &[String],
) -> anyhow::Result<()> {
    let verified =
        attestation.verify(authorities, regions).map_err(|forgery| refusal("attestation", &forgery))?;
    let (purge, is_complete) = (&attestation.purge, attestation.verdict == PurgeVerdict::Complete);
    let of_cluster = verified.cluster.as_ref().map_or_else(String::new, |name| format!(" of cluster {name}"));

    let mut lines = vec![
        format!(
            "purge of database {}{of_cluster}, begun at {}",
            purge.scope.database, purge.scope.deleted_before
        ),
        format!(
            "{} of {} cells have signed; the attestation is genuine",
            purge.statements.len(),
            purge.cells.len()
        ),
        format!("regions that have signed: {}", verified.signers()),
    ];
    lines.extend(purge.retired_cells.iter().map(|cell| {
        format!("caution: nobody has cleaned the disk of the retired cell s{} in {}", cell.id, cell.region)
    }));
    lines.push(match is_complete {
        true => "verdict: complete. No file of a cell holds what was deleted or overwritten before the purge began.".to_owned(),
        false => "verdict: incomplete. Deleted data may be left.".to_owned(),
    });
    lines.extend(purge.gaps().iter().map(|gap| format!("  {gap}")));
    lines.extend(verified.cautions().iter().map(|caution| format!("caution: {caution}")));
    lines.extend(PURGE_LIMITS.map(|limit| format!("limit: {limit}")));

    lines.iter().for_each(|line| println!("{}", printable(line)));
    anyhow::ensure!(is_complete, "the verdict is incomplete");
    Ok(())
}

fn summary(report: &Report, verified: Option<&Verified>) -> Vec<String> {
    let (premises, Summary { verdict, findings, .. }) = (&report.subject.premises, report.current_summary());
    let placement = if premises.is_restricted { "PLACEMENT RESTRICTED" } else { "not PLACEMENT RESTRICTED" };
    let cluster = verified.and_then(|verified| verified.cluster.as_deref());
    let of_cluster = cluster.map_or_else(String::new, |name| format!(" of cluster {name}"));
    let signatures =
        if verified.is_some() { "the report is genuine" } else { "the signatures were not checked" };

    let mut lines = vec![
        format!("database {}{of_cluster}, {placement}, at {}", premises.database, premises.at),
        format!("{} of {} cells have signed; {signatures}", report.attestations.len(), premises.cells.len()),
    ];
    lines.extend(verified.map(|verified| format!("regions that have signed: {}", verified.signers())));
    if !premises.retired_cells.is_empty() {
        let retired: Vec<String> =
            premises.retired_cells.iter().map(|cell| format!("s{} in {}", cell.id, cell.region)).collect();
        lines.push(format!("retired cells, whose disks nobody has searched: {}", retired.join(", ")));
    }

    lines.extend(evidence::super_region_verdicts(report));
    lines.push(format!("verdict: {verdict}. {}", evidence::meaning(verdict)));
    if verdict != report.summary.verdict {
        lines.push(format!(
            "It was signed as {}, by the rules of an earlier release.",
            report.summary.verdict
        ));
    }
    for finding in findings.iter().take(PRINTED_MAX) {
        lines.push(format!("  {}: {}", finding.verdict(), evidence::describe(report, finding)));
    }
    if findings.len() > PRINTED_MAX {
        lines.push(format!("  and {} more, which --html shows", findings.len() - PRINTED_MAX));
    }

    let cautions = verified.iter().flat_map(|verified| verified.cautions());
    lines.extend(
        cautions.chain(evidence::acknowledged_exports(report)).map(|text| format!("caution: {text}")),
    );
    lines.push("It does not prove that a region's name is true, nor that a cell is honest. --html lists all its limits.".to_owned());
    lines.iter().map(|line| printable(line)).collect()
}

fn conclude(report: &Report, verified: Option<&Verified>, html: Option<&Path>) -> anyhow::Result<()> {
    if let Some(path) = html {
        write(path, &evidence::page(report, verified))?;
    }
    let verdict = report.current_summary().verdict;
    anyhow::ensure!(verdict == Verdict::Clean, "the verdict is {verdict}");
    Ok(())
}
