"""Logins with client certificates, from a company's CA and from `meridian certs client`."""

import subprocess
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID

from cluster import BINARY, LOOPBACK, Failure, run_script

from . import pki
from .scene import Scene, expect, refused

SPIFFE_ID = "spiffe://shop/etl"
JDBC_JAR = "/usr/share/java/postgresql.jar"


def certificates(scene: Scene) -> None:
    """Good certificates log in, and each kind of bad one is refused."""
    root, stranger = pki.authority("Shop CA"), pki.authority("Shop CA")
    branch, closed_branch = (root.issue(name, [pki.IS_AUTHORITY]) for name in ("Branch", "Closed branch"))
    revoked = root.issue("etl")

    def files(holder: pki.Holder) -> dict[str, Any]:
        return holder.save(scene.home / "client")

    refused("a private key", lambda: scene.set("client_ca", Path(files(root)["sslkey"]).read_text()), "private key")
    refused("a text that is no PEM", lambda: scene.set("client_crl", "revoke etl"), "BEGIN X509 CRL")
    scene.set("client_ca", "\r\n    ".join(["", *root.pem.splitlines()]))
    scene.set("client_crl", root.revocation_list() + root.revocation_list(revoked, closed_branch))
    scene.set_rules("hostssl all bob all scram-sha-256 clientcert=verify-full\nhostssl all all all cert")

    shown = (
        "select concat_ws(' ', system_user, client_dn, issuer_dn, client_serial) from pg_stat_ssl where pid = pg_backend_pid()"
    )
    for holder, issuer in [(root.issue("etl"), "/O=Security/CN=Shop CA"), (branch.issue("etl"), "/O=Shop/CN=Branch")]:
        for version in ("TLSv1.2", "TLSv1.3"):
            found = scene.value_as("etl", shown, "", dbname="eighteen", ssl_max_protocol_version=version, **files(holder))
            expect("a good certificate", found, f"cert:CN=etl,O=Shop /O=Shop/CN=etl {issuer} {holder.certificate.serial_number}")

    bad = {
        "has expired": root.issue("etl", days=(-3, -2)),
        "is not valid yet": root.issue("etl", days=(2, 3)),
        "has been revoked": revoked,
        "been revoked": closed_branch.issue("etl"),
        "no valid CA of meridian.client_ca": stranger.issue("etl"),
        "certificate is refused": root.issue("ana").issue("etl"),
        "extended key usage": root.issue("etl", [x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH])]),
        "certificate of a CA": root.issue("etl", [pki.IS_AUTHORITY]),
        "may not log in as": root.issue("ana"),
        "no usable common name": root.issue("etl\0.example.org"),
    }
    for words, holder in bad.items():
        scene.refuses(f"a bad certificate: {words}", words, "etl", **files(holder))
    scene.refuses("no certificate", "requires a valid client certificate", "etl")
    logs = scene.logs()
    if any(str(own.certificate.serial_number) in logs or own.pem.splitlines()[1] in logs for own in bad.values()):
        raise Failure("a log holds a part of a refused certificate")

    expect("a password and a certificate", scene.value_as("bob", **files(root.issue("bob"))), "bob")
    scene.refuses("only the certificate", "password authentication failed", "bob", "wrong", **files(root.issue("bob")))
    scene.refuses("another's certificate", "may not log in as", "bob", **files(root.issue("ana")))
    scene.set_rules("host all all all scram-sha-256")
    expect("a certificate that no rule asks for is ignored", scene.value_as("bob", **files(stranger.issue("x"))), "bob")


def bundles(scene: Scene) -> None:
    """No part of a bundle is overlooked, and a stored CA counts only while it is a valid one."""
    root, other, expired = (
        pki.authority("Root"),
        pki.authority("Other"),
        pki.make("Old", None, [pki.IS_AUTHORITY], (-9, -2), "Shop"),
    )
    closed, lapsed = root.issue("Closed", [pki.IS_AUTHORITY]), root.issue("Lapsed", [pki.IS_AUTHORITY], (-9, -2))
    below, branch, revoked = (
        closed.issue("Below", [pki.IS_AUTHORITY]),
        root.issue("Branch", [pki.IS_AUTHORITY]),
        other.issue("etl"),
    )
    lists = root.revocation_list(closed), other.revocation_list(revoked)

    refused("a client's own certificate", lambda: scene.set("client_ca", root.issue("ana").pem + root.pem), "not that of a CA")
    refused("a list among the CAs", lambda: scene.set("client_ca", root.pem + lists[0]), "has a section")
    refused("a damaged second list", lambda: scene.set("client_crl", lists[0] + lists[1][3:]), "has a section")
    scene.set("client_ca", "".join(own.pem for own in (below, closed, root, other, expired, lapsed, branch)))
    scene.set("client_crl", lists[0].strip() + lists[1])
    scene.set_rules("hostssl all all all cert")

    def alone(holder: pki.Holder) -> dict[str, Any]:
        return replace(holder, intermediates="").save(scene.home / "client")

    expect("a stored intermediate completes the chain", scene.value_as("etl", **alone(branch.issue("etl"))), "etl")
    scene.refuses("a certificate of the second list", "revoked", "etl", **alone(revoked))
    for issuer, words in [(below, "revoked"), (expired, "no valid CA"), (lapsed, "expired")]:
        scene.refuses(f"a certificate of {issuer.certificate.subject}", words, "etl", **alone(issuer.issue("etl")))


