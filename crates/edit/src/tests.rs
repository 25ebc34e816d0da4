//! Edits of random policies, in each form that TOML has for their tables.

use std::collections::BTreeSet;

use jiff::Timestamp;
use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};
use quorate_types::oci::Digest;
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::model::builder::Revocation;

use super::*;

const KEYS: [&str; 6] = [
    "MCowBQYDK2VwAyEAK3j4Bcjttes89EecDlhY/bhQ1hEs/IrnUceCcMDy164=",
    "MCowBQYDK2VwAyEAKRWsbA+v0eWD4klx9YZLUu10sN2IjNPHoe2lzEjCrso=",
    "MCowBQYDK2VwAyEAJH4xTVZ0lgC0ri71DQbxXptLijHpiQGQ5yjbDgLykP0=",
    "MCowBQYDK2VwAyEAB4UchB17f6qXSVD1SsLbhMAbqKaVAKj1qTGsalq0/DA=",
    "MCowBQYDK2VwAyEAjRCU1Xr2CyWIFRjKKe01vPpXaLFnEDTQxAkbLBe4/oE=",
    "MCowBQYDK2VwAyEAJzm8sPJa9mZcW6czSJciBRZV6RMfAFQi2/QQWjmeTZ4=",
];
const REVOCATIONS: [&str; 3] = ["", "revoked = 'compromised'", "revoked = { from = 2026-03-01T00:00:00Z }"];

fn to_pem(number: usize) -> String {
    format!("-----BEGIN PUBLIC KEY-----\n{}\n-----END PUBLIC KEY-----\n", KEYS[number])
}

fn to_key(number: usize) -> PublicKey {
    PublicKey::from_text(&to_pem(number)).unwrap()
}

fn parse(text: &str) -> Policy {
    let read_key = |name: &str| Ok(to_pem(name.trim_end_matches(".pub").parse().unwrap()).into_bytes());
    Policy::parse(text.trim_start_matches('\u{feff}'), read_key)
        .unwrap_or_else(|error| panic!("{error}:\n{text}"))
}

fn at(time: &str) -> Timestamp {
    format!("{time}T00:00:00Z").parse().unwrap()
}

fn replace_key(new_key: usize, theft: Revocation) -> PolicyEdit {
    PolicyEdit::ReplaceKey(KeyReplacement {
        builder: "b0".into(),
        new_key: to_key(new_key),
        theft,
        now: at("2026-06-01"),
    })
}

fn apply(text: &str, edit: PolicyEdit) -> Result<String, Error> {
    apply_edits(text, &parse(text), &[edit])
}

fn write_image(number: usize, form: usize) -> String {
    let old = format!("configs = ['{}']", Digest::of(&[number.try_into().unwrap()]));
    let rest = match form {
        0 => String::new(),
        1 => {
            format!("optional = ['linux/arm64'] # rare{number}\nwithdrawn = [{{ {old}, reason = 'old' }}]\n")
        }
        2 => format!(
            "withdrawn = [\n  {{ {old}, reason = 'old' }} # first{number}\n]\nsince.'linux/riscv64' = 5\n"
        ),
        3 => format!(
            "[image.since]\n'linux/riscv64' = 5\n# gone{number}\n[[image.withdrawn]]\n{old}\nreason = 'old'\n"
        ),
        _ => "since = { 'linux/riscv64' = 5 }\n[[image.tag]]\nname = 'latest'\nrule = 'newest'\n".to_owned(),
    };
    format!(
        "\n# image{number}\n[[image]]\nrepository = 'r.test/app{number}'\nplatforms = ['linux/amd64']\nquorum = 1\n{rest}"
    )
}

fn write_builder(number: usize, form: usize, revoked: &str) -> String {
    let [one, two] = [2 * number, 2 * number + 1];
    let keys = match form {
        0 => format!(
            "# key{number}\nkey = '{one}.pub' # file{number}\nsystems = ['x86_64-linux', 'arm64', 'riscv64']\n"
        ),
        1 => format!("key = \"\"\"\n{}\"\"\"\n", to_pem(one)),
        2 => format!(
            "keys = [\n  {{ key = '{one}.pub', until = 2026-01-01T00:00:00Z }}, # retired{number}\n  {{ key = '{two}.pub' }},\n]\n"
        ),
        3 => format!(
            "[[builder.keys]]\nkey = '{one}.pub'\nrevoked = 'compromised'\n[[builder.keys]]\nkey = '{two}.pub'\n"
        ),
        _ => format!(
            "key = '{one}.pub'\nissuer = 'https://ci.test' # ci{number}\nsan = 'job{number}@ci.test'\nclaims = 'workflow'\n"
        ),
    };
    format!("\n[[builder]]\nname = 'b{number}'\noperator = 'o{number}'\n{revoked} # why{number}\n{keys}")
}

fn generate_policy() -> impl Strategy<Value = String> {
    (any::<[u8; 4]>(), 0..3_usize, any::<[bool; 3]>()).prop_map(
        |(forms, revoked, [is_mixed, has_crlf, has_mark])| {
            let [a, b, c, d] = forms.map(|form| usize::from(form) % 5);
            let mut tables = [
                write_image(0, a),
                write_image(1, b),
                write_builder(0, c, REVOCATIONS[revoked]),
                write_builder(1, d, ""),
            ];
            if is_mixed {
                tables.swap(1, 2);
            }
            let text =
                format!("{}version = 1\n{}# end", if has_mark { "\u{feff}" } else { "" }, tables.concat());
            if has_crlf { text.replace('\n', "\r\n") } else { text }
        },
    )
}

