//! `-h` shows each option that a new user meets in the manual.

use std::collections::BTreeSet;

use super::help_pages::{all_commands, run};
use super::texts::{read, split_into_words};

const FIRST_PAGES: [&str; 5] =
    ["README.md", "docs/README.md", "docs/install.md", "docs/first-release.md", "docs/guides/init.md"];

/// The lines of the code blocks with their continuations, and the pieces of code in the text.
fn list_code(page: &str) -> Vec<String> {
    let mut code = Vec::new();
    for (number, part) in page.split("```").enumerate() {
        if number % 2 == 0 {
            code.extend(part.split('`').skip(1).step_by(2).map(str::to_owned));
            continue;
        }

        for line in part.replace("\\\n", " ").lines() {
            match code.last_mut().filter(|_| line.trim_start().starts_with("--")) {
                Some(command) => command.push_str(line),
                None => code.push(line.to_owned()),
            }
        }
    }
    code
}

#[test]
fn the_short_help_has_the_options_of_the_first_pages() {
    let short_help = |command: &str| run(&command.split(' ').skip(1).chain(["-h"]).collect::<Vec<_>>()).0;
    let commands = all_commands();
    let mut checked = 0;

    for page in FIRST_PAGES {
        let mut named = BTreeSet::new();
        for code in list_code(&read(page)) {
            // A page may leave out the name of the program.
            let code =
                code.find("quorate ").map_or(format!("quorate {code} "), |at| format!("{} ", &code[at..]));
            let command = commands.iter().skip(1).rfind(|command| code.starts_with(&format!("{command} ")));
            named.extend(command);

            // An option without a command belongs to one of the commands that the page has named.
            let owners = match command {
                Some(command) => vec![command],
                None if code.starts_with("quorate --") => {
                    named.iter().copied().chain(commands.first()).collect()
                }
                None => continue,
            };
            for option in split_into_words(&code).filter(|word| word.starts_with("--")) {
                let lists_option = |line: &str| line.split_whitespace().take(2).any(|word| word == option);
                let is_shown = owners.iter().any(|command| short_help(command).lines().any(lists_option));
                assert!(is_shown, "{page}: `-h` of {owners:?} lacks {option}");
                checked += 1;
            }
        }
    }
    assert!(checked > 30, "{checked}");
}
