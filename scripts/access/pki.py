"""Certificates and revocation lists as a company's CA would issue them, the faulty ones included."""

import datetime
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

PEM = serialization.Encoding.PEM
DAY = datetime.timedelta(days=1)


@dataclass
class Holder:
    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey
    # The PEM of the intermediate CAs above it.
    intermediates: str = ""

    @property
    def pem(self) -> str:
        return self.certificate.public_bytes(PEM).decode()

    def issue(
        self, name: str, extensions: Sequence[x509.ExtensionType] = (), days: tuple[int, int] = (-1, 1), unit: str = "Shop"
    ) -> "Holder":
        """`days` are the start and the end of its validity, from today."""
        return make(name, self, extensions, days, unit)

    def revocation_list(self, *revoked: "Holder") -> str:
        now = datetime.datetime.now(datetime.UTC)
        builder = x509.CertificateRevocationListBuilder().issuer_name(self.certificate.subject)
        for holder in revoked:
            entry = x509.RevokedCertificateBuilder().serial_number(holder.certificate.serial_number).revocation_date(now)
            builder = builder.add_revoked_certificate(entry.build())
        return builder.last_update(now).next_update(now + DAY).sign(self.key, hashes.SHA256()).public_bytes(PEM).decode()

    def save(self, stem: Path) -> dict[str, str]:
        """Writes STEM.crt and STEM.key, and returns libpq's options for them."""
        certificate, key = stem.with_suffix(".crt"), stem.with_suffix(".key")
        certificate.write_text(self.pem + self.intermediates)
        key.touch(0o600)
        key.write_bytes(self.key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
        return {"sslcert": str(certificate), "sslkey": str(key)}


IS_AUTHORITY = x509.BasicConstraints(ca=True, path_length=None)


def authority(name: str) -> Holder:
    return make(name, None, [IS_AUTHORITY], (-10, 10), "Security")


def make(name: str, issuer: Holder | None, extensions: Sequence[x509.ExtensionType], days: tuple[int, int], unit: str) -> Holder:
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(datetime.UTC)
    subject = x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, unit), x509.NameAttribute(NameOID.COMMON_NAME, name)])
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(issuer.certificate.subject if issuer else subject)
    builder = builder.public_key(key.public_key()).serial_number(x509.random_serial_number())
    builder = builder.not_valid_before(now + days[0] * DAY).not_valid_after(now + days[1] * DAY)
    for extension in extensions or [x509.BasicConstraints(ca=False, path_length=None)]:
        builder = builder.add_extension(extension, critical=False)

    is_intermediate = issuer is not None and issuer.certificate.issuer != issuer.certificate.subject
    above = issuer.pem + issuer.intermediates if issuer and is_intermediate else ""
    return Holder(builder.sign(issuer.key if issuer else key, hashes.SHA256()), key, above)
