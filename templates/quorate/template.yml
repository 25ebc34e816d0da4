# A CI/CD component of GitLab: a candidate for each system, one index of them, and the tags that name it once the quorum is
# there. docs/other-ci.md says how to include it.
#
# The job `quorate:build` runs the code of the commit. The jobs after it have the environment `quorate`, so the builder's
# key can be a variable for this environment only.
spec:
  inputs:
    job-image:
      description: A container image with bash, git and the tools of the build. Without `quorate`, it also needs curl
    compile-from:
      description: >-
        The source of `quorate`, as `HOST/OWNER/quorate@COMMIT`. cargo compiles it if the job image has no `quorate`, and
        this version of the component has no released program. A pipeline compiles it once for each kind of machine
      default: ""
    package-name:
      description: >-
        The package of the flake; `packages.<system>.<package-name>` is built. With `build`, how what is built is
        called, on all systems. Without it, every package whose name ends in `-image`, each for a repository below
        `repository`
      default: ""
    build:
      description: >-
        For a project without a flake: the command that leaves an image at `result`, run by bash. SYSTEM says for
        which, and SOURCE_DATE_EPOCH is the time of the commit
      default: ""
    builder:
      description: The builder's name in the policy
    key:
      description: >-
        The builder's key, `env:NAME` for the variable that holds it. The variable must have the environment scope
        `quorate`. Without it the job's ID token signs
      default: ""
    cachix-name:
      description: >-
        A cache of Cachix with earlier builds; it is written if there is the variable CACHIX_AUTH_TOKEN or
        CACHIX_SIGNING_KEY. Like that of Attic, for this builder only: any account that can write to it has a say in what this
        builder votes for
      default: ""
    cache-name:
      description: A cache of Attic; it is used if there is the variable ATTIC_TOKEN
      default: ci
    attic-endpoint:
      description: Where Attic is
      default: ""
    tags:
      description: >-
        The tags that shall name the release, with commas between them; without them, all that the policy
        gives it
      default: ""
    repository:
      description: The repository of the image
      default: $CI_REGISTRY_IMAGE
    systems:
      description: The Nix systems to build for; a runner needs the tag `nix-<system>`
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
      description: Refuse any other policy than the one with this SHA-256; `any` refuses none
      default: any
    wait:
      description: Wait for missing votes, for this long at most
      default: 30m
    adopt:
      description: >-
        The digest of an image from before the project used quorate. Tags such as `latest` may move away from this image
      default: ""
    commit-time:
      description: Writes the time of the commit into the index, as its creation time
      type: boolean
      default: true
    dry-run:
      description: Moves no tag, and only reports what it would do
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
      description: In which pipelines tags are moved
      default: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
    build-stage:
      description: The stage of the builds
      default: build
    release-stage:
      description: The stage of what comes after them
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
    # Only the names of the packages: nothing is built for that.
    QUORATE_JOB_FIND:
      value: >-
        packages: builtins.concatStringsSep " " (map (name: ".#packages.SYSTEM.${name}") (builtins.filter
        (name: builtins.match ".+-image" name != null) (builtins.attrNames (packages.SYSTEM or { }))))
      expand: false
    # .github/actions/build/build.sh
    QUORATE_JOB_SCRIPT:
      value: |
        #!/usr/bin/env bash
        # Leaves an image at RESULT: each OUTPUT of a flake, with spaces between them, or the result of the command BUILD. For a
        # flake, earlier builds can come from caches, if TAKE is set: CACHIX_NAME of Cachix, CACHE_NAME of the Attic at
        # ATTIC_ENDPOINT, and FOLDER. They only save time, so one that fails is a warning.
        #
        # If KEEP names a folder, each image is packed there for the job that signs it, as NAME.tar: `result`, and beside it the
        # store paths that an image of nix2container consists of. NAME is the last part of OUTPUT.
        #
        # The component of GitLab has no files of its own: it contains this text, and a test compares them.
        set -euo pipefail

        # The code of the commit gets no login: neither the token of the job, in whichever variables it is, nor others. A program
        # can read the variables that its parents were started with, so this script starts again without them.
        if [ -z "${QUORATE_BUILD_STARTED-}" ]; then
            logins=(ACTIONS_RUNTIME_TOKEN ACTIONS_ID_TOKEN_REQUEST_TOKEN CI_DEPLOY_PASSWORD DOCKER_AUTH_CONFIG)
            if [ -n "${QUORATE_CREDS_ENV-}" ]; then logins+=("${QUORATE_CREDS_ENV##*=}"); fi
            if [ -n "$BUILD" ]; then logins+=(ATTIC_TOKEN CACHIX_AUTH_TOKEN CACHIX_SIGNING_KEY); fi
            for token in "${GITHUB_TOKEN-}" "${CI_JOB_TOKEN-}" "${CI_REGISTRY_PASSWORD-}"; do
                for name in $(compgen -e); do
                    if [ -n "$token" ] && [[ ${!name} == *"$token"* ]]; then logins+=("$name"); fi
                done
            done
            exec env "${logins[@]/#/--unset=}" QUORATE_BUILD_STARTED=yes bash "${BASH_SOURCE[0]}"
        fi

        # Packs the image of an OUTPUT.
        pack() {
            local name="${1##*[./#]}" root="${QUORATE_STORE_ROOT:-/}" image path paths=()
            if [ -z "$KEEP" ]; then return; fi
            image="$(realpath -- "$RESULT")" || return
            if [ -f "$image" ] && [ "$(head --bytes=1 -- "$image")" = '{' ]; then
                while read -r path; do
                    if [ -e "$root$path" ]; then paths+=(-C "$root" "${path#/}"); fi
                done < <(grep --only-matching --extended-regexp '/nix/store/[0-9a-z]{32}-[0-9a-zA-Z+._?=-]+' "$image" | sort -u)
            fi
            mkdir -p "$KEEP" &&
                tar --create --file="$KEEP/${name:-image}.tar" --transform='s,^\./[^/]*,result,S' \
                    -C "$(dirname -- "$image")" "./$(basename -- "$image")" "${paths[@]}"
        }

        if [ -n "$KEEP" ]; then rm -rf "$KEEP"; fi
        if [ -n "$BUILD" ]; then
            SOURCE_DATE_EPOCH="$(git log -1 --format=%ct)"
            export SOURCE_DATE_EPOCH
            bash -euo pipefail -c "$BUILD"
            pack "$OUTPUT"
            exit
        fi

        warn() { echo "${GITHUB_ACTIONS:+::warning title=quorate::}$1, and the build goes on without it" >&2; }

        # Runs the client of a cache, that of the machine or else that of the flake's own nixpkgs: PACKAGE PROGRAM ARGUMENT...
        client() {
            local run=("${@:2}")
            if ! type -P "$2" >/dev/null; then
                run=(nix shell --inputs-from "${OUTPUT%%#*}" "nixpkgs#$1" --command "${run[@]}")
            fi
            "${run[@]}" || warn "$2 $3 failed"
        }

        # Has Nix take from the caches what is there, beside those that the machine knows.
        take() {
            local added="$login/nix/nix.conf" line name value
            touch "$added"
            # That a cache does not answer is no reason not to build.
            NIX_CONFIG+=$'\nfallback = true'
            # Both clients add their login to a file that is read instead of that of the machine.
            while read -r name _ value; do
                if [ "$name" = netrc-file ] && { [ ! -e "$value" ] || cat "$value" >"$login/nix/netrc"; }; then
                    NIX_CONFIG+=$'\nnetrc-file = '"$login/nix/netrc"
                fi
            done < <(nix show-config 2>/dev/null || nix config show)
            if [ -n "$CACHIX_NAME" ]; then client cachix cachix use --output-directory "$login/nix" -- "$CACHIX_NAME"; fi
            if [ -n "${ATTIC_TOKEN-}" ]; then XDG_CONFIG_HOME="$login" client attic-client attic use -- "ci:$CACHE_NAME"; fi
            while read -r line || [ -n "$line" ]; do
                case $line in substituters* | trusted-public-keys*) NIX_CONFIG+=$'\nextra-'"$line" ;; esac
            done <"$added"
            if [ -e "$FOLDER/nix-cache-info" ]; then
                NIX_CONFIG+=$'\nextra-substituters = file://'"$FOLDER?trusted=1"
            fi
        }

        # All that was built here for the image. What came from elsewhere is signed, or named by its content.
        built() {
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

        # It is fetched whole, which takes longer than it saves once it is large.
        drop_if_large() {
            if [ -d "$FOLDER" ] && [ "$(du -sm "$FOLDER" | cut -f1)" -gt 2000 ]; then rm -r "$FOLDER"; fi
        }

        # Gives the caches what they lack.
        give() {
            local paths
            if [ -z "$caches" ]; then return; fi
            if ! paths="$(built)"; then warn 'the built store paths are not known' && return; fi
            if [ -z "$paths" ]; then return; fi
            mapfile -t paths <<<"$paths"
            if [ -n "$CACHIX_NAME" ] && [ -n "${CACHIX_AUTH_TOKEN-}${CACHIX_SIGNING_KEY-}" ]; then
                client cachix cachix push -- "$CACHIX_NAME" "${paths[@]}"
            fi
            if [ -n "${ATTIC_TOKEN-}" ]; then
                XDG_CONFIG_HOME="$login" client attic-client attic push -- "ci:$CACHE_NAME" "${paths[@]}"
            fi
            if [ -n "$FOLDER" ]; then
                drop_if_large
                nix copy --to "file://$FOLDER?compression=zstd" "${paths[@]}" || warn 'nix copy failed'
                drop_if_large
            fi
        }

        export NIX_CONFIG="${NIX_CONFIG-}"$'\nextra-experimental-features = nix-command flakes'
        caches="$CACHIX_NAME$FOLDER${ATTIC_TOKEN-}"
        if [ -n "$caches" ]; then
            # A secret that is not there comes as an empty one, which Cachix would take for a key.
            if [ -z "${CACHIX_SIGNING_KEY-}" ]; then unset CACHIX_SIGNING_KEY; fi
            if [ -z "${CACHIX_AUTH_TOKEN-}" ]; then unset CACHIX_AUTH_TOKEN; fi
            # Cachix asks who this is.
            export USER="${USER:-$(id -un)}"
            login="$(mktemp -d)"
            trap 'rm -rf "$login"' EXIT
            mkdir "$login/attic" "$login/nix"
            # Not as an argument: those can be seen by others on the machine.
            printf "[servers.ci]\nendpoint = '%s'\ntoken = '%s'\n" "$ATTIC_ENDPOINT" "${ATTIC_TOKEN-}" >"$login/attic/config.toml"
            if [ -n "$TAKE" ]; then take; fi
        fi
        read -rd '' -a outputs <<<"$OUTPUT" || :
        failed=0
        # All are tried, and one that fails fails the build.
        for OUTPUT in "${outputs[@]:-}"; do
            { nix build --out-link "$RESULT" -- "$OUTPUT" && give && pack "$OUTPUT"; } || failed=$?
        done
        exit "$failed"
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
        OUTPUT=".#packages.$SYSTEM.$QUORATE_JOB_PACKAGE"
      elif [ -n "$BUILD" ]; then
        echo "error: build is for one image: give package-name as well" >&2
        exit 2
      else
        OUTPUT="$(nix --extra-experimental-features "nix-command flakes" \
          eval --raw .#packages --apply "${QUORATE_JOB_FIND//SYSTEM/$SYSTEM}")"
      fi
      mkdir -p quorate-builds
      if [ -z "$OUTPUT" ]; then exit 0; fi
      export OUTPUT RESULT=result KEEP="quorate-builds/$SYSTEM" TAKE=yes FOLDER="" \
        CACHIX_NAME="$QUORATE_JOB_CACHIX" CACHE_NAME="$QUORATE_JOB_CACHE" ATTIC_ENDPOINT="$QUORATE_JOB_ATTIC"
      script="$(mktemp)"
      printf %s "$QUORATE_JOB_SCRIPT" >"$script"
      exec bash "$script"
  artifacts:
    paths: [quorate-builds]
    expire_in: 1 day

quorate:image:
  stage: $[[ inputs.build-stage ]]
  image: $[[ inputs.job-image ]]
  tags: [nix-$QUORATE_JOB_SYSTEM]
  needs: ["quorate:build"]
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
    QUORATE_JOB_BUILDER: { value: "$[[ inputs.builder ]]", expand: false }
    QUORATE_JOB_KEY: { value: "$[[ inputs.key ]]", expand: false }
    # The policy of the commit only prepares the vote, for example by choosing its log. It approves nothing.
    QUORATE_JOB_POLICY: { value: "$[[ inputs.policy ]]", expand: false }
  # All are tried, and one that fails fails the job.
  script:
    # This job passes the program that it compiles to the later jobs. It takes none from the commit or from the build.
    - rm -rf quorate-program
    - &install |
      # The archives of this version, each as SHA256=URL. The script .ci/dist fills them in.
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
      if ! command -v quorate >/dev/null; then
        installed="$(mktemp -d)" && export PATH="$installed/bin:$PATH"
        if ! download_quorate "$installed"; then
          if [ -z "$QUORATE_JOB_SOURCE" ]; then
            echo "error: the job image has no quorate, and no released program could be downloaded" >&2
            echo "hint: add quorate to the job image, or set the input compile-from" >&2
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
    - |
      mkdir -p quorate-images
      failed=0
      for build in "quorate-builds/$QUORATE_JOB_SYSTEM"/*.tar; do
        if [ ! -f "$build" ]; then continue; fi
        package="${build##*/}" package="${package%.tar}" name=image repository="$QUORATE_JOB_REPOSITORY"
        if [ -z "$QUORATE_JOB_PACKAGE" ]; then
          name="${package%-image}" repository="$QUORATE_JOB_REPOSITORY/${package%-image}"
        fi
        built="$(mktemp -d)"
        tar --extract --file="$build" --directory="$built" --preserve-permissions --no-same-owner &&
          quorate push "--tag-commit=$CI_COMMIT_SHA" --suffix=arch "--system=$QUORATE_JOB_SYSTEM" \
            "--policy=$QUORATE_JOB_POLICY" "--store-root=$built" "--descriptor=quorate-images/$name" \
            --digest-file=quorate-digest -- "$built/result" "$repository" &&
          quorate attest "--builder=$QUORATE_JOB_BUILDER" "--result=$built/result" "--system=$QUORATE_JOB_SYSTEM" \
            "--target=$package" "--policy=$QUORATE_JOB_POLICY" ${QUORATE_JOB_KEY:+"--key=$QUORATE_JOB_KEY"} \
            -- "$repository@$(cat quorate-digest)" ||
          failed=$?
        chmod -R u+w "$built" && rm -rf "$built"
      done
      exit "$failed"
  artifacts:
    paths: [quorate-images, quorate-program]
    expire_in: 1 day

quorate:assemble:
  stage: $[[ inputs.release-stage ]]
  image: $[[ inputs.job-image ]]
  needs: ["quorate:image"]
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
    QUORATE_JOB_COMMIT_TIME: { value: "$[[ inputs.commit-time ]]", expand: false }
  script:
    - *install
    - *registry
    - &policy |
      # A release is never judged by its own policy: all files are those of the default branch.
      ref="${QUORATE_JOB_POLICY_REF:-$CI_DEFAULT_BRANCH}"
      case "$ref" in refs/*) ;; *) ref="refs/heads/$ref" ;; esac
      git fetch --quiet --depth=1 "$CI_REPOSITORY_URL" "$ref"
      git checkout --quiet --force --detach FETCH_HEAD
      if [ ! -e "$QUORATE_JOB_POLICY" ]; then
        echo "error: $ref does not have the policy $QUORATE_JOB_POLICY" >&2
        echo "hint: merge it there, or name its branch in the input \`policy-ref\`" >&2
        exit 2
      fi
    - |
      mkdir -p quorate-indexes
      failed=0 seconds=''
      if [ "$QUORATE_JOB_COMMIT_TIME" != false ]; then seconds="$(git show --no-patch --format=%ct "$CI_COMMIT_SHA")"; fi
      for images in quorate-images/*; do
        if [ ! -d "$images" ]; then continue; fi
        name="${images##*/}" repository="$QUORATE_JOB_REPOSITORY"
        if [ -z "$QUORATE_JOB_PACKAGE" ]; then repository="$QUORATE_JOB_REPOSITORY/$name"; fi
        quorate assemble "--descriptor=$images" "--policy=$QUORATE_JOB_POLICY" "--digest-file=quorate-indexes/$name" \
          ${seconds:+"--commit-time=$seconds"} -- "$repository:git-$CI_COMMIT_SHA" || failed=$?
      done
      # For later jobs, if `package-name` names one image.
      if [ -n "$QUORATE_JOB_PACKAGE" ] && [ -f quorate-indexes/image ]; then cp quorate-indexes/image quorate-index; fi
      exit "$failed"
  artifacts:
    paths: [quorate-index, quorate-indexes, quorate-program]
    expire_in: 1 day

