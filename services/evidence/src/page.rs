//! A report as one HTML page, which has no script and loads nothing. All text passes `Html::element`, which escapes it.

use crate::judge::{Summary, Verdict};
use crate::report::Report;
use crate::subject::{Cell, CopyKind, Premises, RangeCopy, Table};
use crate::verify::Verified;
use crate::words::{
    LIMITS, NOTHING, acknowledged_exports, counted, describe, domicile_name, joined, meaning, printable,
    super_region_verdicts,
};
use std::collections::BTreeMap;

const HEAD: &str = concat!(
    "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n",
    "<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n",
    "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<style>\n",
    include_str!("page.css"),
    "</style>\n",
);

/// `verified`: `None` if nobody has checked the signatures, which the page then says.
pub fn page(report: &Report, verified: Option<&Verified>) -> String {
    let mut html = Html(HEAD.to_owned());
    let title = format!("Where the rows of database {} are", report.subject.premises.database);
    html.element("title", &title);
    html.element("h1", &title);

    verdict(&mut html, report, verified);
    html.element("h2", "What this report does not prove");
    html.list(LIMITS.map(str::to_owned));
    rules(&mut html, report);
    cells(&mut html, report);
    copies(&mut html, report);
    slots(&mut html, report);
    traffic(&mut html, report);

    html.element("h2", "How to check it");
    html.element(
        "p",
        "This page is only a view, and anybody can edit it. The evidence is the report's JSON file. Get that file, and from a source that \
         you trust the certificate of the cluster's CA and the names of its regions. This command needs no connection. It checks every \
         signature, and that each of these regions has signed, and makes the page anew:",
    );
    html.element(
        "pre",
        "meridian residency verify report.json --ca ca.crt --region REGION,REGION --html report.html",
    );
    html.0 + "</html>\n"
}

struct Html(String);

