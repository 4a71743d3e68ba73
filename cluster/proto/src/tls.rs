//! Mutual TLS from a directory. A peer is what its certificate says, whatever its host name or address.
//!
//! The files are looked at for each new connection and read again when they have changed, so a renewed certificate or CA
//! needs no restart; files that do not read keep the old ones in use, with a warning.

use crate::certs::{self, Pair};
use crate::identity::{Claims, Identity, Refusal};
use crate::possession::KeyPossession;
use parking_lot::Mutex;
use rustls::{
    ClientConfig, RootCertStore, ServerConfig, crypto::CryptoProvider, server::WebPkiClientVerifier,
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject};
use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

/// PostgreSQL 17's direct TLS demands this name.
const SQL_PROTOCOL: &[u8] = b"postgresql";
/// Both ends of a connection agree on this name if they know `frames`.
pub const FRAMES_PROTOCOL: &[u8] = b"meridian/1";
const GRPC_PROTOCOL: &[u8] = b"h2";

/// Why TLS cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("cannot read {path}: {why}")]
    File { path: PathBuf, why: String },
    #[error("certificates of {dir} do not fit together: {why}")]
    Config { dir: PathBuf, why: String },
}

/// The one crypto provider of the process; may be called again.
pub fn install_provider() -> Arc<CryptoProvider> {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    CryptoProvider::get_default().cloned().expect("one was just installed")
}

#[derive(Clone)]
struct Configs {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    frames_client: Arc<ClientConfig>,
    sql: SqlServer,
    claims: Claims,
    roots: Arc<RootCertStore>,
}

/// What a SQL listener offers at one moment. A renewal replaces all of it together.
#[derive(Clone)]
pub struct SqlServer {
    /// Asks clients for no certificate.
    pub anonymous: Arc<ServerConfig>,
    /// Asks for a certificate, and accepts any or none. `clients::ClientChain` verifies it afterwards.
    pub asking: Arc<ServerConfig>,
    /// The certificate that both show, as PEM.
    pub certificate: Arc<str>,
}

struct Loaded {
    changed: [Option<SystemTime>; 3],
    configs: Configs,
}

/// `ca.crt`, `node.crt` and `node.key` of a directory, or the same from memory.
pub struct TlsFiles {
    /// `None`: they do not change.
    dir: Option<PathBuf>,
    loaded: Mutex<Loaded>,
}

impl fmt::Debug for TlsFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsFiles").field("dir", &self.dir).finish_non_exhaustive()
    }
}

impl TlsFiles {
    /// # Errors
    /// A file is missing or damaged, or the key is another certificate's.
    pub fn open(dir: &Path) -> Result<Arc<TlsFiles>, TlsError> {
        let changed = changed(dir);
        let configs = load(dir)?;
        let loaded = Mutex::new(Loaded { changed, configs });
        Ok(Arc::new(TlsFiles { dir: Some(dir.to_owned()), loaded }))
    }
    /// From PEM texts: the CA's certificate, and a process's own certificate and key.
    ///
    /// # Errors
    /// A text is damaged, or the key is another certificate's.
    pub fn from_pem(ca: &str, own: &Pair) -> Result<Arc<TlsFiles>, TlsError> {
        let failed = |why| TlsError::Config { dir: PathBuf::from("memory"), why };
        let configs = configs(ca, &own.cert, &own.key).map_err(failed)?;
        Ok(Arc::new(TlsFiles { dir: None, loaded: Mutex::new(Loaded { changed: [None; 3], configs }) }))
    }

    /// For one connection of a SQL client.
    pub fn sql_server(&self) -> SqlServer {
        self.current().sql
    }

    /// For a SQL client that checks the server's name, and shows this certificate if the server asks for one.
    pub fn sql_client(&self) -> ClientConfig {
        let mut config = ClientConfig::clone(&self.client());
        config.alpn_protocols = vec![SQL_PROTOCOL.to_vec()];
        config
    }

    /// What this process's own certificate says.
    pub fn claims(&self) -> Claims {
        self.current().claims
    }

    pub(crate) fn roots(&self) -> Arc<RootCertStore> {
        self.current().roots
    }

    /// For accepting: the client must show a certificate of our CA.
    pub fn server(&self) -> Arc<ServerConfig> {
        self.current().server
    }
    /// For dialing: shows our certificate; the server must be a cell by a certificate of our CA.
    pub fn client(&self) -> Arc<ClientConfig> {
        self.current().client
    }

    /// As `client`, and offers frames before gRPC.
    pub fn frames_client(&self) -> Arc<ClientConfig> {
        self.current().frames_client
    }

