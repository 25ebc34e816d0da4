//! Each example in the help is a valid command line. `tests/it/interface/help_examples.rs` runs those that need no cluster.

use crate::cli::build_documented_command;

fn collect_examples(command: &clap::Command, examples: &mut Vec<String>) {
    let help = command.get_after_long_help().map_or_default(ToString::to_string).replace("\\\n", "");
    examples.extend(help.lines().filter(|line| line.starts_with("  quorate ")).map(str::to_owned));
    command.get_subcommands().for_each(|subcommand| collect_examples(subcommand, examples));
}

/// The words up to the first pipe, redirection or comment. Quoted text and placeholders become sample values.
fn split_words(example: &str) -> Vec<String> {
    let example = example.replace('…', &"0".repeat(64)).replace("\"$GITHUB_SHA\"", &"a".repeat(40));
    let parts = example.split(['\'', '"']).enumerate();
    let unquoted: String =
        parts.map(|(number, part)| part.replace(' ', if number % 2 == 0 { " " } else { "_" })).collect();

    let words = unquoted.split_whitespace().take_while(|word| !word.starts_with(['|', '>', '#']));
    words.map(str::to_owned).collect()
}

#[test]
fn each_example_of_the_help_is_a_valid_command_line() {
    let mut program = build_documented_command();
    let mut examples = Vec::new();
    collect_examples(&program, &mut examples);
    assert!(examples.len() > 50, "{examples:?}");

    for example in examples {
        let parsed = program.try_get_matches_from_mut(split_words(&example));
        assert!(parsed.is_ok(), "{example}\n{}", parsed.unwrap_err());
    }
}
