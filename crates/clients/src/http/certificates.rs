//! Verifies server certificates, and selects the client certificate.
//!
//! A server certificate is accepted if an authority of the system or of the CA file signed it, or if the CA
//! file contains the certificate itself. The second case is for certificates made with `openssl req -x509`,
//! as many guides for private registries recommend. rustls refuses them, because they claim to be their own
//! authority.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_types::encoding::decode_text;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, Error, OtherError, RootCertStore};
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{KeyUsage, SubjectAltName};

use super::authorities::{read_authorities_from_variables, system_verifier, verifier_for_authorities};
use crate::verify_handshakes_with_provider;

/// Certificates from the CA file, and from the `certs.d` folder of a host.
#[derive(Default, Clone)]
pub(super) struct TlsCertificates {
    all: Vec<CertificateDer<'static>>,
    /// The certificates among them that may sign others.
    authorities: Vec<CertificateDer<'static>>,
    /// The client certificate, for servers that request one.
    client: Option<ClientCertificate>,
}

type ClientCertificate = Arc<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)>;

/// The blocks of a PEM file, at least one. The text between them may be damaged, because bundles have comments in Latin-1.
fn parse_pem_file<T: PemObject>(bytes: &[u8], kind: &str) -> Result<Vec<T>, String> {
    let text = decode_text(bytes);
    let blocks: Result<Vec<T>, _> = T::pem_slice_iter(text.clone().into_lossy().as_bytes()).collect();

    match (blocks, text.into_intact()) {
        (Ok(blocks), _) if !blocks.is_empty() => Ok(blocks),
        (_, Err(damage)) => Err(format!("it contains no readable {kind}, and {damage}")),
        (Ok(_), Ok(_)) => Err(format!("it contains no {kind}")),
        (Err(error), Ok(_)) => Err(error.to_string()),
    }
}

impl TlsCertificates {
    /// Reads a CA file: certificates in PEM, or one in DER.
    pub(super) fn read_ca_file(path: &Path) -> Result<Self, String> {
        let bytes = std::fs::read(path).map_err(|error| error.to_string())?;
        let certificates = if Certificate::from_der(&bytes).is_ok() {
            vec![CertificateDer::from(bytes)]
        } else {
            parse_pem_file(&bytes, "certificate")?
        };

        let authorities: Vec<_> =
            certificates.iter().filter(|one| !is_server_certificate(one)).cloned().collect();
        for authority in &authorities {
            RootCertStore::empty().add(authority.clone()).map_err(|error| error.to_string())?;
        }
        Ok(Self { all: certificates, authorities, client: None })
    }

    /// Adds the certificates that docker and podman use for a host. `*.crt` are authorities; `*.cert` with
    /// `*.key` is the client certificate. Files without read permission are skipped.
    pub(super) fn with_certs_folder(mut self, folder: &Path) -> Result<Self, String> {
        let describe_failure =
            |path: &Path, why: &dyn std::fmt::Display| format!("{}: {why}", path.display());

        let entries = std::fs::read_dir(folder).map_err(|error| describe_failure(folder, &error))?;
        let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        files.sort();

        for file in files {
            match file.extension().and_then(|end| end.to_str()) {
                Some("crt" | "cert") if !is_readable_or_missing(&file) => {}
                Some("cert") if !is_readable_or_missing(&file.with_extension("key")) => {}
                Some("crt") => {
                    let more = Self::read_ca_file(&file).map_err(|why| describe_failure(&file, &why))?;
                    self.all.extend(more.all);
                    self.authorities.extend(more.authorities);
                }
                Some("cert") => {
                    let chain = Self::read_ca_file(&file).map_err(|why| describe_failure(&file, &why))?.all;
                    let key_file = file.with_extension("key");
                    let private_key = std::fs::read(&key_file)
                        .map_err(|error| error.to_string())
                        .and_then(|bytes| parse_pem_file(&bytes, "private key"))
                        .map_err(|why| describe_failure(&key_file, &why))?
                        .swap_remove(0);
                    self.client = Some(Arc::new((chain, private_key)));
                }
                _ => {}
            }
        }
        Ok(self)
    }

