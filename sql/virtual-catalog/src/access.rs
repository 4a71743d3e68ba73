//! Login rules, their maps and token providers, and the way in which each session has logged in.

use super::definition::{Rows, row};
use catalog::access::hba::{Attempt, Method, Mismatch, Rules};
use catalog::access::ident::Maps;
use catalog::access::{AccessConfig, AccessSetting};
use catalog::reserved::ROOT_ROLE_ID;
use catalog::rights::{self, Need, predefined};
use datum::{Datum, DatumError, TypeId};
use tables::SessionCatalog;

fn config(catalog: &SessionCatalog) -> Option<&AccessConfig> {
    catalog.snapshot.role_by_id(ROOT_ROLE_ID)?.access.as_deref()
}

/// A stored text has been parsed before, so it has no errors to show.
fn rules(catalog: &SessionCatalog) -> Option<Rules> {
    Rules::parse(config(catalog)?.hba.as_ref()?).ok()
}

pub fn pg_hba_file_rules(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let array = |words: &[String]| Datum::array(TypeId::TEXT, words.iter().map(Datum::text).collect());
    for (number, rule) in (1i32..).zip(rules(catalog).unwrap_or_default().rules) {
        let address = rule.network.map_or_else(|| "all".to_owned(), |network| network.address.to_string());
        row!(rows, {
            rule_number: number, file_name: AccessSetting::Hba.name(), line_number: rule.line_number.cast_signed(),
            type: rule.transport.keyword(), database: array(&rule.database_words), user_name: array(&rule.role_words),
            address: address, netmask: rule.network.map(|network| network.mask.to_string()), auth_method: &rule.method_word,
            options: (!rule.option_words.is_empty()).then(|| array(&rule.option_words)),
        });
    }
}

pub fn pg_ident_file_mappings(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let maps = config(catalog).and_then(|config| Maps::parse(config.ident.as_ref()?).ok());
    for (number, mapping) in (1i32..).zip(maps.unwrap_or_default().mappings) {
        row!(rows, {
            map_number: number, file_name: AccessSetting::Ident.name(), line_number: mapping.line_number.cast_signed(),
            map_name: &mapping.map, sys_name: &mapping.identity_word, pg_username: &mapping.role_word,
        });
    }
}

pub fn settings(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for setting in AccessSetting::ALL {
        if let Some(value) = config(catalog).and_then(|config| config.text(setting)) {
            row!(rows, { name: setting.name(), value: value });
        }
    }
}

pub fn token_providers(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for own in config(catalog).iter().flat_map(|config| &config.providers) {
        row!(rows, {
            name: &own.name, issuer: own.issuer.as_ref(), audience: &own.audience, identity_claim: &own.identity_claim,
            groups_claim: own.groups_claim.as_ref(), keys_url: own.keys_url.as_ref(), keys: own.keys.as_ref(),
            keys_file: own.keys_file.as_ref(), ca: own.ca.as_ref(),
            session_max_seconds: own.session_max_seconds.map(u64::cast_signed),
        });
    }
}

pub fn declared_roles(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    for (_, role) in catalog.snapshot.roles() {
        if let Some(declaration) = &role.declaration {
            row!(rows, { role_name: &role.name, declaration: declaration });
        }
    }
}

pub fn logins(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let survey = (catalog.survey)();
    for backend in
        survey.backends().iter().filter(|backend| catalog.may(Need::Observe(backend.user_id)).is_ok())
    {
        if let Some(method) = &backend.auth_method {
            let rule_line = backend.rule_line.map(u32::cast_signed);
            row!(rows, { pid: backend.pid, auth_method: method, identity: backend.identity.as_ref(), rule_line: rule_line });
        }
    }
}

fn require_superuser(catalog: &SessionCatalog, function: &str) -> Result<(), DatumError> {
    let denied = |_| DatumError::InsufficientPrivilege(format!("permission denied for function {function}"));
    catalog.may(Need::Superuser).map_err(denied)
}

/// Changes take effect when they commit, so there is nothing to reload.
pub fn pg_reload_conf(catalog: &SessionCatalog) -> Result<Datum, DatumError> {
    require_superuser(catalog, "pg_reload_conf").map(|()| Datum::Bool(true))
}

