# shellcheck shell=bash
# A private project inside the container: its servers, its policy, and its first builder.

readonly BUILD=127.0.0.1:5000/acme/app-build
readonly GIT_HOST=git.example GIT_TOKEN=token-for-git REGISTRY_PASSWORD=password-for-the-registry
readonly SOURCE=https://$GIT_HOST/acme/app
# The files that the guides expect their reader to have.
readonly FILES=/srv/files

start_registry() {
    local hash
    hash="$(perl -e 'print crypt($ARGV[0], q($2b$04$) . "." x 22)' "$REGISTRY_PASSWORD")"
    echo "acme:$hash" >/srv/htpasswd
    cat >/srv/registry.yml <<'YAML'
version: 0.1
storage: {filesystem: {rootdirectory: /srv/registry}}
http: {addr: "127.0.0.1:5000"}
auth: {htpasswd: {realm: registry, path: /srv/htpasswd}}
YAML
    systemd-run --quiet --property=StandardOutput=null docker-registry serve /srv/registry.yml
    wait_for curl --silent 127.0.0.1:5000

    jq --null-input --arg login "acme:$REGISTRY_PASSWORD" '{auths: {"127.0.0.1:5000": {auth: ($login | @base64)}}}' >$FILES/auth.json
    export REGISTRY_AUTH_FILE=$FILES/auth.json
}

# Serves the repository over SSH and HTTPS. Only its copy `public/app` needs no login.
start_git_host() {
    echo "127.0.0.1 $GIT_HOST" >>/etc/hosts
    useradd --create-home --home-dir /srv/git git
    chmod 755 /srv/git
    git init --quiet --bare --initial-branch=main /srv/git/acme/app
    git config --file /srv/git/.gitconfig safe.directory '*'
    ln -s acme /srv/git/public

    openssl req -x509 -quiet -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj "/CN=$GIT_HOST" \
        -addext "subjectAltName=DNS:$GIT_HOST" -keyout /srv/tls.key -out /srv/tls.crt
    cat /srv/tls.crt >>/etc/ssl/certs/ca-certificates.crt
    echo "x-access-token:{PLAIN}$GIT_TOKEN" >/srv/git-tokens
    cat >/etc/nginx/sites-available/default <<'NGINX'
server {
    listen 80;
    listen 443 ssl;
    ssl_certificate /srv/tls.crt;
    ssl_certificate_key /srv/tls.key;
    root /srv/git;
    location /acme/ { auth_basic git; auth_basic_user_file /srv/git-tokens; }
}
NGINX
    systemctl start nginx ssh systemd-user-sessions
}

# The quickstart leaves a transparency log and a timestamp authority running. All units get their addresses.
start_sigstore() {
    systemd-run --quiet sh -c 'sleep infinity | /srv/quickstart --keep >/srv/quickstart.log'
    wait_for grep '^export QUORATE_TRUSTED_ROOT=/' /srv/quickstart.log
    install -m 644 "$(sed -n 's|^export QUORATE_TRUSTED_ROOT=/|/|p' /srv/quickstart.log)" /srv/trusted_root.json
    local log
    log="$(sed -n '/^export QUORATE_REKOR_URL=/ { s/.*=//p; q }' /srv/quickstart.log)"
    cat >/srv/sigstore.env <<SETTINGS
QUORATE_TRUSTED_ROOT=/srv/trusted_root.json
QUORATE_REKOR_URL=$log
QUORATE_LOG_URL=log-0.bed.test=$log/api/v2
QUORATE_TSA_URL=$(sed -n '/^export QUORATE_TSA_URL=/ { s/.*=//p; q }' /srv/quickstart.log)
SETTINGS

    local setting
    while read -r setting; do export "${setting?}"; done </srv/sigstore.env
    mkdir /etc/systemd/system/quorate-.service.d
    cat >/etc/systemd/system/quorate-.service.d/test.conf <<'UNIT'
[Service]
EnvironmentFile=/srv/sigstore.env
Environment=QUORATE_MIN_FREE=0 QUORATE_REBUILD_CACHE=none
UNIT
}

