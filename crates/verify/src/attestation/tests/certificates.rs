//! Certificates, their authorities, and the signers that they match.

use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::CertificateFault;
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::certificate_fixture::{
    CertificateFixture, GITHUB, SAN, Services, github_signer, job_claims, matcher,
};
use super::edits::{text_at, with_field, with_flipped_bit};
use super::outcomes::{Mismatches, TestTrust, outcome, verify_bundle};
use super::samples::{commit, payload};
use crate::attestation::{
    AcceptedSigner, CertificateClaim, CertificateMatcher, NamedTrusts, Signer, SubjectAlternativeName,
};

const HOUR: Duration = Duration::from_secs(3600);

#[test]
fn certificates_say_who_signed_where_all_of_it_holds() {
    let fixture = CertificateFixture::new();
    let trust = fixture.trust();
    for seen in [Services::Old, Services::New, Services::Both] {
        let proven =
            verify_bundle(&fixture.signed_bundle(&payload(b"one"), seen), &[(&github_signer(), &trust)])
                .unwrap();
        let Signer::Certificate(identity) = proven.signer() else { panic!("{:?}", proven.signer()) };
        assert_eq!(
            (identity.issuer.as_str(), &identity.san),
            (GITHUB, &SubjectAlternativeName::Uri(SAN.to_owned()))
        );
        for (claim, value) in [
            (CertificateClaim::SourceRepositoryDigest, commit().as_str()),
            (CertificateClaim::SourceRepositoryOwnerIdentifier, "200200"),
            (CertificateClaim::RunnerEnvironment, "github-hosted"),
        ] {
            assert_eq!(identity.claim(claim), Some(value));
        }
        assert_eq!(identity.claim(CertificateClaim::DeploymentEnvironment), None);
        assert!(proven.earliest_time().is_some());
    }

    let mut table = Mismatches::default();
    let mut row = |what: &str, bundle: &Value, expected| {
        table.compare(what, verify_bundle(bundle, &[(&github_signer(), &trust)]), expected);
    };
    for (misissue, reason) in [
        (CertificateFault::OtherAuthority, Reason::CertificateUntrusted),
        (CertificateFault::OtherUse, Reason::CertificateUntrusted),
        (CertificateFault::OtherLog, Reason::CertificateSct),
        (CertificateFault::NoTimestamp, Reason::CertificateSct),
        (CertificateFault::Expired, Reason::CertificateTime),
        (CertificateFault::OtherIssuer, Reason::SignerUnknown),
        (CertificateFault::OtherIdentity, Reason::SignerUnknown),
    ] {
        fixture.fulcio.set_certificate_fault(Some(misissue));
        for seen in [Services::Old, Services::New] {
            row(&format!("{misissue:?}"), &fixture.signed_bundle(&payload(b"one"), seen), Err(reason));
        }
        fixture.fulcio.set_certificate_fault(None);
    }

    // Timestamped before the certificate is valid, and after it has expired.
    for (what, time) in
        [("before", Some(SystemTime::now() - HOUR)), ("after", Some(SystemTime::now() + HOUR))]
    {
        fixture.tsa.set_time(time);
        row(
            &format!("stamped {what}"),
            &fixture.signed_bundle(&payload(b"one"), Services::New),
            Err(Reason::CertificateTime),
        );
        // If there are several times, all must be valid.
        row(
            &format!("… and logged in time, {what}"),
            &fixture.signed_bundle(&payload(b"one"), Services::Both),
            Err(Reason::CertificateTime),
        );
        fixture.tsa.set_time(None);
    }
    fixture.old.set_time(Some(SystemTime::now() - HOUR));
    row(
        "logged before",
        &fixture.signed_bundle(&payload(b"one"), Services::Old),
        Err(Reason::CertificateTime),
    );
    row(
        "… and stamped in time",
        &fixture.signed_bundle(&payload(b"one"), Services::Both),
        Err(Reason::CertificateTime),
    );
    fixture.old.set_time(None);

    let (pair, certificate) = fixture.certified_key(&fixture.fulcio, &job_claims());
    // Issued before the timestamp, so that the time is valid.
    let (_, another) = fixture.certified_key(&fixture.fulcio, &job_claims());
    let good = fixture.bundle(&pair, Some(&certificate), &payload(b"one"), Services::New);
    row("genuine", &good, Ok(()));
    let at = "/verificationMaterial/certificate/rawBytes";
    row(
        "another certificate of the same job",
        &with_field(&good, at, STANDARD.encode(&another).into()),
        Err(Reason::SignatureInvalid),
    );
    // The end of a certificate is its signature, which covers the rest.
    row(
        "a certificate altered at its end",
        &with_flipped_bit(&good, at, certificate.len() - 1),
        Err(Reason::CertificateUntrusted),
    );
    let noise = with_field(&good, at, STANDARD.encode(b"no certificate").into());
    row("no certificate", &noise, Err(Reason::CertificateMalformed));
    row(
        "a cut certificate",
        &with_field(&good, at, STANDARD.encode(&certificate[..200]).into()),
        Err(Reason::CertificateMalformed),
    );
    let place = certificate.windows(SAN.len()).position(|window| window == SAN.as_bytes()).unwrap();
    let mut renamed = certificate.clone();
    renamed[place + SAN.len() - 1] = b'm';
    let renamed = with_field(&good, at, STANDARD.encode(&renamed).into());
    row("a certificate renamed", &renamed, Err(Reason::SignerUnknown));
    let all = AcceptedSigner::Certificate(matcher("https://github.com/*@*"));
    table.compare(
        "… and anybody believed",
        verify_bundle(&renamed, &[(&all, &trust)]),
        Err(Reason::CertificateUntrusted),
    );
}