/// Gives a connection pooler the SCRAM verifier of a role that can log in with its password now, and otherwise no row.
///
/// A pooler learns enough from each login to repeat it. So it never gets the verifier of a role that can become a superuser.
pub fn auth_query(catalog: &SessionCatalog, name: &str) -> Result<Datum, DatumError> {
    let snapshot = &*catalog.snapshot;
    if catalog.may(Need::Inherit(predefined::READ_VERIFIERS)).is_err() {
        let text = "permission denied for function meridian_auth_query: it needs the role pg_read_verifiers";
        return Err(DatumError::InsufficientPrivilege(text.to_owned()));
    }
    // A catalog of the past has former passwords, and former members of that role.
    if snapshot.history().is_some() {
        return Err(DatumError::FeatureNotSupported("meridian_auth_query cannot read the past".into()));
    }

    let session = catalog.session.as_ref().and_then(std::sync::Weak::upgrade);
    let (Some(session), Some((id, role))) = (session, snapshot.role(name)) else { return Ok(Datum::Null) };
    let has_expired = role.valid_until_micros.is_some_and(|until| until < session.clock_micros());
    let is_superuser = |group: u32| snapshot.may(group, Need::Superuser).is_ok();
    if !role.login
        || role.scram_verifier.is_empty()
        || has_expired
        || rights::memberships(snapshot, id).into_iter().any(is_superuser)
    {
        return Ok(Datum::Null);
    }
    let row = vec![Datum::text(&role.name), Datum::text(&role.scram_verifier)];
    Ok(Datum::array(TypeId::RECORD, vec![Datum::Record(row.into())]))
}

/// Returns a record for each rule up to the first that matches.
pub fn explain_login(catalog: &SessionCatalog, args: &[Datum]) -> Result<Datum, DatumError> {
    require_superuser(catalog, "meridian_explain_login")?;
    let [Datum::Text(role), Datum::Text(database), Datum::Inet(address), rest @ ..] = args else {
        return Ok(Datum::Null);
    };
    let is_encrypted = rest.first().and_then(Datum::as_bool).unwrap_or(true);
    let record = |number: Datum, rule: Datum, matches: bool, reason: &str| {
        Datum::Record(vec![number, rule, Datum::Bool(matches), Datum::text(reason)].into())
    };
    let Some(rules) = rules(catalog) else {
        let only = record(
            Datum::Null,
            Datum::Null,
            true,
            "there are no rules, so the client must give the role's password",
        );
        return Ok(Datum::array(TypeId::RECORD, vec![only]));
    };

    let mut records = Vec::new();
    for rule in &rules.rules {
        let mismatch = catalog.snapshot.with_login_role(role, |role| {
            rule.mismatch(Attempt { role, database, address: address.address(), is_encrypted })
        })?;
        let reason = match (mismatch, &rule.authentication.method) {
            (Some(Mismatch::Transport), _) if is_encrypted => "the rule is for connections without TLS",
            (Some(Mismatch::Transport), _) => "the rule is for connections with TLS",
            (Some(Mismatch::Address), _) => "the address does not match",
            (Some(Mismatch::Database), _) => "the database does not match",
            (Some(Mismatch::Role), _) => "the role does not match",
            (None, Method::Reject) => "the login is refused",
            (None, Method::Scram) if rule.authentication.certificate.is_some() => {
                "the client must show a certificate, and give the role's password"
            }
            (None, Method::Scram) => "the client must give the role's password",
            (None, Method::Certificate) => "the client must show a certificate that maps to the role",
            (None, Method::Jwt { .. }) => "the client must give a token that maps to the role",
        };
        records.push(record(
            Datum::Int4(rule.line_number.cast_signed()),
            Datum::text(&rule.text),
            mismatch.is_none(),
            reason,
        ));
        if mismatch.is_none() {
            return Ok(Datum::array(TypeId::RECORD, records));
        }
    }
    records.push(record(Datum::Null, Datum::Null, false, "no rule matches, so the login is refused"));
    Ok(Datum::array(TypeId::RECORD, records))
}
