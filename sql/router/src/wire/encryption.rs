//! What a connection has negotiated, under the names that PostgreSQL takes from OpenSSL.

use rustls::{ProtocolVersion, ServerConnection};
use tables::activity::Encryption;

/// `None` before the handshake has ended.
pub(super) fn of(connection: &ServerConnection) -> Option<Encryption> {
    let suite = connection.negotiated_cipher_suite()?.suite().as_str()?;
    let bits = if suite.contains("AES_128") { 128 } else { 256 };
    if connection.protocol_version()? == ProtocolVersion::TLSv1_3 {
        return Some(Encryption { version: "TLSv1.3", cipher: suite.replace("TLS13_", "TLS_"), bits });
    }

    let short = suite.trim_start_matches("TLS_").replace("WITH_", "").replace("AES_", "AES");
    let cipher = short.replace("POLY1305_SHA256", "POLY1305").replace('_', "-");
    Some(Encryption { version: "TLSv1.2", cipher, bits })
}
