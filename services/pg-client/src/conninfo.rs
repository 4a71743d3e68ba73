//! The two syntaxes of a connection string: `keyword=value` pairs, and URLs.
//!
//! Errors quote nothing, because a badly escaped password can end up in any part of the text.

use crate::error::{Error, Result};

pub(crate) type Pairs = Vec<(String, String)>;

pub(crate) fn parse(text: &str) -> Result<Pairs> {
    match text.strip_prefix("postgresql://").or_else(|| text.strip_prefix("postgres://")) {
        Some(rest) => parse_url(rest),
        None => parse_pairs(text),
    }
}

pub(crate) fn format<'a>(pairs: impl Iterator<Item = &'a (String, String)>) -> String {
    let format_pair = |(keyword, value): &(String, String)| {
        if value.is_empty() || value.contains(|c: char| c.is_whitespace() || c == '\'' || c == '\\') {
            format!("{keyword}='{}'", value.replace('\\', "\\\\").replace('\'', "\\'"))
        } else {
            format!("{keyword}={value}")
        }
    };
    pairs.map(format_pair).collect::<Vec<_>>().join(" ")
}

fn invalid(problem: &str) -> Error {
    Error::Config(problem.to_owned())
}

fn parse_pairs(text: &str) -> Result<Pairs> {
    let (mut rest, mut pairs) = (text.trim_ascii_start(), Pairs::new());
    while !rest.is_empty() {
        let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(rest.len());
        let (keyword, after) = rest.split_at(end);
        let Some(after) = after.trim_ascii_start().strip_prefix('=') else {
            return Err(invalid(
                "missing \"=\" after a keyword; write keyword=value pairs or a postgresql:// URL",
            ));
        };

        let (value, after) = parse_value(after.trim_ascii_start())?;
        pairs.push((keyword.to_owned(), value));
        rest = after.trim_ascii_start();
    }
    Ok(pairs)
}

/// Returns the value at the start of `text`, and the text after it.
fn parse_value(text: &str) -> Result<(String, &str)> {
    let quoted = text.strip_prefix('\'');
    let (mut chars, mut value) = (quoted.unwrap_or(text).chars(), String::new());
    loop {
        match (chars.next(), quoted) {
            (None, Some(_)) => return Err(invalid("unterminated quoted string")),
            (None, None) | (Some('\''), Some(_)) => break,
            (Some(c), None) if c.is_ascii_whitespace() => break,
            (Some('\\'), _) => value.extend(chars.next()),
            (Some(c), _) => value.push(c),
        }
    }
    Ok((value, chars.as_str()))
}

/// Parses `[user[:password]@][host][:port][,...][/dbname][?keyword=value&...]`.
fn parse_url(text: &str) -> Result<Pairs> {
    let authority = text.split_once('/').map_or(text, |(authority, _)| authority);
    let (credentials, rest) = authority.rfind('@').map_or(("", text), |at| (&text[..at], &text[at + 1..]));
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (addresses, database) = rest.split_once('/').unwrap_or((rest, ""));
    if user.contains('?') || database.contains('@') {
        return Err(invalid(
            "the URL is ambiguous; write %2F for \"/\" and %40 for \"@\" in names and passwords",
        ));
    }

    let (hosts, ports): (Vec<&str>, Vec<&str>) =
        addresses.split(',').map(split_address).collect::<Result<_>>()?;
    let (hosts, ports) = (hosts.join(","), ports.join(","));
    let parts = [
        ("user", user),
        ("password", password),
        ("host", hosts.as_str()),
        ("port", ports.as_str()),
        ("dbname", database),
    ];
    let mut pairs = Pairs::new();
    for (keyword, value) in parts.into_iter().filter(|(_, value)| !value.is_empty()) {
        pairs.push((keyword.to_owned(), percent_decode(value)?));
    }

    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        let (keyword, value) = match parameter.split_once('=') {
            // JDBC's spelling, which libpq accepts too.
            Some(("ssl", "true")) => ("sslmode", "require"),
            Some(pair) => pair,
            None => return Err(invalid("missing \"=\" in a parameter of the URL")),
        };
        pairs.push((percent_decode(keyword)?, percent_decode(value)?));
    }
    Ok(pairs)
}

fn split_address(address: &str) -> Result<(&str, &str)> {
    let Some(bracketed) = address.strip_prefix('[') else {
        return Ok(address.split_once(':').unwrap_or((address, "")));
    };
    let parts = bracketed.split_once("]:").or(bracketed.strip_suffix(']').map(|host| (host, "")));
    parts.ok_or_else(|| invalid("write an IPv6 address as [address] or [address]:port"))
}

fn percent_decode(text: &str) -> Result<String> {
    let problem = || invalid("invalid percent-encoding in the URL; write %25 for \"%\"");
    let (mut bytes, mut decoded) = (text.bytes(), Vec::new());
    while let Some(byte) = bytes.next() {
        let mut digit = || bytes.next().and_then(|digit| char::from(digit).to_digit(16)).ok_or_else(problem);
        decoded.push(if byte == b'%' { (digit()? * 16 + digit()?) as u8 } else { byte });
    }
    String::from_utf8(decoded).map_err(|_| problem())
}
