//! No fix removes an installed program, or makes a container install at its start.

use super::*;

/// The fixes for two layers in which only these paths differ.
fn list_fixes(paths: [&str; 2], equal_entries: &[u8]) -> Vec<String> {
    let layer = |path, content: &str| [[&file_entry(path, content), equal_entries].concat()];
    let groups = diagnose_layers(&layer(paths[0], "1"), &layer(paths[1], "2"));
    groups.iter().flat_map(|group| &group.fixes).map(|fix| fix.line.clone()).collect()
}

#[test]
fn installed_packages_below_a_cache_folder_stay() {
    for (path, expected) in [
        (
            ".cache/pypoetry/virtualenvs/app/lib/python3.13/site-packages/pip-26.dist-info/RECORD",
            &["ENV POETRY_VIRTUALENVS_OPTIONS_NO_PIP=true"][..],
        ),
        (".cache/pypoetry/virtualenvs/app/pyvenv.cfg", &[]),
        (".cache/pypoetry/cache/repositories/a", &["&& rm -rf /.cache/pypoetry/cache"]),
        (".yarn/berry/cache/a.zip", &[]),
        (".yarn/berry/telemetry.json", &["&& rm -rf /.yarn/berry/telemetry.json"]),
        ("pnpm/store/v11/links/a/package.json", &[]),
        ("pnpm/store/v11/index.db", &["&& rm -rf /pnpm/store/v11/index.db"]),
        (".cache/ms-playwright/.links/a", &["&& rm -rf /.cache/ms-playwright/.links/a"]),
        (".cache/tool/$(id)", &["&& rm -rf PATH"]),
        (".cache/pip/http/a", &["&& rm -rf /.cache/pip"]),
    ] {
        assert_eq!(list_fixes([path; 2], &[]), expected, "{path}");
    }
}

#[test]
fn a_shared_folder_stays_if_it_has_a_program() {
    for (paths, program, expected) in [
        (["tmp/a", "tmp/a"], "app/run", &["&& rm -rf /tmp/*"][..]),
        (["tmp/a", "tmp/a"], "tmp/app/run", &["&& rm -rf /tmp/a"]),
        (["tmp/a", "tmp/b"], "tmp/app/run", &[]),
        ([".npm/_logs/a", ".npm/_logs/b"], "app/run", &["&& rm -rf /.npm"]),
        ([".npm/_logs/a", ".npm/_logs/b"], ".npm/_npx/1/run", &["&& rm -rf /.npm/_logs"]),
    ] {
        assert_eq!(list_fixes(paths, &file_entry(program, "#!/bin/sh")), expected, "{program}");
    }
}

#[test]
fn a_container_does_not_install_what_a_fix_has_removed() {
    let no_install = "ENV pnpm_config_verify_deps_before_run=false";
    for (path, expected) in [
        ("node_modules/.modules.yaml", ["&& rm -rf /node_modules/.modules.yaml", no_install]),
        (
            "node_modules/.pnpm-workspace-state-v1.json",
            ["&& rm -rf /node_modules/.pnpm-workspace-state*", no_install],
        ),
        ("app-1.dist-info/uv_cache.json", ["ENV UV_NO_INSTALLER_METADATA=1", "ENV UV_NO_SYNC=1"]),
        (".m2/repository/a", ["&& rm -rf /.m2/repository", r#"CMD ["java", "-jar", "FILE"]"#]),
        (".cargo/registry/a", ["&& rm -rf /.cargo/registry", r#"CMD ["PROGRAM"]"#]),
    ] {
        assert_eq!(list_fixes([path; 2], &[]), expected, "{path}");
    }
}
