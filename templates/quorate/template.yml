# Generated from templates/quorate/source/component.yml of quorate, and from the scripts that it includes.
#
# A GitLab CI/CD component. It builds a candidate for each system, assembles the index, and moves the tags when the quorum
# is met. docs/guides/other-ci.md describes how to include it.
#
# The job `quorate:build` runs the code of the commit. The jobs after it have the environment `quorate`, so the builder's
# key can be a variable for this environment only. The variable PULL_LOGIN can have read-only logins for the build.
spec:
  inputs:
    job-image:
      description: >-
        A container image with bash, git, jq, curl or wget, unzip or Nix, and the tools of the build. If it has no `quorate`, or
        one that is older than this component, it needs curl
    compile-from:
      description: >-
        The source of `quorate`, as `HOST/OWNER/quorate@COMMIT`. cargo compiles it if the job image has no `quorate` or an
        older one, and this version of the component has no released program. A pipeline compiles it once for each kind of
        machine
      default: ""
    package-name:
      description: >-
        The flake package. The job builds `packages.<system>.<package-name>`. With `build`, the target of the votes. If
        empty, all packages whose names end in `-image` are built, each for a repository below `repository`
      default: ""
    build:
      description: >-
        For a project without a flake, a bash command that writes the image to `$RESULT`. It gets SYSTEM, and the time
        of the commit as SOURCE_DATE_EPOCH
      default: ""
    builder:
      description: The builder's name in the policy
    key:
      description: >-
        The builder's key, as `env:NAME`. The variable must have the environment scope `quorate`. If empty, the job
        signs with its ID token
      default: ""
    cachix-name:
      description: >-
        The name of a Cachix cache. With the variable CACHIX_AUTH_TOKEN or CACHIX_SIGNING_KEY, builds are uploaded to
        it. Only this builder may have write access to the cache, because its contents change the votes
      default: ""
    cache-name:
      description: The name of an Attic cache. It is used if the variable ATTIC_TOKEN is set
      default: ci
    attic-endpoint:
      description: The URL of the Attic server
      default: ""
    tags:
      description: The tags of the release, separated by commas. If empty, the tag rules of the policy apply
      default: ""
    repository:
      description: The repository of the image
      default: $CI_REGISTRY_IMAGE
    systems:
      description: The Nix systems to build for. Each needs a runner with the tag `nix-<system>`, which only builds
      type: array
      default: [x86_64-linux, aarch64-linux]
    policy:
      description: The policy, a file of the default branch
      default: quorate.toml
    policy-ref:
      description: >-
        Another branch that has the policy and the files that it names, or a full ref such as `refs/tags/policy`
      default: ""
    policy-digest:
      description: Accept only the policy with this SHA-256 digest. With `any`, only the variable QUORATE_POLICY_DIGEST applies
      default: any
    wait:
      description: The longest time to wait for missing votes
      default: 30m
    allow-pending:
      description: >-
        If a version still lacks the votes of other builders after `wait`, the pipeline succeeds and moves no tag. Later
        jobs with `dependencies: ["quorate:promote"]` then get an empty file `quorate-index`. Only set this together with a
        scheduled pipeline
      type: boolean
      default: false
    commit-prefix:
      description: The text before the commit in the tags of candidates. Each variant of an image needs its own
      default: git-
    description:
      description: One line for the annotation `org.opencontainers.image.description` of the index
      default: ""
    copy-to:
      description: >-
        A second repository, such as `docker.io/acme/app`. It gets each release with its votes and tags. The policy needs
        a rule for it, with the first repository in `names`
      default: ""
    adopt:
      description: >-
        Images from before the project used quorate, which tags such as `latest` may leave: `previous` for the release
        with the highest version tag, or digests, separated by commas
      default: ""
    commit-time:
      description: Writes the time of the commit into the index, as its creation time
      type: boolean
      default: true
    tag-with-ref:
      description: >-
        Whether the index also gets the tag `git-<commit>-<ref>`. With it, a second builder finds the image of each ref of
        a commit
      type: boolean
      default: false
    dry-run:
      description: Only reports the planned changes, and moves no tag
      type: boolean
      default: false
    page:
      description: >-
        The empty release page, a file of the default branch. The job `quorate:promote` fills it, and keeps it as the
        artifact `quorate-pages/NAME.html`
      default: ""
    record-key:
      description: >-
        The key that signs a record of the promotion, for cosign: `env:NAME` of a variable with the environment scope
        `quorate`. It must not be the key of a builder
      default: ""
    promote-if:
      description: >-
        The condition for pipelines that move tags. In a scheduled pipeline without `quorate:assemble`, `quorate:promote`
        releases the versions whose last vote was late. That needs `package-name`
      default: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
    build-stage:
      description: The stage of the builds
      default: build
    release-stage:
      description: The stage of the jobs that assemble and promote
      default: deploy
