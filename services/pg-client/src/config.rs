//! The options of a connection, under libpq's keywords. An option that would have no effect here is refused.

use crate::conninfo::{self, Pairs};
use crate::error::{Error, Result};
use crate::passfile;
use std::os::unix::fs::PermissionsExt;
use std::{env, fmt, io};

/// Settings under which two servers print a value alike, and read each other's text without loss.
pub const TEXT_FORMATS: [(&str, &str); 6] = [
    ("DateStyle", "ISO, MDY"),
    ("IntervalStyle", "postgres"),
    ("extra_float_digits", "3"),
    ("lc_monetary", "C"),
    ("TimeZone", "UTC"),
    ("bytea_output", "hex"),
];

const DEFAULT_PORT: u16 = 5432;
const FILE_BYTES_MAX: u64 = 1 << 20;
const PEM_CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----";

enum Values {
    Text,
    Number,
    OneOf(&'static [&'static str]),
}

/// Each keyword, with its environment variable and its valid values.
const KEYWORDS: &[(&str, Option<&str>, Values)] = &[
    ("host", Some("PGHOST"), Values::Text),
    ("hostaddr", Some("PGHOSTADDR"), Values::Text),
    ("port", Some("PGPORT"), Values::Text),
    ("dbname", Some("PGDATABASE"), Values::Text),
    ("user", Some("PGUSER"), Values::Text),
    ("password", Some("PGPASSWORD"), Values::Text),
    ("passfile", Some("PGPASSFILE"), Values::Text),
    ("options", Some("PGOPTIONS"), Values::Text),
    ("application_name", Some("PGAPPNAME"), Values::Text),
    ("fallback_application_name", None, Values::Text),
    ("client_encoding", None, Values::OneOf(&["UTF8", "utf8"])),
    ("connect_timeout", Some("PGCONNECT_TIMEOUT"), Values::Number),
    ("keepalives", None, Values::Number),
    ("keepalives_idle", None, Values::Number),
    ("keepalives_interval", None, Values::Number),
    ("keepalives_count", None, Values::Number),
    ("tcp_user_timeout", None, Values::Number),
    (
        "sslmode",
        Some("PGSSLMODE"),
        Values::OneOf(&["disable", "allow", "prefer", "require", "verify-ca", "verify-full"]),
    ),
    ("sslrootcert", Some("PGSSLROOTCERT"), Values::Text),
    ("sslcert", Some("PGSSLCERT"), Values::Text),
    ("sslkey", Some("PGSSLKEY"), Values::Text),
    ("sslsni", Some("PGSSLSNI"), Values::Number),
    ("sslnegotiation", Some("PGSSLNEGOTIATION"), Values::OneOf(&["postgres", "direct"])),
    ("channel_binding", Some("PGCHANNELBINDING"), Values::OneOf(&["disable", "prefer", "require"])),
    ("gssencmode", Some("PGGSSENCMODE"), Values::OneOf(&["disable", "prefer"])),
    ("target_session_attrs", Some("PGTARGETSESSIONATTRS"), Values::OneOf(&["any", "read-write", "primary"])),
];

/// libpq's variables that restrict a connection in a way that this client cannot, each with the values that restrict nothing here.
const UNSUPPORTED_VARIABLES: [(&str, &[&str]); 9] = [
    ("PGSSLCRL", &[]),
    ("PGSSLCRLDIR", &[]),
    ("PGSSLCERTMODE", &["allow"]),
    ("PGSSLMINPROTOCOLVERSION", &["TLSv1", "TLSv1.1", "TLSv1.2"]),
    ("PGSSLMAXPROTOCOLVERSION", &["TLSv1.3"]),
    ("PGREQUIRESSL", &["0"]),
    ("PGREQUIREAUTH", &[]),
    ("PGREQUIREPEER", &[]),
    ("PGSERVICE", &[]),
];

/// The files that libpq looks for in the home directory.
const HOME_FILES: [(&str, &str); 4] = [
    ("passfile", ".pgpass"),
    ("sslrootcert", ".postgresql/root.crt"),
    ("sslcert", ".postgresql/postgresql.crt"),
    ("sslkey", ".postgresql/postgresql.key"),
];

