//! Policy files for transparency logs (C2SP `tlog-policy`): the trusted logs, and the witnesses that must
//! have cosigned their checkpoints.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use jiff::Timestamp;
use sigstore_types::Checkpoint;

use crate::attestation::witness::{CosignatureStatus, cosignature_time};
use crate::attestation::{LogKey, Witness};

/// The limit for the number of logs, of witnesses, and of groups in a file.
const MAX_ENTRIES_PER_KIND: usize = 32;
/// With more witnesses, it takes too long to try all their subsets.
const MAX_WITNESSES_TO_ENUMERATE: usize = 16;
/// The predefined name for a quorum without witnesses.
const NO_WITNESSES_QUORUM: &str = "none";

/// The trusted logs, and the quorum of witnesses that must have cosigned their checkpoints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogPolicy {
    logs: Vec<LogKey>,
    witnesses: Vec<PolicyWitness>,
    /// A group has only groups before it as members.
    groups: Vec<WitnessGroup>,
    quorum: WitnessGroupMember,
}

/// A witness of the policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyWitness {
    /// The witness's name and key.
    pub witness: Witness,
    /// The base URL to which checkpoints are submitted, if the file has one.
    pub url: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct WitnessGroup {
    /// How many members must have cosigned.
    threshold: usize,
    members: Vec<WitnessGroupMember>,
}

/// A member of a group, or the quorum itself. Witnesses and groups are identified by their index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WitnessGroupMember {
    /// Only for the quorum: no witness has to cosign.
    None,
    Witness(usize),
    Group(usize),
}

/// An error in a policy file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct LogPolicyError {
    /// The line, counted from 1.
    pub line: usize,
    /// The error on this line.
    pub problem: String,
}

impl LogPolicy {
    /// The trusted logs.
    pub fn logs(&self) -> &[LogKey] {
        &self.logs
    }

    /// Whether witnesses must have cosigned the checkpoints.
    pub fn requires_witnesses(&self) -> bool {
        self.quorum != WitnessGroupMember::None
    }

    /// The witnesses, in the order of the file.
    pub fn witnesses(&self) -> &[PolicyWitness] {
        &self.witnesses
    }

    /// Whether a trusted log signed the checkpoint.
    pub fn is_signed_by_trusted_log(&self, checkpoint: &Checkpoint) -> bool {
        self.logs.iter().any(|log| log.has_signed(checkpoint))
    }

    /// The time at which the quorum of witnesses had cosigned a checkpoint. `None` if the policy requires no
    /// witnesses.
    ///
    /// # Errors
    /// Why the checkpoint is not trusted.
    pub fn verify_cosignature_time(&self, checkpoint: &Checkpoint) -> Result<Option<Timestamp>, String> {
        if !self.is_signed_by_trusted_log(checkpoint) {
            return Err(format!("no trusted log signed this checkpoint of {:?}", checkpoint.origin()));
        }
        if !self.requires_witnesses() {
            return Ok(None);
        }

        let mut times = Vec::new();
        let mut missing = Vec::new();
        for PolicyWitness { witness, .. } in &self.witnesses {
            let time = match witness.check_cosignatures(checkpoint) {
                CosignatureStatus::ValidAt(time) => Some(time),
                CosignatureStatus::Invalid => return Err(format!("the cosignature of {witness} is invalid")),
                CosignatureStatus::Missing => None,
            };
            if time.is_none() {
                missing.push(witness.to_string());
            }
            times.push(time);
        }

        let time = self
            .quorum_time(&times)
            .ok_or_else(|| format!("too few witnesses cosigned it; it lacks: {}", missing.join(", ")))?;
        Ok(Some(cosignature_time(time)))
    }