---
# Inputs are text: they go into variables that GitLab does not expand, and from there into arguments. The names of these
# variables begin with QUORATE_JOB, because a variable of the project with the same name would override the input.
quorate:build:
  stage: $[[ inputs.build-stage ]]
  image: $[[ inputs.job-image ]]
  tags: [nix-$QUORATE_JOB_SYSTEM]
  parallel:
    matrix:
      - QUORATE_JOB_SYSTEM: $[[ inputs.systems ]]
  variables:
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_BUILD: { value: "$[[ inputs.build ]]", expand: false }
    QUORATE_JOB_KEY: { value: "$[[ inputs.key ]]", expand: false }
    QUORATE_JOB_CACHIX: { value: "$[[ inputs.cachix-name ]]", expand: false }
    QUORATE_JOB_CACHE: { value: "$[[ inputs.cache-name ]]", expand: false }
    QUORATE_JOB_ATTIC: { value: "$[[ inputs.attic-endpoint ]]", expand: false }
    # The checkout then belongs to the user of the job image, who can reset its modes.
    FF_DISABLE_UMASK_FOR_DOCKER_EXECUTOR: "true"
    # Lists the image packages without building them.
    QUORATE_JOB_FIND:
      value: >-
        packages: builtins.concatStringsSep " " (map (name: ".#packages.SYSTEM.${name}") (builtins.filter
        (name: builtins.match ".+-image" name != null) (builtins.attrNames (packages.SYSTEM or { }))))
      expand: false
    QUORATE_JOB_SCRIPT:
      value: |
        #!/usr/bin/env bash
        # Builds an image at RESULT: the result of the command BUILD, or each installable in the list OUTPUT. In an installable,
        # the word SYSTEM stands for the variable SYSTEM.
        #
        # If TAKE is set, a flake reuses earlier builds from caches: CACHIX_NAME of Cachix, CACHE_NAME of the Attic at
        # ATTIC_ENDPOINT, and FOLDER. Caches only save time, so a failure of a cache is a warning.
        #
        # If KEEP names a folder, each image is packed there as NAME.tar, for the job that signs it. The archive contains `result`,
        # and the store paths of a nix2container image. If `result` is a program of a flake, `image` is its output. NAME is the last
        # part of OUTPUT.
        #
        # PULL_LOGIN has read-only logins for registries and git hosts, as a list of HOST=USER:PASSWORD. SOURCE_LOGIN has
        # USER:PASSWORD for the forge at SOURCE_SERVER, and is only used for submodules and LFS files.
        set -euo pipefail

        fail() {
            echo "${GITHUB_ACTIONS:+::error title=quorate::}error: $1" >&2
            echo "hint: $2" >&2
            exit 2
        }

        warn() { echo "${GITHUB_ACTIONS:+::warning title=quorate::}$1, and the build continues without it" >&2; }

        read -rd '' -a pull_logins <<<"${PULL_LOGIN-}" || :
        print_login='printf "username=%s\npassword=%s\n" "${login%%:*}" "${login#*:}"'
        pull_login_helper='!f() { set -f; host=; while read -r line; do case $line in host=*) host=${line#host=} ;; esac; done
            for entry in ${PULL_LOGIN-}; do login=${entry#*=}; if [ "${entry%%=*}" = "$host" ]; then '"$print_login"'; fi; done; }; f'

        # Runs git with the logins of the job. They are in no argument and in no file.
        git_with_logins() {
            local server="${SOURCE_SERVER-}" host settings
            # A helper of the runner could store the logins where the build reads them.
            settings=(-c credential.helper= -c "credential.helper=$pull_login_helper")
            if [ -n "$server" ]; then
                host="${server#*://}" host="${host%%[:/]*}"
                settings+=(-c "url.$server/.insteadOf=git@$host:" -c "url.$server/.insteadOf=ssh://git@$host/")
                settings+=(-c "credential.$server.helper=!login=\${SOURCE_LOGIN-}; $print_login; :")
            fi
            GIT_TERMINAL_PROMPT=0 git "${settings[@]}" "$@"
        }

        # Replaces all LFS pointers of the repository in the current folder.
        fetch_lfs_files() {
            if [ -z "$(git ls-files -- ':(attr:filter=lfs)')" ]; then return; fi
            git lfs version >/dev/null 2>&1 || fail "$PWD has LFS files, and git-lfs is missing" 'install git-lfs on the runner'
            git lfs install --local --skip-repo
            git_with_logins lfs pull --include= --exclude= ||
                fail "cannot fetch the LFS files of $PWD" 'run `git lfs push --all origin`; another host may need PULL_LOGIN'
            if git lfs ls-files | grep '^[0-9a-f]* - ' >&2; then fail 'these LFS files are missing' 'run `git lfs push --all origin`'; fi
        }

        # Whether `.gitmodules` has a URL for a submodule: has_submodule_url PATH
        has_submodule_url() {
            local key
            key="$(git config --file .gitmodules --name-only --fixed-value --get-regexp '^submodule\..*\.path$' "$1" | tail -n 1)" &&
                git config --file .gitmodules "${key%.path}.url" >/dev/null
        }

        # Fetches the LFS files and the submodules of the repository in the current folder. `git submodule update --recursive` would fail
        # for an entry without a URL.
        complete_repository() {
            local entry path
            fetch_lfs_files </dev/null
            while IFS= read -rd '' entry; do
                if [[ $entry != 160000* ]]; then continue; fi
                path="${entry#*$'\t'}"
                if ! has_submodule_url "$path" 2>/dev/null; then
                    echo "note: the submodule $(printf %q "$path") stays empty, because .gitmodules has no URL for it" >&2
                    continue
                fi
                git_with_logins --literal-pathspecs submodule update --init --depth=1 -- "$path" </dev/null || fail_without_submodules
                if [ -e "$path/.git" ]; then (cd -- "$path"; complete_repository); fi
            done < <(git ls-files --stage -z)
        }

        # Prints the tracked files, folders and links, also in submodules, and the `.git` of each submodule. It follows no link:
        # list_tracked_paths FOLDER [OPTION OF git…]
        list_tracked_paths() {
            local path rest
            git -C "$@" ls-files -z | while IFS= read -rd '' rest; do
                path="$1" rest+=/
                while [[ -n $rest && ! -L $path ]]; do
                    path+="/${rest%%/*}" rest="${rest#*/}"
                    if [[ -e $path || -L $path ]]; then printf '%s\0' "$path"; fi
                done
                if [[ ! -L $path && -e $path/.git ]]; then
                    printf '%s\0' "$path/.git"
                    list_tracked_paths "$path" --git-dir=.git
                fi
            done
        }

        # Gives the checkout the modes of umask 022, and no time before the commit. Build tools only replace later times, and a runner
        # that keeps its checkout has older files.
        reset_modes_and_times() {
            local stamp
            stamp="$(mktemp)"
            touch -d "@$(git log -1 --no-show-signature --format=%ct)" "$stamp"
            list_tracked_paths . | LC_ALL=C sort -zu | xargs -0 sh -ec '
                find . "$@" -prune ! -type l -exec chmod u=rwX,go=rX,a-s {} +
                find . "$@" -prune ! -newer "$0" -exec touch -h -r "$0" {} +' "$stamp" ||
                warn 'resetting the modes and times of the checkout failed'
            rm "$stamp"
        }

        has_flake_with_submodules() { [ -z "$BUILD" ] && [[ $OUTPUT == *[?\&]submodules=1* ]]; }

        fail_without_submodules() {
            fail 'cannot fetch the submodules' \
                'add a read-only login to the secret PULL_LOGIN. To leave out a submodule, set `update = none` in .gitmodules'
        }

        # Makes the checkout equal to the checkout in which `quorate rebuild` runs a command.
        prepare_checkout() {
            local origin
            # Older GitLab runners leave the token of the job in this URL. Newer ones keep it in an included file, which stays readable.
            origin="$(git config remote.origin.url || :)"
            if [[ $origin =~ ^(https?://)[^/]*@(.*) && -n ${SOURCE_LOGIN-} ]]; then
                git config remote.origin.url "${BASH_REMATCH[1]}${BASH_REMATCH[2]}"
            fi
            complete_repository
            reset_modes_and_times
        }

        # The code of the commit gets no login that can write. A program can read the variables that its parents were started with,
        # so this script restarts without them.
        if [ -z "${QUORATE_BUILD_STARTED-}" ]; then
            umask 022
            for login in "${pull_logins[@]}"; do
                [[ $login =~ ^[A-Za-z0-9.:-]+=[^:]+:. ]] || fail 'PULL_LOGIN has an invalid entry' 'write HOST=USER:PASSWORD for each host'
            done
            if [ -n "$BUILD" ] && [ -e .git ]; then prepare_checkout; fi
            if has_flake_with_submodules; then
                GIT_LFS_SKIP_SMUDGE=1 git_with_logins submodule update --init --recursive --depth=1 || fail_without_submodules
            fi
            logins=(ACTIONS_RUNTIME_TOKEN ACTIONS_ID_TOKEN_REQUEST_TOKEN CI_DEPLOY_PASSWORD DOCKER_AUTH_CONFIG SOURCE_LOGIN)
            if [ -n "${QUORATE_CREDS_ENV-}" ]; then logins+=("${QUORATE_CREDS_ENV##*=}"); fi
            if [ -n "$BUILD" ]; then logins+=(ATTIC_TOKEN CACHIX_AUTH_TOKEN CACHIX_SIGNING_KEY); fi
            forge_login="${SOURCE_LOGIN-}"
            for token in "${GITHUB_TOKEN-}" "${CI_JOB_TOKEN-}" "${CI_REGISTRY_PASSWORD-}" "${forge_login#*:}"; do
                for name in $(compgen -e); do
                    if [ -n "$token" ] && [[ ${!name} == *"$token"* ]]; then logins+=("$name"); fi
                done
            done
            exec env "${logins[@]/#/--unset=}" QUORATE_BUILD_STARTED=yes bash "${BASH_SOURCE[0]}"
        fi

        # Prints the logins of PULL_LOGIN in the format of docker's config.json.
        print_docker_config() {
            local login host entries=''
            for login in "${pull_logins[@]}"; do
                host="${login%%=*}"
                if [ "$host" = docker.io ]; then host=https://index.docker.io/v1/; fi
                entries+="${entries:+,}\"$host\":{\"auth\":\"$(printf %s "${login#*=}" | base64 | tr -d '\n')\"}"
            done
            echo "{\"auths\":{$entries}}"
        }

        # Runs BUILD as `quorate rebuild` does: its RESULT is an absolute path outside of the checkout.
        run_build_command() {
            local slashes
            if [ -n "${PULL_LOGIN-}" ]; then
                export DOCKER_CONFIG="$work/docker" REGISTRY_AUTH_FILE="$work/docker/config.json"
                mkdir "$DOCKER_CONFIG"
                print_docker_config >"$REGISTRY_AUTH_FILE"
            fi
            SOURCE_DATE_EPOCH="$(git log -1 --no-show-signature --format=%ct)"
            SOURCE_REF="${CI_COMMIT_BRANCH:+refs/heads/$CI_COMMIT_BRANCH}"
            if [ -n "${CI_COMMIT_TAG-}" ]; then SOURCE_REF="refs/tags/$CI_COMMIT_TAG"; fi
            export SOURCE_DATE_EPOCH SOURCE_REF="${SOURCE_REF:-${GITHUB_REF-}}"
            # With one `/..` for each folder of the checkout's path, `./$RESULT` and `$PWD/$RESULT` name the same file.
            slashes="$(printf %s "$PWD" "$(pwd -P)" | tr -cd /)"
            RESULT="${slashes//?//..}$work/result" bash -euo pipefail -c "$BUILD"
            # A command can also write `result` in the checkout.
            if [ -e "$work/result" ] || [ -L "$work/result" ]; then
                rm -rf -- "$RESULT"
                mv -- "$work/result" "$RESULT"
            elif [ -n "$KEEP" ] && [ ! -e "$RESULT" ]; then
                fail 'the build wrote no image' "the command must write an OCI layout or an image archive to \$RESULT"
            fi
        }

        # Packs a result: pack_image OUTPUT PATH
        pack_image() {
            local name="${1##*[./#]}" root="${QUORATE_STORE_ROOT:-/}" image path paths=()
            if [ -z "$KEEP" ]; then return; fi
            image="$(realpath -- "$2")" || return
            if [ -f "$image" ] && [ "$(head --bytes=1 -- "$image")" = '{' ]; then
                while read -r path; do
                    if [ -e "$root$path" ]; then paths+=(-C "$root" "${path#/}"); fi
                done < <(grep --only-matching --extended-regexp '/nix/store/[0-9a-z]{32}-[0-9a-zA-Z+._?=-]+' "$image" | sort -u)
            elif [ -z "$BUILD" ] && [ -f "$image" ] && [ "$(head --bytes=2 -- "$image" | tr -d '\0')" = '#!' ]; then
                # The result of `streamLayeredImage` needs the Nix store, and the job that signs runs no code of the commit.
                env -i "PATH=$PATH" "HOME=$work" "TMPDIR=$work" "$image" </dev/null >"$work/image" || return
                paths=(-C "$work" image)
            fi
            # The job that signs refuses hard links.
            mkdir -p "$KEEP" &&
                tar --create --hard-dereference --file="$KEEP/${name:-image}.tar" --transform='s,^\./[^/]*,result,S' \
                    -C "$(dirname -- "$image")" "./$(basename -- "$image")" "${paths[@]}"
        }

        # The names of mktemp have capital letters, which ko refuses in the path of its result.
        work="${RUNNER_TEMP:-${TMPDIR:-/tmp}}/quorate-build.$$.$RANDOM$RANDOM"
        mkdir -m 700 "$work"
        trap 'rm -rf "$work"' EXIT
        if [ -n "$KEEP" ]; then rm -rf "$KEEP"; fi
        if [ -n "$BUILD" ]; then
            run_build_command
            pack_image "$OUTPUT" "$RESULT"
            exit
        fi

        # The last start of this script gets the exit code of the builds, and then each installable with its result.
        if (($#)); then
            failed="$1"
            shift
            while (($#)); do
                pack_image "$1" "$2" || failed=$?
                shift 2
            done
            exit "$failed"
        fi

        # Prints a setting of Nix.
        print_nix_setting() {
            local line
            { nix show-config 2>/dev/null || nix config show; } | while IFS= read -r line; do
                if [[ $line == "$1 = "* ]]; then printf '%s\n' "${line#"$1 = "}"; fi
            done
        }

        # Replaces the netrc file of Nix by a copy, to which logins can be added.
        copy_netrc() {
            local netrc
            netrc="$(print_nix_setting netrc-file)" || return
            if [ -e "$netrc" ]; then cat "$netrc" >"$work/nix/netrc" || return; fi
            NIX_CONFIG+=$'\nnetrc-file = '"$work/nix/netrc"
        }

        # Adds a setting for the git that Nix runs: add_git_setting KEY VALUE
        add_git_setting() {
            local count="${GIT_CONFIG_COUNT:-0}"
            export "GIT_CONFIG_KEY_$count=$1" "GIT_CONFIG_VALUE_$count=$2" "GIT_CONFIG_COUNT=$((count + 1))"
        }

        # Older versions of Nix clone each submodule again. They get the folders that were fetched with the login of the job.
        add_submodule_folders() {
            local name folder
            add_git_setting protocol.file.allow always
            while IFS= read -rd '' name && IFS= read -rd '' folder; do
                add_git_setting "submodule.$name.url" "$folder"
            done < <(git submodule foreach --quiet --recursive 'printf "%s\0%s\0" "$name" "$PWD"')
        }

        # Lets Nix fetch private inputs with PULL_LOGIN: git repositories, archives, and `github:` and `gitlab:` inputs.
        add_input_logins() {
            local entry host login tokens=''
            add_git_setting credential.helper "$pull_login_helper"
            for entry in "${pull_logins[@]}"; do
                host="${entry%%=*}" login="${entry#*=}"
                add_git_setting "url.https://$host/.insteadOf" "ssh://git@$host/"
                printf '\nmachine %s login %s password %s\n' "${host%:*}" "${login%%:*}" "${login#*:}" >>"$work/nix/netrc"
                if [ "$host" = github.com ]; then tokens+="$host=${login#*:} "; else tokens+="$host=PAT:${login#*:} "; fi
            done
            # The first token of a host applies. The action that installs Nix adds the token of the job, which reads one repository.
            NIX_CONFIG+=$'\naccess-tokens = '"$tokens$(print_nix_setting access-tokens)"
        }

        # Runs the client of a cache, from PATH or else from the nixpkgs of the flake: PACKAGE PROGRAM ARGUMENT...
        run_cache_client() {
            local run=("${@:2}")
            if ! type -P "$2" >/dev/null; then
                run=(nix shell --inputs-from "${OUTPUT%%#*}" "nixpkgs#$1" --command "${run[@]}")
            fi
            "${run[@]}" || warn "$2 $3 failed"
        }

        # Adds the caches to the substituters of the machine.
        add_substituters() {
            local added="$work/nix/nix.conf" line
            touch "$added"
            # If a cache fails, Nix builds the path.
            NIX_CONFIG+=$'\nfallback = true'
            # Both clients add their login to the copy of the netrc file.
            if [ -n "$CACHIX_NAME" ]; then run_cache_client cachix cachix use --output-directory "$work/nix" -- "$CACHIX_NAME"; fi
            if [ -n "${ATTIC_TOKEN-}" ]; then XDG_CONFIG_HOME="$work" run_cache_client attic-client attic use -- "ci:$CACHE_NAME"; fi
            while read -r line || [ -n "$line" ]; do
                case $line in substituters* | trusted-public-keys*) NIX_CONFIG+=$'\nextra-'"$line" ;; esac
            done <"$added"
            if [ -e "$FOLDER/nix-cache-info" ]; then
                NIX_CONFIG+=$'\nextra-substituters = file://'"$FOLDER?trusted=1"
            fi
        }

        # Prints the store paths that this machine built for the image. Substituted paths are signed or content-addressed.
        list_built_paths() {
            local all outputs=() path from
            all="$(nix-store --query --deriver "$RESULT")" || return
            all="$(nix-store --query --requisites --include-outputs "$all")" || return
            while read -r path; do
                if [[ $path != *.drv ]]; then outputs+=("$path"); fi
            done <<<"$all"
            nix path-info --sigs "${outputs[@]}" | while read -r path from _; do
                if [[ -z $from || $from == ultimate ]]; then echo "$path"; fi
            done
        }

        # Each job downloads the whole folder, so a large folder costs more time than it saves.
        drop_if_large() {
            if [ -d "$FOLDER" ] && [ "$(du -sm "$FOLDER" | cut -f1)" -gt 2000 ]; then rm -r "$FOLDER"; fi
        }

        # Uploads the built store paths to the caches.
        upload_to_caches() {
            local paths
            if [ -z "$caches" ]; then return; fi
            if ! paths="$(list_built_paths)"; then warn 'the built store paths are not known' && return; fi
            if [ -z "$paths" ]; then return; fi
            mapfile -t paths <<<"$paths"
            if [ -n "$CACHIX_NAME" ] && [ -n "${CACHIX_AUTH_TOKEN-}${CACHIX_SIGNING_KEY-}" ]; then
                run_cache_client cachix cachix push -- "$CACHIX_NAME" "${paths[@]}"
            fi
            if [ -n "${ATTIC_TOKEN-}" ]; then
                XDG_CONFIG_HOME="$work" run_cache_client attic-client attic push -- "ci:$CACHE_NAME" "${paths[@]}"
            fi
            if [ -n "$FOLDER" ]; then
                drop_if_large
                nix copy --to "file://$FOLDER?compression=zstd" "${paths[@]}" || warn 'nix copy failed'
                drop_if_large
            fi
        }

        export NIX_CONFIG="${NIX_CONFIG-}"$'\nextra-experimental-features = nix-command flakes'
        caches="$CACHIX_NAME$FOLDER${ATTIC_TOKEN-}"
        mkdir "$work/attic" "$work/nix"
        if [ -n "${PULL_LOGIN-}" ] || { [ -n "$caches" ] && [ -n "$TAKE" ]; }; then
            copy_netrc || warn 'the netrc file of Nix cannot be copied'
        fi
        if [ -n "${PULL_LOGIN-}" ]; then add_input_logins; fi
        if has_flake_with_submodules; then add_submodule_folders; fi
        if [ -n "$caches" ]; then
            # A missing secret is an empty variable, which Cachix would use as a key.
            if [ -z "${CACHIX_SIGNING_KEY-}" ]; then unset CACHIX_SIGNING_KEY; fi
            if [ -z "${CACHIX_AUTH_TOKEN-}" ]; then unset CACHIX_AUTH_TOKEN; fi
            # Cachix requires USER.
            export USER="${USER:-$(id -un)}"
            # The token is in a file, because other users of the machine can read arguments.
            printf "[servers.ci]\nendpoint = '%s'\ntoken = '%s'\n" "$ATTIC_ENDPOINT" "${ATTIC_TOKEN-}" >"$work/attic/config.toml"
            if [ -n "$TAKE" ]; then add_substituters; fi
        fi
        read -rd '' -a outputs <<<"${OUTPUT//SYSTEM/${SYSTEM:-SYSTEM}}" || :
        failed=0 results=()
        # A failed output fails the job, after the other outputs are built.
        for OUTPUT in "${outputs[@]:-}"; do
            { nix build --out-link "$RESULT" -- "$OUTPUT" && upload_to_caches && results+=("$OUTPUT" "$(realpath -m -- "$RESULT")"); } ||
                failed=$?
        done

        # A result can be a program, which runs outside of the sandbox of Nix. So this script restarts without the tokens of the caches.
        rm -rf "$work"
        exec env --unset={ATTIC_TOKEN,CACHIX_AUTH_TOKEN,CACHIX_SIGNING_KEY,NIX_CONFIG} bash "${BASH_SOURCE[0]}" "$failed" "${results[@]}"
      expand: false
  script:
    - |
      for name in "${QUORATE_JOB_KEY#env:}" QUORATE_KEY QUORATE_KEY_PASSPHRASE; do
        if [ -n "$name" ] && [ -n "$(printenv -- "$name")" ]; then
          echo "error: the code that this job builds could read the builder's key in $name" >&2
          echo "hint: in Settings > CI/CD > Variables, set the environment scope of $name to \`quorate\`" >&2
          exit 2
        fi
      done
      if [ -f "$QUORATE_JOB_KEY" ] && ! grep -q "BEGIN ENCRYPTED" "$QUORATE_JOB_KEY"; then
        echo "error: the code that this job builds could read the builder's key in the file $QUORATE_JOB_KEY" >&2
        echo "hint: put the key into a variable with the environment scope \`quorate\`, and give \`key: env:NAME\`" >&2
        exit 2
      fi
      export SYSTEM="$QUORATE_JOB_SYSTEM" BUILD="$QUORATE_JOB_BUILD"
      if [ -n "$QUORATE_JOB_PACKAGE" ]; then
        # QUORATE_JOB_OUTPUT is an installable, or an attribute of the flake at the top.
        OUTPUT="${QUORATE_JOB_OUTPUT:-packages.$SYSTEM.$QUORATE_JOB_PACKAGE}"
        if [[ $OUTPUT != *'#'* ]]; then OUTPUT=".#$OUTPUT"; fi
      elif [ -n "$BUILD" ]; then
        echo "error: build is for one image: give package-name as well" >&2
        exit 2
      else
        OUTPUT="$(nix --extra-experimental-features "nix-command flakes" \
          eval --raw .#packages --apply "${QUORATE_JOB_FIND//SYSTEM/$SYSTEM}")"
      fi
      if [ -z "$OUTPUT" ]; then
        # The next job needs an artifact even without images.
        mkdir -p quorate-builds
        exit 0
      fi
      # `COPY . .` would take the files that earlier pipelines left in a cache or a kept checkout, and even an empty folder.
      if [ -n "$BUILD" ]; then git clean -dfqx -- quorate-{builds,digest,images,index,indexes,pages,program,wait}; fi
      export OUTPUT RESULT=result KEEP="quorate-builds/$SYSTEM" TAKE=yes FOLDER="" \
        CACHIX_NAME="$QUORATE_JOB_CACHIX" CACHE_NAME="$QUORATE_JOB_CACHE" ATTIC_ENDPOINT="$QUORATE_JOB_ATTIC"
      export SOURCE_SERVER="$CI_SERVER_URL" SOURCE_LOGIN="gitlab-ci-token:${CI_JOB_TOKEN-}"
      script="$(mktemp)"
      printf %s "$QUORATE_JOB_SCRIPT" >"$script"
      exec bash "$script"
  artifacts:
    paths: [quorate-builds]
    expire_in: 1 day

quorate:image:
  stage: $[[ inputs.build-stage ]]
  image: $[[ inputs.job-image ]]
  # This job signs, so it has no tag of a runner that builds.
  # With its job token, a build can upload any artifact, and write any cache. Their files would replace those of this
  # checkout, and a dotenv report would set variables of this job. So the job downloads the images itself.
  needs: [{ job: "quorate:build", artifacts: false }]
  cache: []
  # A `before_script` or `after_script` under `default` or at the top level, such as `npm ci`, could read the key.
  # So could a default service, which shares folders with the job.
  # A script or service that the project gives this job by name, or with `extends`, still runs.
  inherit: &defaults-without-scripts
    default: [hooks, id_tokens, interruptible, retry, tags, timeout]
  environment: { name: quorate, action: access }
  parallel:
    matrix:
      - QUORATE_JOB_SYSTEM: $[[ inputs.systems ]]
  id_tokens:
    SIGSTORE_ID_TOKEN:
      aud: sigstore
  variables:
    # A checkout that the runner kept can have settings of git that a build left there.
    GIT_STRATEGY: clone
    QUORATE_JOB_SOURCE: { value: "$[[ inputs.compile-from ]]", expand: false }
    QUORATE_JOB_REPOSITORY: $[[ inputs.repository ]]
    QUORATE_JOB_LOGIN: $CI_REGISTRY_USER:$CI_REGISTRY_PASSWORD
    QUORATE_CREDS_ENV: $CI_REGISTRY=QUORATE_JOB_LOGIN
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_PREFIX: { value: "$[[ inputs.commit-prefix ]]", expand: false }
    QUORATE_JOB_BUILDER: { value: "$[[ inputs.builder ]]", expand: false }
    QUORATE_JOB_KEY: { value: "$[[ inputs.key ]]", expand: false }
    QUORATE_JOB_POLICY: { value: "$[[ inputs.policy ]]", expand: false }
    QUORATE_JOB_POLICY_REF: { value: "$[[ inputs.policy-ref ]]", expand: false }
  # A failed image fails the job, after the other images are pushed.
  script:
    # This job passes the program that it compiles to the later jobs. It takes none from the commit or from the build.
    - rm -rf quorate-program
    - &install |
      # A test keeps this equal to the version in Cargo.toml.
      needed_version=0.17.0
      # Succeeds if a version is `needed_version` or later. A pre-release such as 1.0.0-rc.1 is earlier than 1.0.0.
      is_recent_version() {
          local found needed part
          if [ "$1" = "$needed_version" ]; then return 0; fi
          IFS=. read -r -a found <<<"${1%%-*}"
          IFS=. read -r -a needed <<<"${needed_version%%-*}"
          for part in 0 1 2; do
              if [ "${found[part]}" -gt "${needed[part]}" ]; then return 0; fi
              if [ "${found[part]}" -lt "${needed[part]}" ]; then return 1; fi
          done
          [[ $1 != *-* ]]
      }
      # Succeeds if these jobs can use a program. Otherwise sets `unusable` to the reason: check_program PROGRAM
      check_program() {
          local answer pattern='^quorate ([0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?)'
          if ! answer="$("$1" --version)" || ! [[ $answer =~ $pattern ]]; then
              unusable="$1 does not print a version of quorate"
              return 1
          fi
          unusable="$1 has version ${BASH_REMATCH[1]}, but these jobs need $needed_version or later"
          is_recent_version "${BASH_REMATCH[1]}"
      }
      # Like check_program, for a program that the job can replace. It warns instead.
      accept_program() {
          if check_program "$1"; then return 0; fi
          echo "${GITHUB_ACTIONS:+::warning title=quorate::}warning: $unusable, so the job skips it" >&2
          return 1
      }
      # Ends the job unless it can use a program: require_program PROGRAM HINT
      require_program() {
          if check_program "$1"; then return 0; fi
          printf '%s\n' "${GITHUB_ACTIONS:+::error title=quorate::}error: $unusable" "hint: $2" >&2
          exit 2
      }
      # The archives of this version, each as SHA256=URL.
      # `.ci/dist pin` fills them in.
      released_archives=''
      # Downloads the program for this machine to FOLDER/bin. Fails if there is none; a wrong digest ends the job.
      download_quorate() {
          local archive found
          for archive in $released_archives; do
              case "$(uname -sm) $archive" in
              "Linux x86_64 "*-x86_64-*-musl.* | "Linux aarch64 "*-aarch64-*-musl.*) ;;
              "Darwin x86_64 "*-x86_64-*-darwin.* | "Darwin arm64 "*-aarch64-*-darwin.*) ;;
              *) continue ;;
              esac
              curl --disable --fail --silent --show-error --location --retry 3 --create-dirs \
                  --output "$1/bin/archive" "${archive#*=}" || return
              found="$({ sha256sum 2>/dev/null || shasum -a 256; } <"$1/bin/archive")"
              if [ "${found%% *}" != "${archive%%=*}" ]; then
                  echo "error: ${archive#*=} has the SHA-256 ${found%% *}, not ${archive%%=*}" >&2
                  exit 1
              fi
              tar -xzf "$1/bin/archive" -C "$1/bin" --strip-components=1
              return
          done
          return 1
      }
      if ! { command -v quorate >/dev/null && accept_program "$(command -v quorate)"; }; then
        installed="$(mktemp -d)" && export PATH="$installed/bin:$PATH"
        if ! download_quorate "$installed"; then
          if [ -z "$QUORATE_JOB_SOURCE" ]; then
            echo "error: the job image has no quorate of version $needed_version or later" >&2
            echo "hint: add that version to the job image, or set the input compile-from" >&2
            exit 2
          fi
          compiled="quorate-program/$(uname -s)-$(uname -m)"
          # Only an earlier job may provide the program, not the commit.
          committed="$(git ls-files -- quorate-program)"
          if [ -n "$committed" ]; then rm -rf quorate-program; fi
          if [ -f "$compiled" ]; then
            mkdir -p "$installed/bin"
            install -m 755 "$compiled" "$installed/bin/quorate"
          else
            # Outside of the checkout, whose settings for cargo belong to the commit.
            (cd "$installed" && cargo install --locked --root . \
              "--git=https://${QUORATE_JOB_SOURCE%@*}" "--rev=${QUORATE_JOB_SOURCE##*@}" quorate)
            mkdir -p quorate-program
            cp "$installed/bin/quorate" "$compiled"
          fi
          require_program "$installed/bin/quorate" "set the input compile-from to a commit of quorate $needed_version"
        fi
      fi
    - &registry |
      # A GitLab without a container registry sets neither CI_REGISTRY nor CI_REGISTRY_IMAGE.
      if [ "$QUORATE_CREDS_ENV" = =QUORATE_JOB_LOGIN ]; then unset QUORATE_CREDS_ENV; fi
      if [ -z "$QUORATE_JOB_REPOSITORY" ]; then
        echo "error: the image has no repository, because this project has no container registry" >&2
        echo "hint: set the input \`repository\`, and put its login into the variable DOCKER_AUTH_CONFIG" >&2
        exit 2
      fi
    - &policy |
      # Gives each later git of this shell a setting, in addition to those of the job: add_git_setting NAME VALUE
      add_git_setting() {
          local count="${GIT_CONFIG_COUNT:-0}"
          export "GIT_CONFIG_KEY_$count=$1" "GIT_CONFIG_VALUE_$count=$2" "GIT_CONFIG_COUNT=$((count + 1))"
      }
      # A release is never judged by its own policy. Each command fetches the branch of the policy, and follows it during a wait.
      policy_ref="${QUORATE_JOB_POLICY_REF:-$CI_DEFAULT_BRANCH}"
      case "$policy_ref" in refs/*) ;; *) policy_ref="refs/heads/$policy_ref" ;; esac
      fetch_policy_commit() {
        GIT_TERMINAL_PROMPT=0 git fetch --quiet --depth=1 --no-tags --no-write-fetch-head "$remote" "+$policy_ref:refs/quorate/policy"
      }
      # Only `origin` follows the `clone_url` of the runner, but the job image may lack its login.
      remote=origin
      if ! fetch_policy_commit; then
        remote=gitlab
        add_git_setting "remote.$remote.url" "$CI_REPOSITORY_URL"
        fetch_policy_commit
      fi
      export QUORATE_FETCH_POLICY=true QUORATE_POLICY_REF="$remote/$policy_ref"
      if [ "${QUORATE_JOB_POLICY_DIGEST-}" = any ]; then QUORATE_JOB_POLICY_DIGEST="${QUORATE_POLICY_DIGEST-any}"; fi
    - |
      # Writes a response of GitLab's API to the file "response": call_api PATH
      call_api() {
        if command -v curl >/dev/null; then
          curl --disable --fail --silent --show-error --retry 3 ${CI_SERVER_TLS_CA_FILE:+--cacert "$CI_SERVER_TLS_CA_FILE"} \
            --header @- --output "$download/response" "$CI_API_V4_URL/$1" <<<"JOB-TOKEN: $CI_JOB_TOKEN"
        else
          env ${CI_SERVER_TLS_CA_FILE:+"SSL_CERT_FILE=$CI_SERVER_TLS_CA_FILE"} \
            wget -q --header "JOB-TOKEN: $CI_JOB_TOKEN" -O "$download/response" "$CI_API_V4_URL/$1"
        fi
      }
      # Prints the ID of the job that built the images of this system, if it is in a list of jobs: select_build_job JSON
      select_build_job() {
        local name="^quorate:build: \\[${QUORATE_JOB_SYSTEM}[],]"
        jq --arg name "$name" 'first(.[] | select(.status == "success" and (.name | test($name))) | .id)' <<<"$1"
      }
      find_build_job() {
        local page=1 jobs id
        while call_api "projects/$CI_PROJECT_ID/pipelines/$CI_PIPELINE_ID/jobs?per_page=100&page=$((page++))"; do
          jobs="$(cat "$download/response")"
          id="$(select_build_job "$jobs")" || break
          if [ -n "$id" ]; then echo "$id" && return; fi
          if [[ $jobs != *'{'* ]]; then break; fi
        done
        return 1
      }
      # The build chooses the bytes of its artifact, and the messages of an unpacker repeat some of them.
      refuse_artifact() {
        echo "error: cannot unpack the artifact of the job \`quorate:build: [$QUORATE_JOB_SYSTEM]\`" >&2
        echo "hint: check the free space of this runner. Otherwise the build may have changed its artifact" >&2
        exit 1
      }
      download="$(mktemp -d)" builds="quorate-builds/$QUORATE_JOB_SYSTEM"
      # The folder is there if the project has overridden `needs`. Only the build may provide it, not the commit.
      if [ -n "$(git ls-files -- quorate-builds)" ]; then rm -rf quorate-builds; fi
      if [ ! -d quorate-builds ]; then
        # The runner uses this address too. In the free tier, the address below `projects/` refuses a job token.
        if ! { id="$(find_build_job)" && call_api "jobs/$id/artifacts"; }; then
          echo "error: cannot download the images of the job \`quorate:build: [$QUORATE_JOB_SYSTEM]\`" >&2
          echo "hint: if the build is more than a day old, run it again. The job image needs jq, and curl or wget" >&2
          echo "hint: if the job tokens of your GitLab cannot list jobs, upgrade it, or give \`quorate:image\` the line" \
            "\`needs: [\"quorate:build\"]\`. A build can then read the builder's key" >&2
          exit 3
        elif command -v unzip >/dev/null; then
          builds="$download/images"
          mkdir "$builds"
          unzip -q -j -o "$download/response" -d "$builds" >/dev/null 2>&1 || refuse_artifact
        elif command -v nix-prefetch-url >/dev/null; then
          unpacked="$(nix-prefetch-url --unpack --print-path "file://$download/response" 2>/dev/null)" || refuse_artifact
          builds="${unpacked#*$'\n'}/$QUORATE_JOB_SYSTEM"
        else
          echo "error: cannot unpack the images, because the job image has neither unzip nor Nix" >&2
          echo "hint: add unzip to the job image" >&2
          exit 2
        fi
      fi
    - |
      # Whether a path, and each path below it, leads to a file or folder inside ROOT: stays_inside ROOT PATH
      stays_inside() (
          [[ $(realpath -- "$2" 2>/dev/null) == "$1"/* ]] || return
          if [ -f "$2" ]; then return 0; fi
          [[ -d $2 && -r $2 ]] || return
          shopt -s dotglob nullglob
          for entry in "$2"/*; do stays_inside "$1" "$entry" || return; done
      )

      refuse_outside_files() {
          echo "${GITHUB_ACTIONS:+::error title=quorate::}error: the result of the build is missing, or leads to a file outside its artifact" >&2
          echo "hint: the build may be trying to read a secret of this job. If a link is intended, let the build copy the file instead" >&2
          return 1
      }

      # Extracts an archive that has only folders, regular files and symbolic links: extract_plain_entries ARCHIVE FOLDER
      # A hard link can lead to a file of this job. A crafted archive can hide an entry from the list, so the files are checked too.
      extract_plain_entries() {
          local others
          others="$(tar --list --verbose --numeric-owner --file="$1" | cut -c1 | tr -d 'dl\n-')" && [ -z "$others" ] || return
          tar --extract --file="$1" --directory="$2" --preserve-permissions --no-same-owner || return
          others="$(find "$2" ! -type d \( -links +1 -o ! -type f ! -type l \))" && [ -z "$others" ]
      }

      refuse_archive() {
          echo "${GITHUB_ACTIONS:+::error title=quorate::}error: the archive of the build cannot be unpacked, or has a hard link or a special file" >&2
          echo "hint: check the free space of this runner. Otherwise the build may have changed its archive: download the artifact," \
              "and list it with \`tar -tvf\`" >&2
          return 1
      }

      # The messages of the unpacking are discarded, so a missing program would look like a hostile archive.
      require_unpack_programs() {
          local program problem=''
          for program in tar find realpath cut tr; do
              command -v "$program" >/dev/null || problem="lacks the program \`$program\`"
          done
          if [[ $(tar --version 2>&1) == *busybox* ]]; then problem='only has the tar of BusyBox'; fi
          if [ -z "$problem" ]; then return; fi
          echo "${GITHUB_ACTIONS:+::error title=quorate::}error: cannot unpack the build, because this runner $problem" >&2
          echo "hint: install GNU tar, findutils and coreutils on the runner, or in the job image" >&2
          return 1
      }

      # Removes an unpacked build, which can have read-only folders. Errors would repeat the names of its files: remove_build FOLDER
      remove_build() {
          { chmod -R u+rwX "$1" && rm -rf "$1"; } 2>/dev/null && return
          echo "${GITHUB_ACTIONS:+::error title=quorate::}error: cannot remove the unpacked build in $1" >&2
          return 1
      }

      # Unpacks the archive of a build into an empty folder: unpack_build ARCHIVE FOLDER
      # The code that was built chooses its content. tar writes nothing outside the folder, and `quorate push` checks the store paths.
      unpack_build() {
          local root
          require_unpack_programs || return
          root="$(realpath -- "$2")" || return
          [ ! -L "$1" ] || refuse_outside_files || return
          # The messages of tar repeat bytes of the archive, and a runner obeys commands in the output of a step.
          extract_plain_entries "$1" "$root" >/dev/null 2>&1 || refuse_archive || return
          # Unless the result is a program, it is the image.
          [[ -e $root/image || -L $root/image ]] || ln -s result "$root/image" || return
          { stays_inside "$root" "$root/result" && stays_inside "$root" "$root/image"; } || refuse_outside_files
      }
      # Both folders can come from the artifact.
      if [[ -L $builds || -L ${builds%/*} ]]; then refuse_outside_files || exit; fi
      mkdir -p quorate-images
      failed=0
      for build in "$builds"/*.tar; do
        if [ ! -f "$build" ]; then continue; fi
        package="${build##*/}" package="${package%.tar}" name=image repository="$QUORATE_JOB_REPOSITORY"
        if [ -z "$QUORATE_JOB_PACKAGE" ]; then
          name="${package%-image}" repository="$QUORATE_JOB_REPOSITORY/${package%-image}"
        fi
        built="$(mktemp -d)"
        unpack_build "$build" "$built" &&
          quorate push "--tag-commit=$CI_COMMIT_SHA" --suffix=arch "--platform=$QUORATE_JOB_SYSTEM" \
            "--policy=$QUORATE_JOB_POLICY" "--store-root=$built" "--descriptor=quorate-images/$name" \
            "--commit-prefix=${QUORATE_COMMIT_PREFIX:-$QUORATE_JOB_PREFIX}" --digest-file=quorate-digest -- "$built/image" "$repository" &&
          quorate attest "--builder=$QUORATE_JOB_BUILDER" "--result=$built/result" "--built-image=$built/image" \
            "--platform=$QUORATE_JOB_SYSTEM" "--target=${QUORATE_JOB_PACKAGE:-$package}" \
            "--policy=$QUORATE_JOB_POLICY" ${QUORATE_JOB_KEY:+"--key=$QUORATE_JOB_KEY"} \
            -- "$repository@$(cat quorate-digest)" ||
          failed=$?
        remove_build "$built"
      done
      rm -rf "$download"
      exit "$failed"
  artifacts:
    paths: [quorate-images, quorate-program]
    # The later jobs need their artifacts again if they are repeated after a late vote, or wait for a review.
    expire_in: 30 days

quorate:assemble:
  stage: $[[ inputs.release-stage ]]
  image: $[[ inputs.job-image ]]
  needs: ["quorate:image"]
  cache: []
  inherit: *defaults-without-scripts
  environment: { name: quorate, action: access }
  variables:
    GIT_STRATEGY: clone
    QUORATE_JOB_SOURCE: { value: "$[[ inputs.compile-from ]]", expand: false }
    QUORATE_JOB_REPOSITORY: $[[ inputs.repository ]]
    QUORATE_JOB_LOGIN: $CI_REGISTRY_USER:$CI_REGISTRY_PASSWORD
    QUORATE_CREDS_ENV: $CI_REGISTRY=QUORATE_JOB_LOGIN
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_POLICY: { value: "$[[ inputs.policy ]]", expand: false }
    QUORATE_JOB_POLICY_REF: { value: "$[[ inputs.policy-ref ]]", expand: false }
    QUORATE_JOB_PREFIX: { value: "$[[ inputs.commit-prefix ]]", expand: false }
    QUORATE_JOB_DESCRIPTION: { value: "$[[ inputs.description ]]", expand: false }
    QUORATE_JOB_TAG_WITH_REF: { value: "$[[ inputs.tag-with-ref ]]", expand: false }
    QUORATE_JOB_COMMIT_TIME: { value: "$[[ inputs.commit-time ]]", expand: false }
  script:
    - *install
    - *registry
    - *policy
    - &check-out |
      # The other files, such as the empty release page, do not come from the release either.
      git checkout --quiet --force --detach refs/quorate/policy
      if [ ! -e "$QUORATE_JOB_POLICY" ]; then
        echo "error: $policy_ref does not have the policy $QUORATE_JOB_POLICY" >&2
        echo "hint: merge it there, or name its branch in the input \`policy-ref\`" >&2
        exit 2
      fi
    - |
      mkdir -p quorate-indexes
      failed=0 seconds='' ref=''
      if [ "$QUORATE_JOB_TAG_WITH_REF" = true ]; then ref='{ref}'; fi
      if [ "$QUORATE_JOB_COMMIT_TIME" != false ]; then seconds="$(git show --no-patch --no-show-signature --format=%ct "$CI_COMMIT_SHA")"; fi
      for images in quorate-images/*; do
        if [ ! -d "$images" ]; then continue; fi
        name="${images##*/}" repository="$QUORATE_JOB_REPOSITORY"
        if [ -z "$QUORATE_JOB_PACKAGE" ]; then repository="$QUORATE_JOB_REPOSITORY/$name"; fi
        quorate assemble "--descriptor=$images" "--policy=$QUORATE_JOB_POLICY" "--digest-file=quorate-indexes/$name" \
          ${seconds:+"--commit-time=$seconds"} ${ref:+"--tag=$QUORATE_JOB_PREFIX$CI_COMMIT_SHA-$ref"} \
          ${QUORATE_JOB_DESCRIPTION:+"--annotation=org.opencontainers.image.description=$QUORATE_JOB_DESCRIPTION"} \
          -- "$repository:$QUORATE_JOB_PREFIX$CI_COMMIT_SHA" || failed=$?
      done
      # For later jobs, if `package-name` names one image.
      if [ -n "$QUORATE_JOB_PACKAGE" ] && [ -f quorate-indexes/image ]; then cp quorate-indexes/image quorate-index; fi
      exit "$failed"
  artifacts:
    paths: [quorate-index, quorate-indexes, quorate-program]
    expire_in: 30 days

quorate:promote:
  stage: $[[ inputs.release-stage ]]
  image: $[[ inputs.job-image ]]
  # Of these jobs, a scheduled pipeline has only this one. So late versions pass the same reviewers as all others.
  needs: [{ job: "quorate:assemble", optional: true }, { job: "quorate:wait", optional: true }]
  cache: []
  inherit: *defaults-without-scripts
  environment: { name: quorate, action: access }
  rules:
    - if: $[[ inputs.promote-if ]]
  # These jobs run one at a time, and are never interrupted.
  resource_group: quorate-promote
  interruptible: false
  variables:
    GIT_STRATEGY: clone
    QUORATE_JOB_SOURCE: { value: "$[[ inputs.compile-from ]]", expand: false }
    QUORATE_JOB_REPOSITORY: $[[ inputs.repository ]]
    QUORATE_JOB_LOGIN: $CI_REGISTRY_USER:$CI_REGISTRY_PASSWORD
    QUORATE_CREDS_ENV: $CI_REGISTRY=QUORATE_JOB_LOGIN
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_TAGS: { value: "$[[ inputs.tags ]]", expand: false }
    QUORATE_JOB_POLICY: { value: "$[[ inputs.policy ]]", expand: false }
    QUORATE_JOB_POLICY_REF: { value: "$[[ inputs.policy-ref ]]", expand: false }
    QUORATE_JOB_POLICY_DIGEST: { value: "$[[ inputs.policy-digest ]]", expand: false }
    QUORATE_JOB_WAIT: { value: "$[[ inputs.wait ]]", expand: false }
    QUORATE_JOB_ADOPT: { value: "$[[ inputs.adopt ]]", expand: false }
    QUORATE_JOB_DRY_RUN: { value: "$[[ inputs.dry-run ]]", expand: false }
    QUORATE_JOB_PAGE: { value: "$[[ inputs.page ]]", expand: false }
    QUORATE_JOB_RECORD_KEY: { value: "$[[ inputs.record-key ]]", expand: false }
    QUORATE_JOB_COPY_TO: { value: "$[[ inputs.copy-to ]]", expand: false }
    QUORATE_JOB_PREFIX: { value: "$[[ inputs.commit-prefix ]]", expand: false }
    QUORATE_JOB_ALLOW_PENDING: { value: "$[[ inputs.allow-pending ]]", expand: false }
  script:
    - *install
    - *registry
    - *policy
    - *check-out
    - |
      mkdir -p quorate-pages
      failed=0 dry_run='' promoted="$(mktemp)"
      if [ "$QUORATE_JOB_DRY_RUN" != false ]; then dry_run=yes; fi
      policy=("--policy=$QUORATE_JOB_POLICY" "--policy-digest=$QUORATE_JOB_POLICY_DIGEST")
      promote() {
        quorate promote "${policy[@]}" ${QUORATE_JOB_TAGS:+"--tag=$QUORATE_JOB_TAGS"} ${QUORATE_JOB_ADOPT:+"--adopt=$QUORATE_JOB_ADOPT"} \
          "--expect-commit=$commit" ${wait:+"--wait=$wait"} ${dry_run:+--dry-run} "$@" || failed=$?
      }
      # Promotes, creates the page, and sets `image` to the result. It is empty without a release: release IMAGE [OPTION…]
      release() {
        local name="${1##*/}" page
        page="quorate-pages/${name%%[:@]*}.html" image="$1"
        : >"$promoted"
        promote "${@:2}" "--digest-file=$promoted" ${QUORATE_JOB_RECORD_KEY:+--record "--key=$QUORATE_JOB_RECORD_KEY"} \
          ${QUORATE_JOB_PAGE:+"--page-url=${QUORATE_PAGE_URL:-$CI_JOB_URL/artifacts/file/$page}"} -- "$1"
        if [ -n "$dry_run" ]; then return; fi
        if [ -s "$promoted" ]; then image="${1%@*}@$(cat "$promoted")"; else image=''; fi
        if [ -n "$image" ] && [ -n "$QUORATE_JOB_PAGE" ]; then
          quorate pack "--page=$QUORATE_JOB_PAGE" "--out=$page" "${policy[@]}" -- "$image" || failed=$?
        fi
      }
      copy() { if [ -n "$image" ] && [ -n "$QUORATE_JOB_COPY_TO" ]; then promote "--to=$QUORATE_JOB_COPY_TO" -- "$image"; fi; }

      # A manual job promotes an existing release again, which moves tags away from a withdrawn release.
      if [ -n "${QUORATE_JOB_MANUAL-}" ]; then
        commit=any wait=''
        if [ "${ROLL_BACK-}" = true ]; then export QUORATE_ALLOW_ROLLBACK=true; fi
        release "$QUORATE_JOB_REPOSITORY:${RELEASE:?set this variable to the image tag of a valid release}" --expect-all-tags
        copy
        exit "$failed"
      fi

      # If the project has overridden `needs`, this job waits for the votes itself.
      commit="$CI_COMMIT_SHA" wait="$QUORATE_JOB_WAIT" has_index=''
      if [ -f quorate-wait ]; then wait="$(cat quorate-wait)"; fi
      # The commit may have further versions.
      if [ -n "${CI_COMMIT_TAG-}" ]; then export QUORATE_PROMOTE_REF="refs/tags/$CI_COMMIT_TAG"; fi
      for index in quorate-indexes/*; do
        if [ ! -f "$index" ]; then continue; fi
        repository="$QUORATE_JOB_REPOSITORY" has_index=yes
        if [ -z "$QUORATE_JOB_PACKAGE" ]; then repository="$QUORATE_JOB_REPOSITORY/${index##*/}"; fi
        QUORATE_ALLOW_PENDING="$QUORATE_JOB_ALLOW_PENDING" release "$repository@$(cat "$index")"
        copy
        # A later job that only takes the artifacts of this job gets no digest.
        if [ -z "$image" ]; then : >"$index"; fi
        if [ -z "$image" ] && [ -f quorate-index ]; then : >quorate-index; fi
      done

      # The source of a child pipeline is always `parent_pipeline`, so its trigger job passes on the real one.
      if [ "${QUORATE_JOB_PARENT_SOURCE:-${CI_PIPELINE_SOURCE-}}" != schedule ]; then exit "$failed"; fi
      # A scheduled pipeline with an index of its own is a nightly build.
      if [ "$QUORATE_JOB_ALLOW_PENDING" = true ] || { [ -z "$has_index" ] && [ -n "$QUORATE_JOB_PACKAGE" ]; }; then
        commit=any wait=5m
        release "$QUORATE_JOB_REPOSITORY" --ready --ref=any "--commit-prefix=$QUORATE_JOB_PREFIX" ${QUORATE_JOB_COPY_TO:+"--to=$QUORATE_JOB_COPY_TO"}
      fi
      exit "$failed"
  artifacts:
    paths: [quorate-pages, quorate-index, quorate-indexes]
    when: always
    expire_in: never

# In `quorate:promote`, a release without votes would hold up hotfixes and withdrawals. That job reports a refusal.
quorate:wait:
  extends: quorate:promote
  needs: ["quorate:assemble"]
  inherit: *defaults-without-scripts
  environment: { name: quorate, action: access }
  rules:
    - if: $[[ inputs.promote-if ]]
      when: on_success
  # Each pipeline has its own group. GitLab has not set CI_PIPELINE_ID yet when it expands this name.
  resource_group: quorate-wait-$CI_PIPELINE_IID
  # These are repeated for tools that do not resolve `extends`.
  variables:
    QUORATE_JOB_SOURCE: { value: "$[[ inputs.compile-from ]]", expand: false }
    QUORATE_JOB_REPOSITORY: $[[ inputs.repository ]]
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_TAGS: { value: "$[[ inputs.tags ]]", expand: false }
    QUORATE_JOB_POLICY: { value: "$[[ inputs.policy ]]", expand: false }
    QUORATE_JOB_POLICY_REF: { value: "$[[ inputs.policy-ref ]]", expand: false }
    QUORATE_JOB_POLICY_DIGEST: { value: "$[[ inputs.policy-digest ]]", expand: false }
    QUORATE_JOB_WAIT: { value: "$[[ inputs.wait ]]", expand: false }
    QUORATE_JOB_ADOPT: { value: "$[[ inputs.adopt ]]", expand: false }
  script:
    - *install
    - *registry
    - *policy
    - *check-out
    - |
      # With all votes, the next job only has to outlast an outage.
      echo 5m >quorate-wait
      if [ -n "${CI_COMMIT_TAG-}" ]; then export QUORATE_PROMOTE_REF="refs/tags/$CI_COMMIT_TAG"; fi
      invalid='' judged=''
      for index in quorate-indexes/*; do
        if [ ! -f "$index" ]; then continue; fi
        repository="$QUORATE_JOB_REPOSITORY"
        if [ -z "$QUORATE_JOB_PACKAGE" ]; then repository="$QUORATE_JOB_REPOSITORY/${index##*/}"; fi
        status=0
        quorate promote --dry-run ${QUORATE_JOB_TAGS:+"--tag=$QUORATE_JOB_TAGS"} "--policy=$QUORATE_JOB_POLICY" \
          "--policy-digest=$QUORATE_JOB_POLICY_DIGEST" "--expect-commit=$CI_COMMIT_SHA" "--wait=$QUORATE_JOB_WAIT" \
          ${QUORATE_JOB_ADOPT:+"--adopt=$QUORATE_JOB_ADOPT"} -- "$repository@$(cat "$index")" || status=$?
        if [ "$status" != 0 ]; then : >quorate-wait; fi
        if [ "$status" = 2 ]; then invalid=yes; else judged=yes; fi
      done
      # An invalid request for one image must not stop the other images.
      if [ -n "$invalid" ] && [ -z "$judged" ]; then exit 2; fi
  after_script: []
  artifacts:
    paths: [quorate-wait]
    expire_in: 30 days
