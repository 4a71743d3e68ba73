//! Keeps the revocation list of a CA that `meridian certs` has made, as `ca.crl` in the CA's directory.

use crate::certs::{self, CertsError};
use rcgen::{CertificateRevocationListParams, Issuer, KeyIdMethod, KeyPair, RevokedCertParams};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, CertificateRevocationListDer};
use std::path::{Path, PathBuf};
use x509_parser::time::ASN1Time;

pub const CA_CRL: &str = "ca.crl";

/// Why a certificate was not revoked.
#[derive(Debug, thiserror::Error)]
pub enum RevocationError {
    #[error(transparent)]
    Certs(#[from] CertsError),
    #[error("cannot make the revocation list: {0}")]
    Make(#[from] rcgen::Error),
    #[error("{0} is damaged, or is not PEM")]
    Damaged(PathBuf),
    #[error("this CA has not issued {0}; check --ca")]
    OtherIssuer(PathBuf),
}

/// Adds the certificate in a file to the list of the CA in `ca_dir`, and returns the list's path.
///
/// # Errors
/// The list is then unchanged.
pub fn revoke(ca_dir: &Path, certificate: &Path) -> Result<PathBuf, RevocationError> {
    let damaged = |path: &Path| RevocationError::Damaged(path.to_owned());
    let (ca, pem) = (certs::read_ca(ca_dir)?, certs::read(certificate.to_owned())?);
    let der = CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|_| damaged(certificate))?;
    let (_, revoked) = x509_parser::parse_x509_certificate(&der).map_err(|_| damaged(certificate))?;
    let ca_key_id = certs::facts(&ca.cert).and_then(|facts| facts.key_id);
    if certs::facts(&pem).and_then(|facts| facts.issuer_key_id) != ca_key_id {
        return Err(RevocationError::OtherIssuer(certificate.to_owned()));
    }

    let path = ca_dir.join(CA_CRL);
    let mut entries = Vec::new();
    if path.exists() {
        let der = CertificateRevocationListDer::from_pem_slice(certs::read(path.clone())?.as_bytes());
        let der = der.map_err(|_| damaged(&path))?;
        let (_, list) = x509_parser::parse_x509_crl(&der).map_err(|_| damaged(&path))?;
        entries
            .extend(list.iter_revoked_certificates().map(|old| entry(old.raw_serial(), old.revocation_date)));
    }
    let new = entry(revoked.raw_serial(), ASN1Time::now());
    if entries.iter().all(|old| old.serial_number != new.serial_number) {
        entries.push(new);
    }

    let list = CertificateRevocationListParams {
        this_update: ASN1Time::now().to_datetime(),
        next_update: rcgen::date_time_ymd(4096, 1, 1),
        crl_number: (entries.len() as u64).into(),
        issuing_distribution_point: None,
        revoked_certs: entries,
        key_identifier_method: ca_key_id.map_or(KeyIdMethod::Sha256, KeyIdMethod::PreSpecified),
    };
    let text = list.signed_by(&Issuer::from_ca_cert_pem(&ca.cert, KeyPair::from_pem(&ca.key)?)?)?.pem()?;

    // A crash must not leave a list that has lost its earlier entries.
    let partial = path.with_extension("crl.new");
    certs::write_new(partial.clone(), &text, 0o644)?;
    std::fs::rename(&partial, &path).map_err(|source| CertsError::Io { path: path.clone(), source })?;
    Ok(path)
}

fn entry(serial: &[u8], at: ASN1Time) -> RevokedCertParams {
    RevokedCertParams {
        serial_number: serial.to_vec().into(),
        revocation_time: at.to_datetime(),
        reason_code: None,
        invalidity_date: None,
    }
}
