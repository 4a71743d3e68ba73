//! Which requests are answered, and the headers that keep answers from other sites and from caches.

use crate::log_ins::Key;
use hyper::HeaderMap;
use hyper::header::HeaderValue;
use std::net::IpAddr;

const TOKEN_HEADER: &str = "x-console-token";

/// Pages load only the console's own files, and no string ever becomes markup or a script. A browser writes style attributes by
/// itself when somebody types over coloured text.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
    style-src-attr 'unsafe-inline'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; \
    frame-ancestors 'none'; require-trusted-types-for 'script'";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    /// Only on loopback.
    Http,
    Https,
}

/// The console as one request has named it.
pub struct Site {
    scheme: Scheme,
    /// With its port, if the request has one.
    host: String,
}

fn header<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

/// The name without the brackets of an IPv6 address, and the port.
fn split_host(host: &str) -> (&str, Option<u16>) {
    let with_port =
        host.rsplit_once(':').and_then(|(name, port)| Some((name, Some(port.parse::<u16>().ok()?))));
    let (name, port) = with_port.unwrap_or((host, None));
    (name.trim_matches(['[', ']']), port)
}

impl Site {
    /// Without TLS, no certificate tells a browser that another site's name has been pointed at this address.
    ///
    /// # Errors
    /// Why the request is refused.
    pub fn of(scheme: Scheme, headers: &HeaderMap) -> Result<Site, &'static str> {
        let host = header(headers, "host").ok_or("the request names no host")?.to_ascii_lowercase();
        let name = split_host(&host).0;
        let is_loopback = name == "localhost" || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        if scheme == Scheme::Http && !is_loopback {
            return Err("without TLS the console answers only as localhost or by a loopback address");
        }
        Ok(Site { scheme, host })
    }

    /// # Errors
    /// The request does not come from one of the console's own pages.
    pub fn check_origin(&self, headers: &HeaderMap) -> Result<(), &'static str> {
        let scheme = if self.scheme == Scheme::Https { "https" } else { "http" };
        let own = format!("{scheme}://{}", self.host);
        match header(headers, "origin") {
            Some(origin) if origin.eq_ignore_ascii_case(&own) => Ok(()),
            _ => Err(
                "the request does not come from the console's own pages: a proxy must pass on Host and Origin",
            ),
        }
    }

    /// Browsers share cookies between the ports of a host, so each port has a name of its own.
    fn cookie_name(&self) -> String {
        let prefix = if self.scheme == Scheme::Https { "__Host-" } else { "" };
        format!("{prefix}console-{}", split_host(&self.host).1.unwrap_or(0))
    }

    /// The value of Set-Cookie. `None` removes the cookie.
    pub fn cookie(&self, value: Option<&str>) -> HeaderValue {
        let secure = if self.scheme == Scheme::Https { "; Secure" } else { "" };
        let (value, end) = value.map_or(("", "; Max-Age=0"), |value| (value, ""));
        let cookie =
            format!("{}={value}; Path=/; HttpOnly; SameSite=Strict{secure}{end}", self.cookie_name());
        HeaderValue::from_str(&cookie).expect("it has only letters, digits and signs")
    }

    pub fn key(&self, headers: &HeaderMap) -> Option<Key> {
        let name = self.cookie_name();
        // Other programs of this host may have set cookies that are no ASCII, and a proxy may send each in a line of its own.
        let pairs = headers
            .get_all("cookie")
            .into_iter()
            .flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        let mut cookies = pairs.filter_map(|pair| std::str::from_utf8(pair).ok()?.trim().split_once('='));
        let (_, cookie) = cookies.find(|(own, _)| *own == name)?;
        Some(Key { cookie: cookie.to_owned(), token: header(headers, TOKEN_HEADER)?.to_owned() })
    }
}

pub fn protect(headers: &mut HeaderMap) {
    let all = [
        ("content-security-policy", CONTENT_SECURITY_POLICY),
        ("cache-control", "no-store"),
        ("x-content-type-options", "nosniff"),
        ("referrer-policy", "same-origin"),
        ("cross-origin-opener-policy", "same-origin"),
        ("cross-origin-resource-policy", "same-origin"),
    ];
    for (name, value) in all {
        headers.insert(name, HeaderValue::from_static(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.insert(*name, HeaderValue::from_static(value));
        }
        headers
    }

    #[test]
    fn without_tls_only_names_of_loopback_are_answered() {
        let is_answered = |scheme, host| Site::of(scheme, &headers(&[("host", host)])).is_ok();
        for host in ["localhost", "LOCALHOST:81", "127.0.0.1:26281", "[::1]:26281", "[::1]"] {
            assert!(is_answered(Scheme::Http, host), "{host}");
        }
        for host in ["db.example", "localhost.example:81", "127.0.0.1.example", ""] {
            assert!(!is_answered(Scheme::Http, host), "{host}");
        }
        assert!(is_answered(Scheme::Https, "db.example"));
    }

    #[test]
    fn another_scheme_port_or_name_is_another_origin() {
        let site = Site::of(Scheme::Https, &headers(&[("host", "db.example:8443")])).unwrap();
        assert!(site.check_origin(&headers(&[("origin", "https://db.example:8443")])).is_ok());
        assert!(site.check_origin(&headers(&[])).is_err());
        for origin in ["http://db.example:8443", "https://db.example", "https://a.db.example:8443", "null"] {
            assert!(site.check_origin(&headers(&[("origin", origin)])).is_err(), "{origin}");
        }
    }

    #[test]
    fn a_key_needs_the_cookie_of_this_port_and_the_token() {
        let site = Site::of(Scheme::Https, &headers(&[("host", "db.example:8443")])).unwrap();
        assert_eq!(
            site.cookie(Some("b")),
            "__Host-console-8443=b; Path=/; HttpOnly; SameSite=Strict; Secure"
        );

        let cookies = ("cookie", "__Host-console-1=a; __Host-console-8443=b");
        let key = site.key(&headers(&[cookies, (TOKEN_HEADER, "t")])).unwrap();
        assert_eq!((key.cookie.as_str(), key.token.as_str()), ("b", "t"));
        assert!(site.key(&headers(&[cookies])).is_none());

        let mut mixed = headers(&[("cookie", "first=1"), (TOKEN_HEADER, "t")]);
        mixed.append("cookie", HeaderValue::from_bytes(b"other=\xe9; __Host-console-8443=b").unwrap());
        assert_eq!(site.key(&mixed).unwrap().cookie, "b");
    }
}
