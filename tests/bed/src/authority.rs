//! TLS certificates for servers.

use std::str::FromStr;
use std::time::{Duration, SystemTime};

use der::Encode;
use der::asn1::Ia5String;
use der::oid::ObjectIdentifier;
use p256::ecdsa::signature::Signer;
use p256::ecdsa::{DerSignature, Signature, SigningKey};
use p256::elliptic_curve::Generate;
use p256::pkcs8::{EncodePrivateKey, EncodePublicKey};
use x509_cert::Certificate;
use x509_cert::builder::profile::BuilderProfile;
use x509_cert::builder::{Builder, CertificateBuilder, Result};
use x509_cert::certificate::TbsCertificate;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage, KeyUsages, SubjectAltName};
use x509_cert::ext::{Extension, ToExtension};
use x509_cert::name::Name;
use x509_cert::serial_number::SerialNumber;
use x509_cert::spki::{SubjectPublicKeyInfoOwned, SubjectPublicKeyInfoRef};
use x509_cert::time::{Time, Validity};

use crate::base64;

const SERVER_AUTH: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.1");
const CLIENT_AUTH: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.2");
const LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

/// A certificate authority, and the certificate that it issued to one server. Both are valid for one day.
#[derive(Clone)]
pub struct TlsAuthority {
    root: Certificate,
    leaf: Certificate,
    key: SigningKey,
}

impl TlsAuthority {
    /// Generates an authority and a certificate for the host name `server`.
    pub fn generate(server: &str) -> TlsAuthority {
        let (root_key, key) = (SigningKey::generate(), SigningKey::generate());
        let root = issue_certificate(&root_key, &root_key, Role::Root)
            .expect("the root has all a certificate needs");
        let leaf = issue_certificate(&root_key, &key, Role::Server(server))
            .expect("the leaf has all a certificate needs");
        TlsAuthority { root, leaf, key }
    }

    /// Generates a self-signed certificate like that of `openssl req -x509`, with `CA:TRUE` and without key
    /// usage.
    pub fn self_signed(server: &str) -> TlsAuthority {
        Self::self_signed_until(server, SystemTime::now() + LIFETIME)
    }

    /// Generates a self-signed certificate that is valid for the two days before `end`.
    pub fn self_signed_until(server: &str, end: SystemTime) -> TlsAuthority {
        let key = SigningKey::generate();
        let time = |time: SystemTime| Time::try_from(time).expect("a time of our days");
        let validity = Validity::new(time(end - 2 * LIFETIME), time(end));
        let leaf = issue_for(validity, &key, &key, Role::SelfSigned(server)).expect("it has all it needs");
        TlsAuthority { root: leaf.clone(), leaf, key }
    }

    /// Issues a certificate with the key of this server, as if the server were an authority.
    pub fn sign_another(&self, server: &str) -> TlsAuthority {
        let key = SigningKey::generate();
        let leaf =
            issue_certificate(&self.key, &key, Role::IssuedByServer(server)).expect("it has all it needs");
        TlsAuthority { root: self.leaf.clone(), leaf, key }
    }

    /// Combines the certificates with the private key of another server, so that TLS handshakes fail.
    pub fn with_key_of(self, other: &TlsAuthority) -> TlsAuthority {
        TlsAuthority { key: other.key.clone(), ..self }
    }

    /// The certificate of the authority (PEM), which clients must trust.
    pub fn root_pem(&self) -> String {
        to_pem("CERTIFICATE", &to_der(&self.root))
    }

    /// The certificate of the server (PEM).
    pub fn certificate_pem(&self) -> String {
        to_pem("CERTIFICATE", &self.certificate_der())
    }

    /// The private key of the server (PKCS #8, PEM).
    pub fn key_pem(&self) -> String {
        to_pem("PRIVATE KEY", &self.key_der())
    }

    /// The private key of the server (PKCS #8, DER).
    pub(crate) fn key_der(&self) -> Vec<u8> {
        self.key.to_pkcs8_der().expect("a P-256 key has a DER form").as_bytes().to_vec()
    }

    /// The certificate of the authority (DER).
    pub(crate) fn root_der(&self) -> Vec<u8> {
        to_der(&self.root)
    }