/// An edit, and the list of which it may change the first entry.
fn make_edit(kind: usize) -> (PolicyEdit, &'static str) {
    let thefts = [Revocation::Never, Revocation::From(at("2026-05-01")), Revocation::Compromised];
    match kind {
        0 => {
            let digests = vec![WithdrawnDigest { digest: Digest::of(b"new"), label: "index\n]".into() }];
            let entry =
                NewWithdrawal { image_rule: 0, title: "1.5.0\nx".into(), digests, reason: "\"a\"\n".into() };
            (PolicyEdit::Withdraw(entry), "image")
        }
        1 => {
            let system = "aarch64-linux".parse().unwrap();
            (PolicyEdit::AddPlatform(NewPlatform { image_rule: 0, system, since: 9 }), "image")
        }
        2..=4 => (replace_key(4, thefts[kind - 2]), "builder"),
        _ => (
            PolicyEdit::Revoke(BuilderRevocation { builder: "b0".into(), theft: thefts[kind - 4] }),
            "builder",
        ),
    }
}

fn list_comments(text: &str) -> BTreeSet<&str> {
    text.lines().filter_map(|line| Some(line.split_once('#')?.1.trim())).collect()
}

#[test]
fn only_the_named_entry_changes_and_no_revocation_gets_weaker() {
    let config = ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let check = |(before, kind): (String, usize)| {
        let (edit, list) = make_edit(kind);
        let Ok(after) = apply(&before, edit) else {
            // Only the rotation of a revoked builder is refused.
            prop_assert!(kind == 2 && parse(&before).builders()[0].unrevoked_keys().next().is_none());
            return Ok(());
        };

        let [old, new] = [&before, &after].map(|text| {
            let mut document: toml::Table = text.trim_start_matches('\u{feff}').parse().unwrap();
            document[list].as_array_mut().unwrap().remove(0);
            document
        });
        prop_assert_eq!(old, new);
        prop_assert!(list_comments(&before).is_subset(&list_comments(&after)), "{}", after);
        prop_assert_eq!(before.starts_with('\u{feff}'), after.starts_with('\u{feff}'));
        prop_assert!(
            after
                .split_inclusive('\n')
                .all(|line| !line.ends_with('\n') || line.ends_with("\r\n") == before.contains('\r'))
        );
        prop_assert_eq!(&apply(&after, make_edit(kind).0).unwrap(), &after);

        let [old, new] = [&before, &after].map(|text| parse(text));
        for earlier in &old.builders()[0].credentials {
            let mut now = new.builders()[0].credentials.iter();
            prop_assert!(
                now.any(|now| now.may_sign == earlier.may_sign && now.revoked <= earlier.revoked),
                "{}",
                after
            );
        }
        match kind {
            0 => prop_assert!(new.find_withdrawal(&Digest::of(b"new")).is_some()),
            1 => prop_assert!(after.contains("\"linux/arm64\" = 9"), "{}", after),
            2..=4 => prop_assert!(new.builders()[0].unrevoked_keys().any(|key| *key == to_key(4))),
            _ => prop_assert!(new.builders()[0].unrevoked_keys().next().is_none()),
        }
        Ok(())
    };
    runner.run(&(generate_policy(), 0..7_usize), check).unwrap();
}

#[test]
fn a_rotation_ends_the_old_key_after_a_week_and_a_theft_spares_retired_keys() {
    let text = format!("version = 1\n{}{}", write_image(0, 0), write_builder(0, 2, ""));
    let list_keys = |text: &str| -> Vec<_> {
        parse(text).builders()[0].credentials.iter().map(|key| (key.window.until, key.revoked)).collect()
    };
    let retired = (Some(at("2026-01-01")), Revocation::Never);
    let new = (None, Revocation::Never);

    let rotated = apply(&text, replace_key(4, Revocation::Never)).unwrap();
    assert_eq!(list_keys(&rotated), [retired, (Some(at("2026-06-08")), Revocation::Never), new]);

    let stolen = apply(&rotated, replace_key(5, Revocation::Compromised)).unwrap();
    let revoked = [(Some(at("2026-06-08")), Revocation::Compromised), (None, Revocation::Compromised)];
    assert_eq!(list_keys(&stolen), [retired, revoked[0], revoked[1], new]);
    assert!(apply(&stolen, replace_key(4, Revocation::Compromised)).is_err());
}

#[test]
fn without_proven_times_an_old_key_counts_for_ever() {
    let text = format!(
        "version = 1\ntrust.default.transparency = 'none'\n{}{}",
        write_image(0, 0),
        write_builder(0, 0, "")
    );

    let rotated = parse(&apply(&text, replace_key(4, Revocation::Never)).unwrap());
    assert!(rotated.builders()[0].credentials.iter().all(|key| key.window.until.is_none()));
    let refusal = apply(&text, replace_key(4, Revocation::From(at("2026-05-01")))).unwrap_err();
    assert_eq!(refusal.hint_text(), Some("use `--stolen-since always`"));
}

#[test]
fn a_policy_of_inline_tables_stays_one() {
    let text = "version = 1\nimage = [{ repository = 'r.test/app', platforms = ['linux/amd64'], quorum = 1 }]\n\
                builder = [{ name = 'b0', operator = 'o0', key = '0.pub' }]\n";
    let new_builder = || {
        PolicyEdit::AddBuilder(NewBuilder {
            name: "b1".into(),
            operator: "o1".into(),
            key: Some(to_key(2)),
            identity: Vec::new(),
        })
    };

    let mut text = apply(text, new_builder()).unwrap();
    assert_eq!(apply(&text, new_builder()).unwrap(), text);
    for kind in 0..7 {
        text = apply(&text, make_edit(kind).0).unwrap();
    }
    assert!(!text.contains("[["), "{text}");
    assert_eq!(parse(&text).builders().len(), 2);
}