impl Html {
    /// `tag` may have attributes.
    fn element(&mut self, tag: &'static str, text: &str) {
        let name = tag.split_once(' ').map_or(tag, |(name, _)| name);
        let text = printable(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        self.0 += &format!("<{tag}>{text}</{name}>\n");
    }

    fn list(&mut self, items: impl IntoIterator<Item = String>) {
        self.0 += "<ul>\n";
        items.into_iter().for_each(|item| self.element("li", &item));
        self.0 += "</ul>\n";
    }

    fn table<const N: usize>(&mut self, heading: [&str; N], rows: impl IntoIterator<Item = [String; N]>) {
        self.0 += "<div class=\"scroll\"><table>\n<tr>";
        heading.into_iter().for_each(|name| self.element("th", name));
        for row in rows {
            self.0 += "</tr>\n<tr>";
            row.iter().for_each(|value| self.element("td", value));
        }
        self.0 += "</tr>\n</table></div>\n";
    }
}

fn verdict(html: &mut Html, report: &Report, verified: Option<&Verified>) {
    let (Summary { verdict, findings, .. }, premises) = (report.current_summary(), &report.subject.premises);
    let tag = match verdict {
        Verdict::Clean => "p class=\"clean\"",
        Verdict::Unrestricted | Verdict::Exported => "p class=\"caution\"",
        Verdict::Leaving => "p class=\"leaving\"",
        Verdict::Incomplete => "p class=\"incomplete\"",
        Verdict::Violated => "p class=\"violated\"",
    };
    html.element(tag, &format!("Verdict: {verdict}. {}", meaning(verdict)));
    if !premises.super_regions.is_empty() {
        html.list(super_region_verdicts(report));
    }

    let unchecked = "The signatures were not checked for this page. Its last section says how to do that.";
    let mut cautions = verified.map_or_else(|| vec![unchecked.to_owned()], Verified::cautions);
    cautions.extend(unconfined_rows(premises));
    cautions.extend(acknowledged_exports(report));
    cautions.iter().for_each(|caution| html.element("p class=\"caution\"", caution));

    let cluster = verified.and_then(|verified| verified.cluster.clone());
    let signed = verified.map_or_else(|| "unknown".to_owned(), Verified::signers);
    let required =
        joined(verified.into_iter().flat_map(|verified| verified.required_regions.iter().cloned()));
    let earlier =
        report.subject.earlier.as_ref().map(|earlier| format!("{} of {}", earlier.report, earlier.at));
    let facts = [
        ("Moment (UTC)", premises.at.to_string()),
        ("PLACEMENT RESTRICTED", if premises.is_restricted { "yes" } else { "no" }.to_owned()),
        ("Cluster, by its certificates", cluster.unwrap_or_else(|| "unknown".to_owned())),
        ("Cells that have signed", format!("{} of {}", report.attestations.len(), premises.cells.len())),
        ("Regions that have signed, by their certificates", signed),
        ("Regions that were required to sign", required),
        ("Signatures", if verified.is_some() { "checked, and all hold" } else { "not checked" }.to_owned()),
        ("This report", report.subject.digest()),
        ("The report before it", earlier.unwrap_or_else(|| NOTHING.to_owned())),
        ("Made by", format!("Meridian {}", report.subject.release)),
    ];
    html.list(facts.map(|(name, value)| format!("{name}: {value}")));

    if !findings.is_empty() {
        html.element("h2", "Findings");
        html.table(
            ["weight", "finding"],
            findings.iter().map(|finding| [finding.verdict().to_string(), describe(report, finding)]),
        );
    }
}

/// Returns a caution if the rules let the rows of some region be copied to all others.
fn unconfined_rows(premises: &Premises) -> Option<String> {
    if premises.is_restricted {
        return None;
    }
    if premises.super_regions.is_empty() {
        let text =
            "The database is not PLACEMENT RESTRICTED, so its rules let copies lie outside a row's region.";
        return Some(text.to_owned());
    }

    let mut outside = premises.regions.clone();
    outside.retain(|region| premises.super_regions.iter().all(|own| !own.regions.contains(region)));
    (!outside.is_empty()).then(|| {
        format!(
            "These regions are in no super region, so their rows may be copied to all others: {}.",
            joined(outside)
        )
    })
}

fn rules(html: &mut Html, report: &Report) {
    let premises = &report.subject.premises;
    html.element("h2", "Rules");
    html.element(
        "p",
        "Every row belongs to one domicile, and each domicile names the regions whose disks may hold it.",
    );
    let domiciles = premises.domiciles.iter().map(|domicile| {
        [domicile.name.clone(), domicile.regions.clone().map_or_else(|| "every region".to_owned(), joined)]
    });
    html.table(["domicile", "may lie in"], domiciles);

    html.element("p", "The locality of a table, or its policy, chooses the domicile of each row. Policies may share their code, and differ in their settings.");
    let row = |table: &Table| {
        let policy = table.policy.as_ref().map(|policy| {
            let call = format!("{}({})", policy.module, policy.columns.join(", "));
            format!(
                "{call}; SHA-256 of its code {}, of its settings {}",
                policy.code_sha256, policy.settings_sha256
            )
        });
        [
            table.name.clone(),
            table.locality.clone().unwrap_or_else(|| NOTHING.to_owned()),
            joined(table.domiciles.iter().map(|id| domicile_name(premises, *id))),
            policy.unwrap_or_else(|| NOTHING.to_owned()),
        ]
    };
    html.table(["table", "locality", "domiciles", "policy"], report.subject.tables.iter().map(row));
}

fn cells(html: &mut Html, report: &Report) {
    let premises = &report.subject.premises;
    html.element("h2", "Cells");
    html.element(
        "p",
        "A cell is a server with a disk. Each has searched its own for the domiciles that its region may not hold, and has signed the result.",
    );
    html.element(
        "p",
        "The storage class is the one that a cell was told at its start. It does not prove that the volume is encrypted, or with which key.",
    );

    let row = |cell: &Cell| {
        let forbidden = premises.forbidden_in(&cell.region);
        let scan = report.attestations.iter().map(|signed| &signed.scan).find(|scan| scan.cell == cell.id);
        let result = match scan {
            None => "no answer".to_owned(),
            Some(_) if forbidden.is_empty() => "nothing to search for".to_owned(),
            Some(scan) => {
                let found = if scan.finds.is_empty() && scan.unexplained_files == 0 {
                    "nothing found"
                } else {
                    "see the findings"
                };
                format!(
                    "{found}; {}, {} of them of running queries",
                    counted(scan.files, "file"),
                    scan.spill_files
                )
            }
        };
        [
            format!("s{}", cell.id),
            cell.region.clone(),
            cell.zone.clone(),
            scan.and_then(|scan| scan.storage_class.clone()).unwrap_or_else(|| "not stated".to_owned()),
            joined(forbidden.iter().map(|id| domicile_name(premises, *id))),
            result,
            scan.map_or_else(String::new, |scan| scan.at.to_string()),
        ]
    };
    html.table(
        ["cell", "region", "zone", "storage class (claimed)", "may not hold", "result", "signed at"],
        premises.cells.iter().map(row),
    );

    let mut odd_files = Vec::new();
    for scan in report.attestations.iter().map(|signed| &signed.scan) {
        for file in &scan.odd_files {
            let names = file.domiciles.iter().map(|id| domicile_name(premises, *id));
            let holds = if file.domiciles.is_empty() { "unknown".to_owned() } else { joined(names) };
            odd_files.push([
                format!("s{}", scan.cell),
                file.inode.to_string(),
                file.bytes.to_string(),
                holds,
            ]);
        }
    }
    if !odd_files.is_empty() {
        html.element(
            "p",
            "These files should be looked at. A name may be a value of a row, so each is known by its inode.",
        );
        html.table(["cell", "inode", "bytes", "holds rows of"], odd_files);
    }

    if !premises.retired_cells.is_empty() {
        let retired =
            joined(premises.retired_cells.iter().map(|cell| format!("s{} in {}", cell.id, cell.region)));
        html.element(
            "p",
            &format!("These cells have left the cluster, and nobody has searched their disks: {retired}."),
        );
    }
}

fn copies(html: &mut Html, report: &Report) {
    let (subject, premises) = (&report.subject, &report.subject.premises);
    html.element("h2", "Copies");
    html.element(
        "p",
        "A domicile is cut into ranges. Voters and non-voters are full copies of a range, a witness keeps its recent changes, and columns are \
         a copy for analysis. Ranges with the same copies share a line.",
    );

    let mut alike: BTreeMap<(u32, &[RangeCopy]), Vec<u64>> = BTreeMap::new();
    for range in &subject.ranges {
        alike.entry((range.domicile, range.copies.as_slice())).or_default().push(range.id);
    }
    let rows = alike.into_iter().map(|((domicile, copies), ids)| {
        let place = |copy: &RangeCopy| {
            format!("s{} in {}", copy.cell, copy.region.as_deref().unwrap_or("no known region"))
        };
        let of_kind = |kind: CopyKind| joined(copies.iter().filter(|copy| copy.kind == kind).map(place));
        let backups = subject.backups.iter().filter(|backup| backup.domicile == domicile).map(|backup| {
            let shared = backup.super_region.as_ref().map(|name| format!("super region {name}"));
            let site = backup
                .region
                .as_deref()
                .or(shared.as_deref())
                .unwrap_or("its default site, which names no region");
            let state = backup
                .restorable
                .map_or_else(|| "nothing to restore yet".to_owned(), |at| format!("up to {at}"));
            format!("{} in {site} ({state})", backup.location)
        });
        [
            domicile_name(premises, domicile),
            joined(ids.iter().map(|id| format!("r{id}"))),
            of_kind(CopyKind::Voter),
            of_kind(CopyKind::NonVoter),
            of_kind(CopyKind::Witness),
            of_kind(CopyKind::Columns),
            joined(backups),
        ]
    });
    html.table(["domicile", "ranges", "voters", "non-voters", "witnesses", "columns", "backups"], rows);
}

fn slots(html: &mut Html, report: &Report) {
    if report.subject.slots.is_empty() {
        return;
    }
    html.element("h2", "Replication slots");
    html.element(
        "p class=\"caution\"",
        "A slot sends changed rows to a consumer outside the cluster. Nothing here shows where that consumer stores them, and the \
         verdict does not cover them. A publication that may export sends rows to a slot of any region.",
    );

    let answer = |is_so: bool| if is_so { "yes" } else { "no" }.to_owned();
    let rows = report.subject.slots.iter().cloned().map(|slot| {
        let publications = joined(slot.publications.iter().cloned());
        [slot.name, slot.region, slot.plugin, publications, answer(slot.may_export), answer(slot.is_lost)]
    });
    html.table(["slot", "region", "plug-in", "publications last read", "may export", "lost"], rows);
}

fn traffic(html: &mut Html, report: &Report) {
    let traffic = &report.summary.traffic;
    html.element("h2", "Traffic between regions");
    let since = traffic
        .since
        .map_or_else(|| "the start of each process".to_owned(), |at| format!("the report of {at}"));
    html.element(
        "p",
        &format!(
            "Bytes of all databases of the cluster since {since}. Statements are the reads and writes of clients and jobs. Replication \
             and snapshots keep copies up to date, those of the catalog and of GLOBAL tables too. Leases and registry are the cluster's own upkeep."
        ),
    );
    if traffic.is_partial {
        html.element(
            "p class=\"caution\"",
            "Some processes have ended or have not answered, so the true figures are higher.",
        );
    }

    let region = |name: &str| if name.is_empty() { "unknown".to_owned() } else { name.to_owned() };
    let rows = traffic
        .crossings
        .iter()
        .map(|way| [region(&way.from), region(&way.to), way.class.clone(), way.bytes.to_string()]);
    html.table(["from", "to", "class", "bytes"], rows);
}
