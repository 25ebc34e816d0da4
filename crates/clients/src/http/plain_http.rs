//! Which hosts may use plain http: this machine, and the hosts in `--plain-http`.

use quorate_types::error::Error;
use quorate_types::oci::reference::is_loopback_host;
use url::Url;

use super::SecretUrl;
use super::pool::find_certs_folder;

/// The hint for an incomplete URL.
pub const COMPLETE_URL_HINT: &str = "use a whole URL, such as `https://rekor.example`";

/// Whether a registry is reached without TLS. An image reference has no scheme, so the option must also name the port:
/// another port of the host may have TLS.
pub(super) fn is_used_for_registry(authority: &str, plain_http: &[String], tls: &[String]) -> bool {
    // A registry with certificates in `certs.d` uses TLS, even on loopback.
    let is_local = is_loopback_host(authority) && find_certs_folder(authority).is_none();
    (is_local || contains_host(plain_http, authority)) && !contains_host(tls, authority)
}

/// Whether the URL of a service may begin with `http://`. The option may leave out the port.
pub(crate) fn is_allowed_for_service(url: &Url, plain_http: &[String]) -> bool {
    let host = url.host_str().unwrap_or_default();
    let is_named_with_port =
        url.port().is_some_and(|port| contains_host(plain_http, &format!("{host}:{port}")));
    is_loopback_host(host) || contains_host(plain_http, host) || is_named_with_port
}

/// Accepts https, and plain http only for this machine and the hosts in `--plain-http`.
pub fn require_secure_url(url: &Url, plain_http: &[String]) -> Result<(), Error> {
    require_https_without_login(url, &format!("`{url}`"), plain_http)
}

/// Like [`require_secure_url`], but the error only shows the host.
pub fn require_secure_secret_url(url: &SecretUrl, plain_http: &[String]) -> Result<(), Error> {
    require_https_without_login(url.expose(), &format!("the URL at `{url}`"), plain_http)
}

fn require_https_without_login(url: &Url, name: &str, plain_http: &[String]) -> Result<(), Error> {
    if !url.username().is_empty() || url.password().is_some() {
        // The message must not contain the login.
        return Err(Error::invalid_request("the URL of a service contains a login")
            .hint("remove the login: these services need none"));
    }

    let host = url.host_str().unwrap_or_default();
    match url.scheme() {
        "https" => Ok(()),
        "http" if is_allowed_for_service(url, plain_http) => Ok(()),
        "http" => Err(Error::invalid_request(format!("{name} is not https"))
            .hint(format!("`--plain-http {host}` allows plain http for this host"))),
        _ => Err(Error::invalid_request(format!("{name} is not https")).hint(COMPLETE_URL_HINT)),
    }
}

fn contains_host(hosts: &[String], host: &str) -> bool {
    hosts.iter().any(|named| named.eq_ignore_ascii_case(host))
}
