//! Tips in the errors about a command line, for people who know docker, crane or cosign.

use clap::error::{ContextKind, ContextValue, ErrorKind};

/// Commands or options that `quorate` lacks, and what to use instead.
struct Habit {
    /// The command after which the words are typed. `None` stands for each command.
    after: Option<&'static str>,
    words: &'static [&'static str],
    /// One tip on each line. A command is last in its line, so that it is easy to copy.
    tip: &'static str,
}

/// The name for the place before a command.
const PROGRAM: &str = "quorate";

const fn after(command: &'static str, words: &'static [&'static str], tip: &'static str) -> Habit {
    Habit { after: Some(command), words, tip }
}

const fn anywhere(words: &'static [&'static str], tip: &'static str) -> Habit {
    Habit { after: None, words, tip }
}

/// The first row that fits applies.
const HABITS: &[Habit] = &[
    after(PROGRAM, &["vote", "sign"], "to vote for an image, use: quorate attest IMAGE"),
    after(
        PROGRAM,
        &["create", "imagetools", "index", "manifest", "merge"],
        "to create an index, use: quorate assemble INDEX IMAGE…",
    ),
    after(PROGRAM, &["tag"], "to tag an approved image, use: quorate promote IMAGE --tag TAG"),
    after(
        PROGRAM,
        &["copy", "cp"],
        "to copy a release with its votes, use: quorate promote IMAGE --to REPOSITORY",
    ),
    after(
        PROGRAM,
        &["rollback"],
        "to return to an older release, use: quorate promote VERSION --allow-rollback\n\
         it also moves `latest`: try `--dry-run` first, and add `--tag 1.4` for an older line",
    ),
    after(
        PROGRAM,
        &["withdraw", "yank", "delete"],
        "to withdraw a release, use: quorate policy withdraw VERSION",
    ),
    after(PROGRAM, &["ls", "list"], "to list the releases, use: quorate status REPOSITORY"),
    after(PROGRAM, &["digest"], "to print the digest of a tag, use: quorate resolve IMAGE"),
    after(PROGRAM, &["diff"], "to see how two images differ, use: quorate compare IMAGE OTHER"),
    after(PROGRAM, &["generate-key-pair", "keygen"], "to create a key, use: quorate key generate FILE"),
    after(PROGRAM, &["version"], "use `quorate --version`"),
    after(PROGRAM, &["login"], "the logins of `docker login` and `podman login` apply"),
    anywhere(
        &["revoke"],
        "to revoke a key, use: quorate policy revoke BUILDER --stolen-since always\n\
         to withdraw a release, use: quorate policy withdraw VERSION",
    ),
    anywhere(
        &["remove-builder"],
        "delete its `[[builder]]` from the policy. Its votes and dissents then no longer count\n\
         to preview that, use: quorate status --new-policy quorate.toml",
    ),
    anywhere(&["waive"], "to print a waiver for the policy, use: quorate verify IMAGE --explain-dissent"),
    anywhere(&["--json"], "use `--output json`"),
    after("assemble", &["-t"], "name the index first, and then its images: quorate assemble INDEX IMAGE…"),
    after(
        "assemble",
        &["--append", "--amend"],
        "an index is always written whole: name the images of all platforms",
    ),
    after(
        "attest",
        &["--dry-run"],
        "to compare your build without signing, use: quorate compare ./result IMAGE",
    ),
    after(
        "rebuild",
        &["--policy-ref", "--fetch-policy"],
        "`rebuild IMAGE --source URL` reads the policy of the default branch. For another policy, use `--policy FILE`",
    ),
    after("push", &["-t"], "name the tag in the target: quorate push SOURCE REPOSITORY:TAG"),
    after("promote", &["-t"], "use `--tag TAG`"),
    after(
        "promote",
        &["--force", "-f"],
        "no option replaces votes. `--allow-rollback` moves a tag to an older release, and `--adopt DIGEST` moves it away \
         from an unapproved image",
    ),
    after(
        "verify",
        &["--key", "--certificate-identity", "--certificate-identity-regexp", "--certificate-oidc-issuer"],
        "a policy lists the keys and identities of the builders: use `--policy FILE`",
    ),
    anywhere(&["--force", "-f"], "leave it out: if the command refuses, its hint has the next step"),
    anywhere(&["--yes", "-y"], "leave it out: only `quorate init` asks questions"),
    anywhere(
        &["--insecure", "--allow-insecure-registry", "--allow-http-registry", "--tls-verify"],
        "for a registry without TLS, use `--plain-http HOST`. For a private certificate, use `--ca-file FILE`",
    ),
];

