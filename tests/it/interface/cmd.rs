//! The help pages, and the errors for wrong command lines.
//!
//! `TRYCMD=overwrite cargo test --test it cmd` writes the pages again, and `docs/commands.md`.

#[test]
fn help_pages_are_as_reviewed() {
    trycmd::TestCases::new()
        .case("docs/cli/*.md")
        .case("docs/commands.md")
        .env("COLUMNS", "100")
        .env("GITHUB_ACTIONS", "");
}
