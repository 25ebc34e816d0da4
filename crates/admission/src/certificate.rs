//! The TLS certificate of the webhook, and the authority that signs it. Only this webhook uses the authority.

use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use quorate_system::{clock, files};
use quorate_types::error::Error;
use rcgen::string::Ia5String;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, SanType,
};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use webpki::{ALL_VERIFICATION_ALGS, EndEntityCert, KeyUsage, anchor_from_trusted_cert};
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

use super::read_option_file;
use super::server::ServerIdentity;

/// Ten years.
const AUTHORITY_VALIDITY: SignedDuration = SignedDuration::from_hours(24 * 3_652);
/// A new certificate renews its authority if that has less than a year left.
const AUTHORITY_RENEWED_WITHIN: SignedDuration = SignedDuration::from_hours(24 * 365);
/// The webhook warns this long before its certificate expires.
const EXPIRY_WARNING_PERIOD: SignedDuration = SignedDuration::from_hours(24 * 30);
const RENEW_HINT: &str = "run `quorate webhook certificate FOLDER --namespace NAME`, and store the result in the Secret `quorate-webhook`";
/// Certificates are valid from a little earlier, for clocks that are behind.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_hours(1);

/// The certificate that was written.
#[derive(Debug)]
pub struct IssuedCertificate {
    /// Whether `ca.crt` is new. Then it must be installed in the cluster.
    pub new_authority: bool,
    /// When the certificate expires.
    pub until: Timestamp,
    /// When the previous authority expires, if it was renewed for that reason.
    pub previous_authority_expiry: Option<Timestamp>,
}

/// A folder with an authority, and a certificate that it signed.
pub struct CertificateFolder(PathBuf);

impl CertificateFolder {
    /// The files in `folder`.
    pub fn new(folder: &Path) -> Self {
        Self(folder.to_owned())
    }

    /// The path of a file in the folder: `ca.crt`, `ca.key`, `tls.crt` or `tls.key`.
    pub fn file_path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// Creates a certificate for the server `server_name`, signed by the authority in the folder.
    ///
    /// The certificate lasts as long as the authority, because it cannot be revoked anyway. A missing authority is
    /// created. In its last year, it is renewed with the same key.
    ///
    /// # Errors
    /// If a file cannot be read or written, or is malformed.
    pub fn issue_certificate(&self, server_name: &str) -> Result<IssuedCertificate, Error> {
        std::fs::create_dir_all(&self.0).map_err(|error| file_error("make", &self.0, error))?;
        // Users create the folder beside their manifests, which are often in git.
        if !self.file_path(".gitignore").exists() {
            self.write_file(".gitignore", b"/ca.key\n/tls.key\n", false)?;
        }
        let now = clock::now();

        let (authority_key, existing_authority) = self.load_or_create_authority()?;
        let authority_expiry = existing_authority.as_deref().and_then(certificate_expiry);
        let previous_authority_expiry = authority_expiry.filter(|end| *end < now + AUTHORITY_RENEWED_WITHIN);
        let new_authority = authority_expiry.is_none() || previous_authority_expiry.is_some();

        let params = authority_params(now)?;
        let authority = match existing_authority {
            Some(known) if !new_authority => known,
            _ => params.self_signed(&authority_key).map_err(generation_error)?.pem().into_bytes(),
        };

        let expiry = certificate_expiry(&authority).unwrap_or(now);
        let server_key = KeyPair::generate().map_err(generation_error)?;
        let certificate = server_params(server_name, now, expiry)?
            .signed_by(&server_key, &Issuer::new(params, &authority_key))
            .map_err(generation_error)?
            .pem();
        if !is_issued_by(certificate.as_bytes(), &authority) {
            let why = format!("`ca.crt` in `{}` is not the authority of `ca.key`", self.0.display());
            return Err(Error::invalid_request(why)
                .hint("use another folder: `quorate` creates a new authority there"));
        }

        if new_authority {
            self.write_file("ca.crt", &authority, false)?;
        }
        self.write_file("tls.key", server_key.serialize_pem().as_bytes(), true)?;
        // Replicas need the authority to recognise each other.
        self.write_file("tls.crt", &[certificate.as_bytes(), &authority].concat(), false)?;

        Ok(IssuedCertificate { new_authority, until: expiry, previous_authority_expiry })
    }

