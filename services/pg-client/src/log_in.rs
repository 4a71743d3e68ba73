//! Sends the start-up packet and authenticates: by SCRAM with or without channel binding, by MD5, or in clear text.
//!
//! The server chooses the method, and an impostor would choose one that reveals the password. An MD5 hash is no safer, because the
//! impostor can relay the real server's salt. So only a verified server may choose anything but SCRAM.

use crate::config::{Config, Host};
use crate::error::{Error, Result, ServerError, malformed};
use crate::socket::{Frame, Socket};
use fallible_iterator::FallibleIterator;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{
    ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256,
};
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;

const NO_PASSWORD: &str = "the server asks for a password; give password, or a passfile with a matching line";
const NO_BINDING: &str = "channel_binding=require needs TLS and a server that offers SCRAM-SHA-256-PLUS";
const NO_PROOF: &str = "the server did not prove that it knows the password";
const UNSUPPORTED: &str =
    "the server's authentication method is not supported; use scram-sha-256, md5, password or cert";
const UNVERIFIED: &str = "the server asks for a token, a clear-text password or an MD5 hash, which only a verified server gets; \
    connect with sslmode=verify-full and sslrootcert, or let the server use scram-sha-256";

/// The guarantees of a connection's TLS. The default stands for a connection without TLS.
#[derive(Default)]
pub(crate) struct Channel {
    /// Identifies the server's certificate, for channel binding.
    pub end_point_hash: Option<Vec<u8>>,
    /// The certificate leads to a trusted authority.
    pub is_verified: bool,
}

/// Returns once the server has accepted the user.
pub(crate) async fn log_in(
    socket: &mut Socket,
    config: &Config,
    host: &Host<'_>,
    channel: Channel,
) -> Result<()> {
    frontend::startup_message(config.startup_parameters(), &mut socket.output).map_err(malformed)?;
    let request = receive(socket).await?;

    let (mechanism, binding) =
        match channel.end_point_hash.filter(|_| config.get("channel_binding") != Some("disable")) {
            Some(hash) if offers(&request, SCRAM_SHA_256_PLUS) => {
                (SCRAM_SHA_256_PLUS, ChannelBinding::tls_server_end_point(hash))
            }
            _ if config.get("channel_binding") == Some("require") => return Err(Error::LogIn(NO_BINDING)),
            // This tells a server that did offer binding that its offer was removed on the way.
            Some(_) => (SCRAM_SHA_256, ChannelBinding::unrequested()),
            None => (SCRAM_SHA_256, ChannelBinding::unsupported()),
        };

    let password = async { config.password_for(host).await?.ok_or(Error::LogIn(NO_PASSWORD)) };
    match &request {
        Message::AuthenticationOk => return Ok(()),
        Message::AuthenticationCleartextPassword | Message::AuthenticationMd5Password(_)
            if !channel.is_verified =>
        {
            return Err(Error::LogIn(UNVERIFIED));
        }
        Message::AuthenticationCleartextPassword => {
            frontend::password_message(password.await?.as_bytes(), &mut socket.output).map_err(malformed)?;
        }
        Message::AuthenticationMd5Password(body) => {
            let hash = md5_hash(config.user().as_bytes(), password.await?.as_bytes(), body.salt());
            frontend::password_message(hash.as_bytes(), &mut socket.output).map_err(malformed)?;
        }
        _ if offers(&request, mechanism) => {
            let scram = ScramSha256::new(password.await?.as_bytes(), binding);
            exchange_proofs(socket, mechanism, scram).await?;
        }
        _ => return Err(Error::LogIn(UNSUPPORTED)),
    }

    match receive(socket).await? {
        Message::AuthenticationOk => Ok(()),
        _ => Err(Error::LogIn(UNSUPPORTED)),
    }
}

fn offers(request: &Message, mechanism: &str) -> bool {
    let Message::AuthenticationSasl(body) = request else { return false };
    body.mechanisms().any(|offered| Ok(offered == mechanism)).unwrap_or(false)
}

async fn exchange_proofs(socket: &mut Socket, mechanism: &str, mut scram: ScramSha256) -> Result<()> {
    frontend::sasl_initial_response(mechanism, scram.message(), &mut socket.output).map_err(malformed)?;
    let Message::AuthenticationSaslContinue(challenge) = receive(socket).await? else {
        return Err(Error::LogIn(NO_PROOF));
    };

    // The key derivation takes too long for an async task.
    let prove = move || scram.update(challenge.data()).map(|()| scram);
    let mut scram = tokio::task::spawn_blocking(prove).await.map_err(malformed)?.map_err(malformed)?;
    frontend::sasl_response(scram.message(), &mut socket.output).map_err(malformed)?;

    let Message::AuthenticationSaslFinal(proof) = receive(socket).await? else {
        return Err(Error::LogIn(NO_PROOF));
    };
    scram.finish(proof.data()).map_err(|_| Error::LogIn(NO_PROOF))
}

async fn receive(socket: &mut Socket) -> Result<Message> {
    loop {
        match socket.receive().await? {
            Frame::Message(Message::ErrorResponse(body)) => {
                return Err(Error::Server(Box::new(ServerError::decode(body.fields())?)));
            }
            Frame::Message(Message::NoticeResponse(_)) => {}
            Frame::Message(message) => return Ok(message),
            Frame::CopyBothResponse => return Err(malformed("the server began a stream during the log-in")),
        }
    }
}