    /// The TLS configuration of a client.
    pub(super) fn to_client_config(&self) -> Result<ClientConfig, String> {
        let provider = crypto_provider();
        let verifier = CaFileVerifier {
            ca_file_certificates: self.all.clone(),
            chain_verifiers: self.list_chain_verifiers(&provider)?,
            provider: provider.clone(),
        };

        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match self.client.as_deref() {
            Some((chain, key)) => config
                .with_client_auth_cert(chain.clone(), key.clone_key())
                .map_err(|error| format!("the certificate of this client: {error}"))?,
            None => config.with_no_client_auth(),
        };
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(config)
    }

    /// The verifiers for certificates that the CA file does not contain: first for the user's authorities, and then for
    /// the system's authorities, unless a variable replaces them.
    fn list_chain_verifiers(
        &self,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Vec<Arc<dyn ServerCertVerifier>>, String> {
        let from_variables = read_authorities_from_variables();
        let system = if from_variables.is_none() { system_verifier(provider) } else { None };
        let authorities = self.authorities.iter().cloned().chain(from_variables.into_iter().flatten());

        let verifiers: Vec<_> =
            verifier_for_authorities(authorities, provider).into_iter().chain(system).collect();
        if verifiers.is_empty() && self.all.is_empty() {
            return Err("SSL_CERT_FILE or SSL_CERT_DIR is set, but contains no certificates".to_owned());
        }
        Ok(verifiers)
    }
}

fn crypto_provider() -> Arc<CryptoProvider> {
    CryptoProvider::get_default().cloned().unwrap_or_else(|| Arc::new(crate::new_tls_provider()))
}

/// The TLS configuration of a client that never uses TLS. It accepts no certificate, and reads no file.
pub(super) fn config_without_roots() -> Result<ClientConfig, String> {
    let config = ClientConfig::builder_with_provider(crypto_provider()).with_safe_default_protocol_versions();
    Ok(config
        .map_err(|error| error.to_string())?
        .with_root_certificates(RootCertStore::empty())
        .with_no_client_auth())
}

/// Whether a file is readable or missing.
fn is_readable_or_missing(file: &Path) -> bool {
    !std::fs::File::open(file).is_err_and(|error| error.kind() == std::io::ErrorKind::PermissionDenied)
}

/// Whether a certificate belongs to a server and not to an authority: it names a host, and its key usage does
/// not include signing certificates. `CA:TRUE` means nothing, because `openssl req -x509` always adds it.
fn is_server_certificate(certificate: &CertificateDer<'_>) -> bool {
    let Ok(certificate) = Certificate::from_der(certificate) else {
        return false;
    };
    let usage = certificate.tbs_certificate.get::<KeyUsage>().ok().flatten();
    has_host_name(&certificate) && !usage.is_some_and(|(_, usage)| usage.key_cert_sign())
}

fn has_host_name(certificate: &Certificate) -> bool {
    let names = certificate.tbs_certificate.get::<SubjectAltName>().ok().flatten();
    let is_host = |name: &GeneralName| matches!(name, GeneralName::DnsName(_) | GeneralName::IpAddress(_));
    names.is_some_and(|(_, names)| names.0.iter().any(is_host))
}

/// Accepts the certificates of the CA file directly, and each other certificate that one of its verifiers accepts.
#[derive(Debug)]
struct CaFileVerifier {
    ca_file_certificates: Vec<CertificateDer<'static>>,
    chain_verifiers: Vec<Arc<dyn ServerCertVerifier>>,
    provider: Arc<CryptoProvider>,
}

/// Problems for which rustls has no message, or a misleading one.
#[derive(Debug, thiserror::Error)]
enum CertificateProblem {
    #[error(
        "the CA file contains a certificate that signed it, but that may not sign others: \
         it names a host, and has no key usage keyCertSign; add the certificate of this server to the file"
    )]
    SignedByServer,
    #[error(
        "the server's certificate has no host in its subjectAltName; create it again with `openssl req \
         -x509 … -addext subjectAltName={0}`"
    )]
    NoHost(String),
    #[error(
        "an authority of the server's certificate signs with an unsupported algorithm, such as P-521 or ECDSA with \
         SHA-512; pass the server's own certificate as `--ca-file FILE`"
    )]
    UnsupportedAlgorithm,
}

impl From<CertificateProblem> for Error {
    fn from(problem: CertificateProblem) -> Self {
        Self::Other(OtherError(Arc::new(problem)))
    }
}