    /// The key of the authority and its certificate. A missing key is created if there is no certificate
    /// either.
    fn load_or_create_authority(&self) -> Result<(KeyPair, Option<Vec<u8>>), Error> {
        let invalid = |name: &str, what| {
            Error::invalid_request(format!("`{}` is not {what}", self.file_path(name).display()))
        };

        let certificate = self.read_file_if_present("ca.crt")?;
        if certificate.as_deref().is_some_and(|certificate| certificate_expiry(certificate).is_none()) {
            return Err(invalid("ca.crt", "a certificate"));
        }

        let key = match self.read_file_if_present("ca.key")? {
            Some(key) => KeyPair::from_pem(&String::from_utf8_lossy(&key))
                .map_err(|error| invalid("ca.key", "a key").caused_by(error))?,
            None if certificate.is_some() => {
                let why = format!("`{}` has a `ca.crt` without its `ca.key`", self.0.display());
                return Err(Error::invalid_request(why).hint(
                    "put the key there, or use another folder; a new authority must first be installed in the cluster",
                ));
            }
            None => {
                let key = KeyPair::generate().map_err(generation_error)?;
                self.write_file("ca.key", key.serialize_pem().as_bytes(), true)?;
                key
            }
        };

        Ok((key, certificate))
    }

    fn read_file_if_present(&self, name: &str) -> Result<Option<Vec<u8>>, Error> {
        let path = self.file_path(name);
        if !path.exists() {
            return Ok(None);
        }

        files::read_file(&path).map(Some).map_err(|error| file_error("read", &path, error))
    }

    /// Writes a file, or replaces it.
    fn write_file(&self, name: &str, bytes: &[u8], is_secret: bool) -> Result<(), Error> {
        let path = self.file_path(name);
        let done = if path.exists() {
            files::write_file(&path, bytes)
        } else {
            files::write_new_file(&path, bytes, is_secret)
        };
        done.map_err(|error| file_error("write", &path, error))
    }
}

/// When the first certificate of a PEM file expires.
pub fn certificate_expiry(certificate: &[u8]) -> Option<Timestamp> {
    read_expiry(&CertificateDer::from_pem_slice(certificate).ok()?)
}

/// When a certificate or one of its authorities expires. They are in one PEM file.
pub(super) fn chain_expiry(chain: &[u8]) -> Option<Timestamp> {
    CertificateDer::pem_slice_iter(chain).flatten().filter_map(|one| read_expiry(&one)).min()
}

/// The warning for a chain of certificates that expires soon, or has expired.
pub(super) fn describe_near_expiry(chain: &[u8]) -> Option<String> {
    let now = clock::now();
    let expiry = chain_expiry(chain).filter(|expiry| *expiry <= now + EXPIRY_WARNING_PERIOD)?;
    let verb = if expiry < now { "expired" } else { "expires" };
    Some(format!(
        "the certificate of the webhook {verb} at {expiry}. After that time, the API server cannot call the webhook. \
         To renew it, {RENEW_HINT}"
    ))
}

fn read_expiry(certificate: &CertificateDer<'_>) -> Option<Timestamp> {
    let not_after = Certificate::from_der(certificate).ok()?.tbs_certificate.validity.not_after;
    Timestamp::from_second(i64::try_from(not_after.to_unix_duration().as_secs()).ok()?).ok()
}

/// Whether `authority` signed a server certificate that is valid now. Both are PEM files; the first
/// certificate counts.
pub(crate) fn is_issued_by(certificate: &[u8], authority: &[u8]) -> bool {
    let verified = || {
        let authority = CertificateDer::from_pem_slice(authority).ok()?;
        let anchors = [anchor_from_trusted_cert(&authority).ok()?];
        let certificate = CertificateDer::from_pem_slice(certificate).ok()?;
        let certificate = EndEntityCert::try_from(&certificate).ok()?;

        let now = unix_time_now();
        let usage = KeyUsage::server_auth();
        let found =
            certificate.verify_for_usage(ALL_VERIFICATION_ALGS, &anchors, &[], now, usage, None, None);
        found.ok().map(|_| ())
    };
    verified().is_some()
}

fn unix_time_now() -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs(clock::now().as_second().unsigned_abs()))
}

/// The files with the certificate of the server and its key.
#[derive(Clone, Copy)]
pub struct ServerCertificateFiles<'a> {
    pub certificate: &'a Path,
    pub key: &'a Path,
}

/// The certificate of the server with its chain, and its key. Both are PEM.
#[derive(PartialEq, Eq)]
pub(super) struct ServerCertificate {
    pub(super) chain: Vec<u8>,
    pub(super) key: Vec<u8>,
}

