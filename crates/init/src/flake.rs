//! Finds the images among the packages of a flake, without evaluating it.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{NixSystem, Repository};

use crate::{FileLine, FlakePackage};

/// The functions of dockerTools and nix2container that build an image.
const IMAGE_FUNCTIONS: [&str; 5] = [
    "buildImage",
    "buildLayeredImage",
    "streamLayeredImage",
    "buildImageWithNixDb",
    "buildLayeredImageWithNixDb",
];
/// Attributes whose images are not released.
const UNRELEASED_ATTRIBUTES: [&str; 4] = ["checks", "devShells", "fromImage", "nixosConfigurations"];
/// How many functions, aliases and files can be between a package and the call that builds its image.
const MAX_INDIRECTIONS: usize = 4;
/// Bindings that are nested deeper are ignored.
const MAX_DEPTH: usize = 50;
/// Further bindings are ignored. Only generated files have so many.
const MAX_BINDINGS: usize = 50_000;
/// Further images are ignored.
const MAX_IMAGES: usize = 50;

/// A package of a flake that builds an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlakeImage {
    /// The name of the package.
    pub package: FlakePackage,
    /// The line that defines or builds the package.
    pub line: FileLine,
    /// The system in `packages.SYSTEM`, if the flake writes it out.
    pub host: Option<NixSystem>,
    /// Whether the flake visibly has it below `packages`. Otherwise it may be another output.
    pub is_in_packages: bool,
    /// Whether the package calls a function for images. Otherwise it may only use an image, as a test does.
    pub is_certain: bool,
    /// The repository that quorate's own module has for the image.
    pub repository: Option<Repository>,
    /// The systems for which quorate's own module builds the image.
    pub systems: Option<Vec<NixSystem>>,
}

/// `name = value;` in a Nix file. The whole file is a binding too, with the name under which it is imported.
#[derive(Default)]
struct NixBinding<'a> {
    /// The attribute path, with the paths of the bindings around it.
    path: Vec<&'a str>,
    line: usize,
    /// Whether the binding is only a variable.
    is_in_let: bool,
    /// Whether the value is a function.
    is_function: bool,
    /// The last parts of the names and file paths in the value, without those in inner bindings.
    mentioned_names: BTreeSet<&'a str>,
}

/// What a `;` or an `in` ends.
enum NixScope {
    Binding(usize),
    Let,
    Inherit,
    /// `with` or `assert`.
    Statement,
}