#[test]
fn a_private_authority_speaks_for_its_own_builders_only() {
    let fixture = CertificateFixture::new();
    let (public, private) =
        (fixture.trust(), TestTrust::from_root(&fixture.trusted_root(&[&fixture.other_fulcio])));
    let (pair, certificate) = fixture.certified_key(&fixture.other_fulcio, &job_claims());
    let forged = fixture.bundle(&pair, Some(&certificate), &payload(b"one"), Services::New);
    let genuine = fixture.signed_bundle(&payload(b"one"), Services::New);
    let (job, lab) = (github_signer(), AcceptedSigner::Certificate(matcher("https://github.com/lab/*@*")));
    let may_sign = [(&job, &public), (&lab, &private)];
    let mut table = Mismatches::default();
    table.compare("genuine", verify_bundle(&genuine, &may_sign), Ok(()));
    table.compare("of the private one", verify_bundle(&forged, &may_sign), Err(Reason::CertificateUntrusted));
    table.compare("… where it is believed", verify_bundle(&forged, &[(&job, &private)]), Ok(()));
    table.compare(
        "genuine, where it is not",
        verify_bundle(&genuine, &[(&job, &private)]),
        Err(Reason::CertificateUntrusted),
    );

    // If two builders match, the signer is ambiguous.
    let wide = AcceptedSigner::Certificate(matcher("https://github.com/acme/*@*"));
    table.compare(
        "two",
        verify_bundle(&genuine, &[(&job, &public), (&wide, &public)]),
        Err(Reason::SignerAmbiguous),
    );
    table.compare(
        "two trusts",
        verify_bundle(&genuine, &[(&job, &public), (&wide, &private)]),
        Err(Reason::SignerAmbiguous),
    );
    table.compare("another", verify_bundle(&genuine, &[(&lab, &public)]), Err(Reason::SignerUnknown));
    let (keyed, key) = fixture.key_signed_bundle(&payload(b"one"), Services::New);
    table.compare("keys alone", verify_bundle(&genuine, &[(&key, &public)]), Err(Reason::SignerKind));
    table.compare("a key", verify_bundle(&keyed, &[(&key, &public), (&job, &public)]), Ok(()));
    table.compare("a key of nobody", verify_bundle(&keyed, &[(&job, &public)]), Err(Reason::SignerUnknown));
    for (claim, value, expected) in [
        (CertificateClaim::RunnerEnvironment, "github-hosted", Ok(())),
        (CertificateClaim::RunnerEnvironment, "self-hosted", Err(Reason::CertificateClaims)),
        (CertificateClaim::SourceRepositoryOwnerIdentifier, "200200", Ok(())),
        (CertificateClaim::SourceRepositoryOwnerIdentifier, "200201", Err(Reason::CertificateClaims)),
        (CertificateClaim::DeploymentEnvironment, "production", Err(Reason::CertificateClaims)),
    ] {
        let claims = [(claim, value.to_owned())].into();
        let asked = AcceptedSigner::Certificate(CertificateMatcher { claims, ..matcher(SAN) });
        table.compare(value, verify_bundle(&genuine, &[(&asked, &public)]), expected);
    }

    // The trusted root can shorten the validity of an authority.
    let mut narrow = fixture.trusted_root(&[&fixture.fulcio]);
    narrow["certificateAuthorities"][0]["validFor"]["end"] = "2020-01-01T00:00:00Z".into();
    let ended = TestTrust::from_root(&narrow);
    table.compare(
        "an authority that ended",
        verify_bundle(&genuine, &[(&job, &ended)]),
        Err(Reason::CertificateTime),
    );
    let mut unlogged = fixture.trusted_root(&[&fixture.fulcio]);
    unlogged["ctlogs"] = json!([]);
    let unlogged = TestTrust::from_root(&unlogged);
    table.compare(
        "no certificate log",
        verify_bundle(&genuine, &[(&job, &unlogged)]),
        Err(Reason::CertificateSct),
    );
}

