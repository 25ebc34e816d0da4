//! Gives randomly mutated bundles to quorate and to sigstore-python.
//!
//! `mutations/` has a table for each kind of bundle, with the results of both verifiers for each mutation. Any other
//! result fails the test. Mutants that only quorate accepts come first in a table.
//!
//! `QUORATE_SEED` selects other mutants. It must be above 0.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;
use std::path::Path;
use std::process::Stdio;
use std::{env, fs};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD, URL_SAFE};
use libtest_mimic::Trial;
use quorate_support::clean_command;
use quorate_support::peers::project::combined_output;
use quorate_support::peers::{Peer, Peers};
use quorate_verify::attestation::verify::verify_attestation;
use quorate_verify::attestation::{
    AcceptedSigner, Bundle, CertificateIdentity, CertificateMatcher, PublicKey, SigstoreTrust,
};
use serde_json::{Value, json};

use super::keyless;
use super::other_verifiers::{SampleBundles, make_key_bundles, verifier_script};

/// The minimum number of different mutants for each kind of bundle.
const MIN_MUTANTS: usize = 10_000;
/// The kinds of bundles: whether a certificate names the signer, the version of Rekor, and the table.
/// A row of a table has a mutation, the result of quorate and the result of sigstore-python, separated by ` | `.
const BUNDLE_KINDS: [(bool, u8, &str); 4] = [
    (false, 1, "key_in_rekor_v1"),
    (false, 2, "key_in_rekor_v2"),
    (true, 1, "certificate_in_rekor_v1"),
    (true, 2, "certificate_in_rekor_v2"),
];
/// How often each mutation is tried. Some have only one mutant of each genuine bundle.
const TRIES: usize = 120;
/// sigstore-python is slow, so it only gets this many of the mutants that quorate refuses, for each mutation and
/// reason. It gets each mutant that quorate accepts.
const MAX_SIMILAR_MUTANTS: usize = 4;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let of = |(keyless, rekor, table)| {
        let name = format!("mutated_bundles_are_refused_where_sigstore_python_refuses::{table}");
        peers.trial(&name, [Peer::PythonSigstore], move |[python]| {
            compare_on_mutants(python, keyless, rekor, table);
        })
    };
    BUNDLE_KINDS.map(of).into()
}

/// xorshift64*: random enough to choose bytes with.
struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 16
    }

    /// A number below `end`.
    fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.next()).unwrap() % end
    }

    fn pick<'a, T>(&mut self, all: &'a [T]) -> &'a T {
        &all[self.below(all.len())]
    }
}

/// The fields with bytes in base64.
const BASE64_FIELDS: [&str; 9] = [
    "/dsseEnvelope/payload",
    "/dsseEnvelope/signatures/0/sig",
    TIMESTAMP,
    CERTIFICATE,
    PROMISE,
    "/verificationMaterial/tlogEntries/0/logId/keyId",
    "/verificationMaterial/tlogEntries/0/canonicalizedBody",
    "/verificationMaterial/tlogEntries/0/inclusionProof/rootHash",
    "/verificationMaterial/tlogEntries/0/inclusionProof/hashes/0",
];
/// The fields with text.
const TEXT_FIELDS: [&str; 6] = [
    "/mediaType",
    "/verificationMaterial/publicKey/hint",
    "/verificationMaterial/tlogEntries/0/kindVersion/kind",
    "/verificationMaterial/tlogEntries/0/kindVersion/version",
    "/dsseEnvelope/payloadType",
    "/dsseEnvelope/signatures/0/keyid",
];
/// The fields with a number in a string.
const NUMBER_FIELDS: [&str; 4] = [
    "/verificationMaterial/tlogEntries/0/logIndex",
    "/verificationMaterial/tlogEntries/0/integratedTime",
    "/verificationMaterial/tlogEntries/0/inclusionProof/logIndex",
    "/verificationMaterial/tlogEntries/0/inclusionProof/treeSize",
];
/// The fields with an object or a list.
const CONTAINER_FIELDS: [&str; 16] = [
    "/verificationMaterial",
    "/verificationMaterial/publicKey",
    "/verificationMaterial/certificate",
    "/verificationMaterial/timestampVerificationData",
    "/verificationMaterial/timestampVerificationData/rfc3161Timestamps",
    "/verificationMaterial/tlogEntries",
    "/verificationMaterial/tlogEntries/0",
    "/verificationMaterial/tlogEntries/0/logId",
    "/verificationMaterial/tlogEntries/0/kindVersion",
    "/verificationMaterial/tlogEntries/0/inclusionPromise",
    "/verificationMaterial/tlogEntries/0/inclusionProof",
    "/verificationMaterial/tlogEntries/0/inclusionProof/hashes",
    "/verificationMaterial/tlogEntries/0/inclusionProof/checkpoint",
    "/dsseEnvelope",
    "/dsseEnvelope/signatures",
    "/dsseEnvelope/signatures/0",
];
const TIMESTAMP: &str = "/verificationMaterial/timestampVerificationData/rfc3161Timestamps/0/signedTimestamp";
const TIMESTAMPS: &str = "/verificationMaterial/timestampVerificationData/rfc3161Timestamps";
const CERTIFICATE: &str = "/verificationMaterial/certificate/rawBytes";
const PROMISE: &str = "/verificationMaterial/tlogEntries/0/inclusionPromise/signedEntryTimestamp";
const CHECKPOINT: &str = "/verificationMaterial/tlogEntries/0/inclusionProof/checkpoint/envelope";
/// A placeholder for the name of a duplicate member, which a `Value` cannot contain.
const MARK: &str = "@mark@";