/// The image packages in the Nix files of a flake, each given by its path and its text.
pub fn find_flake_images(files: &BTreeMap<String, String>) -> Vec<FlakeImage> {
    let bindings: Vec<(&String, NixBinding<'_>)> = files
        .iter()
        .flat_map(|(path, text)| collect_bindings(path, text).into_iter().map(move |binding| (path, binding)))
        .filter(|(_, binding)| !binding.path.iter().any(|name| UNRELEASED_ATTRIBUTES.contains(name)))
        .take(MAX_BINDINGS)
        .collect();

    let mut image_names = BTreeSet::from(IMAGE_FUNCTIONS);
    let wrappers =
        bindings.iter().filter(|(_, binding)| binding.is_function && builds_image(binding, &image_names));
    let functions: BTreeSet<&str> =
        wrappers.filter_map(|(_, binding)| binding.path.last().copied()).chain(IMAGE_FUNCTIONS).collect();
    for _ in 0..MAX_INDIRECTIONS {
        let images = bindings.iter().filter(|(_, binding)| builds_image(binding, &image_names));
        let names = images.filter_map(|(_, binding)| binding.path.last().copied());
        let names: Vec<&str> =
            names.filter(|name| !["default", "flake", "packages", "outputs"].contains(name)).collect();
        image_names.extend(names);
    }

    let uses_module = files.values().any(|text| text.contains("quorate.images"));
    let mut images: Vec<FlakeImage> = Vec::new();
    for (path, binding) in &bindings {
        let is_package = *path == "flake.nix" && binding.path.len() > 1 || binding.path.contains(&"packages");
        let is_value = is_package && !binding.is_in_let && !binding.is_function;
        let name = match binding.path[..] {
            _ if uses_module && binding.path.contains(&"quorate") => find_module_image(&binding.path),
            [.., "packages" | "outputs"] => None,
            [.., name] if is_value && (name.ends_with("-image") || builds_image(binding, &image_names)) => {
                Some(name.to_owned())
            }
            _ => None,
        };

        let package = name.and_then(|name| name.parse::<FlakePackage>().ok());
        let is_in_packages = ["packages", "quorate"].iter().any(|name| binding.path.contains(name));
        if let Some(known) = images.iter_mut().find(|image| Some(&image.package) == package.as_ref()) {
            known.is_in_packages |= is_in_packages;
        } else if let Some(package) = package {
            images.push(FlakeImage {
                repository: find_module_repository(&package, &bindings, files),
                systems: if binding.path.contains(&"quorate") {
                    find_module_systems(&bindings, files)
                } else {
                    None
                },
                package,
                is_in_packages,
                is_certain: binding.path.contains(&"quorate") || builds_image(binding, &functions),
                host: binding.path.iter().find_map(|name| name.trim_matches('"').parse().ok()),
                line: FileLine { path: (*path).clone(), number: binding.line },
            });
        }
        if images.len() >= MAX_IMAGES {
            break;
        }
    }

    images
}

fn builds_image(binding: &NixBinding<'_>, image_names: &BTreeSet<&str>) -> bool {
    // A script that pushes an image also mentions it.
    let is_script =
        binding.mentioned_names.iter().any(|name| name.starts_with("write") || name.starts_with("copyTo"));
    !is_script && binding.mentioned_names.iter().any(|name| image_names.contains(name))
}

/// The package for `quorate.images.images.NAME` of quorate's own module.
fn find_module_image(path: &[&str]) -> Option<String> {
    let option = path.windows(4).find(|names| names[..3] == ["quorate", "images", "images"])?;
    Some(format!("{}-image", option[3]))
}

/// The repository from the options `registry` and `name` of quorate's own module, if they are plain strings.
fn find_module_repository(
    package: &FlakePackage,
    bindings: &[(&String, NixBinding<'_>)],
    files: &BTreeMap<String, String>,
) -> Option<Repository> {
    let image = package.as_str().strip_suffix("-image")?;
    let read_option = |option: &[&str]| {
        let path = [&["quorate", "images"][..], option].concat();
        let (file, binding) = bindings.iter().find(|(_, binding)| binding.path.ends_with(&path))?;
        let line = files.get(*file)?.lines().nth(binding.line.checked_sub(1)?)?;
        let (_, value) = line.split_once(&format!("{} = \"", option.last()?))?;
        value.split('"').next()
    };

    let registry = read_option(&["images", image, "registry"]).or_else(|| read_option(&["registry"]))?;
    format!("{registry}/{}", read_option(&["images", image, "name"]).unwrap_or(image)).parse().ok()
}

/// The systems in the options `linuxSystems` and `linuxSystem` of quorate's own module, if they are plain strings.
fn find_module_systems(
    bindings: &[(&String, NixBinding<'_>)],
    files: &BTreeMap<String, String>,
) -> Option<Vec<NixSystem>> {
    const MODULE_DEFAULT: &str = "x86_64-linux";

    let find_option = |name| {
        let (file, binding) = bindings.iter().find(|(_, binding)| binding.path.last() == Some(&name))?;
        Some((name, file, binding))
    };
    let Some((name, file, binding)) = find_option("linuxSystems").or_else(|| find_option("linuxSystem"))
    else {
        return Some(vec![MODULE_DEFAULT.parse().ok()?]);
    };
    if !binding.mentioned_names.is_empty() {
        return None;
    }

    let lines = files.get(*file)?.lines().skip(binding.line.checked_sub(1)?);
    let code: String = lines.filter_map(|line| line.split('#').next()).collect();
    let value = code.split_once(name)?.1.split(';').next()?;

    let strings = value.split('"').skip(1).step_by(2);
    let mut systems: Vec<NixSystem> = strings.map(|system| system.parse().ok()).collect::<Option<_>>()?;
    systems.sort_by_key(NixSystem::platform);
    systems.dedup();
    (!systems.is_empty()).then_some(systems)
}

/// The last part of an attribute path, or the name of an imported file or folder.
fn last_name_part(word: &str) -> &str {
    let path = word.trim_end_matches("/default.nix").trim_end_matches(".nix");
    path.rsplit(['.', '/']).next().unwrap_or(path)
}

fn collect_bindings<'a>(path: &'a str, text: &'a str) -> Vec<NixBinding<'a>> {
    let mut bindings =
        vec![NixBinding { path: vec![last_name_part(path)], is_in_let: true, ..NixBinding::default() }];
    let mut scopes: Vec<NixScope> = Vec::new();
    let mut tokens = split_nix_tokens(text).into_iter().peekable();
    while let Some((line, token)) = tokens.next()
        && scopes.len() < MAX_DEPTH
    {
        let current = scopes
            .iter()
            .rev()
            .find_map(|scope| if let NixScope::Binding(at) = scope { Some(*at) } else { None });
        let current = current.unwrap_or(0);
        let is_in_let = matches!(scopes[..], [.., NixScope::Let] | [.., NixScope::Let, NixScope::Inherit]);
        let inner_binding = |bindings: &[NixBinding<'a>]| {
            let path =
                bindings[current].path.iter().copied().chain(token.split('.')).take(MAX_DEPTH).collect();
            NixBinding { path, line, is_in_let, ..NixBinding::default() }
        };

        match token {
            "let" => scopes.push(NixScope::Let),
            "with" | "assert" => scopes.push(NixScope::Statement),
            "inherit" => scopes.push(NixScope::Inherit),
            "in" | ";" => scopes.truncate(scopes.len().saturating_sub(1)),
            ":" => bindings[current].is_function = true,
            _ if tokens.next_if(|(_, next)| *next == "=").is_some() => {
                bindings.push(inner_binding(&bindings));
                scopes.push(NixScope::Binding(bindings.len() - 1));
            }
            _ if IMAGE_FUNCTIONS.contains(&token) && matches!(scopes.last(), Some(NixScope::Inherit)) => {}
            // `inherit image;` is `image = image;`.
            _ if matches!(scopes.last(), Some(NixScope::Inherit)) => {
                bindings.push(NixBinding {
                    mentioned_names: BTreeSet::from([token]),
                    ..inner_binding(&bindings)
                });
            }
            _ => {
                bindings[current].mentioned_names.insert(last_name_part(token));
            }
        }
    }

    bindings
}

/// The words of a Nix file and its signs `=`, `;` and `:`, with their lines. Strings and comments are left out.
fn split_nix_tokens(text: &str) -> Vec<(usize, &str)> {
    let mut tokens = Vec::new();
    let mut rest = text;
    let mut line = 1;
    while let Some(next) = rest.chars().next() {
        let measure_until = |end: &str| rest.find(end).map_or(rest.len(), |at| at + end.len());
        let length = match next {
            '#' => measure_until("\n"),
            '/' if rest.starts_with("/*") => measure_until("*/"),
            '\'' if rest.starts_with("''") => nix_string_length(rest, 0),
            '=' | '!' | '<' | '>' if rest[1..].starts_with('=') => 2,
            '=' | ';' | ':' => {
                tokens.push((line, &rest[..1]));
                1
            }
            _ => match nix_word_length(rest) {
                0 => next.len_utf8(),
                length => {
                    let word = &rest[..length];
                    // A string only matters as the name of an attribute.
                    if next != '"' || rest[length..].trim_start().starts_with('=') {
                        tokens.push((line, word.trim_matches('"')));
                    }
                    length
                }
            },
        };

        line += rest[..length].matches('\n').count();
        rest = &rest[length..];
    }

    tokens
}

/// The length of a file path, or of an attribute path such as `packages.${system}."app"`.
fn nix_word_length(text: &str) -> usize {
    let mut rest = text;
    while let Some(next) = rest.chars().next() {
        let length = match next {
            '"' => nix_string_length(rest, 0),
            '$' if rest.starts_with("${") => interpolation_length(rest, 0),
            _ if next.is_ascii_alphanumeric() || "_-./".contains(next) => 1,
            '\'' if rest.len() < text.len() && !rest.starts_with("''") => 1,
            _ => break,
        };
        rest = &rest[length..];
    }

    text.len() - rest.len()
}

/// The length of the string at the start of a text: `"…"` or `''…''`.
fn nix_string_length(text: &str, depth: usize) -> usize {
    let (quote, escapes): (&str, &[&str]) = if text.starts_with('"') {
        ("\"", &["\\\\", "\\\"", "\\$"])
    } else {
        ("''", &["'''", "''$", "''\\"])
    };

    let mut rest = &text[quote.len()..];
    while let Some(next) = rest.chars().next() {
        let length = match escapes.iter().find(|escape| rest.starts_with(**escape)) {
            Some(escape) => escape.len(),
            None if rest.starts_with(quote) => return text.len() - rest.len() + quote.len(),
            None if rest.starts_with("${") => interpolation_length(rest, depth + 1),
            None => next.len_utf8(),
        };
        rest = &rest[length..];
    }

    text.len()
}

/// The length of `${…}` at the start of a text.
fn interpolation_length(text: &str, depth: usize) -> usize {
    let mut rest = &text[2..];
    let mut open = 1_usize;
    while let Some(next) = rest.chars().next()
        && open > 0
        && depth < MAX_DEPTH
    {
        open = open + usize::from(next == '{') - usize::from(next == '}');
        let is_string = next == '"' || rest.starts_with("''");
        rest = &rest[if is_string { nix_string_length(rest, depth + 1) } else { next.len_utf8() }..];
    }
    text.len() - rest.len()
}
