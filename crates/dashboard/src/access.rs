//! Who may read, and who a request counts against.

use std::collections::BTreeSet;
use std::net::IpAddr;

use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderName, StatusCode, header};
use bigfleet_net::grpc::Connection;
use bigfleet_net::tls::access::READERS;
use bigfleet_types::ClusterId;
use ipnet::IpNet;
use jiff::Timestamp;

use crate::problem::Problem;
use crate::rate::RateLimit;
use crate::scope::{MAX_CLUSTERS, Scope};
use crate::session::{COOKIE, Token};
use crate::{Auth, Error, Options};

const MIN_TOKEN_CHARS: usize = 16;

#[derive(Debug)]
enum Mode {
    Loopback,
    Open,
    Token(Box<Token>),
    Proxy(HeaderName),
    Mtls,
}

#[derive(Debug)]
pub(crate) struct Access {
    mode: Mode,
    trusted_proxies: Vec<IpNet>,
    rate: RateLimit,
    /// Empty for all.
    clusters: BTreeSet<String>,
    clusters_header: Option<HeaderName>,
}

pub(crate) fn header_text(request: &Parts, name: impl header::AsHeaderName) -> Option<&str> {
    request.headers.get(name)?.to_str().ok()
}

fn remote(request: &Parts) -> Option<IpAddr> {
    Some(request.extensions.get::<Connection>()?.remote?.ip().to_canonical())
}

impl Access {
    pub(crate) fn new(options: &Options) -> Result<Self, Error> {
        let refuse = |problem: String| Err(Error::Setting(problem));
        let mode = match &options.auth {
            Auth::Loopback => Mode::Loopback,
            Auth::Open => Mode::Open,
            Auth::Mtls(_) => Mode::Mtls,
            Auth::Token(token)
                if token.len() >= MIN_TOKEN_CHARS && token.bytes().all(|byte| byte.is_ascii_graphic()) =>
            {
                Mode::Token(Box::new(Token::new(token)))
            }
            Auth::Token(_) => {
                return refuse(format!(
                    "--auth-token-file: the token must be one word of at least {MIN_TOKEN_CHARS} ASCII characters; make one \
                     with `openssl rand -hex 32`"
                ));
            }
            Auth::Proxy(_) if options.trusted_proxies.is_empty() => {
                return refuse("--auth=proxy: give the proxy's addresses with --trusted-proxy".to_owned());
            }
            Auth::Proxy(name) => match name.parse() {
                Ok(name) => Mode::Proxy(name),
                Err(_) => return refuse(format!("--auth-proxy-header: {name:?} is no header name")),
            },
        };
        if options.clusters.len() > MAX_CLUSTERS {
            return refuse(format!("--clusters: give at most {MAX_CLUSTERS}"));
        }
        for id in &options.clusters {
            ClusterId::parse(id).map_err(|error| Error::Setting(format!("--clusters: {id:?} {error}")))?;
        }
        let clusters_header = match (&options.clusters_header, &mode) {
            (None, _) => None,
            (Some(name), Mode::Proxy(_)) => match name.parse() {
                Ok(name) => Some(name),
                Err(_) => return refuse(format!("--auth-proxy-clusters-header: {name:?} is no header name")),
            },
            _ => {
                return refuse("--auth-proxy-clusters-header: has no effect without --auth=proxy".to_owned());
            }
        };
        Ok(Self {
            mode,
            clusters: options.clusters.iter().cloned().collect(),
            clusters_header,
            trusted_proxies: options.trusted_proxies.clone(),
            rate: RateLimit::per_second(options.rate_limit),
        })
    }

    pub(crate) fn token(&self) -> Option<&Token> {
        if let Mode::Token(token) = &self.mode { Some(token) } else { None }
    }