/// Makes a mutant from a bundle and a second bundle of the same builder. `None` if the mutation does not apply.
type Mutate = Box<dyn Fn(&mut Random, &Value, &Value) -> Option<Vec<u8>>>;
/// Changes the bytes of a field. The last argument is the same field of another bundle.
type ChangeBytes = fn(&mut Random, Vec<u8>, Vec<u8>) -> Option<Vec<u8>>;
/// Changes the text of a field. The last argument is the same field of another bundle.
type ChangeText = fn(&mut Random, Vec<char>, Option<String>) -> Option<String>;

/// Mutations by name.
#[derive(Default)]
struct Mutations(Vec<(String, Mutate)>);

impl Mutations {
    fn all() -> Self {
        let mut all = Self::default();
        for some in [
            add_byte_mutations,
            add_text_mutations,
            add_number_mutations,
            add_member_mutations,
            add_part_mutations,
            add_checkpoint_mutations,
            add_file_mutations,
        ] {
            some(&mut all);
        }
        all
    }

    fn add(&mut self, name: String, mutate: Mutate) {
        self.0.push((name, mutate));
    }
}

/// Changes the bytes of each base64 field, or only their encoding.
fn add_byte_mutations(all: &mut Mutations) {
    for pointer in BASE64_FIELDS {
        let mut bytes = |what: &str, change: ChangeBytes| {
            all.add(
                format!("{pointer}: {what}"),
                Box::new(move |random, bundle, other| {
                    let [old, other] = [bundle, other].map(|bundle| decode_field(bundle, pointer));
                    with_field(
                        bundle,
                        pointer,
                        STANDARD.encode(change(random, old?, other.unwrap_or_default())?),
                    )
                }),
            );
        };
        bytes("bit flipped", |random, mut bytes, _| {
            let idle = unsigned_offsets(&bytes);
            let position = random.below(bytes.len());
            bytes[position] ^= 1 << random.below(8);
            (!idle.contains(&position)).then_some(bytes)
        });
        bytes("byte changed", |random, mut bytes, _| {
            let idle = unsigned_offsets(&bytes);
            let position = random.below(bytes.len());
            bytes[position] = u8::try_from(random.below(256)).unwrap();
            (!idle.contains(&position)).then_some(bytes)
        });
        bytes("byte inserted", |random, mut bytes, _| {
            bytes.insert(random.below(bytes.len()), u8::try_from(random.below(256)).unwrap());
            Some(bytes)
        });
        bytes("cut", |random, mut bytes, _| {
            bytes.truncate(random.below(bytes.len()));
            Some(bytes)
        });
        bytes("longer", |random, mut bytes, _| {
            bytes.push(u8::try_from(random.below(256)).unwrap());
            Some(bytes)
        });
        bytes("of another bundle", |_, _, other| (!other.is_empty()).then_some(other));
        let mut text = |what: &str, encode: fn(&[u8]) -> String| {
            all.add(
                format!("{pointer}: {what}"),
                Box::new(move |_, bundle, _| {
                    with_field(bundle, pointer, encode(&decode_field(bundle, pointer)?))
                }),
            );
        };
        text("URL-safe alphabet", |bytes| URL_SAFE.encode(bytes));
        text("without padding", |bytes| STANDARD_NO_PAD.encode(bytes));
        text("line break in base64", |bytes| {
            let mut text = STANDARD.encode(bytes);
            text.insert(4, '\n');
            text
        });
    }
    all.add(
        format!("{TIMESTAMP}: bit flipped in what its signature does not cover"),
        Box::new(|random, bundle, _| {
            let mut bytes = decode_field(bundle, TIMESTAMP)?;
            let position = *random.pick(&unsigned_offsets(&bytes));
            bytes[position] ^= 1 << random.below(8);
            with_field(bundle, TIMESTAMP, STANDARD.encode(bytes))
        }),
    );
}