/// The values of `sslmode`, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SslMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// One of the servers that a connection string lists.
pub(crate) struct Host<'a> {
    /// The name for certificates and the password file.
    pub name: &'a str,
    /// A host name, an IP address, or the directory of a Unix socket.
    pub address: &'a str,
    pub port: u16,
}

impl fmt::Display for Host<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Host { address, port, .. } = self;
        if address.contains(':') { write!(f, "[{address}]:{port}") } else { write!(f, "{address}:{port}") }
    }
}

/// A parsed connection string. `Debug` and `Display` print it without the password.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Config {
    options: Pairs,
    /// Further start-up parameters, which are not part of the string.
    settings: Pairs,
}

impl Config {
    /// Parses `keyword=value` pairs or a URL. It reads no file and no environment variable.
    pub fn parse(text: &str) -> Result<Config> {
        let (pairs, mut config) = (conninfo::parse(text)?, Config::default());
        check_options(&pairs)?;
        for (keyword, value) in &pairs {
            set(&mut config.options, keyword, value);
        }
        config.check()?;
        Ok(config)
    }

    /// Fills in missing options from the environment and the home directory. A server must not lend its own to a subscription.
    pub fn with_environment(mut self) -> Result<Config> {
        let variables = KEYWORDS
            .iter()
            .filter_map(|(keyword, variable, _)| Some((*keyword, env::var((*variable)?).ok()?)));
        let files = HOME_FILES.into_iter().filter_map(|(keyword, file)| Some((keyword, home_file(file)?)));
        let user = env::var("USER").ok().map(|user| ("user", user));

        for (keyword, value) in variables.chain(files).chain(user) {
            if self.options.iter().all(|(given, _)| given != keyword) {
                self.options.push((keyword.to_owned(), value));
            }
        }
        self.check()?;
        self.refuse_ignored_restrictions()?;
        Ok(self)
    }

    fn refuse_ignored_restrictions(&self) -> Result<()> {
        for (variable, harmless) in UNSUPPORTED_VARIABLES {
            if env::var(variable).is_ok_and(|value| !value.is_empty() && !harmless.contains(&value.as_str()))
            {
                return Err(Error::Config(format!("the variable {variable} is not supported; unset it")));
            }
        }
        match home_file(".postgresql/root.crl").filter(|_| self.get("sslrootcert").is_some()) {
            Some(path) => Err(Error::Config(format!("revocation lists are not supported; move {path} away"))),
            None => Ok(()),
        }
    }

    /// Returns an option's value. An empty value stands for the default.
    pub fn get(&self, keyword: &str) -> Option<&str> {
        let (_, value) = self.options.iter().find(|(given, value)| given == keyword && !value.is_empty())?;
        Some(value)
    }

    pub fn with(mut self, keyword: &str, value: &str) -> Config {
        set(&mut self.options, keyword, value);
        self
    }

    pub fn take(&mut self, keyword: &str) -> Option<String> {
        let index = self.options.iter().position(|(given, _)| given == keyword)?;
        Some(self.options.remove(index).1)
    }

    /// Adds a start-up parameter, which outranks `options` and the defaults of role and database.
    pub fn with_setting(mut self, name: &str, value: &str) -> Config {
        set(&mut self.settings, name, value);
        self
    }

    pub fn with_text_formats(self) -> Config {
        TEXT_FORMATS.into_iter().fold(self, |config, (name, value)| config.with_setting(name, value))
    }

    /// Asks for a replication connection, which takes only simple queries.
    pub fn for_replication(self) -> Config {
        self.with_setting("replication", "database")
    }

    /// Replaces the path in `sslrootcert` by the file's certificates, for routers that lack the file. libpq cannot read the result.
    pub async fn with_inline_root_certificates(self) -> Result<Config> {
        const END: &str = "-----END CERTIFICATE-----";
        let Some(file) = self.root_certificates().await? else { return Ok(self) };

        // The file may also hold a private key.
        let bodies = file.split(PEM_CERTIFICATE).skip(1).filter_map(|block| block.split_once(END));
        let blocks: Vec<String> = bodies.map(|(body, _)| format!("{PEM_CERTIFICATE}{body}{END}")).collect();
        Ok(if blocks.is_empty() { self } else { self.with("sslrootcert", &blocks.join("\n")) })
    }

