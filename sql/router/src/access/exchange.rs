//! Asks a client for the proofs that its rule demands.

use super::policy::{Client, Login, Policies, Request};
use super::tokens::TokenError;
use crate::wire::{Frontend, Wire, WireError, scram, startup};
use bytes::Bytes;
use catalog::access::hba::Method;
use tables::error::{SqlError, SqlState};
use tables::snapshot::CatalogSnapshot;

/// The end of a login that has failed.
pub(crate) enum Refusal {
    Sql(SqlError),
    /// The client has gone.
    Gone,
}

impl From<SqlError> for Refusal {
    fn from(error: SqlError) -> Self {
        Refusal::Sql(error)
    }
}

impl From<WireError> for Refusal {
    fn from(error: WireError) -> Self {
        match error {
            WireError::Protocol(text) => Refusal::Sql(SqlError::protocol(text)),
            _ => Refusal::Gone,
        }
    }
}

/// Authenticates a client, and sends AuthenticationOk. `password` is the SCRAM exchange to run if the rule asks for one.
///
/// # Errors
/// The client is refused, or has gone.
pub(crate) async fn authenticate(
    wire: &mut Wire,
    policies: &Policies,
    snapshot: &CatalogSnapshot,
    client: Client,
    password: (&scram::Offer, scram::Secret),
) -> Result<Login, Refusal> {
    let mut login = Login {
        certificate: client.admin_certificate.clone(),
        client,
        method: Method::Scram,
        rule_line: None,
        token: None,
        provider: None,
    };
    if login.client.admin_certificate.is_some() {
        check_password(wire, &login.client.role, password).await?;
    } else {
        let policy = policies.of(snapshot)?;
        let request = Request { policy: &policy, snapshot, client: &login.client };
        let (rule, rule_line) = request.rule()?;
        login.certificate = request.certificate(&rule)?;

        match &rule.method {
            Method::Certificate => {}
            Method::Scram => check_password(wire, &login.client.role, password).await?,
            Method::Jwt { provider } => {
                let keys = request.provider(provider)?;
                let verdict = keys.verify(&ask_for_token(wire).await?).await;
                let refusal = |error: TokenError| {
                    SqlError::new(SqlState::INVALID_PASSWORD, format!("the token is refused: {error}"))
                        .with_hint(error.hint(&keys.provider))
                };
                login.token = Some(verdict.map_err(refusal)?);
                login.provider = Some(keys.clone());
            }
            Method::Reject => unreachable!("such a rule is returned as an error"),
        }
        request.check_names(&rule, login.certificate.as_ref(), login.token.as_ref())?;
        (login.method, login.rule_line) = (rule.method, rule_line);
    }

    startup::authentication(&mut wire.out, startup::AUTH_OK, &[]);
    Ok(login)
}

async fn check_password(
    wire: &mut Wire,
    role: &str,
    (offer, secret): (&scram::Offer, scram::Secret),
) -> Result<(), Refusal> {
    let first = ask(wire, startup::AUTH_SASL, &offer.mechanisms()).await?;
    let (reply, exchange) = offer.begin(&first, secret).map_err(SqlError::protocol)?;
    let last = ask(wire, startup::AUTH_SASL_CONTINUE, &reply).await?;
    let signature = exchange.finish(&last).map_err(|_| wrong_password(role))?;
    startup::authentication(&mut wire.out, startup::AUTH_SASL_FINAL, &signature);
    Ok(())
}

pub(crate) fn wrong_password(role: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_PASSWORD, format!("password authentication failed for user \"{role}\""))
}

/// Every driver can send a token as a clear-text password. One that was read from a file may end in a line break.
async fn ask_for_token(wire: &mut Wire) -> Result<Bytes, Refusal> {
    let answer = ask(wire, startup::AUTH_CLEARTEXT, &[]).await?;
    Ok(answer.slice_ref(answer.strip_suffix(&[0]).unwrap_or(&answer).trim_ascii()))
}

async fn ask(wire: &mut Wire, code: u32, data: &[u8]) -> Result<Bytes, Refusal> {
    startup::authentication(&mut wire.out, code, data);
    wire.flush().await?;
    match wire.next_auth().await? {
        Frontend::Password(answer) => Ok(answer),
        _ if code == startup::AUTH_CLEARTEXT => Err(SqlError::protocol("expected password response").into()),
        _ => Err(SqlError::protocol("expected SASL response").into()),
    }
}