/// Changes the characters of each text field.
fn add_text_mutations(all: &mut Mutations) {
    for pointer in TEXT_FIELDS {
        let mut text = |what: &str, change: ChangeText| {
            all.add(
                format!("{pointer}: {what}"),
                Box::new(move |random, bundle, other| {
                    let [old, other] = [bundle, other]
                        .map(|bundle| bundle.pointer(pointer).and_then(Value::as_str).map(str::to_owned));
                    with_field(bundle, pointer, change(random, old?.chars().collect(), other)?)
                }),
            );
        };
        text("character changed", |random, old, _| {
            (!old.is_empty()).then(|| other_character(random, &old.iter().collect::<String>()))
        });
        text("character inserted", |random, mut old, _| {
            old.insert(random.below(old.len() + 1), random_character(random));
            Some(old.into_iter().collect())
        });
        text("cut", |random, old, _| {
            let end = random.below(old.len().max(1));
            Some(old[..end].iter().collect())
        });
        text("in capitals", |_, old, _| Some(String::from_iter(old).to_uppercase()));
        text("of another bundle", |_, _, other| other);
    }
}

/// Changes the value or the spelling of each number.
fn add_number_mutations(all: &mut Mutations) {
    for pointer in NUMBER_FIELDS {
        let mut number = |what: &str, change: fn(&mut Random, i128) -> Option<Value>| {
            all.add(
                format!("{pointer}: {what}"),
                Box::new(move |random, bundle, _| {
                    let old = bundle.pointer(pointer)?.as_str()?.parse().unwrap();
                    with_field(bundle, pointer, change(random, old)?)
                }),
            );
        };
        number("higher", |random, old| Some((old + 1 + i128::from(random.next() % 1000)).to_string().into()));
        number("lower", |random, old| {
            let lower = old.checked_sub(1 + i128::from(random.next() % 8))?;
            (lower >= 0).then(|| lower.to_string().into())
        });
        number("negative", |random, _| Some(format!("-{}", 1 + random.next() % 1000).into()));
        number("beyond 64 bits", |random, _| {
            Some((i128::from(random.next()) << 65 | 1 << 65).to_string().into())
        });
        number("as a JSON number", |_, old| Some(json!(i64::try_from(old).unwrap())));
        number("with a zero in front", |_, old| Some(format!("0{old}").into()));
    }
}

/// Removes, empties, renames or duplicates each member and list item.
fn add_member_mutations(all: &mut Mutations) {
    for pointer in BASE64_FIELDS
        .iter()
        .chain(&TEXT_FIELDS)
        .chain(&NUMBER_FIELDS)
        .chain(&CONTAINER_FIELDS)
        .chain(&[CHECKPOINT])
    {
        let mut member = |what: &str, change: fn(&mut Value, &str) -> Option<()>| {
            let (parent, name) = pointer.rsplit_once('/').unwrap();
            all.add(
                format!("{pointer}: {what}"),
                Box::new(move |_, bundle, _| {
                    let mut bundle = bundle.clone();
                    change(bundle.pointer_mut(parent)?, name)?;
                    Some(bundle.to_string().replace(MARK, name).into_bytes())
                }),
            );
        };
        member("removed", |parent, name| match parent {
            Value::Object(members) => members.remove(name).map(drop),
            Value::Array(items) => items.pop().map(drop),
            _ => None,
        });
        member("null", |parent, name| set_child(parent, name, Value::Null));
        member("empty", |parent, name| {
            let value = child_mut(parent, name)?;
            *value = match value {
                Value::Object(_) => json!({}),
                Value::Array(_) => json!([]),
                _ => json!(""),
            };
            Some(())
        });
        member("of another type", |parent, name| set_child(parent, name, json!(true)));
        member("twice", |parent, name| match parent {
            Value::Object(members) => {
                let value = members.get(name)?.clone();
                members.insert(MARK.to_owned(), value);
                Some(())
            }
            Value::Array(items) => {
                items.push(items.first()?.clone());
                Some(())
            }
            _ => None,
        });
        member("name in capitals", |parent, name| {
            let members = parent.as_object_mut()?;
            let value = members.remove(name)?;
            members.insert(name.to_uppercase(), value);
            Some(())
        });
        member("with an unknown member", |parent, name| {
            child_mut(parent, name)?.as_object_mut()?.insert("extra".to_owned(), json!("x"));
            Some(())
        });
    }
}

