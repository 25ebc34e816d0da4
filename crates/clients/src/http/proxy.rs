//! Which requests go through a proxy, and how their errors name it.
//!
//! `reqwest` reads the variables, and connects. It reads `NO_PROXY` as curl does. This module adds the forms of Go's
//! `golang.org/x/net/http/httpproxy`, which docker, crane and kubectl use.

use std::env;
use std::error::Error as StdError;
use std::net::IpAddr;
use std::sync::Arc;

use hyper_util::client::proxy::matcher::Matcher;
use quorate_types::error::Error;
use quorate_types::oci::reference::is_loopback_host;
use url::{Host, Position, Url};

/// The variables with the address of a proxy, each in the order in which `reqwest` reads its spellings.
const HTTP_VARIABLES: [&str; 2] = ["HTTP_PROXY", "http_proxy"];
const HTTPS_VARIABLES: [&str; 2] = ["HTTPS_PROXY", "https_proxy"];
const FALLBACK_VARIABLES: [&str; 2] = ["ALL_PROXY", "all_proxy"];
/// Tools disagree on which spelling takes precedence, so the entries of both apply.
const NO_PROXY_VARIABLES: [&str; 2] = ["NO_PROXY", "no_proxy"];

/// The proxy of a request, as a cause of its failure. It lacks the address of the proxy, which may contain a login.
#[derive(Debug, Clone, thiserror::Error)]
#[error("the request went through the proxy in {setting}")]
pub(crate) struct UsedProxy {
    /// The variable or setting with the address.
    setting: &'static str,
    /// The host that the proxy should reach.
    target: String,
    #[source]
    failure: Option<Arc<dyn StdError + Send + Sync>>,
}

impl UsedProxy {
    /// The proxy that the environment sets for a URL; `None` if the connection is direct.
    pub(crate) fn for_url(url: &Url) -> Option<Self> {
        if url.host_str().is_some_and(is_loopback_host) || is_excluded_from_proxy(url) {
            return None;
        }
        Matcher::from_system().intercept(&url.as_str().parse().ok()?)?;

        let own_variables = if url.scheme() == "https" { HTTPS_VARIABLES } else { HTTP_VARIABLES };
        let variable = [own_variables, FALLBACK_VARIABLES].into_iter().find_map(find_variable_with_proxy);
        Some(Self::new(variable.unwrap_or("the settings of the system"), url))
    }

    pub(crate) fn new(setting: &'static str, target: &Url) -> Self {
        Self { setting, target: target[Position::BeforeHost..Position::AfterPort].to_owned(), failure: None }
    }

    /// The next step, for a proxy of the environment.
    pub(crate) fn hint(&self) -> String {
        format!("check the proxy in {}; to connect directly, add `{}` to NO_PROXY", self.setting, self.target)
    }

    /// Makes this proxy the cause and the next step of an error that has no other cause.
    pub(crate) fn blame(self, error: Error) -> Error {
        error.hint(self.hint()).caused_by(self)
    }
}

/// The cause of a failed connection. It names the proxy, but not the URL, which may contain a secret.
pub(crate) fn to_connection_cause(
    failure: reqwest::Error,
    proxy: Option<UsedProxy>,
) -> Box<dyn StdError + Send + Sync> {
    let failure = failure.without_url();
    match proxy {
        Some(proxy) => Box::new(UsedProxy { failure: Some(Arc::new(failure)), ..proxy }),
        None => Box::new(failure),
    }
}

