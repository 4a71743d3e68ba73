//! Login rules in the syntax of `pg_hba.conf`. The first rule that matches a login chooses its method.
//!
//! Source: PostgreSQL 18, section 20.1. Host names and `samenet` are deliberately absent, because their meaning would differ among routers.

use super::lexer::{self, Line, LineError, Word, single};
use super::pattern::{Compiler, Role, RolePattern, any, checked_name};
use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use datum::DatumError;
use datum::pattern::engine::Engine;

#[derive(Default)]
pub struct Rules {
    pub rules: Vec<Rule>,
    /// The numbers of the `local` lines, which have no effect because routers have no Unix socket.
    pub local_lines: Vec<u32>,
}

pub struct Rule {
    pub line_number: u32,
    pub text: String,
    pub transport: Transport,
    /// As written, for `pg_hba_file_rules`.
    pub database_words: Vec<String>,
    pub role_words: Vec<String>,
    pub method_word: String,
    pub option_words: Vec<String>,
    /// `None`: any address.
    pub network: Option<Network>,
    pub authentication: Authentication,
    databases: Vec<DatabasePattern>,
    roles: Vec<RolePattern>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    Any,
    Tls,
    Plain,
}

impl Transport {
    pub fn keyword(self) -> &'static str {
        match self {
            Transport::Any => "host",
            Transport::Tls => "hostssl",
            Transport::Plain => "hostnossl",
        }
    }
}

/// The proofs that a rule demands. The default is a password alone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Authentication {
    pub method: Method,
    pub certificate: Option<CertificateCheck>,
    pub certificate_name: CertificateName,
    pub map: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Method {
    #[default]
    Scram,
    Reject,
    Certificate,
    Jwt {
        provider: String,
    },
}

impl Method {
    pub fn name(&self) -> &'static str {
        match self {
            Method::Scram => "scram-sha-256",
            Method::Reject => "reject",
            Method::Certificate => "cert",
            Method::Jwt { .. } => "jwt",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateCheck {
    /// `verify-ca`: a client CA has signed the certificate.
    Issuer,
    /// `verify-full`: its name also belongs to the role.
    IssuerAndName,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CertificateName {
    #[default]
    Common,
    Distinguished,
    Uri,
}

/// An address with a mask, which need not be a prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    pub address: IpAddr,
    pub mask: IpAddr,
}

impl Network {
    /// Reads `address/bits`.
    pub fn from_cidr(text: &str) -> Option<Network> {
        let (address, bits) = text.split_once('/')?;
        let (address, bits) = (address.parse().ok()?, bits.parse::<u32>().ok()?);
        let mask = match address {
            IpAddr::V4(_) => Ipv4Addr::from(u32::MAX.unbounded_shl(32u32.checked_sub(bits)?)).into(),
            IpAddr::V6(_) => Ipv6Addr::from(u128::MAX.unbounded_shl(128u32.checked_sub(bits)?)).into(),
        };
        Some(Network { address, mask })
    }

    /// An IPv4 client of a dual-stack socket, such as `::ffff:10.1.2.3`, counts as IPv4.
    pub fn contains(&self, client: IpAddr) -> bool {
        match (client.to_canonical(), self.address, self.mask) {
            (IpAddr::V4(client), IpAddr::V4(address), IpAddr::V4(mask)) => client & mask == address & mask,
            (IpAddr::V6(client), IpAddr::V6(address), IpAddr::V6(mask)) => client & mask == address & mask,
            _ => false,
        }
    }
}

enum DatabasePattern {
    All,
    SameUser,
    SameRole,
    /// It selects only physical replication, which no router serves.
    Replication,
    Expression(Engine),
    Name(String),
}

/// A client's request to log in.
#[derive(Clone, Copy)]
pub struct Attempt<'a> {
    pub role: Role<'a>,
    pub database: &'a str,
    pub address: IpAddr,
    pub is_encrypted: bool,
}

/// The first field of a rule that does not fit an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mismatch {
    Transport,
    Address,
    Database,
    Role,
}