/// Takes parts from another bundle, adds parts, and replaces signatures with their ECDSA twins.
fn add_part_mutations(all: &mut Mutations) {
    for pointer in CONTAINER_FIELDS[1..].iter().chain(&[CHECKPOINT]) {
        all.add(
            format!("{pointer}: of another bundle"),
            Box::new(|_, bundle, other| with_field(bundle, pointer, other.pointer(pointer)?.clone())),
        );
    }
    for (what, pointer) in [("signature", BASE64_FIELDS[1]), ("promise", PROMISE)] {
        all.add(
            format!("{what}: the other of two that ECDSA has"),
            Box::new(move |_, bundle, _| {
                with_field(
                    bundle,
                    pointer,
                    STANDARD.encode(malleate_signature(&decode_field(bundle, pointer)?)),
                )
            }),
        );
    }
    all.add(
        "certificate: the other of two signatures that ECDSA has".to_owned(),
        Box::new(|_, bundle, _| {
            let mut bytes = decode_field(bundle, CERTIFICATE)?;
            let signed = der_content_range(&bytes, der_content_range(&bytes, 0).start).end;
            // The signature is the last of three parts, after the byte that counts its unused bits.
            let signature = der_content_range(&bytes, der_content_range(&bytes, signed).end).start + 1;
            let other = malleate_signature(&bytes[signature..]);
            bytes.truncate(signature);
            bytes[signature - 2] = u8::try_from(other.len() + 1).unwrap();
            bytes.extend(other);
            let length = u16::try_from(bytes.len() - 4).unwrap();
            bytes[2..4].copy_from_slice(&length.to_be_bytes());
            with_field(bundle, CERTIFICATE, STANDARD.encode(bytes))
        }),
    );
    all.add(
        "entries: those of another bundle besides".to_owned(),
        Box::new(|_, bundle, other| {
            let list = "/verificationMaterial/tlogEntries";
            let all = [bundle, other].map(|bundle| bundle.pointer(list).unwrap().as_array().unwrap().clone());
            with_field(bundle, list, all.concat())
        }),
    );
    all.add(
        "timestamps: those of another bundle besides".to_owned(),
        Box::new(|random, bundle, other| {
            let both = [bundle, other].map(|bundle| bundle.pointer(TIMESTAMPS)?.as_array().cloned());
            let [Some(one), Some(other)] = both else { return None };
            let all = if random.below(2) == 0 { [other, one] } else { [one, other] };
            with_field(bundle, TIMESTAMPS, all.concat())
        }),
    );
    for (name, content) in [
        ("publicKey", json!({"hint": ""})),
        ("certificate", json!({"rawBytes": "AAAA"})),
        ("x509CertificateChain", json!({"certificates": []})),
    ] {
        all.add(
            format!("a {name} besides"),
            Box::new(move |_, bundle, _| {
                let mut bundle = bundle.clone();
                let material = bundle["verificationMaterial"].as_object_mut()?;
                material.insert(name.to_owned(), content.clone()).is_none().then(|| bundle.to_string().into())
            }),
        );
    }
    all.add(
        "a message signature besides the envelope".to_owned(),
        Box::new(|_, bundle, _| {
            let mut bundle = bundle.clone();
            bundle["messageSignature"] = json!({"signature": bundle.pointer(BASE64_FIELDS[1])?});
            Some(bundle.to_string().into_bytes())
        }),
    );
}