/// The spelling that `reqwest` reads, if its value is the address of a proxy.
fn find_variable_with_proxy(spellings: [&'static str; 2]) -> Option<&'static str> {
    let (name, value) = spellings.into_iter().find_map(|name| Some((name, env::var(name).ok()?)))?;
    (!value.is_empty() && Matcher::builder().all(value).build_strict().is_ok()).then_some(name)
}

/// The hosts of all proxies in the environment.
pub(super) fn list_proxy_hosts() -> Vec<String> {
    let names = [HTTP_VARIABLES, HTTPS_VARIABLES, FALLBACK_VARIABLES].into_iter().flatten();
    names.filter_map(|name| parse_proxy_host(&env::var(name).ok()?)).collect()
}

/// The host in the value of a proxy variable, which may lack a scheme.
fn parse_proxy_host(value: &str) -> Option<String> {
    let url = Url::parse(value)
        .ok()
        .filter(Url::has_host)
        .or_else(|| Url::parse(&format!("http://{value}")).ok())?;
    url.host_str().map(str::to_owned)
}

/// Whether `NO_PROXY` lists the server of a URL.
pub(super) fn is_excluded_from_proxy(url: &Url) -> bool {
    NO_PROXY_VARIABLES.into_iter().filter_map(|name| env::var(name).ok()).any(|list| is_listed(&list, url))
}

fn is_listed(list: &str, url: &Url) -> bool {
    let entries: Vec<String> = list.split(',').filter_map(|entry| to_curl_entry(entry.trim(), url)).collect();
    let matcher = Matcher::builder().all("proxy.invalid").no(entries.join(",")).build_lossy();
    url.as_str().parse().is_ok_and(|uri| matcher.intercept(&uri).is_none())
}

/// An entry of `NO_PROXY` without the parts that only Go reads; `None` if these parts rule out the URL.
fn to_curl_entry(entry: &str, url: &Url) -> Option<String> {
    // The colons of an IPv6 address or network begin no port.
    let has_bare_address = entry.contains('/') || entry.parse::<IpAddr>().is_ok();
    let host = match entry.rsplit_once(':') {
        Some((host, port)) if !has_bare_address && !entry.ends_with(']') => {
            (port.is_empty() || port.parse().ok() == url.port_or_known_default()).then_some(host)?
        }
        _ => entry,
    };

    let host = host.trim_start_matches('[').trim_end_matches(']');
    // A URL has an international name in its ASCII form.
    let host = if host.is_ascii() { host.to_owned() } else { Host::parse(host).ok()?.to_string() };

    // `*.corp.test` matches only the subdomains, but `.corp.test` also matches `corp.test`.
    let Some(domain) = host.strip_prefix("*.") else { return Some(host) };
    let is_domain_itself =
        url.host_str()?.trim_end_matches('.').eq_ignore_ascii_case(domain.trim_end_matches('.'));
    (!is_domain_itself).then(|| format!(".{domain}"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn is_direct(list: &str, server: &str) -> bool {
        is_listed(list, &format!("https://{server}/v2/").parse().unwrap())
    }

    #[test]
    fn each_form_of_go_and_curl_is_read() {
        let forms: [(&str, &[&str], &[&str]); 18] = [
            ("", &[], &["corp.test"]),
            ("*", &["corp.test", "10.0.0.1:5443", "[fd00::1]"], &[]),
            ("corp.test", &["corp.test", "a.corp.test:5443"], &["acorp.test", "corp.test.example"]),
            (".corp.test", &["corp.test", "a.corp.test"], &["acorp.test"]),
            ("*.corp.test", &["a.corp.test", "a.b.corp.test:5443"], &["corp.test", "acorp.test"]),
            ("*corp.test", &[], &["corp.test", "a.corp.test"]),
            ("corp.test:5443", &["corp.test:5443", "a.corp.test:5443"], &["corp.test", "corp.test:544"]),
            ("corp.test:443", &["corp.test"], &["corp.test:5443"]),
            ("corp.test:", &["corp.test", "corp.test:5443"], &["other.test"]),
            (" a.test ,, *.CORP.Test:5443\n", &["a.test", "a.corp.test:5443"], &["a.corp.test"]),
            ("*.bücher.test", &["a.xn--bcher-kva.test"], &["xn--bcher-kva.test"]),
            ("10.0.0.1:5443", &["10.0.0.1:5443"], &["10.0.0.1", "10.0.0.11:5443"]),
            ("10.1.2.3/8", &["10.0.0.1:5443"], &["11.0.0.1"]),
            ("fd00::1:443", &["[fd00::1:443]:5443"], &["[fd00::1]"]),
            ("[FD00:0::1]", &["[fd00::1]", "[fd00::1]:5443"], &["[fd00::2]"]),
            ("[fd00::1]:5443", &["[fd00::1]:5443"], &["[fd00::1]"]),
            ("fd00::/8", &["[fd12::1]:5443"], &["[fe00::1]"]),
            (":443,*.,.,[],corp.test:x,https://corp.test", &[], &["corp.test"]),
        ];

        for (list, direct, proxied) in forms {
            for server in direct {
                assert!(is_direct(list, server), "`{list}` lists {server}");
            }
            for server in proxied {
                assert!(!is_direct(list, server), "`{list}` does not list {server}");
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(2000) })]

        #[test]
        fn an_entry_of_curl_keeps_its_meaning_beside_any_other(
            entry in r" ?(\*|\.?[abAB](\.[ab])?\.?|10\.0\.0\.[01](/[38]1?)?|fd00::[12](:443)?(/16)?) ?",
            other in r"[\[\]*.:/ü ab134]{0,8}",
            server in r"([ab](\.[ab]){0,2}\.?|10\.0\.0\.[12]|\[fd00::[12](:443)?\])(:5443)?",
        ) {
            let curl = Matcher::builder().all("proxy.invalid").no(&entry).build_lossy();
            let expected = curl.intercept(&format!("https://{server}/").parse().unwrap()).is_none();

            prop_assert_eq!(is_direct(&entry, &server), expected);
            let both = format!("{other},{entry}");
            prop_assert_eq!(is_direct(&both, &server), expected || is_direct(&other, &server));
        }
    }
}