impl ServerCertificateFiles<'_> {
    /// Reads both files. cert-manager writes the authority into a third file.
    pub(super) fn read(self) -> Result<ServerCertificate, Error> {
        let mut chain = read_option_file(self.certificate)?;
        let key = read_option_file(self.key)?;

        let authority = files::read_file(&self.certificate.with_file_name("ca.crt")).unwrap_or_default();
        if is_issued_by(&chain, &authority) && !chain.ends_with(&authority) {
            chain.extend([b"\n", &*authority].concat());
        }

        Ok(ServerCertificate { chain, key })
    }
}

impl ServerCertificate {
    /// When the certificate expires, as Unix time.
    pub(super) fn expiry_unix_time(&self) -> i64 {
        chain_expiry(&self.chain).map_or(0, Timestamp::as_second)
    }
}

/// Checks that the webhook can start with a certificate, and that the API server accepts it for `server_name`. Returns a
/// warning if it expires soon, or if only the API server can decide: it knows more kinds of certificates.
///
/// If the certificate `is_in_use` by the running webhook, its own faults are only a warning: the upgrade may bring the new one.
pub fn check_server_certificate(
    files: ServerCertificateFiles<'_>,
    authority_file: Option<&Path>,
    server_name: &str,
    is_in_use: bool,
) -> Result<Option<String>, Error> {
    const AUTHORITY_HINT: &str = "give `authority` the `ca.crt` from the folder of the certificate in the Secret \
        `quorate-webhook`. To replace the authority, first give it a file with the old and the new `ca.crt`";
    let failure = |why: &str, hint: &str| {
        Err(Error::invalid_request(format!("the API server could not verify the webhook: {why}")).hint(hint))
    };

    let own_fault = |why: &str| {
        if !is_in_use {
            return failure(why, RENEW_HINT);
        }
        Ok(Some(format!(
            "the API server cannot verify the running webhook: {why}. To renew it, {RENEW_HINT}"
        )))
    };

    let served = files.read()?;
    ServerIdentity::new(&served.chain, &served.key)?;
    let Some(authority_file) = authority_file else {
        return failure(
            "it gets no authority",
            "set `authority`, or let cert-manager create the certificate",
        );
    };

    let chain: Vec<_> = CertificateDer::pem_slice_iter(&served.chain).flatten().collect();
    let authorities: Vec<_> =
        CertificateDer::pem_slice_iter(&read_option_file(authority_file)?).flatten().collect();
    match verify_chain(&chain, &authorities, server_name) {
        Ok(()) => Ok(describe_near_expiry(&served.chain)),
        Err(webpki::Error::CertExpired { .. } | webpki::Error::CertNotValidYet { .. }) => {
            own_fault("its certificate is not valid now")
        }
        Err(webpki::Error::CertNotValidForName(_)) => {
            own_fault(&format!("its certificate is not for `{server_name}`"))
        }
        Err(webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey) => {
            failure("its certificate is from another authority", AUTHORITY_HINT)
        }
        Err(other) => Ok(Some(format!("the certificate is not checked against the authority: {other}"))),
    }
}