/// Changes the text and the signature lines of the checkpoint.
fn add_checkpoint_mutations(all: &mut Mutations) {
    let mut note = |what: &str, change: fn(&mut Random, [&str; 3]) -> String| {
        all.add(
            format!("{CHECKPOINT}: {what}"),
            Box::new(move |random, bundle, _| {
                let note = bundle.pointer(CHECKPOINT)?.as_str()?;
                let (text, line) = note.split_once("\n\n\u{2014} ")?;
                let (name, signature) = line.trim_end().split_once(' ')?;
                with_field(bundle, CHECKPOINT, change(random, [text, name, signature]))
            }),
        );
    };
    note("character of the text changed", |random, [text, name, signature]| {
        format!("{}\n\n\u{2014} {name} {signature}\n", other_character(random, text))
    });
    note("character of the signer's name changed", |random, [text, name, signature]| {
        format!("{text}\n\n\u{2014} {} {signature}\n", other_character(random, name).replace(' ', "_"))
    });
    note("character of the signature changed", |random, [text, name, signature]| {
        format!("{text}\n\n\u{2014} {name} {}\n", other_character(random, signature))
    });
    note("cut", |random, [text, name, signature]| {
        let note = format!("{text}\n\n\u{2014} {name} {signature}");
        let end = note.char_indices().nth(random.below(note.chars().count())).unwrap().0;
        note[..end].to_owned()
    });
    note("without the last line break", |_, [text, name, signature]| {
        format!("{text}\n\n\u{2014} {name} {signature}")
    });
    note("a signature by an unknown witness besides", |random, [text, name, signature]| {
        let bytes: Vec<_> = (0..68).map(|_| u8::try_from(random.below(256)).unwrap()).collect();
        let witness = STANDARD.encode(bytes);
        format!("{text}\n\n\u{2014} {name} {signature}\n\u{2014} witness.test {witness}\n")
    });
    note("a line of text more", |random, [text, name, signature]| {
        format!("{text}\nmore {}\n\n\u{2014} {name} {signature}\n", random.next())
    });
    note("with the signature twice", |_, [text, name, signature]| {
        format!("{text}\n\n\u{2014} {name} {signature}\n\u{2014} {name} {signature}\n")
    });
}

/// Changes the JSON text of the whole bundle.
fn add_file_mutations(all: &mut Mutations) {
    all.add(
        "space where JSON allows it".to_owned(),
        Box::new(|random, bundle, _| {
            let text = serde_json::to_string_pretty(bundle).unwrap();
            let lines: Vec<_> = text.match_indices('\n').map(|(position, _)| position).collect();
            let at = *random.pick(&lines);
            Some(format!("{}{}{}", &text[..at], " ".repeat(1 + random.below(9)), &text[at..]).into_bytes())
        }),
    );
    all.add(
        "characters written as escapes".to_owned(),
        Box::new(|random, bundle, _| {
            let mut text = bundle.to_string();
            let letters: Vec<_> =
                text.char_indices().filter(|(_, c)| c.is_ascii_uppercase()).map(|(at, _)| at).collect();
            let at = *random.pick(&letters);
            let escape = format!("\\u{:04x}", text.as_bytes()[at]);
            text.replace_range(at..=at, &escape);
            Some(text.into_bytes())
        }),
    );
    let mut file = |what: &str, change: fn(&mut Random, Vec<u8>) -> Vec<u8>| {
        all.add(
            format!("file: {what}"),
            Box::new(move |random, bundle, _| Some(change(random, bundle.to_string().into_bytes()))),
        );
    };
    file("cut", |random, mut text| {
        text.truncate(random.below(text.len()));
        text
    });
    file("more after its end", |random, mut text| {
        text.extend(format!("{{{}", random.next()).bytes());
        text
    });
}

fn random_character(random: &mut Random) -> char {
    char::from(u8::try_from(32 + random.below(95)).unwrap())
}

/// The text with another character in one place.
fn other_character(random: &mut Random, text: &str) -> String {
    let mut all: Vec<_> = text.chars().collect();
    let position = random.below(all.len());
    all[position] = random_character(random);
    all.into_iter().collect()
}

fn child_mut<'a>(parent: &'a mut Value, name: &str) -> Option<&'a mut Value> {
    match parent {
        Value::Object(members) => members.get_mut(name),
        Value::Array(items) => items.get_mut(name.parse::<usize>().ok()?),
        _ => None,
    }
}

fn set_child(parent: &mut Value, name: &str, value: Value) -> Option<()> {
    *child_mut(parent, name)? = value;
    Some(())
}

