//! The modules of a crate, and the files that each of its files imports. Items with `#[cfg(test)]` are left out.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};

/// No chain of re-exports is longer, unless a name refers to itself, as in `use serde;`.
const MAX_REEXPORTS: usize = 8;

/// A path such as `super::error::Error`. The path of a module starts below the root of its crate.
type ItemPath = Vec<String>;

/// For each file, the other files from which it takes an item.
pub(crate) type Imports = BTreeMap<PathBuf, BTreeSet<PathBuf>>;

#[derive(Default)]
struct Module {
    file: PathBuf,
    items: BTreeSet<String>,
    /// The path behind each name of a `use`.
    aliases: BTreeMap<String, ItemPath>,
    globs: Vec<ItemPath>,
    /// The paths in the code and in each private `use`. A re-export only counts if the code names it.
    used_paths: BTreeSet<ItemPath>,
}

pub(crate) struct ModuleTree(BTreeMap<ItemPath, Module>);

impl ModuleTree {
    /// Reads `lib.rs`, or else `main.rs`, in the folder `source`, and the modules that it declares.
    pub(crate) fn read(source: &Path) -> Self {
        let mut tree = Self(BTreeMap::new());
        let name = if source.join("lib.rs").exists() { "lib.rs" } else { "main.rs" };
        tree.read_file(source, &[], &source.join(name));
        tree
    }

    /// The path of each module, such as `crate::policy::plan`.
    pub(crate) fn list_modules(&self) -> Vec<String> {
        self.0.keys().map(|path| [&["crate".to_owned()][..], path].concat().join("::")).collect()
    }

    pub(crate) fn list_imports(&self) -> Imports {
        let mut imports = Imports::new();
        for (path, module) in &self.0 {
            // A variable may have the name of a child module.
            let is_variable = |used: &ItemPath| {
                used.len() == 1
                    && !module.aliases.contains_key(&used[0])
                    && self.0.contains_key(&[&path[..], used].concat())
            };
            let used = module.used_paths.iter().filter(|used| !is_variable(used));
            let files = used.filter_map(|used| self.resolve(path, used, 0)).map(|found| &self.0[&found].file);
            let others = files.filter(|file| **file != module.file).cloned();
            imports.entry(module.file.clone()).or_default().extend(others);
        }
        imports
    }

    /// The module that defines the item at `path`, as seen from the module `from`. `None` for other crates.
    fn resolve(&self, from: &[String], path: &[String], reexports: usize) -> Option<ItemPath> {
        let Some((name, rest)) = path.split_first() else { return Some(from.to_vec()) };
        let module = &self.0[from];
        let child = [from, &path[..1]].concat();
        // A function may have the name of its module.
        let is_item = rest.is_empty() && (module.aliases.contains_key(name) || module.items.contains(name));

        let next = match name.as_str() {
            "crate" => Some(&[][..]),
            "self" => Some(from),
            "super" => Some(from.split_last()?.1),
            _ => (self.0.contains_key(&child) && !is_item).then_some(&child[..]),
        };
        if let Some(next) = next {
            let is_from_macro = || rest.first().is_some_and(|item| !self.leads_on(next, item));
            return self.resolve(next, rest, reexports).or_else(|| is_from_macro().then(|| next.to_vec()));
        }

        if reexports == MAX_REEXPORTS {
            return None;
        }
        // The items include methods, which may have the name of an import.
        if let Some(target) = module.aliases.get(name) {
            return self.resolve(from, &[&target[..], rest].concat(), reexports + 1);
        }
        if module.items.contains(name) {
            return Some(from.to_vec());
        }
        let sources = module.globs.iter().filter_map(|glob| self.resolve(from, glob, MAX_REEXPORTS));
        sources.filter(|source| source != from).find_map(|source| self.resolve(&source, path, reexports + 1))
    }

    /// Whether `name` leads from the module `from` to another module, or to another crate.
    fn leads_on(&self, from: &[String], name: &str) -> bool {
        name == "super"
            || self.0[from].aliases.contains_key(name)
            || self.0.contains_key(&[from, &[name.to_owned()]].concat())
    }

    fn read_file(&mut self, source: &Path, path: &[String], file: &Path) {
        let code = fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        self.read_module(source, path, file, &split_tokens(&code));
    }

    fn read_module<'t>(&mut self, source: &Path, path: &[String], file: &Path, mut tokens: &'t [&'t str]) {
        let mut module = Module { file: file.to_owned(), ..Module::default() };
        let to_child = |name: &str| [path, &[name.to_owned()]].concat();

        loop {
            tokens = match tokens {
                [] => break,
                ["#", "[", "cfg", "(", "test", ")", "]", rest @ ..] => &rest[measure_item(rest)..],
                ["mod", name, ";", rest @ ..] => {
                    let child = to_child(name);
                    let folder = source.join(child.join("/"));
                    let plain = folder.with_extension("rs");
                    let child_file = if plain.exists() { plain } else { folder.join("mod.rs") };
                    self.read_file(source, &child, &child_file);
                    rest
                }
                ["mod", name, rest @ ..] => {
                    let (body, rest) = rest.split_at(measure_item(rest));
                    self.read_module(source, &to_child(name), file, body);
                    rest
                }
                ["pub", "use", rest @ ..] => module.read_use(rest, Vec::new(), true),
                ["pub", "(", rest @ ..] => {
                    match &rest[rest.iter().position(|token| *token == ")").unwrap()..] {
                        [_, "use", rest @ ..] => module.read_use(rest, Vec::new(), true),
                        rest => rest,
                    }
                }
                ["use", next, ..] if *next != "<" => module.read_use(&tokens[1..], Vec::new(), false),
                ["fn" | "struct" | "enum" | "trait" | "type" | "const" | "static", name, ..] => {
                    module.items.insert((*name).to_owned());
                    &tokens[1..]
                }
                [first, ..] if is_word(first) => module.read_path(tokens),
                [_, rest @ ..] => rest,
            };
        }
        self.0.insert(path.to_vec(), module);
    }
}

