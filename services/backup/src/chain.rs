//! Decides whether a moment can be restored, and so whether another backup may build on it.
//!
//! A backup that builds on a lost file or key is written without any error, and cannot be restored. Therefore every site inspects its
//! chain before an incremental backup or the log continues it, and before the status calls it restorable.

use crate::moment;
use crate::order::{About, Found, Survey, Task, Wanted};
use crate::placement::site_name;
use crate::sites::Sites;
use catalog::Feature;
use catalog::backup::Site;
use kv::Timestamp;
use std::collections::BTreeMap;
use tables::error::SqlResult;

/// The backups that lead to one moment, whose files are all present and can be decrypted.
#[derive(Clone, Debug)]
pub struct Chain {
    pub at: Timestamp,
    /// Metadata of the newest backup.
    pub about: About,
    /// The moment of the full backup at its start, by the id of each site that has the chain.
    pub full_backups: BTreeMap<String, Timestamp>,
    /// The oldest restorable moment of the whole series.
    pub first_restorable: Timestamp,
}

/// A chain, or the reason why there is none.
pub type Inspected = Result<Chain, String>;

impl Chain {
    /// Inspects the newest moment up to `up_to` that the sites have in common.
    pub async fn newest(sites: &Sites<'_>, series: &str, up_to: Timestamp) -> SqlResult<Inspected> {
        match sites.newest_common(series, Wanted::Any, up_to).await? {
            Some(at) => Chain::inspect(sites, series, at).await,
            None => Ok(Err("not every site has an earlier backup".to_owned())),
        }
    }

    pub async fn inspect(sites: &Sites<'_>, series: &str, at: Timestamp) -> SqlResult<Inspected> {
        // A router of release 0.9 only knows surveys, which read the newest root.
        let version = schema::cluster_version(&sites.cx.db).await?;
        let task = match version.allows(Feature::Of0_10("the inspection of backups")) {
            true => Task::Inspect(at),
            false => Task::Survey(Survey { wanted: Wanted::Any as i32, up_to: at }),
        };
        let answers = sites.ask_all(series, task).await?;
        let found = answers.into_iter().map(|mut answer| answer.found.pop().unwrap_or_default());
        Ok(judge(sites.all.iter().zip(found).collect(), at))
    }

    /// Whether a step with this metadata finds its base in every site.
    pub fn is_continued_by(&self, about: &About, sites: &[Site]) -> bool {
        about.continues(&self.about) && sites.iter().all(|site| self.full_backups.contains_key(&site.id()))
    }
}

fn judge(found: Vec<(&Site, Found)>, at: Timestamp) -> Inspected {
    let (having, lacking): (Vec<_>, Vec<_>) = found.into_iter().partition(|(_, own)| own.moment == at);
    let mut abouts = Vec::new();
    for (_, own) in &having {
        abouts.push(own.about.as_ref().ok_or_else(|| own.problem.clone())?);
    }

    let about = *abouts.first().ok_or_else(|| format!("no site has a backup of {}", moment::text(at)))?;
    if let Some((site, _)) = lacking.iter().find(|(site, _)| about.needs(site)) {
        return Err(format!("{} has no backup of {}", site_name(site), moment::text(at)));
    }
    if !abouts.iter().all(|other| other.continues(about)) {
        return Err("the sites disagree about which of them stores the rows".to_owned());
    }

    // A site whose backups begin later limits the others only if their earlier backups need it.
    let is_complete = |own: &&Found| {
        let mut later = having.iter().filter(|(_, other)| other.first > own.first);
        later.all(|(site, _)| own.first_about.as_ref().is_some_and(|about| !about.needs(site)))
    };
    let first = having.iter().map(|(_, own)| own).filter(is_complete).map(|own| own.first).min();
    let full_backups = having.iter().map(|(site, own)| (site.id(), own.full)).collect();
    Ok(Chain { at, about: about.clone(), full_backups, first_restorable: first.unwrap_or(at) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_site_limits_nothing_and_an_emptied_one_does() {
        let t = |wall_ns| Timestamp::new(wall_ns, 0);
        let sites = ["eu", "us"].map(|region| Site { region: region.to_owned(), ..Default::default() });
        let found = |first, homes: &[&str]| {
            let homes = (0..).zip(homes.iter().map(|home| home.to_string())).collect();
            let about = Some(About { homes, ..Default::default() });
            Found { moment: t(9), first: t(first), first_about: about.clone(), about, ..Default::default() }
        };
        let judged = |eu, us| judge(vec![(&sites[0], eu), (&sites[1], us)], t(9));

        let before_its_copy = judged(found(1, &["eu"]), Found::default()).unwrap();
        assert!(!before_its_copy.is_continued_by(&before_its_copy.about, &sites));
        assert_eq!(judged(found(1, &["eu"]), found(5, &["eu", "us"])).unwrap().first_restorable, t(1));

        assert!(judged(found(1, &["eu", "us"]), Found::default()).unwrap_err().contains("\"us\""));
        assert_eq!(judged(found(1, &["eu", "us"]), found(5, &["eu", "us"])).unwrap().first_restorable, t(5));
    }
}