    /// A header that only a trusted proxy may set.
    pub(crate) fn forwarded<'a>(&self, request: &'a Parts, name: &str) -> Option<&'a str> {
        let is_trusted =
            remote(request).is_some_and(|ip| self.trusted_proxies.iter().any(|net| net.contains(&ip)));
        // A proxy appends its own value to those that its client sent.
        request.headers.get_all(name).iter().next_back().filter(|_| is_trusted)?.to_str().ok()
    }

    /// Without authentication, a page of another site could reach a loopback port through a name that it controls.
    pub(crate) fn check_host(&self, request: &Parts) -> Result<(), Problem> {
        let authority = header_text(request, header::HOST).and_then(|host| host.parse::<Authority>().ok());
        let is_loopback = |host: &str| {
            host.eq_ignore_ascii_case("localhost")
                || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
        };
        if !matches!(self.mode, Mode::Loopback)
            || authority.is_some_and(|authority| is_loopback(authority.host()))
        {
            return Ok(());
        }
        let hint = "open it as localhost or 127.0.0.1, or run `bigfleet dashboard` with --auth";
        Err(Problem::new(
            StatusCode::FORBIDDEN,
            "without authentication, the Host header must name loopback",
            hint,
        ))
    }

    fn proxy_user<'a>(&self, request: &'a Parts) -> Option<&'a str> {
        let Mode::Proxy(name) = &self.mode else { return None };
        self.forwarded(request, name.as_str()).filter(|user| !user.is_empty())
    }

    pub(crate) fn check_rate(&self, request: &Parts) -> Result<(), Problem> {
        let behind_proxy = || self.forwarded(request, "x-forwarded-for")?.rsplit(',').next();
        let client = self.proxy_user(request).or_else(behind_proxy).map(|client| client.trim().to_owned());
        if self.rate.allows(client.or_else(|| Some(remote(request)?.to_string())).unwrap_or_default()) {
            return Ok(());
        }
        let hint = "ask less often, or raise --rate-limit; behind a proxy, set --trusted-proxy so that clients are told apart";
        Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, "too many requests from this client", hint))
    }

    /// The clusters that an authenticated request may see; `None` for the whole fleet.
    pub(crate) fn scope(&self, request: &Parts) -> Result<Option<Scope>, Problem> {
        let given = (!self.clusters.is_empty()).then(|| Scope(self.clusters.clone()));
        let Some(name) = &self.clusters_header else { return Ok(given) };
        let list = self.forwarded(request, name.as_str()).unwrap_or_default();
        if list.trim() == "*" {
            return Ok(given);
        }
        let is_allowed =
            |id: &&str| ClusterId::parse(id).is_ok() && (given.is_none() || self.clusters.contains(*id));
        let ids = BTreeSet::from_iter(list.split(',').map(str::trim).filter(is_allowed).map(str::to_owned));
        if (1..=MAX_CLUSTERS).contains(&ids.len()) {
            return Ok(Some(Scope(ids)));
        }
        Err(Problem::new(
            StatusCode::FORBIDDEN,
            format!("the header {name} names {} clusters that this dashboard shows", ids.len()),
            &format!("the proxy must list 1 to {MAX_CLUSTERS} clusters for each user, or * for all"),
        ))
    }

    pub(crate) fn authenticate(&self, request: &Parts) -> Result<(), Problem> {
        match &self.mode {
            Mode::Loopback | Mode::Open => Ok(()),
            Mode::Token(token) if shows_token(request, token) => Ok(()),
            Mode::Token(_) => {
                let hint = "log in, or send `Authorization: Bearer TOKEN`";
                Err(Problem::new(StatusCode::UNAUTHORIZED, "the request has no valid token or session", hint))
            }
            Mode::Proxy(_) if self.proxy_user(request).is_some() => Ok(()),
            Mode::Proxy(name) => {
                let error = format!("the request does not come from a trusted proxy with the header {name}");
                Err(Problem::new(
                    StatusCode::FORBIDDEN,
                    error,
                    "go through the proxy, or check --trusted-proxy",
                ))
            }
            Mode::Mtls => {
                let peer =
                    request.extensions.get::<Connection>().and_then(|connection| connection.peer.as_ref());
                if peer.is_some_and(|peer| {
                    peer.0.as_ref().is_ok_and(|identity| READERS.contains(&identity.role))
                }) {
                    return Ok(());
                }
                let hint = "use a readonly or admin certificate";
                Err(Problem::new(
                    StatusCode::FORBIDDEN,
                    "this client certificate may not read the fleet",
                    hint,
                ))
            }
        }
    }
}

fn shows_token(request: &Parts, token: &Token) -> bool {
    let bearer = header_text(request, header::AUTHORIZATION).and_then(|value| value.split_once(' '));
    let cookies = request.headers.get_all(header::COOKIE).iter().filter_map(|line| line.to_str().ok());
    let mut cookies =
        cookies.flat_map(|line| line.split(';')).filter_map(|cookie| cookie.trim().split_once('='));
    bearer.is_some_and(|(scheme, candidate)| {
        scheme.eq_ignore_ascii_case("bearer") && token.matches(candidate.trim())
    }) || cookies
        .any(|(name, value)| name == COOKIE && token.accepts_session(value, Timestamp::now().as_second()))
}
