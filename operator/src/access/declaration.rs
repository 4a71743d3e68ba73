//! The record of what a DatabaseRole has declared, which the catalog keeps with the role as JSON.
//!
//! It is written in the transaction of the statements that it describes. The operator revokes only what it lists, and generates the
//! role's rules from it, so a spec that was refused changes no log-in.

use crate::sql::{literal, quoted};
use crds::{DatabaseRole, Grant, ReclaimPolicy};
use kube::ResourceExt;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Later releases must keep reading this form.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[serde(rename_all = "camelCase")]
pub struct Declaration {
    /// The name of the DatabaseRole.
    pub resource: String,
    pub login: Option<Login>,
    /// The URI in the role's certificate, if it logs in with one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_uri: Option<String>,
    /// The subjects of the ServiceAccounts that have lost their log-in, and whose sessions may still be open.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub removed_accounts: BTreeSet<String>,
    /// The operator has set NOLOGIN, and so may undo it. It never undoes an administrator's.
    pub no_login_is_ours: bool,
    pub in_roles: BTreeSet<String>,
    /// By names in lower case.
    pub settings: BTreeMap<String, Setting>,
    pub grants: Vec<Grant>,
    pub reclaim_policy: ReclaimPolicy,
    /// The resource is gone, and the log-in has been removed.
    pub is_retired: bool,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub enum Login {
    Password,
    Certificate,
    /// The subjects of their tokens.
    ServiceAccounts(BTreeSet<String>),
}

impl Login {
    pub fn of(role: &DatabaseRole) -> Option<Login> {
        if let Some(accounts) = &role.spec.service_accounts {
            let own = role.namespace().unwrap_or_default();
            let subject = |account: &crds::ServiceAccountName| {
                format!(
                    "system:serviceaccount:{}:{}",
                    account.namespace.as_ref().unwrap_or(&own),
                    account.name
                )
            };
            return Some(Login::ServiceAccounts(accounts.iter().map(subject).collect()));
        }
        let certificate = (role.spec.certificate == Some(true)).then_some(Login::Certificate);
        certificate.or(role.spec.password.as_ref().map(|_| Login::Password))
    }
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    pub declared: String,
    /// The value in the catalog, which may be spelled differently. `None` until the statement that sets it has run.
    pub stored: Option<String>,
}

impl Declaration {
    /// Returns `None` for a text that the operator has not written.
    pub fn parse(text: &str) -> Option<Declaration> {
        serde_json::from_str(text).ok()
    }

    /// Replaces the log-in, and remembers the ServiceAccounts that lose it.
    pub fn set_login(&mut self, login: Option<Login>) {
        if let Some(Login::ServiceAccounts(before)) = std::mem::replace(&mut self.login, login) {
            self.removed_accounts.extend(before);
        }
        if let Some(Login::ServiceAccounts(subjects)) = &self.login {
            self.removed_accounts.retain(|subject| !subjects.contains(subject));
        }
    }

    pub fn statement(&self, role: &str) -> String {
        let text = serde_json::to_string(self).expect("its maps have text keys");
        format!("ALTER ROLE {} RECORD DECLARATION {}", quoted(role), literal(&text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_stays_readable() {
        let stored = r#"{"resource":"web","login":{"serviceAccounts":["s"]},"noLoginIsOurs":false,"inRoles":["staff"],
            "settings":{"timezone":{"declared":"utc","stored":"UTC"}},"reclaimPolicy":"Delete","isRetired":false,
            "grants":[{"database":"app","schema":"public","allTables":true,"privileges":["SELECT"],"create":false}]}"#;
        let read = Declaration::parse(stored).unwrap();
        assert_eq!(serde_json::json!(read), serde_json::from_str::<serde_json::Value>(stored).unwrap());
        assert_eq!(Declaration::parse("managed by Terraform"), None);
    }

    #[test]
    fn a_removed_account_is_remembered_until_it_is_declared_again() {
        let mut declaration = Declaration::default();
        let mut removed_after = |subjects: &[&str]| {
            let subjects: BTreeSet<_> = subjects.iter().map(|&subject| subject.to_owned()).collect();
            declaration.set_login((!subjects.is_empty()).then_some(Login::ServiceAccounts(subjects)));
            Vec::from_iter(declaration.removed_accounts.clone()).join(" ")
        };
        assert_eq!(removed_after(&["a", "b"]), "");
        assert_eq!(removed_after(&["b"]), "a");
        assert_eq!(removed_after(&["b"]), "a");
        assert_eq!(removed_after(&[]), "a b");
        assert_eq!(removed_after(&["a"]), "b");
    }
}