quorate:promote:
  stage: $[[ inputs.release-stage ]]
  image: $[[ inputs.job-image ]]
  needs: ["quorate:assemble"]
  environment: { name: quorate, action: access }
  rules:
    - if: $[[ inputs.promote-if ]]
  # One after another; a job that moves tags is never cut short.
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
  script:
    - *install
    - *registry
    - *policy
    - |
      mkdir -p quorate-pages
      failed=0 dry_run='' commit="$CI_COMMIT_SHA"
      # A manual job promotes an existing release again, which moves tags away from a withdrawn release.
      if [ -n "${QUORATE_JOB_MANUAL-}" ]; then
        commit=any
        mkdir -p quorate-indexes
        quorate resolve -- "$QUORATE_JOB_REPOSITORY:${RELEASE:?set this variable to the image tag of a valid release}" \
          >quorate-indexes/image
      fi
      if [ "$QUORATE_JOB_DRY_RUN" != false ]; then dry_run=yes; fi
      for index in quorate-indexes/*; do
        if [ ! -f "$index" ]; then continue; fi
        repository="$QUORATE_JOB_REPOSITORY"
        if [ -z "$QUORATE_JOB_PACKAGE" ]; then repository="$QUORATE_JOB_REPOSITORY/${index##*/}"; fi
        page="quorate-pages/${repository##*/}.html"
        url="${QUORATE_PAGE_URL:-$CI_JOB_URL/artifacts/file/$page}"
        quorate promote ${QUORATE_JOB_TAGS:+"--tag=$QUORATE_JOB_TAGS"} "--policy=$QUORATE_JOB_POLICY" \
          "--policy-digest=$QUORATE_JOB_POLICY_DIGEST" "--expect-commit=$commit" "--wait=$QUORATE_JOB_WAIT" \
          ${QUORATE_JOB_ADOPT:+"--adopt=$QUORATE_JOB_ADOPT"} ${dry_run:+--dry-run} \
          ${QUORATE_JOB_RECORD_KEY:+--record "--key=$QUORATE_JOB_RECORD_KEY"} ${QUORATE_JOB_PAGE:+"--page-url=$url"} \
          -- "$repository@$(cat "$index")" || { failed=$?; continue; }
        if [ -n "$QUORATE_JOB_PAGE" ] && [ -z "$dry_run" ]; then
          quorate pack "--page=$QUORATE_JOB_PAGE" "--out=$page" "--policy=$QUORATE_JOB_POLICY" \
            "--policy-digest=$QUORATE_JOB_POLICY_DIGEST" -- "$repository@$(cat "$index")" || failed=$?
        fi
      done
      exit "$failed"
  artifacts:
    paths: [quorate-pages]
    when: always
    expire_in: never