    /// The quorum's cosignature time, given the times of all witnesses (`None` for a missing cosignature).
    ///
    /// The time of a group with the threshold `k` is the `k`-th latest time of its members.
    fn quorum_time(&self, witness_times: &[Option<u64>]) -> Option<u64> {
        let mut group_times: Vec<Option<u64>> = Vec::new();
        let time_of = |group_times: &[Option<u64>], member: WitnessGroupMember| {
            let (times, index) = match member {
                WitnessGroupMember::None => return None,
                WitnessGroupMember::Witness(index) => (witness_times, index),
                WitnessGroupMember::Group(index) => (group_times, index),
            };
            times.get(index).copied().flatten()
        };

        for group in &self.groups {
            let members = group.members.iter();
            let mut times: Vec<u64> = members.filter_map(|member| time_of(&group_times, *member)).collect();
            times.sort_unstable();
            let kth_latest = times.len().checked_sub(group.threshold);
            group_times.push(kth_latest.and_then(|index| times.get(index).copied()));
        }

        time_of(&group_times, self.quorum)
    }

    /// The size of the smallest set of witnesses that is a quorum. `None` if there are more than 16
    /// witnesses.
    pub fn smallest_quorum_size(&self) -> Option<u32> {
        let count = self.witnesses.len();
        if count > MAX_WITNESSES_TO_ENUMERATE {
            return None;
        }

        (0..1_u32 << count).filter(|subset| self.is_quorum(*subset)).map(u32::count_ones).min()
    }

    /// Whether a subset of the witnesses is a quorum. Each bit stands for one witness.
    fn is_quorum(&self, subset: u32) -> bool {
        let times = (0..self.witnesses.len()).map(|index| (subset >> index & 1 == 1).then_some(0));
        self.quorum_time(&times.collect::<Vec<_>>()).is_some()
    }

    /// Whether two disjoint sets of witnesses are each a quorum. A log could then show each set a different
    /// history. `false` if there are more than 16 witnesses.
    pub fn allows_split_view(&self) -> bool {
        let count = self.witnesses.len();
        count <= MAX_WITNESSES_TO_ENUMERATE
            && (0..1_u32 << count).any(|subset| self.is_quorum(subset) && self.is_quorum(!subset))
    }
}

/// The lines of a policy file that were parsed so far.
#[derive(Default)]
struct LogPolicyParser<'a> {
    logs: Vec<LogKey>,
    witnesses: Vec<PolicyWitness>,
    groups: Vec<WitnessGroup>,
    /// Witnesses and groups by name.
    members_by_name: BTreeMap<&'a str, WitnessGroupMember>,
    /// The names that are already members of a group.
    grouped_names: BTreeSet<&'a str>,
    quorum: Option<WitnessGroupMember>,
}

impl FromStr for LogPolicy {
    type Err = LogPolicyError;

    fn from_str(text: &str) -> Result<Self, LogPolicyError> {
        let mut parser = LogPolicyParser::default();
        let mut last_line = 0;
        for (line, text) in (1..).zip(text.lines()) {
            parser.parse_line(text).map_err(|problem| LogPolicyError { line, problem })?;
            last_line = line;
        }

        let error_at_end =
            |problem: &str| LogPolicyError { line: last_line + 1, problem: problem.to_owned() };
        if parser.logs.is_empty() {
            return Err(error_at_end("the file has no log: add a line `log KEY`"));
        }
        let LogPolicyParser { logs, witnesses, groups, quorum, .. } = parser;
        let quorum =
            quorum.ok_or_else(|| error_at_end("the file has no quorum: add a line `quorum NAME`"))?;

        Ok(Self { logs, witnesses, groups, quorum })
    }
}