fn with_field(bundle: &Value, pointer: &str, value: impl Into<Value>) -> Option<Vec<u8>> {
    let mut bundle = bundle.clone();
    *bundle.pointer_mut(pointer)? = value.into();
    Some(bundle.to_string().into_bytes())
}

fn decode_field(bundle: &Value, pointer: &str) -> Option<Vec<u8>> {
    Some(STANDARD.decode(bundle.pointer(pointer)?.as_str()?).unwrap())
}

/// The offsets in a `TimeStampResp` of the test authority (RFC 3161, section 2.4.2) that its signature does not
/// cover: the status, versions, certificates and names of algorithms. A verifier that knows the authority's
/// certificate does not need them. Empty if `bytes` is not such a response.
fn unsigned_offsets(bytes: &[u8]) -> Vec<usize> {
    const SIGNED_DATA: [u8; 11] = [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 2];
    const ECDSA_SHA256: [u8; 10] = [6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2];
    if !bytes.get(13..).is_some_and(|rest| rest.starts_with(&SIGNED_DATA)) {
        return Vec::new();
    }
    let (status, version, algorithms) = (8, 34, 35);
    let content_info = der_content_range(bytes, algorithms).end;
    let octet_string = content_info + 17;
    let certificates = der_content_range(bytes, content_info).end;
    let signer_version = der_content_range(bytes, certificates).end + 10;
    let algorithm = bytes.windows(10).rposition(|window| window == ECDSA_SHA256).unwrap();
    [status, version, octet_string, signer_version]
        .into_iter()
        .chain(algorithms..content_info)
        .chain(der_content_range(bytes, certificates))
        .chain(algorithm..algorithm + 10)
        .collect()
}

/// The range of the content of the DER element at the offset `element`.
fn der_content_range(bytes: &[u8], element: usize) -> Range<usize> {
    let first = usize::from(bytes[element + 1]);
    let more = first.saturating_sub(0x80);
    let start = element + 2 + more;
    let long = bytes[element + 2..start].iter().fold(0, |length, byte| length << 8 | usize::from(*byte));
    start..start + if more == 0 { first } else { long }
}

/// Replaces s with n - s in a DER-encoded ECDSA signature on P-256. The result is also a valid signature.
fn malleate_signature(der: &[u8]) -> Vec<u8> {
    const N: [u8; 32] = [
        0xff, 0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x00, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xbc,
        0xe6, 0xfa, 0xad, 0xa7, 0x17, 0x9e, 0x84, 0xf3, 0xb9, 0xca, 0xc2, 0xfc, 0x63, 0x25, 0x51,
    ];
    let r_end = 4 + usize::from(der[3]);
    let (r, s) = (&der[2..r_end], &der[r_end + 2..]);
    let mut wide = [0; 32];
    let s = &s[s.len().saturating_sub(32)..];
    wide[32 - s.len()..].copy_from_slice(s);
    let mut borrow = 0;
    for position in (0..32).rev() {
        let difference = 256 + i32::from(N[position]) - i32::from(wide[position]) - borrow;
        borrow = i32::from(difference < 256);
        wide[position] = u8::try_from(difference % 256).unwrap();
    }
    let digits = wide.iter().position(|byte| *byte != 0).unwrap();
    let sign = wide[digits] & 0x80 != 0;
    let s: Vec<u8> = sign.then_some(0).into_iter().chain(wide[digits..].iter().copied()).collect();
    let length = |bytes: &[u8]| u8::try_from(bytes.len()).unwrap();
    let integers = [r, &[2, length(&s)], &s].concat();
    [&[0x30, length(&integers)], &integers[..]].concat()
}