# Starts a witness for the key of a release log, and prints its line for `releases.tlog`: start_witness KEY
start_witness() {
    local address=127.0.0.1:7380 config=--config=/srv/witness.json key
    key="$(aics-witness init --name witness.example --listen $address --db /srv/witness.db --key-file /srv/witness.key $config)"
    aics-witness add-log --origin "${1%%+*}" --vkey "$1" $config >&2
    systemd-run --quiet --unit=witness aics-witness serve $config
    wait_for curl --silent --fail $address/healthz
    echo "witness one $key http://$address"
}

write_policy() {
    cat >$FILES/quorate.toml <<TOML
version = 1

[[image]]
repository = "$BUILD"
names = ["$BUILD"]
sources = ["git+$SOURCE"]
refs = ["refs/tags/*"]
platforms = ["linux/amd64", "linux/arm64"]
quorum = 2
agree = "image"
tag = [{ name = "{version}", rule = "immutable" }]
TOML
    local name
    for name in ci basement; do
        /srv/quorate key generate $FILES/$name.key
        printf '\n[[builder]]\nname = "%s"\noperator = "%s"\nkey = "%s.key.pub"\n' $name $name $name >>$FILES/quorate.toml
    done
}

start_project() {
    mkdir $FILES
    start_registry
    start_git_host
    start_sigstore
    write_policy
    git init --quiet --initial-branch=main /srv/app
    git -C /srv/app config user.name Acme
    git -C /srv/app config user.email dev@acme.example
    ssh-keygen -q -t ed25519 -N '' -f /srv/maintainer
    cp /srv/maintainer.pub $FILES/allowed_signers
    push_policy
}

# Puts the policy and its keys on the default branch.
push_policy() (
    cd /srv/app || exit
    cp $FILES/quorate.toml $FILES/*.pub .
    git add .
    git commit --quiet --message 'Change the policy'
    git push --quiet /srv/git/acme/app main
    git -C /srv/git/acme/app update-server-info
)

# Runs `quorate` as the project's CI does.
run_in_ci() {
    QUORATE_POLICY=$FILES/quorate.toml /srv/quorate "$@"
}

# sign_git_tag VERSION
sign_git_tag() {
    git -C /srv/app -c gpg.format=ssh tag --force --local-user=/srv/maintainer --message "$1" "v$1"
}

# Commits a new image, pushes it as the candidate, and adds the first vote:
# [IMAGE=…] [PLATFORMS=…] [CI_KEY=…] [IS_UNSIGNED=true] push_candidate VERSION [STEP-OF-THE-BUILD]
push_candidate() (
    cd /srv/app || exit
    local candidate=${IMAGE-$BUILD}:git-v$1 system results=()
    # In the sandbox, `chown` only works with subordinate IDs.
    printf '%s\n' 'set -e' "${2-}" 'touch /tmp/file' 'chown 1000 /tmp/file' "cp -r \$SYSTEM \"\$RESULT\"" >build-image
    echo "$1" >version
    rm -rf ./*-linux
    for system in ${PLATFORMS-x86_64-linux:amd64 aarch64-linux:arm64}; do
        results+=(--result "${system%:*}")
        umoci init --layout "${system%:*}"
        umoci new --image "${system%:*}:app"
        umoci config --image "${system%:*}:app" --architecture "${system#*:}"
        umoci insert --image "${system%:*}:app" version /version
    done
    git add .
    git commit --quiet --message "$1"
    if [[ -v IS_UNSIGNED ]]; then git tag "v$1"; else sign_git_tag "$1"; fi
    git push --quiet /srv/git/acme/app main "v$1"
    git -C /srv/git/acme/app update-server-info

    for system in *-linux; do run_in_ci push "$system" "$candidate" --suffix arch; done
    run_in_ci assemble "$candidate"
    run_in_ci attest "$candidate" "${results[@]}" --key "$FILES/${CI_KEY-ci}.key" --source-uri "git+$SOURCE" --ref "refs/tags/v$1"
)