impl<'a> LogPolicyParser<'a> {
    fn parse_line(&mut self, text: &'a str) -> Result<(), String> {
        if text.contains(|c: char| c.is_ascii_control() && c != '\t') {
            return Err("the line has a control character".to_owned());
        }

        let words: Vec<&str> = text.split([' ', '\t']).filter(|word| !word.is_empty()).collect();
        match words[..] {
            [] => Ok(()),
            [first, ..] if first.starts_with('#') => Ok(()),
            ["log", key] | ["log", key, _] => self.add_log(key),
            ["witness", name, key] => self.add_witness(name, key, None),
            ["witness", name, key, url] => self.add_witness(name, key, Some(url.to_owned())),
            ["group", name, threshold, ref members @ ..] if !members.is_empty() => {
                self.add_group(name, threshold, members)
            }
            ["quorum", name] => self.set_quorum(name),
            _ => {
                Err("not a `log KEY`, `witness NAME KEY`, `group NAME THRESHOLD NAME…` or `quorum NAME` line"
                    .to_owned())
            }
        }
    }

    fn add_log(&mut self, key: &str) -> Result<(), String> {
        let log: LogKey = key.parse().map_err(error_to_string)?;
        if self.logs.iter().any(|known| known.key() == log.key()) {
            return Err(format!("the key of `{log}` is listed twice"));
        }

        self.logs.push(log);
        check_count("logs", self.logs.len())
    }

    fn add_group(&mut self, name: &'a str, threshold: &str, member_names: &[&'a str]) -> Result<(), String> {
        let threshold = match threshold {
            "any" => Some(1),
            "all" => Some(member_names.len()),
            number => number.parse().ok().filter(|read| (1..=member_names.len()).contains(read)),
        };
        let threshold = threshold
            .ok_or("a group needs a threshold: `any`, `all`, or a number up to that of its members")?;

        let mut members = Vec::new();
        for name in member_names {
            let member = self.members_by_name.get(name).ok_or_else(|| describe_undefined_name(name))?;
            if !self.grouped_names.insert(*name) {
                return Err(format!("`{name}` is already in a group"));
            }
            members.push(*member);
        }

        self.define_name(name, WitnessGroupMember::Group(self.groups.len()))?;
        self.groups.push(WitnessGroup { threshold, members });
        check_count("groups", self.groups.len())
    }

    fn set_quorum(&mut self, name: &str) -> Result<(), String> {
        let quorum = match self.members_by_name.get(name) {
            Some(member) => *member,
            None if name == NO_WITNESSES_QUORUM => WitnessGroupMember::None,
            None => return Err(describe_undefined_name(name)),
        };

        match self.quorum.replace(quorum) {
            None => Ok(()),
            Some(_) => Err("the file has a second quorum".to_owned()),
        }
    }

    fn add_witness(&mut self, name: &'a str, key: &str, url: Option<String>) -> Result<(), String> {
        let witness: Witness = key.parse().map_err(error_to_string)?;
        if let Some(url) =
            url.as_ref().filter(|url| !url.starts_with("https://") && !url.starts_with("http://"))
        {
            return Err(format!("`{url}` is not an `https://` URL"));
        }
        let url = url.map(|url| url.strip_suffix("/add-checkpoint").unwrap_or(&url).to_owned());

        if self.witnesses.iter().any(|known| known.witness.key() == witness.key()) {
            return Err(format!("the key of `{witness}` is listed twice"));
        }

        self.define_name(name, WitnessGroupMember::Witness(self.witnesses.len()))?;
        self.witnesses.push(PolicyWitness { witness, url });
        check_count("witnesses", self.witnesses.len())
    }

    fn define_name(&mut self, name: &'a str, member: WitnessGroupMember) -> Result<(), String> {
        if name == NO_WITNESSES_QUORUM || self.members_by_name.insert(name, member).is_some() {
            return Err(format!("the name `{name}` is already defined"));
        }
        Ok(())
    }
}

fn error_to_string(error: impl std::fmt::Display) -> String {
    error.to_string()
}

fn describe_undefined_name(name: &str) -> String {
    format!("`{name}` is not defined on an earlier line")
}