impl CaFileVerifier {
    /// Replaces an error of rustls if another cause is the one to correct.
    fn with_real_cause(&self, error: Error, refused: &CertificateDer<'_>) -> Error {
        let Ok(refused) = Certificate::from_der(refused).map(|parsed| parsed.tbs_certificate) else {
            return error;
        };

        let is_issuer = |given: &CertificateDer<'_>| {
            Certificate::from_der(given).is_ok_and(|given| given.tbs_certificate.subject == refused.issuer)
        };
        match error {
            // rustls reports an authority that is used as a server. The real problem is that the CA file does
            // not contain it.
            Error::InvalidCertificate(CertificateError::Other(_)) if refused.issuer == refused.subject => {
                CertificateError::UnknownIssuer.into()
            }
            Error::InvalidCertificate(CertificateError::UnknownIssuer)
                if refused.issuer != refused.subject
                    && self
                        .ca_file_certificates
                        .iter()
                        .any(|given| is_server_certificate(given) && is_issuer(given)) =>
            {
                CertificateProblem::SignedByServer.into()
            }
            Error::InvalidCertificate(
                CertificateError::UnsupportedSignatureAlgorithmContext { .. }
                | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
            ) => CertificateProblem::UnsupportedAlgorithm.into(),
            error => error,
        }
    }
}

impl ServerCertVerifier for CaFileVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.ca_file_certificates.iter().any(|given| given == end_entity) {
            let parsed = Certificate::from_der(end_entity).map_err(|_| CertificateError::BadEncoding)?;
            if !has_host_name(&parsed) {
                let kind = if matches!(server_name, ServerName::IpAddress(_)) { "IP" } else { "DNS" };
                return Err(CertificateProblem::NoHost(format!("{kind}:{}", server_name.to_str())).into());
            }

            verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)?;
            return check_validity_period(&parsed, now);
        }

        let mut cause = Error::from(CertificateError::UnknownIssuer);
        for verifier in &self.chain_verifiers {
            match verifier.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now) {
                Ok(verified) => return Ok(verified),
                // A verifier that knows the issuer has the more precise error.
                Err(error) if cause == CertificateError::UnknownIssuer.into() => cause = error,
                Err(_) => {}
            }
        }
        Err(self.with_real_cause(cause, end_entity))
    }

    verify_handshakes_with_provider!();
}

fn check_validity_period(certificate: &Certificate, now: UnixTime) -> Result<ServerCertVerified, Error> {
    let validity = certificate.tbs_certificate.validity;
    let not_before = UnixTime::since_unix_epoch(validity.not_before.to_unix_duration());
    let not_after = UnixTime::since_unix_epoch(validity.not_after.to_unix_duration());

    if now < not_before {
        return Err(CertificateError::NotValidYetContext { time: now, not_before }.into());
    }
    if now > not_after {
        return Err(CertificateError::ExpiredContext { time: now, not_after }.into());
    }
    Ok(ServerCertVerified::assertion())
}

#[cfg(test)]
mod tests {
    use quorate_bed::TlsAuthority;

    use super::*;

    /// `openssl req -x509 -subj "/CN=Acme CA"`: an authority without key usage.
    const OPENSSL_CA_PEM: &str = "-----BEGIN CERTIFICATE-----
MIIBezCCASGgAwIBAgIUd3fQ/lo2SSJyGGf5vn+2H5kzXfIwCgYIKoZIzj0EAwIw
EjEQMA4GA1UEAwwHQWNtZSBDQTAgFw0yNjEyMTcyMTExMzNaGA8yMTI2MTEyMzIx
MTEzM1owEjEQMA4GA1UEAwwHQWNtZSBDQTBZMBMGByqGSM49AgEGCCqGSM49AwEH
A0IABG2hhao6cY+cLAeEFSjjoWaZvEkxvETUPiqp707RT0xXYqgosmoxWqHEetMH
cF1CulhCh7YzSosotdTbm4PGLY+jUzBRMB0GA1UdDgQWBBShP3FBGfqPbtcZF2WH
ievI1NArojAfBgNVHSMEGDAWgBShP3FBGfqPbtcZF2WHievI1NArojAPBgNVHRMB
Af8EBTADAQH/MAoGCCqGSM49BAMCA0gAMEUCIQDBrWrkhvlaHbdMJlY45ryXpJ3u
1p+PhLAW59kE3xnYuwIgFRE+0/n92mito+BH0mztEP/+mlwiK/rjbvKBTk4Gp4k=
-----END CERTIFICATE-----
";