    /// The certificate of the server (DER).
    pub(crate) fn certificate_der(&self) -> Vec<u8> {
        to_der(&self.leaf)
    }

    /// An ES256 signature (RFC 7518, section 3.4) with the server's key.
    pub(crate) fn sign(&self, message: &[u8]) -> Vec<u8> {
        let signature: Signature = self.key.sign(message);
        signature.to_vec()
    }
}

fn to_der(certificate: &Certificate) -> Vec<u8> {
    certificate.to_der().expect("a certificate has a DER form")
}

/// A PEM block (RFC 7468).
pub(crate) fn to_pem(label: &str, der: &[u8]) -> String {
    let text = base64(der);
    let lines: Vec<_> = text.as_bytes().chunks(64).map(String::from_utf8_lossy).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

fn issue_certificate(issuer: &SigningKey, subject: &SigningKey, role: Role<'_>) -> Result<Certificate> {
    issue_for(Validity::from_now(LIFETIME)?, issuer, subject, role)
}

fn issue_for(
    validity: Validity,
    issuer: &SigningKey,
    subject: &SigningKey,
    role: Role<'_>,
) -> Result<Certificate> {
    let mut serial = [0; 16];
    getrandom::fill(&mut serial).expect("the system has randomness");
    // The first byte keeps the number positive and its length constant.
    serial[0] = 0x40 | (serial[0] & 0x3f);
    let key = subject.verifying_key().to_public_key_der().expect("a P-256 key has a DER form");
    CertificateBuilder::new(
        role,
        SerialNumber::new(&serial)?,
        validity,
        SubjectPublicKeyInfoOwned::try_from(key.as_bytes())?,
    )?
    .build::<_, DerSignature>(issuer)
}

/// The purpose of a certificate.
enum Role<'a> {
    Root,
    Server(&'a str),
    SelfSigned(&'a str),
    /// A server whose certificate was issued with the key of a self-signed server.
    IssuedByServer(&'a str),
}

fn distinguished_name(common_name: &str) -> Name {
    Name::from_str(&format!("CN={common_name}")).expect("a name without commas")
}

impl BuilderProfile for Role<'_> {
    fn get_issuer(&self, _: &Name) -> Name {
        match self {
            Role::Root | Role::Server(_) => Role::Root.get_subject(),
            Role::SelfSigned(name) | Role::IssuedByServer(name) => distinguished_name(name),
        }
    }

    fn get_subject(&self) -> Name {
        match self {
            Role::Root => distinguished_name("quorate-bed root"),
            Role::Server(name) | Role::SelfSigned(name) => distinguished_name(name),
            Role::IssuedByServer(_) => distinguished_name("quorate-bed server"),
        }
    }

    fn build_extensions(
        &self,
        _: SubjectPublicKeyInfoRef<'_>,
        _: SubjectPublicKeyInfoRef<'_>,
        tbs: &TbsCertificate,
    ) -> Result<Vec<Extension>> {
        let subject = tbs.subject();
        let ca = matches!(self, Role::Root | Role::SelfSigned(_));
        let constraints = BasicConstraints { ca, path_len_constraint: None };
        let mut extensions = vec![(true, &constraints).to_extension(subject, &[])?];
        let usage = match self {
            Role::Root => Some(KeyUsages::KeyCertSign),
            Role::Server(_) | Role::IssuedByServer(_) => Some(KeyUsages::DigitalSignature),
            Role::SelfSigned(_) => None,
        };
        if let Some(usage) = usage {
            extensions.push((true, &KeyUsage(usage.into())).to_extension(subject, &[])?);
        }
        if let Role::Server(name) | Role::SelfSigned(name) | Role::IssuedByServer(name) = self {
            let name = GeneralName::DnsName(Ia5String::new(name)?);
            extensions.push((false, &SubjectAltName(vec![name])).to_extension(subject, &[])?);
        }
        if let Role::Server(_) | Role::IssuedByServer(_) = self {
            extensions
                .push((false, &ExtendedKeyUsage(vec![SERVER_AUTH, CLIENT_AUTH])).to_extension(subject, &[])?);
        }
        Ok(extensions)
    }
}
