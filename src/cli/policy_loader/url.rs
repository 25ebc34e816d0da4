//! The error for a URL in place of a policy file. A server could change the policy between two checks, so the user downloads
//! a copy, and can review it.

use std::path::{Path, PathBuf};

use quorate_report::style::quote_for_shell;
use quorate_system::files;
use quorate_types::error::Error;
use url::Url;

use crate::cli::option_files::format_path;
use crate::cli::typed_command::TypedCommand;

/// Fails if `path` is a web address, with the commands that download the policy and use the copy.
pub(super) fn refuse_policy_url(path: &Path, typed: &TypedCommand) -> Result<(), Error> {
    let Some((text, url)) = path.to_str().and_then(|text| Some((text, Url::parse(text).ok()?))) else {
        return Ok(());
    };
    if !matches!(url.scheme(), "https" | "http") || path.exists() {
        return Ok(());
    }

    let file = format_path(&find_unused_file_name());
    let download_url = to_download_url(url.clone());
    let download = format!("curl -fsSL -o {file} {}", quote_for_shell(download_url.as_str()));
    let omission = if download_url.query_pairs().count() < url.query_pairs().count() {
        ". If the server needs the rest of your query, such as a token, add it again"
    } else {
        ""
    };
    let with_file = if typed.list_values(&["--policy"]).contains(&text) {
        typed.with_replaced_option("--policy", Some(&file))
    } else {
        None
    };

    let commands = [download].into_iter().chain(with_file).collect::<Vec<_>>().join("\n");
    Err(Error::invalid_request("the policy must be a file, not a URL")
        .hint(format!("download the policy, review it, and name the file instead{omission}:\n{commands}")))
}

/// A name in the current folder under which a download overwrites nothing.
fn find_unused_file_name() -> PathBuf {
    const MAX_COPIES: u32 = 100;

    let mut file = PathBuf::from("quorate.toml");
    for number in 2..=MAX_COPIES {
        if files::is_absent(&file) {
            break;
        }
        file = format!("quorate-{number}.toml").into();
    }
    file
}

/// The address of the file's content, without secrets. People copy the address of the page on which a forge shows a file.
fn to_download_url(mut url: Url) -> Url {
    let _ = url.set_username("");
    let _ = url.set_password(None);
    url.set_fragment(None);

    // A query can have a token under any name. In the APIs of forges, `ref` selects the branch.
    let branch = url.query().and_then(|query| query.split('&').find(|pair| pair.starts_with("ref=")));
    let branch = branch.map(str::to_owned);
    url.set_query(branch.as_deref());

    let segments: Vec<&str> = url.path().split('/').collect();
    let path = match segments.as_slice() {
        ["", owner, name, "blob", rest @ ..] if url.host_str() == Some("github.com") => {
            format!("/{owner}/{name}/raw/{}", rest.join("/"))
        }
        // Forgejo and Gitea.
        ["", owner, name, "src", kind @ ("branch" | "tag" | "commit"), rest @ ..] => {
            format!("/{owner}/{name}/raw/{kind}/{}", rest.join("/"))
        }
        // GitLab.
        _ => url.path().replacen("/-/blob/", "/-/raw/", 1),
    };
    url.set_path(&path);
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_of_a_file_leads_to_its_content() {
        for (typed, download) in [
            ("https://github.com/a/b/blob/main/q.toml#L1", "https://github.com/a/b/raw/main/q.toml"),
            ("https://gitlab.com/a/b/c/-/blob/main/q.toml", "https://gitlab.com/a/b/c/-/raw/main/q.toml"),
            ("https://f.example/a/b/src/branch/main/q.toml", "https://f.example/a/b/raw/branch/main/q.toml"),
            ("https://user:secret@f.example/a/b/blob/q.toml?v=1", "https://f.example/a/b/blob/q.toml"),
            ("https://f.example/raw?private_token=secret&ref=main", "https://f.example/raw?ref=main"),
        ] {
            assert_eq!(to_download_url(typed.parse().unwrap()).as_str(), download);
        }
    }
}