def openssl_certificate(stem: Path, subject: str, *options: str, key: str = "ec", mask: str = "utf8only") -> str:
    """Writes STEM.crt and STEM.key, and returns the certificate. It is self-signed unless the options name an issuer."""
    config = stem.with_suffix(".cnf")
    config.write_text(f"oid_section=oids\n[oids]\nourOwn=1.2.3.4\n[req]\nstring_mask={mask}\ndistinguished_name=dn\n[dn]\n")
    curve = ["-pkeyopt", "ec_paramgen_curve:P-256"] if key == "ec" else []
    request = ["openssl", "req", "-config", str(config), "-x509", "-nodes", "-utf8", "-subj", subject, "-newkey", key, *curve]
    subprocess.run([*request, "-keyout", f"{stem}.key", "-out", f"{stem}.crt", *options], check=True, capture_output=True)
    return stem.with_suffix(".crt").read_text()


def unusable_authorities(scene: Scene) -> None:
    """A CA whose certificates could not be verified is refused when it is set, with the reason."""
    root = pki.authority("Root")
    files = root.save(scene.home / "root")
    by_root = ["-CA", files["sslcert"], "-CAkey", files["sslkey"]]

    def limited_to(name: x509.GeneralName) -> pki.Holder:
        return root.issue("Limited", [pki.IS_AUTHORITY, x509.NameConstraints([name], None)])

    def authority(name: str, *options: str, key: str = "ec") -> str:
        return openssl_certificate(scene.home / name, f"/CN={name}", "-addext", "basicConstraints=CA:TRUE", *options, key=key)

    def below_root(*options: str) -> str:
        return root.pem + authority("Below", *by_root, *options)

    unusable = {
        "CN=Limited,O=Shop has a name constraint on URIs": limited_to(x509.UniformResourceIdentifier("example.org")).pem,
        "on directory names": root.pem + limited_to(x509.DirectoryName(root.certificate.subject)).pem,
        "on e-mail addresses": limited_to(x509.RFC822Name("example.org")).pem,
        "CN=Short has an unsupported key": authority("Short", key="rsa:1024"),
        "CN=Ed448 has an unsupported key": authority("Ed448", key="ed448"),
        "such as SHA-1": below_root("-sha1"),
        "not by its issuer": pki.authority("Root").pem + root.issue("Orphan", [pki.IS_AUTHORITY]).pem,
        "without client authentication": below_root("-addext", "extendedKeyUsage=serverAuth"),
        "a critical one": below_root("-addext", "1.2.3.4=critical,ASN1:NULL"),
    }
    for words, bundle in unusable.items():
        refused("an unusable CA", partial(scene.set, "client_ca", bundle), words)

    by_domain = limited_to(x509.DNSName("example.org"))
    scene.set("client_ca", by_domain.pem + below_root())
    scene.set_rules("hostssl all all all cert")

    def named(domain: str) -> dict[str, Any]:
        return by_domain.issue("etl", [x509.SubjectAlternativeName([x509.DNSName(domain)])]).save(scene.home / "client")

    expect("a name within the constraint", scene.value_as("etl", **named("etl.example.org")), "etl")
    scene.refuses("a name outside it", "name constraint", "etl", **named("example.com"))


def subjects(scene: Scene) -> None:
    """A map matches a subject as OpenSSL prints it, whatever its attributes and their encodings."""
    root, stem = pki.authority("Root"), scene.home / "subject"
    files = root.save(scene.home / "root")
    scene.set("client_ca", root.pem)
    scene.set_rules("hostssl all all all cert map=people clientname=DN")

    subject = "/postalCode=10115/organizationIdentifier=VATDE-1/businessCategory=Shop/jurisdictionC=DE/dnQualifier=a/pseudonym=b"
    subject += "/initials=c/generationQualifier=d/unstructuredName=e/mail=f/ourOwn=g/L=Łódź/O=Müller, Inc./CN=etl"
    signing = ["-CA", files["sslcert"], "-CAkey", files["sslkey"], "-addext", "extendedKeyUsage=clientAuth"]
    # The second mask chooses T61String and BMPString.
    for mask in ("utf8only", "default"):
        openssl_certificate(stem, subject, *signing, mask=mask)
        show = ["openssl", "x509", "-in", f"{stem}.crt", "-noout", "-subject", "-nameopt", "RFC2253"]
        printed = subprocess.check_output(show, text=True).strip().removeprefix("subject=")
        scene.set("ident", f'people "{printed}" etl')
        expect(printed, scene.value_as("etl", "select current_user", "", sslcert=f"{stem}.crt", sslkey=f"{stem}.key"), "etl")


