//! Our reader of Dockerfiles and BuildKit's parser find the same instructions.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use quorate_diagnosis::dockerfile::parse_instructions;
use quorate_support::clean_command;
use quorate_support::peers::{Peer, Peers};
use quorate_types::encoding::decode_text;
use serde_json::{Value, json};

const RANDOM_FILES: usize = 20_000;

/// Forms that public Dockerfiles have. BuildKit accepts each of them.
const USUAL_FILES: &[&str] = &[
    "FROM a\nRUN echo 'cat <<EOF' >>/etc/profile\nRUN echo EOF >>/etc/profile\nFROM b\n",
    "FROM a\nRUN echo \"a \\\" <<EOF\" && sed -i 's/ <<END//' b\nFROM b\n",
    "FROM a\nRUN <<ONE cat >a && <<-'TWO' cat >b\n# a\n\n ONE\nONE\n\tFROM b\n\tTWO\nFROM c\n",
    "FROM a\nRUN cat << \"END OF FILE\" \\\n  >a\nb \\\nEND OF FILE\nCOPY --chmod=755 <<1.sh /\nFROM b\n1.sh\nUSER a",
    "FROM a\nLABEL usage=\"cat <<EOF\"\nCMD cat <<EOF\nRUN [\"sh\", \"-c\", \"cat <<EOF\"]\nRUN cat <<<EOF\nFROM b",
    "\u{feff}# syntax=docker/dockerfile:1\r\n#\tEscape = `\r\nFROM a\r\nWORKDIR C:\\\r\nRUN a `\r\n  b\r\n",
    "# A comment ends the directives.\n# escape=`\nFROM a\nRUN echo `date`\nRUN a \\\n  b\n",
    "from a\nrun\tapt-get in\\\nstall \\  \n  # a comment \\\n\n  jq\nRUN echo \\\\\nonbuild run <<A\nb\nA\nRUN a \\",
];

const FIRST_LINES: &[&str] =
    &["", "", "", "# escape=`", " #ESCAPE = \\", "# syntax=a", "# check=", "# a=b", "\u{feff}"];
const LINE_STARTS: &[&str] = &[
    "RUN ",
    "RUN ",
    "run\t",
    " COPY ",
    "ADD ",
    "ONBUILD RUN ",
    "ONBUILD USER ",
    "FROM ",
    "CMD ",
    "# ",
    " # ",
    "",
    "",
    "\t",
];
const WORDS: &[&str] = &[
    " ", " ", " ", "\t", "a", "é", "EOF", "<<EOF", " <<EOF ", "<<", "<<-", "<", "-", "2", "'EOF'", "\"EOF\"",
    " <<'A B'", "'", "\"", "\\", "\\\"", "`", "#", ";", "$(", ")", "${A}", "--link ", "[\"a\"]",
];
const LINE_ENDS: &[&str] = &[
    "\n",
    "\n",
    "\n",
    "\r\n",
    "\\\n",
    " \\ \n",
    "\\\r\n",
    "`\n",
    "\nEOF\n",
    "\nEOF\r\n",
    "\n\tEOF\n",
    "\n EOF\n",
    "\nA B\n",
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [Peer::DockerfileParser];
    vec![
        peers.trial("dockerfile_parser::usual_files_are_read_alike", needs, |[parser]| {
            compare_usual_files(parser);
        }),
        peers.trial("dockerfile_parser::random_files_are_read_alike", needs, |[parser]| {
            compare_random_files(parser);
        }),
    ]
}

fn compare_usual_files(parser: &Path) {
    let requirement = format!("github.com/moby/buildkit {}\n", quorate_init::BUILDKIT_VERSION);
    assert!(include_str!("../dockerfile-parser/go.mod").contains(&requirement));

    let files: Vec<String> = USUAL_FILES.iter().map(ToString::to_string).collect();
    assert_eq!(compare_accepted_files(parser, &files).len(), files.len());
}

fn compare_random_files(parser: &Path) {
    let line = (select(LINE_STARTS), vec(select(WORDS), 0..6), select(LINE_ENDS))
        .prop_map(|(start, words, end)| [start, &words.concat(), end].concat());
    let file = (vec(select(FIRST_LINES), 0..3), vec(line, 1..7))
        .prop_map(|(first_lines, lines)| format!("{}\n{}", first_lines.join("\n"), lines.concat()));

    let mut runner = TestRunner::deterministic();
    let files: Vec<String> =
        (0..RANDOM_FILES).map(|_| file.new_tree(&mut runner).unwrap().current()).collect();
    let accepted = compare_accepted_files(parser, &files);

    let instructions = accepted.iter().flat_map(|file| file.as_array().unwrap());
    let with_here_documents = instructions.filter(|step| step["hereDocuments"] != json!([])).count();
    assert!(
        accepted.len() > RANDOM_FILES / 2 && with_here_documents > 500,
        "{} {with_here_documents}",
        accepted.len()
    );
}

/// Compares the files that BuildKit accepts, and returns their instructions.
fn compare_accepted_files(parser: &Path, files: &[String]) -> Vec<Value> {
    let input = tempfile::NamedTempFile::new().unwrap();
    fs::write(&input, json!(files).to_string()).unwrap();
    let output = clean_command(parser).stdin(input.reopen().unwrap()).output().unwrap();
    let results: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(results.len(), files.len());

    let accepted = files.iter().zip(results).filter(|(_, theirs)| !theirs.is_null());
    accepted
        .inspect(|(file, theirs)| assert_eq!(read_as_json(file), *theirs, "{file:?}"))
        .map(|(_, theirs)| theirs)
        .collect()
}

fn read_as_json(dockerfile: &str) -> Value {
    let instructions = parse_instructions(&decode_text(dockerfile.as_bytes()).into_lossy()).into_iter();
    instructions
        .map(|step| {
            json!({
                "lineNumber": step.line_number, "keyword": step.keyword, "arguments": step.arguments,
                "hereDocuments": step.here_documents,
            })
        })
        .collect()
}