    /// The same certificates for a process that speaks only gRPC, as releases before 0.5 do. For tests.
    pub fn without_frames(&self) -> Arc<TlsFiles> {
        let mut configs = self.current();
        configs.frames_client = configs.client.clone();
        Arc::make_mut(&mut configs.server).alpn_protocols = vec![GRPC_PROTOCOL.to_vec()];
        Arc::new(TlsFiles { dir: None, loaded: Mutex::new(Loaded { changed: [None; 3], configs }) })
    }

    fn current(&self) -> Configs {
        let mut loaded = self.loaded.lock();
        let Some(dir) = &self.dir else { return loaded.configs.clone() };
        let now = changed(dir);
        if now != loaded.changed {
            match load(dir) {
                Ok(configs) => *loaded = Loaded { changed: now, configs },
                // The mark is kept old: files that are being replaced are tried again by the next connection.
                Err(e) => {
                    tracing::warn!(error = %e, "changed certificates cannot be used; keeping the old ones")
                }
            }
        }
        loaded.configs.clone()
    }
    /// The name under which a cell is checked.
    pub fn cell_name() -> ServerName<'static> {
        ServerName::try_from(Identity::Cell.name()).expect("it is a DNS name")
    }

    /// What the certificate of a peer says, if the peer belongs to this process's cluster. The handshake of `server` or `client` must
    /// have verified the chain. That of a SQL listener has not.
    ///
    /// # Errors
    /// As `Claims::admit`.
    pub fn admit(&self, chain: Option<&[CertificateDer<'_>]>) -> Result<Claims, Refusal> {
        let peer = certs::claims(chain.unwrap_or_default());
        self.claims().admit(&peer)?;
        Ok(peer)
    }
}

fn changed(dir: &Path) -> [Option<SystemTime>; 3] {
    [certs::CA_CERT, certs::NODE_CERT, certs::NODE_KEY]
        .map(|name| std::fs::metadata(dir.join(name)).and_then(|m| m.modified()).ok())
}

fn load(dir: &Path) -> Result<Configs, TlsError> {
    let read = |name: &str| {
        let path = dir.join(name);
        std::fs::read_to_string(&path).map_err(|e| TlsError::File { path, why: e.to_string() })
    };
    let (ca, cert, key) = (read(certs::CA_CERT)?, read(certs::NODE_CERT)?, read(certs::NODE_KEY)?);
    configs(&ca, &cert, &key).map_err(|why| TlsError::Config { dir: dir.to_owned(), why })
}

fn configs(ca: &str, cert: &str, key: &str) -> Result<Configs, String> {
    let provider = install_provider();
    let text = |e: rustls::Error| e.to_string();
    let roots = Arc::new(roots(ca)?);
    let chain = certificates(cert).map_err(|e| format!("the certificate: {e}"))?;
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|e| format!("the key: {e}"))?;
    let claims = certs::claims(&chain);

    let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
    let possession = Arc::new(KeyPossession(provider.signature_verification_algorithms));
    let required = verifier.build().map_err(|e| e.to_string())?;
    let server = |verifier, protocols: &[&[u8]]| {
        let mut config = ServerConfig::builder_with_provider(provider.clone())
            .with_safe_default_protocol_versions()
            .and_then(|b| {
                b.with_client_cert_verifier(verifier).with_single_cert(chain.clone(), key.clone_key())
            })
            .map_err(text)?;
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        Ok::<_, String>(Arc::new(config))
    };
    let sql = SqlServer {
        anonymous: server(WebPkiClientVerifier::no_client_auth(), &[SQL_PROTOCOL])?,
        asking: server(possession, &[SQL_PROTOCOL])?,
        certificate: cert.into(),
    };
    let server = server(required, &[FRAMES_PROTOCOL, GRPC_PROTOCOL])?;

    let mut client = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .and_then(|b| b.with_root_certificates(roots.clone()).with_client_auth_cert(chain, key))
        .map_err(text)?;
    client.alpn_protocols = vec![GRPC_PROTOCOL.to_vec()];
    let mut frames_client = client.clone();
    frames_client.alpn_protocols.insert(0, FRAMES_PROTOCOL.to_vec());
    Ok(Configs {
        server,
        client: Arc::new(client),
        frames_client: Arc::new(frames_client),
        sql,
        claims,
        roots,
    })
}

pub(crate) fn roots(ca: &str) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    for cert in certificates(ca).map_err(|e| format!("the CA: {e}"))? {
        roots.add(cert).map_err(|e| format!("the CA: {e}"))?;
    }
    Ok(roots)
}

fn certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let found = found.map_err(|e| e.to_string())?;
    if found.is_empty() { Err("no certificate in it".to_owned()) } else { Ok(found) }
}