impl Rules {
    /// # Errors
    /// The first line that cannot be used.
    pub fn parse(text: &str) -> Result<Rules, LineError> {
        let (mut parsed, mut compiler) = (Rules::default(), Compiler::default());
        for line in lexer::lines(text)? {
            let number = line.number;
            if line.fields[0][0].text == "local" {
                parsed.local_lines.push(number);
                continue;
            }
            let rule = Rule::parse(line, &mut compiler).map_err(|problem| LineError { number, problem })?;
            parsed.rules.push(rule);
        }
        Ok(parsed)
    }

    /// # Errors
    /// A regular expression has exceeded a limit. The login must then be refused.
    pub fn first_match(&self, attempt: Attempt<'_>) -> Result<Option<&Rule>, DatumError> {
        for rule in &self.rules {
            if rule.mismatch(attempt)?.is_none() {
                return Ok(Some(rule));
            }
        }
        Ok(None)
    }
}

impl Rule {
    /// # Errors
    /// As [`Rules::first_match`].
    pub fn mismatch(&self, attempt: Attempt<'_>) -> Result<Option<Mismatch>, DatumError> {
        let Attempt { role, database, address, is_encrypted } = attempt;
        let fits_database = |pattern: &DatabasePattern| match pattern {
            DatabasePattern::All => Ok(true),
            DatabasePattern::SameUser => Ok(database == role.name),
            DatabasePattern::SameRole => Ok((role.is_member_of)(database)),
            DatabasePattern::Replication => Ok(false),
            DatabasePattern::Expression(expression) => expression.is_match(database),
            DatabasePattern::Name(name) => Ok(name == database),
        };

        Ok(if self.transport == if is_encrypted { Transport::Plain } else { Transport::Tls } {
            Some(Mismatch::Transport)
        } else if self.network.is_some_and(|network| !network.contains(address)) {
            Some(Mismatch::Address)
        } else if !any(&self.databases, fits_database)? {
            Some(Mismatch::Database)
        } else if !any(&self.roles, |pattern| pattern.matches(role))? {
            Some(Mismatch::Role)
        } else {
            None
        })
    }

    /// The databases that it spells out.
    pub fn database_names(&self) -> impl Iterator<Item = &str> {
        self.databases.iter().filter_map(|pattern| match pattern {
            DatabasePattern::Name(name) => Some(name.as_str()),
            _ => None,
        })
    }

    /// The roles and groups that it spells out.
    pub fn role_names(&self) -> impl Iterator<Item = &str> {
        self.roles.iter().filter_map(|pattern| match pattern {
            RolePattern::Name(name) | RolePattern::MemberOf(name) => Some(name.as_str()),
            _ => None,
        })
    }

    fn parse(line: Line, compiler: &mut Compiler) -> Result<Rule, String> {
        let mut fields = line.fields.iter();
        let kind = &single(fields.next(), "connection type")?.text;
        if line.fields.len() == 1 && kind.contains('/') {
            return Err("it is a path; give the contents of the file".to_owned());
        }
        let mut transports = [Transport::Any, Transport::Tls, Transport::Plain].into_iter();
        let transport = transports.find(|transport| transport.keyword() == kind).ok_or_else(|| {
            format!("connection type \"{kind}\" is not supported; use host, hostssl or hostnossl")
        })?;

        let databases = fields.next().ok_or("the line ends before the database")?;
        let roles = fields.next().ok_or("the line ends before the role")?;
        let network = network(&mut fields)?;
        let method = &single(fields.next(), "method")?.text;
        let options: Vec<String> = fields.flatten().map(|word| word.text.clone()).collect();

        let texts = |words: &[Word]| words.iter().map(|word| word.text.clone()).collect();
        Ok(Rule {
            line_number: line.number,
            text: line.text.trim().to_owned(),
            transport,
            network,
            authentication: authentication(transport, method, &options)?,
            databases: databases.iter().map(|word| database(word, compiler)).collect::<Result<_, _>>()?,
            roles: roles.iter().map(|word| RolePattern::new(word, compiler)).collect::<Result<_, _>>()?,
            database_words: texts(databases),
            role_words: texts(roles),
            method_word: method.clone(),
            option_words: options,
        })
    }
}