/// Replaces the tips of clap where better ones are known.
pub(super) fn improve_tips(mut error: clap::Error) -> clap::Error {
    let mut tips = match error.remove(ContextKind::Suggested) {
        Some(ContextValue::StyledStrs(tips)) => tips,
        _ => Vec::new(),
    };
    // clap advises `-- -t` for each unknown option, but no image name begins with a dash.
    tips.retain(|tip| !tip.to_string().starts_with("to pass '"));

    if let Some(tip) = find_tip(&error) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        tips = tip.lines().map(Into::into).collect();
    }
    if !tips.is_empty() {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    }
    error
}

fn find_tip(error: &clap::Error) -> Option<&'static str> {
    let read = |kind| error.get(kind).map(ContextValue::to_string);
    // `Usage: quorate promote <IMAGE>`, or `Usage: quorate [OPTIONS] <COMMAND>`.
    let usage = read(ContextKind::Usage)?;
    let command = usage.split_whitespace().nth(2).filter(|word| word.starts_with(char::is_alphabetic));
    let command = command.unwrap_or(PROGRAM);

    let word = read(ContextKind::InvalidSubcommand).or_else(|| read(ContextKind::InvalidArg))?;
    match error.kind() {
        ErrorKind::UnknownArgument if !word.starts_with('-') => find_tip_for_extra_value(command),
        ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument => {
            let fits = |habit: &&Habit| {
                habit.after.is_none_or(|after| after == command) && habit.words.contains(&word.as_str())
            };
            HABITS.iter().find(fits).map(|habit| habit.tip)
        }
        ErrorKind::MissingRequiredArgument if command == "promote" && word.contains("<IMAGE>") => {
            Some("`quorate status` lists the candidates, and prints the command for the next one")
        }
        _ => None,
    }
}

fn find_tip_for_extra_value(command: &str) -> Option<&'static str> {
    match command {
        "promote" => Some("name one image, and each tag with `--tag TAG`"),
        "attest" | "predicate" => {
            Some("repeat an option for each value, as in `--result result-amd64 --result result-arm64`")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;

    #[test]
    fn each_habit_gets_its_tip() {
        let program = Cli::with_help(false);
        for habit in HABITS {
            for word in habit.words {
                let command = habit.after.unwrap_or(if word.starts_with('-') { "attest" } else { "key" });
                let mut line = vec![PROGRAM, command, word];
                line.dedup();

                let error = program.clone().try_get_matches_from(&line).unwrap_err();
                let text = improve_tips(error).to_string();
                let tips: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("  tip: ")).collect();
                assert_eq!(tips.join("\n"), habit.tip, "{line:?}");
            }
        }
    }

    #[test]
    fn each_command_in_a_tip_is_valid() {
        let program = Cli::with_help(false);
        let endings =
            HABITS.iter().flat_map(|habit| habit.tip.lines()).filter_map(|tip| tip.rsplit(": ").next());
        for line in endings.filter(|text| text.starts_with("quorate ")) {
            let words = line.split(' ').map(|word| match word {
                "IMAGE" | "IMAGE…" | "INDEX" | "OTHER" | "REPOSITORY:TAG" => "r.example/app:1",
                "REPOSITORY" => "r.example/app",
                "VERSION" => "1.4.2",
                word => word,
            });
            program.clone().try_get_matches_from(words).unwrap_or_else(|error| panic!("{line}: {error}"));
        }
    }
}