    /// An authority with a P-521 key, and two certificates for `r.example` that it has signed with SHA-512 and SHA-256.
    const P521_CERTIFICATES_PEM: &str = "-----BEGIN CERTIFICATE-----
MIICBzCCAWigAwIBAgIUO2EhueYWG8w2ObOBETgl67ueon0wCgYIKoZIzj0EAwIw
FDESMBAGA1UEAwwJYXV0aG9yaXR5MCAXDTI3MDEwMjIzMTc1OFoYDzIxMjYxMjA5
MjMxNzU4WjAUMRIwEAYDVQQDDAlhdXRob3JpdHkwgZswEAYHKoZIzj0CAQYFK4EE
ACMDgYYABAErjz5e2NNZiJN/ZmMfNDq7CaHIvSRWFK+R3ByBWoriQdkfYCv0JVf1
v3XkcbXpwAqsUu7qbT4xrPtAn2L4KL/NFwERavZyzWL/eJxg2xvRwvSj9t6zY5pG
vAB4cL/jtJhRRbkZljd1ZeXPOAkZDXk/SStckiIG4pg8kBA1/m2rk3CLZKNTMFEw
HQYDVR0OBBYEFMAKV6c9Dq8YX8DEEh3bvvNpwHqxMB8GA1UdIwQYMBaAFMAKV6c9
Dq8YX8DEEh3bvvNpwHqxMA8GA1UdEwEB/wQFMAMBAf8wCgYIKoZIzj0EAwIDgYwA
MIGIAkIA47cf2Nw8hSW2Yh3hD8SvSu2QlFd2y/qNbTb9FWl2n2V86RJdVM8RQklR
0i6WjtJqIoqGRt8NAck9BgiOMc2GLNgCQgDmrj3baVwZhUUZyxwMFNcMUPXHUbMR
cIQBFCWlusNVMt/d2JEnuf54sLAlLi4g8hDdZfEoq5m1YFssgXDgsIhyCw==
-----END CERTIFICATE-----
-----BEGIN CERTIFICATE-----
MIIBwTCCASKgAwIBAgIUOd1PQ6/GxNLC+gN0Q0BzS4BY84swCgYIKoZIzj0EAwQw
FDESMBAGA1UEAwwJYXV0aG9yaXR5MCAXDTI3MDEwMjIzMTc1OFoYDzIxMjYxMjA5
MjMxNzU4WjAMMQowCAYDVQQDDAFyMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE
bg4e5Kwd0I2BVUdCZRr2Nx+3VNfndNj9QLsVStQfd9w2pYpMs2sMOJyYzqnWs1jx
7gu8/u+i4jq11WDUeCWfKKNYMFYwFAYDVR0RBA0wC4IJci5leGFtcGxlMB0GA1Ud
DgQWBBTsGtBvAKGTfHMTSSbQ/0v7kiV2DDAfBgNVHSMEGDAWgBTAClenPQ6vGF/A
xBId277zacB6sTAKBggqhkjOPQQDBAOBjAAwgYgCQgCC/N3rC3zxY9Bj2GnEhDkQ
Cq54NFlafPC/Wv57GKFqvYDquV79pmoVPMYFpaRMLvSHBlBi+s+AY6C3jKaGq7P6
NgJCAUowN6tjE85+5g2bntbS9ZyJXJZ8LwDs8YJH+OZ5StY0l14Gl7oolKtAAh9Y
hMv8dN7pqjSJl/1wOW3bAulNjZBQ
-----END CERTIFICATE-----
-----BEGIN CERTIFICATE-----
MIIBwTCCASKgAwIBAgIUepW4L7gb7DwJ9Wd+cuTeWPAQphswCgYIKoZIzj0EAwIw
FDESMBAGA1UEAwwJYXV0aG9yaXR5MCAXDTI3MDEwMjIzMTc1OFoYDzIxMjYxMjA5
MjMxNzU4WjAMMQowCAYDVQQDDAFyMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE
oG3g16pciOKhQTAJFWDWO4S9UVRw0xDhQEC5KddLPTIVuh88Ffj3hkNNOx8/osjX
cfLKWfO59TI4DcIszT/X/6NYMFYwFAYDVR0RBA0wC4IJci5leGFtcGxlMB0GA1Ud
DgQWBBTcjFpBSrLiEwC3MHd0yZjfQvGpyzAfBgNVHSMEGDAWgBTAClenPQ6vGF/A
xBId277zacB6sTAKBggqhkjOPQQDAgOBjAAwgYgCQgD0aDgzUr/TSsquRbnAartw
L20AYLQtBG+xS5vVNohL4vDCMy5DkGFhM52RXaNcf0b7CGjnyAVnErwqDYwhkZGL
KQJCANjS7QqnXGvrN9JCuxqBNGSZpB7J+77WEyH4fbXoeS3FBhngxORtXfm2/3fd
KrSAbaMLGFI0aHQQXM1EGqtZbfR8
-----END CERTIFICATE-----
";