fn database(word: &Word, compiler: &mut Compiler) -> Result<DatabasePattern, String> {
    Ok(match compiler.expression(&word.text)? {
        Some(expression) => DatabasePattern::Expression(expression),
        None if word.is_keyword("all") => DatabasePattern::All,
        None if word.is_keyword("sameuser") => DatabasePattern::SameUser,
        None if word.is_keyword("samerole") || word.is_keyword("samegroup") => DatabasePattern::SameRole,
        None if word.is_keyword("replication") => DatabasePattern::Replication,
        None => DatabasePattern::Name(checked_name(&word.text)?),
    })
}

/// Takes the address field, and the mask if that is a field of its own.
fn network(fields: &mut std::slice::Iter<'_, Vec<Word>>) -> Result<Option<Network>, String> {
    let word = single(fields.next(), "address")?;
    if word.is_keyword("all") {
        return Ok(None);
    }
    let text = &word.text;
    if text.contains('/') {
        let invalid = || format!("\"{text}\" is not a network such as 10.1.0.0/16 or fd00::/8");
        return Network::from_cidr(text).map(Some).ok_or_else(invalid);
    }

    if ["scram-sha-256", "md5", "reject", "cert", "jwt"].contains(&text.as_str()) {
        return Err("the address is missing before the method; write all for any address".to_owned());
    }
    let address: IpAddr = text.parse().map_err(|_| {
        format!("\"{text}\" is not an IP address; host names, samehost and samenet are not supported")
    })?;
    let mask = fields.next().filter(|field| field.len() == 1).and_then(|field| field[0].text.parse().ok());
    let mask = mask.filter(|mask: &IpAddr| mask.is_ipv4() == address.is_ipv4()).ok_or_else(|| {
        let bits = if address.is_ipv4() { 32 } else { 128 };
        format!("{text} has no mask of its address family; write {text}/{bits} for one host")
    })?;
    Ok(Some(Network { address, mask }))
}

fn authentication(transport: Transport, method: &str, options: &[String]) -> Result<Authentication, String> {
    let chosen = match method {
        "scram-sha-256" | "md5" => Method::Scram,
        "reject" => Method::Reject,
        "cert" => Method::Certificate,
        "jwt" => Method::Jwt { provider: String::new() },
        _ => {
            return Err(format!(
                "method \"{method}\" is not supported; use scram-sha-256, cert, jwt or reject"
            ));
        }
    };
    let mut parsed = Authentication { method: chosen, ..Default::default() };
    let has_identity = matches!(parsed.method, Method::Certificate | Method::Jwt { .. });
    let needs_tls = |what: &str| match transport {
        Transport::Tls => Ok(()),
        _ => Err(format!("{what} needs TLS; begin the line with hostssl")),
    };
    if has_identity {
        needs_tls(method)?;
    }

    for option in options {
        let (name, value) = option
            .split_once('=')
            .ok_or_else(|| format!("option \"{option}\" is not of the form name=value"))?;
        match (name, value, &mut parsed.method) {
            ("map", ..) if has_identity => parsed.map = Some(value.to_owned()).filter(|map| !map.is_empty()),
            ("provider", _, Method::Jwt { provider }) => value.clone_into(provider),
            ("clientcert", "verify-full", _) => parsed.certificate = Some(CertificateCheck::IssuerAndName),
            ("clientcert", _, Method::Certificate) => {
                return Err("cert takes only clientcert=verify-full".to_owned());
            }
            ("clientcert", "verify-ca", _) => parsed.certificate = Some(CertificateCheck::Issuer),
            ("clientcert", ..) => return Err("clientcert must be verify-ca or verify-full".to_owned()),
            ("clientname", "CN", _) => parsed.certificate_name = CertificateName::Common,
            ("clientname", "DN", _) => parsed.certificate_name = CertificateName::Distinguished,
            ("clientname", "URI", _) => parsed.certificate_name = CertificateName::Uri,
            ("clientname", ..) => return Err("clientname must be CN, DN or URI".to_owned()),
            _ => return Err(format!("method {method} has no option \"{name}\"")),
        }
        needs_tls(name)?;
    }

    match &parsed.method {
        Method::Certificate => parsed.certificate = Some(CertificateCheck::IssuerAndName),
        Method::Jwt { provider } if provider.is_empty() => return Err("jwt needs provider=NAME".to_owned()),
        _ => {}
    }
    Ok(parsed)
}