fn check_count(what: &str, count: usize) -> Result<(), String> {
    if count > MAX_ENTRIES_PER_KIND {
        Err(format!("the file has more than {MAX_ENTRIES_PER_KIND} {what}"))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::tests::samples::{SampleLog, sample_witness};

    fn witness_line(name: &str, owner: &str) -> String {
        format!("witness {name} {}\n", sample_witness(name, owner))
    }

    /// Parses a file with one log, the witnesses `a` to `d`, and then these lines.
    fn parse_with(lines: &str) -> Result<LogPolicy, LogPolicyError> {
        let witnesses = ["a", "b", "c", "d"].map(|name| witness_line(name, name)).concat();
        format!("log {}\n{witnesses}{lines}", SampleLog::new("owner").key().to_verifier_key()).parse()
    }

    #[test]
    fn a_group_has_the_time_at_which_enough_members_had_cosigned() {
        const NESTED: &str = "group x any a b\ngroup y any c d\ngroup g all x y";
        for (groups, times, expected) in [
            ("group g any a b c", [1, 5, 3, 9], Some(5)),
            ("group g 2 a b c", [1, 5, 3, 9], Some(3)),
            ("group g 2 a b c", [0, 5, 0, 9], None),
            ("group g all a b c", [1, 5, 3, 0], Some(1)),
            ("group g all a b c", [0, 5, 3, 9], None),
            (NESTED, [0, 5, 3, 0], Some(3)),
            (NESTED, [1, 5, 0, 0], None),
        ] {
            let policy = parse_with(&format!("{groups}\nquorum g")).unwrap();
            let cosigned = times.map(|time| (time > 0).then_some(time));
            assert_eq!(policy.quorum_time(&cosigned), expected, "{groups}: {times:?}");
        }
    }

    #[test]
    fn half_of_the_witnesses_allow_a_split_view() {
        for (threshold, allows_split_view) in [(1, true), (2, true), (3, false), (4, false)] {
            let policy = parse_with(&format!("group g {threshold} a b c d\nquorum g")).unwrap();
            assert_eq!(
                (policy.smallest_quorum_size(), policy.allows_split_view()),
                (Some(threshold), allows_split_view)
            );
        }
    }

    #[test]
    fn the_smallest_quorum_is_only_known_for_up_to_16_witnesses() {
        for (count, expected) in [(16, Some(1)), (17, None)] {
            let further: Vec<_> =
                (4..count).map(|n| witness_line(&format!("w{n}"), &n.to_string())).collect();
            let policy = parse_with(&format!("{}quorum a", further.concat())).unwrap();
            assert_eq!(policy.smallest_quorum_size(), expected, "{count}");
        }
    }

    #[test]
    fn no_witness_counts_twice_and_no_quorum_is_unclear() {
        assert!(parse_with("# a comment\n\n\tgroup g 2 a b\nquorum g").is_ok());

        let too_many = (4..=MAX_ENTRIES_PER_KIND)
            .map(|n| witness_line(&format!("w{n}"), &n.to_string()))
            .collect::<Vec<_>>();
        for (lines, line, problem) in [
            (witness_line("e", "a").as_str(), 6, "listed twice"),
            (&witness_line("a", "e"), 6, "already defined"),
            (&witness_line("none", "e"), 6, "already defined"),
            (&too_many.concat(), MAX_ENTRIES_PER_KIND + 2, "more than 32 witnesses"),
            ("witness e witness.test", 6, "NAME+ID+KEY"),
            ("group g 2 a a", 6, "already in a group"),
            ("group g 0 a b", 6, "needs a threshold"),
            ("group g 3 a b", 6, "needs a threshold"),
            ("group g all", 6, "not a `log KEY`"),
            ("group g any e", 6, "not defined"),
            ("quorum e", 6, "not defined"),
            ("quorum a\u{7}", 6, "control character"),
            ("quorum a\nquorum none", 7, "second quorum"),
            ("", 6, "no quorum"),
        ] {
            let error = parse_with(lines).unwrap_err();
            assert!(error.line == line && error.problem.contains(problem), "{lines}: {error}");
        }
    }
}