    pub fn user(&self) -> &str {
        self.get("user").unwrap_or_default()
    }

    pub fn database(&self) -> &str {
        self.get("dbname").unwrap_or(self.user())
    }

    /// Whether every connection over TCP has TLS with a certificate that leads to a trusted authority.
    pub fn verifies_server(&self) -> bool {
        self.ssl_mode() >= SslMode::VerifyCa
            || (self.ssl_mode() == SslMode::Require && self.get("sslrootcert").is_some())
    }

    /// Returns the option `password`, or else the first host's entry in the password file.
    pub async fn find_password(&self) -> Result<Option<String>> {
        self.password_for(&self.hosts()?[0]).await
    }

    pub fn to_string_with_password(&self) -> String {
        conninfo::format(self.options.iter())
    }

    pub(crate) fn check(&self) -> Result<()> {
        check_options(&self.options)?;
        self.hosts()?;

        // A public authority signs for anybody, so its signature proves nothing without the host name.
        let problem = match (self.ssl_mode(), self.get("sslrootcert")) {
            (mode, Some("system")) if mode < SslMode::VerifyFull => {
                "sslrootcert=system needs sslmode=verify-full"
            }
            (mode, _) if mode < SslMode::Require && self.get("sslnegotiation") == Some("direct") => {
                "sslnegotiation=direct needs sslmode=require or stronger"
            }
            _ => return Ok(()),
        };
        Err(Error::Config(problem.to_owned()))
    }

    /// Returns at least one host.
    pub(crate) fn hosts(&self) -> Result<Vec<Host<'_>>> {
        let [names, addresses, ports] = ["host", "hostaddr", "port"].map(|keyword| {
            self.get(keyword).map(|list| list.split(',').collect::<Vec<_>>()).unwrap_or_default()
        });
        let count = names.len().max(addresses.len()).max(1);
        let ports = if ports.len() == 1 { ports.repeat(count) } else { ports };
        if [&names, &addresses, &ports].iter().any(|list| !list.is_empty() && list.len() != count) {
            return Err(Error::Config(
                "host, hostaddr and port list different numbers of servers".to_owned(),
            ));
        }

