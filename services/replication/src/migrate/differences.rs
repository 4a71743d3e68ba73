//! Refuses two databases whose definitions, privileges, policies, roles or settings differ.
//!
//! None of these is replicated. A privilege that was revoked at the primary would otherwise come back with the cut-over.

use super::definitions::{Definitions, Difference};
use super::error::Result;
use super::findings::{Accepted, Findings};
use super::properties::Properties;
use super::server::{Migration, Server, Side};
use super::stream::Stream;
use super::users::Users;
use super::{checks, plain, settings};

/// The differences whose two values are printed, and the length of each value.
const DETAILS_MAX: usize = 20;
const VALUE_CHARS_MAX: usize = 200;
/// The equal characters that are printed before the first one that differs, if a value is too long.
const LEADING_CHARS: usize = 60;
const REMEDY: &str = "Make the same change on both servers. At the one that follows, first SET default_transaction_read_only = off.";

/// The definitions of the source and the target when they were compared.
pub(super) struct Baseline([Definitions; 2]);

impl Baseline {
    async fn read(source: &mut Server, target: &mut Server) -> Result<Baseline> {
        let (one, other) =
            tokio::try_join!(Box::pin(Definitions::read(source)), Box::pin(Definitions::read(target)))?;
        Ok(Baseline([one, other]))
    }

    /// Whether neither database has changed since. Each is compared with itself, so no text has to be parsed.
    pub async fn holds(&self, stream: &mut Stream<'_>) -> Result<bool> {
        let (source, target) = sides(stream);
        let later = Baseline::read(source, target).await?;
        Ok(self.0.iter().zip(&later.0).all(|(before, now)| before.equals(now)))
    }
}

/// Returns the source and the target.
fn sides<'s>(stream: &'s mut Stream<'_>) -> (&'s mut Server, &'s mut Server) {
    match stream.publisher.side {
        Side::Source => (&mut *stream.publisher, &mut *stream.subscriber),
        Side::Target => (&mut *stream.subscriber, &mut *stream.publisher),
    }
}

/// Adds the differences to `findings`, prints them all, and fails unless they are accepted.
pub(super) async fn refuse(
    migration: &Migration,
    stream: &mut Stream<'_>,
    accepted: &Accepted,
    mut findings: Findings,
) -> Result<Baseline> {
    let primary = stream.publisher.side;
    let (source, target) = sides(stream);
    let accepted = accepted.with_remembered(target).await?;
    migration.output.progress("comparing definitions", None);
    let baseline = Baseline::read(source, target).await?;
    let [one, other] = &baseline.0;

    let mut details = 0;
    for difference in Box::pin(Definitions::compare([one, other], source)).await? {
        let (name, problem) = classify(&difference);
        let state = format!("{:?}", difference.properties);
        if (difference.only_at.is_none() || name == "privileges")
            && !accepted.covers_difference(name, &difference.object, &state)
            && details < DETAILS_MAX
        {
            for (property, values) in &difference.properties {
                let [one, other] = excerpts(values);
                migration
                    .output
                    .line(&format!("{}: {property}\n  source: {one}\n  target: {other}", difference.object));
            }
            details += 1;
        }
        findings.add_difference(name, &problem, &difference.object, &state, REMEDY);
    }

    let (one, other) = ((&one.users, Side::Source), (&other.users, Side::Target));
    let (old, new) = if primary == Side::Source { (one, other) } else { (other, one) };
    Users::compare(old, new, &accepted, &mut findings);
    let is_plain = plain::is_on(target).await?;
    // A role that returns to the server from which it was copied only gets its own powers back.
    if is_plain == (primary == Side::Target) {
        old.0.check_promotions(new.0, &mut findings);
    }
    if is_plain {
        Box::pin(settings::compare_out(source, target, &mut findings)).await?;
    } else {
        Box::pin(settings::compare(migration, source, target, &mut findings)).await?;
    }

    // The source may have changed since `start`, and the `start` of release 0.10 refused none of these.
    if primary == Side::Source {
        Box::pin(checks::check_losses(source, &mut findings)).await?;
    }
    if primary == Side::Source && !is_plain {
        let properties = Properties::read(source).await?;
        properties.check(&mut findings);
        Box::pin(properties.compare(target, &accepted, &mut findings)).await?;
    }

    findings.report(&accepted, &*migration.output)?.remember(target).await?;
    Ok(baseline)
}

/// Returns the name for `--accept`, and the problem.
fn classify(difference: &Difference) -> (&'static str, String) {
    let name = match difference.kind.as_str() {
        "privileges on" => "privileges",
        "policy" | "row-level security of" => "policies",
        _ => "definitions",
    };
    let problem = match difference.only_at {
        Some(side) => format!("only the {} has these {name}", side.name()),
        None => format!("these {name} differ"),
    };
    (name, problem)
}

/// Shortens two values to one line each, which shows where they begin to differ.
fn excerpts(values: &[Option<String>; 2]) -> [String; 2] {
    let lines = values
        .each_ref()
        .map(|value| value.as_deref().unwrap_or("none").split_whitespace().collect::<Vec<_>>().join(" "));
    let equal = lines[0].chars().zip(lines[1].chars()).take_while(|(one, other)| one == other).count();
    let is_long = lines.iter().any(|line| line.chars().count() > VALUE_CHARS_MAX);
    let skipped = if is_long { equal.saturating_sub(LEADING_CHARS) } else { 0 };

    lines.map(|line| {
        let shown: String = line.chars().skip(skipped).take(VALUE_CHARS_MAX).collect();
        let dots = |is_cut: bool| if is_cut { "..." } else { "" };
        format!("{}{shown}{}", dots(skipped > 0), dots(line.chars().count() > skipped + VALUE_CHARS_MAX))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excerpt_shows_the_first_difference() {
        let long = |middle: &str| Some(format!("{}{middle}{}", "é".repeat(500), "z".repeat(500)));
        let [one, other] = excerpts(&[long("1"), long("2")]);
        assert!(
            one.starts_with("...é")
                && one.contains("é1z")
                && other.contains("é2z")
                && other.ends_with("z...")
        );
        assert_eq!(excerpts(&[Some("a\n  b".to_owned()), None]), ["a b", "none"]);
    }
}