    #[test]
    fn the_error_for_an_unsupported_authority_names_a_way_that_works() {
        let provider = Arc::new(crate::new_tls_provider());
        let mut certificates = CertificateDer::pem_slice_iter(P521_CERTIFICATES_PEM.as_bytes());
        let [authority, servers @ ..] = [(); 3].map(|()| certificates.next().unwrap().unwrap());
        let authority = verifier_for_authorities([authority], &provider).unwrap();
        let host = ServerName::try_from("r.example").unwrap();
        let in_2030 = UnixTime::since_unix_epoch(std::time::Duration::from_secs(1_900_000_000));

        for server in servers {
            let verify = |ca_file_certificates| {
                let chain_verifiers = vec![authority.clone()];
                CaFileVerifier { ca_file_certificates, chain_verifiers, provider: provider.clone() }
                    .verify_server_cert(&server, &[], &host, &[], in_2030)
            };

            let error = verify(Vec::new()).unwrap_err();
            assert!(error.to_string().ends_with("own certificate as `--ca-file FILE`"), "{error}");
            verify(vec![server.clone()]).unwrap();
        }
    }

    #[test]
    fn authorities_and_server_certificates_are_distinguished() {
        let (generated, self_signed) =
            (TlsAuthority::generate("r.example"), TlsAuthority::self_signed("r.example"));
        for (pem, expected) in [
            (OPENSSL_CA_PEM, false),
            (&generated.root_pem(), false),
            (&generated.certificate_pem(), true),
            (&self_signed.certificate_pem(), true),
        ] {
            let certificate = CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
            assert_eq!(is_server_certificate(&certificate), expected, "{pem}");
        }
    }

    #[test]
    fn the_verifier_that_knows_the_issuer_decides() {
        let provider = Arc::new(crate::new_tls_provider());
        let parse = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
        let server = TlsAuthority::generate("r.example");
        let [issuer, other] = [server.root_pem().as_str(), OPENSSL_CA_PEM]
            .map(|root| verifier_for_authorities([parse(root)], &provider).unwrap());
        let verify = |chain_verifiers, host: &'static str| {
            let verifier = CaFileVerifier {
                ca_file_certificates: Vec::new(),
                chain_verifiers,
                provider: provider.clone(),
            };
            let host = ServerName::try_from(host).unwrap();
            verifier
                .verify_server_cert(&parse(&server.certificate_pem()), &[], &host, &[], UnixTime::now())
                .err()
        };

        for verifiers in [vec![issuer.clone(), other.clone()], vec![other.clone(), issuer]] {
            assert_eq!(verify(verifiers.clone(), "r.example"), None);
            let error = verify(verifiers, "other.example");
            assert!(
                matches!(
                    error,
                    Some(Error::InvalidCertificate(CertificateError::NotValidForNameContext { .. }))
                ),
                "{error:?}"
            );
        }
        for verifiers in [vec![other], Vec::new()] {
            assert_eq!(verify(verifiers, "r.example"), Some(CertificateError::UnknownIssuer.into()));
        }
    }

    #[test]
    fn the_error_for_a_certificate_without_a_host_has_the_command() {
        let given = CertificateDer::from_pem_slice(OPENSSL_CA_PEM.as_bytes()).unwrap();
        let provider = Arc::new(crate::new_tls_provider());
        let verifier = CaFileVerifier {
            ca_file_certificates: vec![given.clone()],
            chain_verifiers: Vec::new(),
            provider,
        };
        for (host, name) in [("r.example", "DNS:r.example"), ("127.0.0.1", "IP:127.0.0.1")] {
            let host = ServerName::try_from(host).unwrap();
            let error = verifier.verify_server_cert(&given, &[], &host, &[], UnixTime::now()).unwrap_err();
            assert!(error.to_string().contains(&format!("-addext subjectAltName={name}`")), "{error}");
        }
    }
}