        let mut hosts = Vec::new();
        for index in 0..count {
            let [name, address, port] = [&names, &addresses, &ports]
                .map(|list| list.get(index).copied().filter(|item| !item.is_empty()));
            let Ok(port @ 1..) = port.map_or(Ok(DEFAULT_PORT), str::parse::<u16>) else {
                return Err(Error::Config("port must be a number from 1 to 65535".to_owned()));
            };
            let address = address.or(name).unwrap_or("localhost");
            hosts.push(Host { name: name.unwrap_or(address), address, port });
        }
        Ok(hosts)
    }

    pub(crate) fn number(&self, keyword: &str) -> Option<u32> {
        self.get(keyword)?.parse().ok()
    }

    pub(crate) fn ssl_mode(&self) -> SslMode {
        match self.get("sslmode") {
            None if self.get("sslrootcert") == Some("system") => SslMode::VerifyFull,
            Some("disable") => SslMode::Disable,
            Some("allow") => SslMode::Allow,
            Some("prefer") | None => SslMode::Prefer,
            Some("require") => SslMode::Require,
            Some("verify-ca") => SslMode::VerifyCa,
            Some(_) => SslMode::VerifyFull,
        }
    }

    pub(crate) fn startup_parameters(&self) -> Vec<(&str, &str)> {
        let mut parameters = vec![("user", self.user()), ("database", self.database())];
        let application = self.get("application_name").or(self.get("fallback_application_name"));
        parameters.extend(application.map(|name| ("application_name", name)));
        parameters.extend(self.get("options").map(|options| ("options", options)));
        parameters.extend(self.settings.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        parameters.extend([("client_encoding", "UTF8"), ("standard_conforming_strings", "on")]);
        parameters
    }

    pub(crate) async fn password_for(&self, host: &Host<'_>) -> Result<Option<String>> {
        if let Some(password) = self.get("password") {
            return Ok(Some(password.to_owned()));
        }
        let file = self.read_file("passfile").await?.unwrap_or_default();
        let find =
            |name: &str| passfile::find(&file, [name, &host.port.to_string(), self.database(), self.user()]);
        Ok(find(host.name).or_else(|| find("localhost").filter(|_| host.name.starts_with('/'))))
    }

    /// Returns the PEM text that `sslrootcert` names or contains.
    pub(crate) async fn root_certificates(&self) -> Result<Option<String>> {
        match self.get("sslrootcert") {
            Some("system") => Ok(None),
            Some(text) if text.contains(PEM_CERTIFICATE) => Ok(Some(text.to_owned())),
            _ => self.read_file("sslrootcert").await,
        }
    }

    /// Reads the file that an option names. Its group may read a secret, because Kubernetes mounts Secrets that way.
    pub(crate) async fn read_file(&self, keyword: &'static str) -> Result<Option<String>> {
        let Some(path) = self.get(keyword) else { return Ok(None) };
        let failed = |cause: io::Error| Error::File { keyword, path: path.to_owned(), cause };

        let metadata = tokio::fs::metadata(path).await.map_err(failed)?;
        if !metadata.is_file() || metadata.len() > FILE_BYTES_MAX {
            return Err(failed(io::Error::other(format!(
                "it is not a plain file of up to {FILE_BYTES_MAX} bytes"
            ))));
        }
        if matches!(keyword, "passfile" | "sslkey") && metadata.permissions().mode() & 0o007 != 0 {
            return Err(failed(io::Error::other("all users have access to it; run chmod 600 on it")));
        }
        tokio::fs::read_to_string(path).await.map(Some).map_err(failed)
    }
}

impl fmt::Display for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&conninfo::format(self.options.iter().filter(|(keyword, _)| keyword != "password")))
    }
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Config({self})")
    }
}

/// Returns the path of a file in the home directory, if it exists.
fn home_file(name: &str) -> Option<String> {
    let path = format!("{}/{name}", env::var("HOME").ok()?);
    std::fs::exists(&path).ok()?.then_some(path)
}

fn set(pairs: &mut Pairs, keyword: &str, value: &str) {
    match pairs.iter_mut().find(|(given, _)| given == keyword) {
        Some(pair) => pair.1 = value.to_owned(),
        None => pairs.push((keyword.to_owned(), value.to_owned())),
    }
}

/// Recognizes a password that an empty value or a wrong separator has swallowed, a whole URL, and the text of a key.
fn has_secret(value: &str) -> bool {
    value.contains("password=")
        || value.contains("://") && value.contains('@')
        || value.contains("PRIVATE KEY-----")
}

fn check_options(options: &[(String, String)]) -> Result<()> {
    for (index, (keyword, value)) in options.iter().enumerate() {
        let values =
            KEYWORDS.iter().find(|(known, ..)| *known == keyword.as_str()).map(|(.., values)| values);
        let problem = match values {
            // The keyword may be the rest of a badly escaped password.
            None if keyword.contains('@')
                || value.contains('@')
                || (index > 0 && options[index - 1].0 == "password") =>
            {
                "an option is not supported, or the password lacks quotes or escapes".to_owned()
            }
            None => format!("option \"{keyword}\" is not supported"),
            Some(_) if value.is_empty() => continue,
            Some(_) if value.contains('\0') => format!("{keyword} contains a zero byte"),
            // Every other option is stored and printed.
            Some(_) if keyword != "password" && has_secret(value) => format!(
                "the value of {keyword} contains a password or a private key; separate options by spaces, and write '' for an empty value"
            ),
            Some(Values::Number) if value.parse::<u32>().is_err() => {
                format!("{keyword} must be a whole number")
            }
            Some(Values::OneOf(valid)) if !valid.contains(&value.as_str()) => {
                format!("{keyword} must be one of {}", valid.join(", "))
            }
            Some(_) => continue,
        };
        return Err(Error::Config(problem));
    }
    Ok(())
}
