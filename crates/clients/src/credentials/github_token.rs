//! `GITHUB_TOKEN` as the login for ghcr.io.

use super::secret::{Login, Secret};

/// See <https://github.blog/changelog/2021-03-31-authentication-token-format-updates-are-generally-available>.
/// Fine-grained tokens have the last prefix.
const GITHUB_TOKEN_PREFIXES: [&str; 6] = ["ghp_", "gho_", "ghu_", "ghs_", "ghr_", "github_pat_"];

/// The login for ghcr.io in the variables of a job.
pub(super) fn find_ghcr_login(read_variable: impl Fn(&str) -> Option<String>) -> Option<Login> {
    let variable = |name| read_variable(name).filter(|value| !value.is_empty());
    let token = variable("GITHUB_TOKEN")?;

    // Gitea and Forgejo put their own job token into this variable, and GitHub must not get it (invariant 26).
    let is_other_forge = variable("GITEA_ACTIONS").is_some() || variable("FORGEJO_ACTIONS").is_some();
    if is_other_forge && !GITHUB_TOKEN_PREFIXES.iter().any(|prefix| token.starts_with(prefix)) {
        return None;
    }

    // GitHub only checks the token, but requires a user name.
    Some(Login::password(variable("GITHUB_ACTOR").as_deref().unwrap_or("token"), Secret::new(token)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const JOB_TOKEN: &str = "0123456789abcdef0123456789abcdef01234567";

    fn find_login(variables: &[(&str, &str)]) -> Option<Login> {
        find_ghcr_login(|name| {
            variables.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn the_job_token_of_another_forge_does_not_go_to_github() {
        for forge in ["GITEA_ACTIONS", "FORGEJO_ACTIONS"] {
            let find = |token| find_login(&[(forge, "true"), ("GITHUB_TOKEN", token)]);
            for token in [JOB_TOKEN, "eyJ.ghp_.x", "ghx_1"] {
                assert_eq!(find(token), None, "{forge} {token}");
            }
            for token in ["ghp_1", "gho_1", "ghu_1", "ghs_1", "ghr_1", "github_pat_1"] {
                assert_eq!(
                    find(token),
                    Some(Login::password("token", Secret::new(token))),
                    "{forge} {token}"
                );
            }
        }
    }

    #[test]
    fn on_other_machines_a_token_needs_no_prefix() {
        let login =
            find_login(&[("GITHUB_TOKEN", JOB_TOKEN), ("GITHUB_ACTOR", "builder"), ("GITEA_ACTIONS", "")]);
        assert_eq!(login, Some(Login::password("builder", Secret::new(JOB_TOKEN))));
        assert_eq!(find_login(&[("GITHUB_TOKEN", "")]), None);
    }
}