impl Module {
    /// Reads a path in the code, and returns the tokens after it.
    fn read_path<'t>(&mut self, tokens: &'t [&'t str]) -> &'t [&'t str] {
        let mut path = vec![tokens[0].to_owned()];
        let mut tokens = &tokens[1..];
        while let ["::", name, rest @ ..] = tokens
            && is_word(name)
        {
            path.push((*name).to_owned());
            tokens = rest;
        }
        self.used_paths.insert(path);
        tokens
    }

    /// Reads the part of a `use` that follows `path`, and returns the tokens after it.
    fn read_use<'t>(&mut self, tokens: &'t [&'t str], mut path: ItemPath, is_public: bool) -> &'t [&'t str] {
        let (name, rest) = match tokens {
            ["{", list @ ..] => {
                let mut list = list;
                while list[0] != "}" {
                    list = if list[0] == "," {
                        &list[1..]
                    } else {
                        self.read_use(list, path.clone(), is_public)
                    };
                }
                return &list[1..];
            }
            ["::", rest @ ..] => return self.read_use(rest, path, is_public),
            ["*", rest @ ..] => {
                self.globs.push(path);
                return rest;
            }
            _ => tokens.split_first().unwrap(),
        };

        if *name != "self" || path.is_empty() {
            path.push((*name).to_owned());
        }
        let (alias, rest) = match rest {
            ["::", ..] => return self.read_use(rest, path, is_public),
            ["as", alias, rest @ ..] => ((*alias).to_owned(), rest),
            _ => (path.last().unwrap().clone(), rest),
        };
        if !is_public {
            self.used_paths.insert(path.clone());
        }
        self.aliases.insert(alias, path);
        rest
    }
}

/// The number of tokens up to the end of the first item: its semicolon, or its closing brace.
fn measure_item(tokens: &[&str]) -> usize {
    let mut depth = 0;
    for (position, token) in tokens.iter().enumerate() {
        match (*token, depth) {
            (";", 0) | ("}", 1) => return position + 1,
            (")" | "]" | "}", 0) => return position,
            ("(" | "[" | "{", _) => depth += 1,
            (")" | "]" | "}", _) => depth -= 1,
            _ => {}
        }
    }
    tokens.len()
}

fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

fn is_word(token: &str) -> bool {
    token.starts_with(is_in_word)
}

/// The words and signs of Rust code, without comments, literals of text, and lifetimes.
fn split_tokens(mut code: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = code.chars().next() {
        if let Some(rest) = skip_comment_or_literal(code) {
            code = rest;
            continue;
        }

        let length = match first {
            ':' if code.starts_with("::") => 2,
            _ if is_in_word(first) => code.find(|letter| !is_in_word(letter)).unwrap_or(code.len()),
            _ => first.len_utf8(),
        };
        let (token, rest) = code.split_at(length);
        tokens.extend((!first.is_whitespace()).then_some(token));
        code = rest;
    }
    tokens
}

/// The code after the comment, string, character or lifetime with which it starts.
fn skip_comment_or_literal(code: &str) -> Option<&str> {
    let skip_to = |start: usize, end: &str| code[start..].split_once(end).map_or("", |(_, rest)| rest);

    if let Some(raw) = code.strip_prefix('r').or_else(|| code.strip_prefix("br")) {
        let text = raw.trim_start_matches('#');
        let end = format!("\"{}", &raw[..raw.len() - text.len()]);
        return text.starts_with('"').then(|| skip_to(code.len() - text.len() + 1, &end));
    }

    let mut letters = code.chars();
    match (letters.next()?, letters.next()?) {
        ('/', '/') => Some(skip_to(2, "\n")),
        ('/', '*') => Some(skip_to(2, "*/")),
        ('\'', '\\') => Some(skip_to(3, "'")),
        ('\'', _) => letters.as_str().strip_prefix('\'').or(Some(code[1..].trim_start_matches(is_in_word))),
        ('"', _) => {
            let mut letters = code[1..].chars();
            loop {
                match letters.next()? {
                    '"' => return Some(letters.as_str()),
                    '\\' => _ = letters.next(),
                    _ => {}
                }
            }
        }
        _ => None,
    }
}

/// The shortest circle through each file, with its least file first.
pub(crate) fn find_circles(imports: &Imports) -> BTreeSet<Vec<&Path>> {
    let circles = imports.keys().filter_map(|file| find_circle_through(file, imports));
    circles
        .map(|mut circle| {
            let least = (0..circle.len()).min_by_key(|position| circle[*position]).unwrap();
            circle.rotate_left(least);
            circle
        })
        .collect()
}

fn find_circle_through<'a>(start: &'a Path, imports: &'a Imports) -> Option<Vec<&'a Path>> {
    let mut seen = BTreeSet::new();
    let mut chains = VecDeque::from([vec![start]]);
    while let Some(chain) = chains.pop_front() {
        for next in imports[*chain.last()?].iter().map(PathBuf::as_path) {
            if next == start {
                return Some(chain);
            }
            if seen.insert(next) {
                chains.push_back([&chain[..], &[next]].concat());
            }
        }
    }
    None
}