fn compare_on_mutants(python: &Path, keyless: bool, rekor: u8, table: &str) {
    let SampleBundles { project, bundles, .. } =
        if keyless { keyless::make_keyless_bundles(rekor) } else { make_key_bundles(rekor) };
    let seed = env::var("QUORATE_SEED").map_or_else(|_| 1, |seed| seed.parse().unwrap());
    eprintln!("QUORATE_SEED={seed}");
    let mut random = Random(seed);
    let genuine: HashSet<_> = bundles.iter().map(|bundle| bundle.to_string().into_bytes()).collect();
    let mutations = Mutations::all().0;
    let mut mutants = Vec::new();
    for (name, mutate) in &mutations {
        let mut seen = HashSet::new();
        // In these fields, one mutation can have many results, and some of them are rare.
        let often = [BASE64_FIELDS[0], TIMESTAMP, CERTIFICATE]
            .iter()
            .any(|part| name.starts_with(&format!("{part}: b")));
        for _ in 0..if often || name.ends_with("longer") { 5 * TRIES } else { TRIES } {
            // The first bundle has no hashes in its proof.
            let (bundle, other) = (random.pick(&bundles[1..]), random.pick(&bundles[1..]));
            if bundle != other
                && let Some(mutant) = mutate(&mut random, bundle, other)
                && !genuine.contains(&mutant)
                && seen.insert(mutant.clone())
            {
                mutants.push((name, mutant));
            }
        }
    }
    let root = project.path("trusted_root.json");
    quorate::init().unwrap();
    let trust = SigstoreTrust::from_json(&fs::read(&root).unwrap()).unwrap();
    let signer = if keyless {
        let identity =
            CertificateIdentity::from_der(&decode_field(&bundles[0], CERTIFICATE).unwrap()).unwrap();
        AcceptedSigner::Certificate(CertificateMatcher::from_issuer_and_name(&identity))
    } else {
        let key = fs::read_to_string(project.path("github.key.pub")).unwrap();
        AcceptedSigner::Key(PublicKey::from_pem(&key).unwrap())
    };
    let ours = |bytes: &[u8]| match Bundle::parse(bytes) {
        Err((reason, _)) => reason.code(),
        Ok(bundle) => {
            verify_attestation(&bundle, [(&signer, &trust)]).map_or_else(|no| no.reason.code(), |_| "holds")
        }
    };
    assert!(genuine.iter().all(|bundle| ours(bundle) == "holds"));
    assert!(mutants.len() >= MIN_MUTANTS);
    let mut alike = HashMap::new();
    let judged = mutants.iter().map(|(name, mutant)| (*name, ours(mutant), mutant));
    let asked: Vec<_> = judged
        .filter(|(name, ours, _)| {
            let alike = alike.entry((*name, *ours)).or_insert(0);
            *alike += 1;
            *ours == "holds" || *alike <= MAX_SIMILAR_MUTANTS
        })
        .collect();
    let lines: String = asked.iter().map(|(.., mutant)| STANDARD.encode(mutant) + "\n").collect();
    fs::write(project.path("mutants"), lines).unwrap();
    // The results go to a file, because a pipe would fill up before it is read.
    let answers = project.path("answers");
    let mut peer = clean_command(python);
    peer.args(["-I", "-W", "ignore"]);
    if keyless {
        peer.arg(verifier_script("keyless.py"))
            .arg("verify")
            .arg(&root)
            .args([keyless::SAN, keyless::ISSUER]);
    } else {
        peer.arg(verifier_script("verify.py")).args([&root, &project.path("github.key.pub")]);
    }
    let answered = peer
        .stdin(fs::File::open(project.path("mutants")).unwrap())
        .stdout(fs::File::create(&answers).unwrap())
        .stderr(Stdio::piped())
        .output()
        .unwrap();
    assert!(answered.status.success(), "{}", combined_output(&answered));
    let answers = fs::read_to_string(answers).unwrap();
    let theirs: Vec<_> =
        answers.lines().map(|line| if line == "holds" { "holds" } else { "refused" }).collect();
    assert_eq!(theirs.len(), asked.len());

    let mut seen = BTreeSet::new();
    let mut both = 0;
    for ((name, ours, _), theirs) in asked.iter().zip(&theirs) {
        seen.insert(format!("{name} | {ours} | {theirs}"));
        both += usize::from((*ours, *theirs) == ("holds", "holds"));
    }
    eprintln!("{table}: {} mutants, {} compared, {both} valid for both", mutants.len(), asked.len());
    assert!(both >= 100);
    let table = format!("tests/peers/mutations/{table}.txt");
    let rows = fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(&table)).unwrap();
    let (always, rare) = rows.split_once("\n# So rare").unwrap();
    let [always, rare] = [always, rare].map(|rows| {
        rows.lines().filter(|line| line.contains(" | ")).map(str::to_owned).collect::<BTreeSet<_>>()
    });
    let unknown: Vec<_> = seen.difference(&always).filter(|row| !rare.contains(*row)).collect();
    let unseen: Vec<_> = always.difference(&seen).collect();
    assert!(unknown.is_empty() && unseen.is_empty(), "not in {table}: {unknown:#?}\nonly there: {unseen:#?}");
}