#[test]
fn a_certificate_of_an_older_version_is_malformed() {
    let fixture = CertificateFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"), Services::New);
    let at = "/verificationMaterial/certificate/rawBytes";
    let mut der = STANDARD.decode(text_at(&good, at)).unwrap();
    // The byte with the version: 2 for version 3.
    assert_eq!(std::mem::replace(&mut der[12], 1), 2);
    let older = with_field(&good, at, STANDARD.encode(der).into());

    let verify = |bundle| outcome(verify_bundle(bundle, &[(&github_signer(), &fixture.trust())]));
    assert_eq!([verify(&good), verify(&older)], [Ok(()), Err(Reason::CertificateMalformed)]);
}

#[test]
fn a_log_entry_from_the_future_is_refused() {
    let fixture = CertificateFixture::new();
    fixture.fulcio.set_lifetime(2 * HOUR);
    for (time, expected) in [(None, Ok(())), (Some(SystemTime::now() + HOUR), Err(Reason::TimeInFuture))] {
        fixture.old.set_time(time);
        let bundle = fixture.signed_bundle(&payload(b"one"), Services::Old);
        assert_eq!(outcome(verify_bundle(&bundle, &[(&github_signer(), &fixture.trust())])), expected);
    }
}

/// A monitor finds certificates in log entries, without a bundle and a verified time.
#[test]
fn a_bare_certificate_must_be_of_a_trusted_authority() {
    let fixture = CertificateFixture::new();
    let find_start = |root: &Value, certificate: &[u8]| {
        let trusts = NamedTrusts::from_default_trust(TestTrust::from_root(root).sigstore);
        trusts.verify_certificate_start(certificate)
    };
    let mut root = fixture.trusted_root(&[&fixture.fulcio]);
    let (_, genuine) = fixture.certified_key(&fixture.fulcio, &job_claims());
    let start = find_start(&root, &genuine).unwrap();

    for fault in [CertificateFault::OtherAuthority, CertificateFault::OtherUse] {
        fixture.fulcio.set_certificate_fault(Some(fault));
        let (_, faulty) = fixture.certified_key(&fixture.fulcio, &job_claims());
        assert_eq!(find_start(&root, &faulty), None, "{fault:?}");
    }
    // An authority could hide a vote with a certificate that begins before its own period.
    let later = start + jiff::SignedDuration::from_secs(1);
    root["certificateAuthorities"][0]["validFor"]["start"] = later.to_string().into();
    assert_eq!(find_start(&root, &genuine), Some(start));
}