fn verify_chain(
    chain: &[CertificateDer<'_>],
    authorities: &[CertificateDer<'_>],
    server_name: &str,
) -> Result<(), webpki::Error> {
    let (first, intermediates) = chain.split_first().ok_or(webpki::Error::BadDer)?;
    let certificate = EndEntityCert::try_from(first)?;
    let name = ServerName::try_from(server_name).map_err(|_| webpki::Error::MalformedDnsIdentifier)?;
    certificate.verify_is_valid_for_subject_name(&name)?;

    let anchors: Vec<_> = authorities.iter().flat_map(anchor_from_trusted_cert).collect();
    let usage = KeyUsage::server_auth();
    match certificate.verify_for_usage(
        ALL_VERIFICATION_ALGS,
        &anchors,
        intermediates,
        unix_time_now(),
        usage,
        None,
        None,
    ) {
        // The API server accepts a certificate that is its own authority.
        Err(webpki::Error::CaUsedAsEndEntity) if authorities.contains(first) => Ok(()),
        Err(webpki::Error::CaUsedAsEndEntity) if chain.len() == 1 => Err(webpki::Error::UnknownIssuer),
        result => result.map(drop),
    }
}

/// All authorities have the same name, so that a renewed authority verifies older certificates.
fn authority_params(now: Timestamp) -> Result<CertificateParams, Error> {
    let mut params = certificate_params("quorate webhook authority", now, now + AUTHORITY_VALIDITY)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

fn server_params(server_name: &str, now: Timestamp, expiry: Timestamp) -> Result<CertificateParams, Error> {
    let mut params = certificate_params("quorate webhook", now, expiry)?;
    let dns = Ia5String::try_from(server_name).map_err(|error| {
        Error::invalid_request(format!("`{server_name}` is not a valid server name")).caused_by(error)
    })?;

    params.subject_alt_names = vec![SanType::DnsName(dns)];
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

fn certificate_params(
    common_name: &str,
    now: Timestamp,
    expiry: Timestamp,
) -> Result<CertificateParams, Error> {
    let date = |at: Timestamp| {
        (std::time::UNIX_EPOCH + std::time::Duration::from_secs(at.as_second().unsigned_abs())).into()
    };

    let mut params = CertificateParams::new(Vec::new()).map_err(generation_error)?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    params.not_before = date(now - CLOCK_TOLERANCE);
    params.not_after = date(expiry);
    Ok(params)
}

fn generation_error(error: rcgen::Error) -> Error {
    Error::undecided("cannot make the certificate").caused_by(error)
}

fn file_error(action: &str, path: &Path, error: std::io::Error) -> Error {
    Error::invalid_request(format!("cannot {action} `{}`", path.display())).caused_by(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_authority_is_kept_and_certificates_are_renewed() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = CertificateFolder::new(&temporary.path().join("webhook"));
        let read = |name: &str| std::fs::read(folder.file_path(name)).unwrap();
        let first = folder.issue_certificate("quorate.quorate.svc").unwrap();
        let (authority, certificate) = (read("ca.crt"), read("tls.crt"));
        assert_eq!([&certificate, &authority].map(|one| certificate_expiry(one)), [Some(first.until); 2]);
        assert!(
            first.new_authority && !folder.issue_certificate("quorate.quorate.svc").unwrap().new_authority
        );
        assert_eq!(read("ca.crt"), authority);
        assert_ne!(read("tls.crt"), certificate);
        std::fs::write(folder.file_path("ca.key"), KeyPair::generate().unwrap().serialize_pem()).unwrap();
        let why = folder.issue_certificate("quorate.quorate.svc").unwrap_err().to_string();
        assert!(why.contains("not the authority of `ca.key`"), "{why}");
        std::fs::remove_file(folder.file_path("ca.key")).unwrap();
        assert!(
            folder
                .issue_certificate("quorate.quorate.svc")
                .unwrap_err()
                .to_string()
                .contains("without its `ca.key`")
        );
        assert!(certificate_expiry(b"nothing").is_none());
    }

    #[test]
    fn the_warning_begins_30_days_before_any_certificate_of_the_chain_expires() {
        let key = KeyPair::generate().unwrap();
        let lasting = |days: i64| {
            let end = clock::now() + SignedDuration::from_hours(24 * days);
            authority_params(end - AUTHORITY_VALIDITY).unwrap().self_signed(&key).unwrap().pem()
        };
        let warn = |own, authority| describe_near_expiry((lasting(own) + &lasting(authority)).as_bytes());

        assert_eq!(warn(31, 3_000), None);
        assert!(warn(29, 3_000).unwrap().contains("expires at"));
        assert!(warn(3_000, 29).unwrap().contains("expires at"));
        assert!(warn(-1, 3_000).unwrap().contains("expired at"));
    }

    #[test]
    fn an_authority_that_expires_too_early_is_renewed() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = CertificateFolder::new(temporary.path());
        let key = KeyPair::generate().unwrap();
        std::fs::write(folder.file_path("ca.key"), key.serialize_pem()).unwrap();
        for days in [-1, 30] {
            let end = clock::now() + SignedDuration::from_hours(24 * days);
            let old = authority_params(end - AUTHORITY_VALIDITY).unwrap().self_signed(&key).unwrap().pem();
            std::fs::write(folder.file_path("ca.crt"), &old).unwrap();
            let written = folder.issue_certificate("quorate.quorate.svc").unwrap();
            assert_eq!(written.previous_authority_expiry.map(Timestamp::as_second), Some(end.as_second()));
            let [authority, certificate] =
                ["ca.crt", "tls.crt"].map(|name| std::fs::read(folder.file_path(name)).unwrap());
            assert!(written.new_authority && certificate_expiry(&authority) == Some(written.until));
            // The cluster may still use the old authority.
            assert!(is_issued_by(&certificate, &authority) && is_issued_by(&certificate, old.as_bytes()));
            assert!(!folder.issue_certificate("quorate.quorate.svc").unwrap().new_authority);
        }
    }
}
