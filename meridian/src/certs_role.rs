//! `meridian certs`: a CA, and a certificate for each process or SQL client.

use clap::{Args, Subcommand, ValueEnum};
use proto::identity::{Claims, Scope};
use proto::{Identity, certs};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Args)]
pub struct Options {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Makes the CA of a cluster, or of its SQL clients: ca.crt and ca.key
    Ca {
        /// Where to put it; the key is needed only to make more certificates
        #[arg(long)]
        dir: PathBuf,
    },
    /// Makes the certificate of one process: node.crt, node.key and a copy of ca.crt
    Node {
        /// The directory of the CA
        #[arg(long)]
        ca: PathBuf,
        /// Where to put it: what the process gets as --certs
        #[arg(long)]
        dir: PathBuf,
        /// What the process is
        #[arg(long, value_enum)]
        role: Role,
        /// Host names and addresses that SQL clients may check, separated by commas
        #[arg(long, value_delimiter = ',', default_value = "localhost,127.0.0.1")]
        names: Vec<String>,
        /// A name for the cluster: the process then talks only to certificates with the same name
        #[arg(long, value_parser = plain_name)]
        cluster: Option<String>,
        /// The only --region in which the process may run
        #[arg(long, requires = "cluster", value_parser = plain_name)]
        region: Option<String>,
        /// Also accepts certificates without a cluster, while those of a running cluster are being replaced
        #[arg(long, requires = "cluster")]
        transitional: bool,
        /// Days until it expires; without this it never does
        #[arg(long, value_parser = clap::value_parser!(u64).range(1..=36_500))]
        valid_days: Option<u64>,
    },
    /// Makes the certificate of a SQL client, for a login rule: client.crt and client.key
    Client {
        /// The directory of the clients' CA, whose ca.crt is in meridian.client_ca
        #[arg(long)]
        ca: PathBuf,
        /// Where to put it
        #[arg(long)]
        dir: PathBuf,
        /// Its common name: the role, or an identity that meridian.ident maps to the role
        #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
        name: String,
        /// A URI for rules with clientname=URI, such as a SPIFFE id
        #[arg(long)]
        uri: Option<String>,
        /// Days until it expires
        #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u64).range(1..=36_500))]
        valid_days: u64,
    },
    /// Adds the certificate of a SQL client to its CA's revocation list, ca.crl, which is for meridian.client_crl
    Revoke {
        /// The directory of the clients' CA
        #[arg(long)]
        ca: PathBuf,
        /// The file of the certificate, such as client.crt
        certificate: PathBuf,
    },
}

#[derive(Clone, Copy, ValueEnum)]
enum Role {
    Cell,
    Router,
    /// `meridian init` and other tools
    Admin,
}

/// Accepts a name that needs no escapes in a URI.
fn plain_name(text: &str) -> Result<String, &'static str> {
    let is_plain = !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    is_plain.then(|| text.to_owned()).ok_or("use letters, digits, hyphens, dots and underscores")
}

/// Makes what is asked for.
///
/// # Errors
/// It exists already, or cannot be written.
pub fn run(options: &Options) -> anyhow::Result<()> {
    match &options.what {
        What::Ca { dir } => certs::make_ca(dir)?,
        What::Node { ca, dir, role, names, cluster, region, transitional, valid_days } => {
            let identity = match role {
                Role::Cell => Identity::Cell,
                Role::Router => Identity::Router,
                Role::Admin => Identity::Admin,
            };
            let scope = cluster.clone().map(|cluster| Scope {
                cluster,
                region: region.clone(),
                transitional: *transitional,
            });
            let valid = valid_days.map(|days| Duration::from_secs(days * 86_400));
            certs::make_node(ca, dir, &Claims { role: Some(identity), scope }, names, valid)?;
        }
        What::Revoke { ca, certificate } => {
            let list = proto::revocation::revoke(ca, certificate)?;
            anstream::println!("{} lists it; store that file's text in meridian.client_crl", list.display());
        }
        What::Client { ca, dir, name, uri, valid_days } => {
            certs::make_client(
                ca,
                dir,
                name,
                uri.as_deref(),
                Some(Duration::from_secs(valid_days * 86_400)),
            )?;
        }
    }
    Ok(())
}
