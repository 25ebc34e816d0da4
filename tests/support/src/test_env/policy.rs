//! The steps that write the policy, `quorate.toml`.

use std::fs;

use super::{AMD64, Release, TestEnv};

impl TestEnv {
    /// The policy requires only `linux/amd64`, and the candidates for a git ref or version have only that image.
    pub fn with_one_platform(self) -> Self {
        self.edit_policy(", \"linux/arm64\"", "");
        Self { architectures: &[AMD64.0], ..self }
    }

    pub fn with_quorum(self, quorum: u32) -> Self {
        self.edit_policy(&format!("quorum = {}", self.quorum), &format!("quorum = {quorum}"));
        Self { quorum, ..self }
    }

    /// A promotion can choose its version tag, although the votes state no git tag.
    pub fn with_any_version(self) -> Self {
        let tag_rules =
            "tag = [{ name = '*.*', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]\n";
        self.add_rules(tag_rules);
        Self { tag_rules, ..self }
    }

    /// [`Self::add_rules`] for a new project.
    pub fn with_rules(self, lines: &str) -> Self {
        self.add_rules(lines);
        self
    }

    /// Adds lines at the end of the `[[image]]`: fields, or tables such as `[[image.tag]]`. Add fields before tables.
    pub fn add_rules(&self, lines: &str) {
        self.write_policy(insert_rules(&self.read_policy(), lines));
    }

    /// [`Self::reset_policy`], and then [`Self::add_rules`].
    pub fn set_rules(&self, lines: &str) {
        self.reset_policy();
        self.add_rules(lines);
    }

    /// Removes all added rules and edits. The project keeps its initial platforms and quorum.
    pub fn reset_policy(&self) {
        self.write_policy(self.policy_text(self.quorum));
    }

    /// Adds lines to the `[[builder]]` with this name.
    #[track_caller]
    pub fn add_builder_fields(&self, builder: &str, lines: &str) {
        let name = format!("name = \"{builder}\"\n");
        self.edit_policy(&name, &format!("{name}{lines}\n"));
    }

    /// Adds tables after the last builder.
    pub fn append_to_policy(&self, tables: &str) {
        self.write_policy(self.read_policy() + tables);
    }

    /// Replaces the first `from` in the policy. Panics if there is none.
    #[track_caller]
    pub fn edit_policy(&self, from: &str, to: &str) {
        let policy = self.read_policy();
        assert!(policy.contains(from), "{from:?} is not in:\n{policy}");
        self.write_policy(policy.replacen(from, to, 1));
    }

    /// Withdraws all images of a release, with the lines that `policy withdraw` prints in a folder without a policy.
    #[track_caller]
    pub fn withdraw(&self, release: &Release) {
        self.add_rules(&self.print_withdrawal(&release.reference));
    }

    #[track_caller]
    pub fn print_withdrawal(&self, image: &str) -> String {
        let folder = tempfile::tempdir().unwrap();
        let mut command = self.command(&["policy", "withdraw", image]);
        crate::ProgramOutput::from_command(command.current_dir(folder.path()).env_remove("QUORATE_POLICY"))
            .exits(0)
            .stdout
    }

    /// Creates a git repository with the policy, its keys and the trusted root, and returns the folder of a clone.
    pub fn clone_project(&self) -> std::path::PathBuf {
        let forge = self.path("forge");
        fs::create_dir(&forge).unwrap();
        for name in ["quorate.toml", "root.json", "github.key.pub", "garnix.key.pub", "basement.key.pub"] {
            fs::copy(self.path(name), forge.join(name)).unwrap();
        }

        for arguments in
            ["init --quiet", "add .", "commit --quiet --message policy", "clone --quiet . ../checkout"]
        {
            crate::run_git(&forge, &arguments.split(' ').collect::<Vec<_>>());
        }
        self.path("checkout")
    }

    pub fn read_policy(&self) -> String {
        fs::read_to_string(self.path("quorate.toml")).unwrap()
    }

    pub fn write_policy(&self, text: impl AsRef<[u8]>) {
        self.write("quorate.toml", text);
    }

    /// The initial policy with this quorum, without added rules and edits.
    pub fn policy_text(&self, quorum: u32) -> String {
        let builder = |name: &str, operator: &str| {
            format!("\n[[builder]]\nname = \"{name}\"\noperator = \"{operator}\"\nkey = \"{name}.key.pub\"\n")
        };
        let platforms: Vec<_> = self.architectures.iter().map(|name| format!("linux/{name}")).collect();
        format!(
            "version = 1\n\n[[image]]\nrepository = \"{}\"\nplatforms = {platforms:?}\n\
             quorum = {quorum}\n{}{}{}{}",
            self.repository(),
            self.tag_rules,
            builder("github", "GitHub"),
            builder("garnix", "Garnix"),
            builder("basement", "Acme")
        )
    }
}

/// The text of a policy with further lines before its first builder.
pub fn insert_rules(policy: &str, lines: &str) -> String {
    let (images, builders) = policy.split_at(policy.find("[[builder]]").expect("the policy has a builder"));
    format!("{images}{lines}\n{builders}")
}