def administrators(scene: Scene) -> None:
    """A clients' CA cannot make an administrator, neither by the cluster's names nor by a superuser's."""
    root = pki.authority("Shop CA")
    names = x509.SubjectAlternativeName([x509.DNSName("meridian-admin"), x509.UniformResourceIdentifier("meridian://shop")])
    scene.set("client_ca", root.pem)
    scene.set_rules("hostssl all bob all reject\nhostssl all all all cert")

    impostor: dict[str, Any] = root.issue("meridian-admin", [names]).save(scene.home / "impostor")
    scene.refuses("the fixed first rule", "rejects connection", "bob", **impostor)
    chief: dict[str, Any] = root.issue("chief").save(scene.home / "chief")
    scene.refuses("a member of a superuser", "may not log in as", "chief", **chief)

    scene.set("ident", 'people "CN=chief,O=Shop" chief')
    scene.set_rules("hostssl all all all cert map=people clientname=DN")
    with scene.log_in("chief", **chief) as client:
        client.execute("set role admins")
        refused("removing one's own map", lambda: client.execute("alter system reset meridian.ident"), "your own connection")


def issue(scene: Scene, folder: Path) -> None:
    """Makes a clients' CA and a certificate with a SPIFFE id, and admits it as etl."""
    subprocess.check_call([BINARY, "certs", "ca", "--dir", folder / "ca"])
    subprocess.check_call([BINARY, "certs", "client", "--ca", folder / "ca", "--dir", folder, "--name", "x", "--uri", SPIFFE_ID])
    scene.set("client_ca", (folder / "ca/ca.crt").read_text())
    scene.set("ident", f"services {SPIFFE_ID} etl")
    scene.set_rules("hostssl all all all cert map=services clientname=URI")


def psql(scene: Scene) -> None:
    """psql logs in with the files of `meridian certs client`, until `meridian certs revoke` has listed them."""
    folder = scene.home / "psql"
    issue(scene, folder)
    url = f"host={LOOPBACK} port={scene.port} user=etl dbname=app sslmode=verify-full sslrootcert={scene.home}/certs/ca/ca.crt"
    url += f" sslcert={folder}/client.crt sslkey={folder}/client.key"
    expect("psql", subprocess.check_output(["psql", "-XAtw", url, "-c", "select current_user"], text=True), "etl\n")

    subprocess.check_call([BINARY, "certs", "client", "--ca", folder / "ca", "--dir", folder / "other", "--name", "y"])
    for holder in (folder, folder / "other", folder):
        subprocess.check_output([BINARY, "certs", "revoke", "--ca", folder / "ca", holder / "client.crt"])
    expect("the list has both", len(x509.load_pem_x509_crl((folder / "ca/ca.crl").read_bytes())), 2)
    scene.set("client_crl", (folder / "ca/ca.crl").read_text())
    scene.refuses("a revoked certificate", "revoked", "etl", sslcert=f"{folder}/client.crt", sslkey=f"{folder}/client.key")


def jdbc(scene: Scene) -> None:
    """The JDBC driver logs in with the same files as PKCS #12."""
    run_script("packages.sh", f"{JDBC_JAR}=libpostgresql-jdbc-java", "javac=default-jdk-headless", "openssl=openssl")
    folder = scene.home / "jdbc"
    issue(scene, folder)
    export = "openssl pkcs12 -export -name user -in client.crt -inkey client.key -out client.p12 -passout pass:secret"
    subprocess.check_call(export.split(), cwd=folder)

    url = f"jdbc:postgresql://{LOOPBACK}:{scene.port}/app?user=etl&sslmode=verify-full&sslrootcert={scene.home}/certs/ca/ca.crt"
    url += f"&sslkey={folder}/client.p12&sslpassword=secret"
    (folder / "Login.java").write_text("""class Login { public static void main(String[] urls) throws Exception {
        var rows = java.sql.DriverManager.getConnection(urls[0]).createStatement().executeQuery("select current_user");
        rows.next();
        System.out.print(rows.getString(1)); } }""")
    expect("JDBC", subprocess.check_output(["java", "-cp", JDBC_JAR, folder / "Login.java", url], text=True), "etl")
