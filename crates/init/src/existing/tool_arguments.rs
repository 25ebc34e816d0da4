//! The options and operands of a container tool.

use quorate_diagnosis::shell::ShellWord;

/// Options of container tools whose value is the next word.
const OPTIONS_WITH_VALUE: &str = "-t --tag --tags -f --file --dockerfile --context --target --platform --platforms --arch \
    --custom-platform --system -o --output --out-link -d --destination --build-arg --build-context --label --annotation \
    --cache-from --cache-to --secret --ssh --builder --progress --metadata-file --iidfile --network --format --manifest \
    --creds --src-creds --dest-creds --authfile --digestfile --retry-times --config --opt --image-refs --sbom";

/// The arguments of a program, up to the first redirection.
#[derive(Debug, Default)]
pub(super) struct ToolArguments {
    /// The name and the value of each option. A switch has an empty value.
    pub(super) options: Vec<(String, ShellWord)>,
    /// The other words: subcommands and operands.
    pub(super) operands: Vec<ShellWord>,
}

impl ToolArguments {
    pub(super) fn parse(words: &[ShellWord]) -> Self {
        let is_redirection =
            |word: &&ShellWord| word.text.trim_start_matches(['1', '2']).starts_with(['>', '<']);
        let mut words = words.iter().take_while(|word| !is_redirection(word)).peekable();

        let mut arguments = Self::default();
        while let Some(word) = words.next() {
            if !word.text.starts_with('-') {
                arguments.operands.push(word.clone());
                continue;
            }

            let (name, attached) = word.text.split_once('=').unwrap_or((&word.text, ""));
            let has_value = OPTIONS_WITH_VALUE.split_whitespace().any(|option| option == word.text);
            let value = words.next_if(|value| has_value && !value.text.starts_with('-')).cloned();
            let value = value.unwrap_or_else(|| ShellWord { line: word.line, text: attached.to_owned() });
            arguments.options.push((name.to_owned(), value));
        }

        arguments
    }

    /// The values of the options with one of these names.
    pub(super) fn option_values(&self, names: &[&str]) -> Vec<ShellWord> {
        let options = self.options.iter().filter(|(name, _)| names.contains(&name.as_str()));
        options.map(|(_, value)| value.clone()).collect()
    }

    pub(super) fn option_texts(&self, name: &str) -> Vec<String> {
        self.option_values(&[name]).into_iter().map(|word| word.text).collect()
    }

    /// Whether one of these switches is given, and not as `--name=false`.
    pub(super) fn has_switch(&self, names: &[&str]) -> bool {
        self.option_values(names).iter().any(|value| value.text != "false")
    }

    /// Removes the first of these subcommands that the operands begin with, and returns whether there was one.
    pub(super) fn take_subcommand(&mut self, subcommands: &[&str]) -> bool {
        let is_prefix = |subcommand: &&&str| {
            let given = self.operands.iter().map(|word| word.text.as_str());
            given.take(subcommand.split(' ').count()).eq(subcommand.split(' '))
        };
        let length = subcommands.iter().find(is_prefix).map_or(0, |found| found.split(' ').count());
        self.operands.drain(..length);
        length > 0
    }
}
