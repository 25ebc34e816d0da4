"""A second implementation of the decision. It judges cases (README.md) from their raw documents.

    python3 decide.py [--limit N] FILE|-

It follows docs/: policy.md for the fields of a policy, votes.md for the decision, reasons.md for the
reasons, and predicates/ for the statements. A release must satisfy five points. They are `Image` and the
four functions from `their_build` to `their_standing`. `decide` combines them. The model shares no code
with the crate. If the manual does not order two commits, `Commits.rank` follows the crate.
"""

import base64
import binascii
import copy
import functools
import hashlib
import json
import re
import sys
import tomllib
from collections import Counter
from datetime import datetime, timedelta, timezone

BUILD = "https://quorate.dev/predicates/build/v1"
DISSENT = "https://quorate.dev/predicates/dissent/v1"
# policy.md, "Other types": the other predicate types that may count.
SLSA = "https://slsa.dev/provenance/v1"
WORKFLOW = "https://actions.github.io/buildtypes/workflow/v1"
SEEDS = (
    "nix-seed/provenance",
    "https://github.com/0compute/nix-seed",
    "https://github.com/roundtablelove/nix-seed",
)
INDEX = "application/vnd.oci.image.index.v1+json"
# The media types of an image's manifest, configuration and layers.
OCI = ("application/vnd.oci.image.manifest.v1+json", "application/vnd.oci.image.config.v1+json")
DOCKER = (
    "application/vnd.docker.distribution.manifest.v2+json",
    "application/vnd.docker.container.image.v1+json",
)
# policy.md, "[[image]]": the platforms that a Nix system builds for.
SYSTEMS = {
    "x86_64-linux": "linux/amd64",
    "aarch64-linux": "linux/arm64",
    "armv7l-linux": "linux/arm/v7",
    "armv6l-linux": "linux/arm/v6",
    "i686-linux": "linux/386",
    "riscv64-linux": "linux/riscv64",
    "powerpc64le-linux": "linux/ppc64le",
    "s390x-linux": "linux/s390x",
    "loongarch64-linux": "linux/loong64",
}
# build-v1.md, "Schema": the optional fields of a statement that a policy can require.
REQUIRABLE = set(
    "sourceUri ref target builtAt flakeLockHash closureManifest substituters invocation".split()
)
DOMAINS = ("organisation", "jurisdiction", "infrastructure")
WORDS = ("refused", "equivocation", "dissent", "short", "met")
# A vote with one of these reasons still shows the version of its commit.
VALIDLY_CAST = (None, "too-old", "before-epoch", "sequence-too-low", "unbound-ambiguous")


class Broken(Exception):
    """A document violates the documentation. The arguments are the reason and its details."""


# --- Documents -----------------------------------------------------------------------------------


def need(holds, *why):
    if not holds:
        raise Broken(*why)


def strict(text, why):
    """Parses JSON and refuses a repeated key at any depth."""

    def pairs(found):
        table = dict(found)
        need(len(table) == len(found), why, "a key twice")
        return table

    def constant(word):
        raise Broken(why, word)

    def integer(digits):
        need(digits != "-0", why, digits)
        return int(digits)

    try:
        value = json.loads(
            text, object_pairs_hook=pairs, parse_constant=constant, parse_int=integer
        )
        # A lone surrogate is not valid text.
        json.dumps(value, ensure_ascii=False).encode()
    except (ValueError, RecursionError) as e:
        raise Broken(why, str(e)) from e
    return value


def table(value, why, required, optional=()):
    """Checks that an object has all `required` keys, and otherwise only `optional` keys."""
    need(type(value) is dict, why, "not an object")
    for key in required:
        need(key in value, why, f"no {key}")
    for key in value:
        need(key in required or key in optional, why, f"unknown {key}")
    return value


def folded(value, known, why):
    """Refuses a key of an open object if it differs from a known key only in case."""
    known = {k.casefold(): k for k in known}
    for key in value:
        need(known.get(key.casefold(), key) == key, why, f"{key} by its case")


def sha256(text):
    return "sha256:" + hashlib.sha256(text.encode()).hexdigest()


def is_digest(value):
    return type(value) is str and re.fullmatch("sha256:[0-9a-f]{64}", value) is not None


def is_text(value, limit):
    return (
        type(value) is str
        and 1 <= len(value.encode()) <= limit
        and not re.search("[\x00-\x1f\x7f-\x9f]", value)
    )


def moment(text):
    """RFC 3339, in nanoseconds since 1970."""
    m = re.fullmatch(r"(\d{4}-\d\d-\d\d)[Tt](\d\d:\d\d:\d\d)(?:\.(\d+))?([Zz]|[+-]\d\d:\d\d)", text)
    need(m, "time", text)
    zone = "+00:00" if m[4] in "Zz" else m[4]
    whole = datetime.fromisoformat(f"{m[1]}T{m[2]}{zone}")
    return nanoseconds(whole) + int((m[3] or "0").ljust(9, "0")[:9])


EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


def nanoseconds(when):
    return (when - EPOCH) // timedelta(microseconds=1) * 1000


def platform(os, architecture, variant=None):
    """As containerd normalises it."""
    architecture = {"x86_64": "amd64", "x86-64": "amd64", "aarch64": "arm64", "i386": "386"}.get(
        architecture, architecture
    )
    if variant and variant.isdigit():
        variant = "v" + variant
    if architecture == "arm":
        variant = variant or "v7"
    if (architecture, variant) in (("arm64", "v8"), ("amd64", "v1")):
        variant = None
    return "/".join(filter(None, (os, architecture, variant)))


def nar_hash(text):
    """build-v1.md: SRI, or hex or Nix base32 with or without `sha256:`."""
    need(type(text) is str, "predicate-malformed", "narHash")
    if text.startswith("sha256-"):
        try:
            raw = base64.b64decode(text[7:], validate=True)
        except binascii.Error as e:
            raise Broken("predicate-malformed", "narHash") from e
        need(base64.b64encode(raw).decode() == text[7:], "predicate-malformed", "narHash")
    else:
        text = text.removeprefix("sha256:")
        if re.fullmatch("[0-9a-f]{64}", text):
            raw = bytes.fromhex(text)
        else:
            need(re.fullmatch("[0-9a-df-np-sv-z]{52}", text), "predicate-malformed", "narHash")
            number = 0
            for c in text:
                number = number * 32 + "0123456789abcdfghijklmnpqrsvwxyz".index(c)
            need(number < 1 << 256, "predicate-malformed", "narHash")
            raw = number.to_bytes(32, "little")
    need(len(raw) == 32, "predicate-malformed", "narHash")
    return raw


# --- The policy (policy.md) ----------------------------------------------------------------------


def seconds(text):
    m = re.fullmatch("([0-9]+)([smhdw])", text)
    need(m and int(m[1]) > 0, "policy", f"duration {text}")
    return int(m[1]) * {"s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800}[m[2]] * 10**9


def instant(value):
    need(type(value) is datetime and value.tzinfo, "policy", f"moment {value}")
    return nanoseconds(value)


def revocation(value):
    """The time from which statements are ignored: `None` for never, 0 for `compromised`."""
    if value is None:
        return None
    if value == "compromised":
        return 0
    return instant(table(value, "policy", ["from"])["from"])


def earlier(a, b):
    return min((x for x in (a, b) if x is not None), default=None)


def parts(text):
    """A platform as the policy writes it: `os/architecture` or `os/architecture/variant`."""
    p = platform(*text.split("/"))
    need(p in SYSTEMS.values(), "policy", f"platform {text}")
    return p


class Key:
    def __init__(self, of, revoked):
        self.start = instant(of["from"]) if "from" in of else None
        self.end = instant(of["until"]) if "until" in of else None
        need(self.start is None or self.end is None or self.start < self.end, "policy", "window")
        self.revoked = earlier(revocation(of.get("revoked")), revoked)


class Builder:
    def __init__(self, t, names):
        table(
            t,
            "policy",
            ["name", "operator"],
            ["key", "keys", "revoked", "systems", "ids", "slots", *DOMAINS],
        )
        need(("key" in t) != ("keys" in t), "policy", "key or keys")
        need(t.get("systems") != [], "policy", "no systems")
        self.name = t["name"]
        self.ids = {t["name"], *t.get("ids", [])}
        # A builder that has only keys is its own issuer.
        self.voice = {"operator": t["operator"], "issuer": t["name"], **{d: t[d] for d in DOMAINS if d in t}}
        self.platforms = {SYSTEMS[s] for s in t.get("systems", SYSTEMS)}
        revoked = revocation(t.get("revoked"))
        self.keys = {}
        for k in t.get("keys", [t]):
            if k is not t:
                table(k, "policy", ["key"], ["from", "until", "revoked"])
            key = Key({} if k is t else k, revoked)
            need(names[k["key"]] not in self.keys, "policy", "a key twice")
            self.keys[names[k["key"]]] = key
        self.compromised = all(k.revoked == 0 for k in self.keys.values())


class Version:
    """policy.md, "Versions": one to four numbers, and maybe a pre-release."""

    def __init__(self, text):
        m = re.fullmatch(r"(\d+(?:\.\d+){0,3})(?:-([0-9A-Za-z.-]+))?(?:\+.*)?", text)
        need(m, "no version", text)
        self.numbers = m[1].split(".")
        self.early = m[2]
        self.text = m[1] + (f"-{m[2]}" if m[2] else "")
        # semver.org, 11: a pre-release is lower than its release. Numbers are lower than words, and fewer parts are
        # lower than more.
        parts = [(0, int(p), "") if p.isdigit() else (1, 0, p) for p in (m[2] or "").split(".")]
        numbers = [int(n) for n in self.numbers] + [0] * (4 - len(self.numbers))
        self.order = (numbers, not m[2], parts)


# README.md: a git tag of another form has no version, but can be a pre-release. The random cases only have this suffix.
EARLY_GIT_TAG = re.compile(r"refs/tags/.*\d-rc\.\d+")


def version_of(ref, written):
    """The version of a git ref, according to the policy's template for the image's git tags."""
    tag = (ref or "").removeprefix("refs/tags/")
    if tag == ref or ref is None:
        return None
    try:
        if written is None:
            version = Version(tag.removeprefix("v"))
            return version if len(version.numbers) > 1 else None
        before, after = written.split("{version}")
        need(tag.startswith(before) and tag.endswith(after), "no version", tag)
        return Version(tag[len(before) : len(tag) - len(after)])
    except Broken:
        return None


class Tag:
    """policy.md, "Tags": one rule, for a name with `*` or a name by version."""

    FIELDS = "environment targets refs versions prereleases".split()

    def __init__(self, t):
        table(t, "policy", ["name", "rule"], self.FIELDS)
        self.name, self.kind, self.environment = t["name"], t["rule"], t.get("environment")
        self.targets, self.refs = t.get("targets"), t.get("refs")
        self.early = t.get("prereleases", False)
        self.by_version = "{" in self.name
        # The number of literal characters in the name.
        self.text = len(re.sub(r"\{\w+\}|\*", "", self.name))
        if self.name == "a version":
            self.text = 0
        elif not self.by_version and "*" not in self.name:
            self.text = float("inf")

    def matches(self, tag, short=False):
        if self.name == "a version":
            return re.match(r"v?\d", tag) is not None
        if not self.by_version:
            return glob(self.name, tag)
        dots = "{0,3}" if short else "{2,3}"
        whole = r"\d+(?:\.\d+)" + dots + "(?:-[0-9A-Za-z.-]+)?"
        pattern = re.escape(self.name).replace(r"\{version\}", whole)
        return re.fullmatch(re.sub(r"\\\{(major|minor)\\\}", r"\\d+", pattern), tag) is not None

    def allows(self, ref: str | None) -> bool:
        return self.refs is None or ref is not None and any(glob(r, ref) for r in self.refs)

    def takes(self, version):
        return self.kind != "newest" or self.early or not version.early

    def gives(self, version):
        """The tag that a release of this version has by this rule."""
        if self.text == float("inf"):
            return self.name
        if version is None or "*" in self.name:
            return None
        if self.name == "a version":
            return version.text
        if "{minor}" in self.name and len(version.numbers) < 2:
            return None
        numbers = dict(zip(("major", "minor"), version.numbers), version=version.text)
        return re.sub(r"\{(\w+)\}", lambda m: numbers[m[1]], self.name)


# The default rules of an image without tag rules.
DEFAULT_TAGS = [{"name": "latest", "rule": "newest"}, {"name": "a version", "rule": "immutable"}]


def glob(pattern, value):
    return re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), value) is not None


class Rule:
    def __init__(self, t):
        table(
            t,
            "policy",
            ["repository", "platforms"],
            "optional since single quorum environments verify distinct_by agree hear_all sources targets refs "
            "required_fields max_age verify_max_age epoch min_sequence names tag types unbound "
            "git_tags withdrawn".split(),
        )
        self.repository = t["repository"]
        self.required = [parts(p) for p in t["platforms"]]
        self.since = {parts(p): sequence for p, sequence in t.get("since", {}).items()}
        need(all(type(s) is int and s >= 0 for s in self.since.values()), "policy", "since")
        self.optional = [parts(p) for p in t.get("optional", [])] + list(self.since)
        self.single = t.get("single", False)
        every = self.required + self.optional
        need(self.required and len(every) == len(set(every)), "policy", "platforms")
        need(("quorum" in t) != ("environments" in t), "policy", "quorum or environments")
        # One environment without a name stands for a plain quorum.
        self.environments = t.get("environments", {None: t.get("quorum")})
        self.strictest = max(self.environments.values())
        need(min(self.environments.values()) > 0, "policy", "quorum of 0")
        self.to_run = self.environments[t["verify"]] if "verify" in t else self.strictest
        self.distinct = ["operator"]
        also = t.get("distinct_by", "operator")
        if type(also) is not list:
            also = [also]
        need(0 < len(also) == len(set(also)), "policy", "distinct_by")
        for domain in also:
            need(domain in (*DOMAINS, "operator", "issuer"), "policy", "distinct_by")
        self.distinct += sorted(set(also) - {"operator"})
        self.agree = t.get("agree", "build")
        need(self.agree in ("build", "image"), "policy", "agree")
        self.hear_all = t.get("hear_all", False)
        self.sources, self.targets, self.refs = (t.get(k) for k in ("sources", "targets", "refs"))
        self.fields = t.get("required_fields", [])
        need(set(self.fields) <= REQUIRABLE, "policy", "fields")
        self.max_age = {
            "promote": seconds(t["max_age"]) if "max_age" in t else None,
            "verify": seconds(t["verify_max_age"]) if "verify_max_age" in t else None,
        }
        self.epoch = instant(t["epoch"]) if "epoch" in t else None
        self.min_sequence = t.get("min_sequence", 0)
        self.names = t.get("names")
        self.types = t.get("types", [])
        need(set(self.types) <= {SLSA, *SEEDS}, "policy", "types")
        need(self.sources or not set(self.types) & set(SEEDS), "policy", "types without a source")
        self.git_tags = t.get("git_tags")
        self.withdrawn = [
            table(w, "policy", ["configs", "reason"], ["commit"]) for w in t.get("withdrawn", [])
        ]
        self.tags = [Tag(tag) for tag in t.get("tag", DEFAULT_TAGS)]
        self.unruled = "tag" not in t

    def matches(self, repository):
        """The length of the matching pattern, infinity for an exact name, or 0 for no match."""
        if self.repository == repository:
            return float("inf")
        if self.repository.endswith("/*") and repository.startswith(self.repository[:-1]):
            return len(self.repository)
        return 0

    def bar(self, tag):
        return self.environments.get(tag.environment, self.strictest)

    def own(self, tag, short):
        """The first tag rule that matches. Among version templates, the one with the most literal text wins."""
        found = [t for t in self.tags if t.matches(tag, short)]
        if found and found[0].by_version:
            return max((t for t in found if t.by_version), key=lambda t: t.text)
        return found[0] if found else None


class Policy:
    def __init__(self, text, names):
        t = tomllib.loads(text)
        table(t, "policy", ["version"], ["image", "builder", "waive"])
        need(t["version"] == 1, "policy", "version")
        self.builders = [Builder(b, names) for b in t.get("builder", [])]
        self.rules = [Rule(i) for i in t.get("image", [])]
        self.waived = {}
        for w in t.get("waive", []):
            table(w, "policy", ["statement", "reason", "until"])
            self.waived[w["statement"]] = instant(w["until"])
        self.signers = {}
        for b in self.builders:
            for k in b.keys:
                need(k not in self.signers, "policy", "one key of two builders")
                self.signers[k] = b
        # Refused at load: a quorum that a platform cannot reach, even with the compromised builders.
        for at, r in enumerate(self.rules):
            # policy.md, "Platforms": only the first can go without rules.
            if r.unruled and any(r.repository == other.repository for other in self.rules[:at]):
                r.tags = []
            for p in r.required + r.optional:
                can = [b for b in self.builders if p in b.platforms]
                n = r.strictest
                need(voices(can, r.distinct) >= n, "policy", f"{n} voices for {p}")

    def of(self, repository):
        """The rules for a repository: several, where it has several images."""
        best = max((r.matches(repository) for r in self.rules), default=0)
        return [r for r in self.rules if best and r.matches(repository) == best]


def ruled(rules, tag):
    """The image and the rule for a tag. Of two matching rules, the more specific one wins. A short version
    counts as a full version if no other rule of its image matches it."""
    found = [(r, r.own(tag, False) or r.own(tag, True)) for r in rules]
    return max(((r, t) for r, t in found if t), key=lambda pair: pair[1].text, default=(None, None))


def quorum(rules, rule, expect):
    """promote-to.md, "Use environments": the strictest quorum of the tags. `--quorum` can only raise it."""
    n = rule.to_run
    if expect["purpose"] == "promote":
        found = [ruled(rules, tag) for tag in expect["tags"]]
        n = max(rule.bar(t) if r is rule else rule.to_run for r, t in found)
    return max(n, expect["quorum"] or 0)


@functools.lru_cache(4096)
def policy(text, names):
    return Policy(text, dict(names))


def apart(row):
    return lambda other: all(one != two for one, two in zip(row, other))


def voices(builders, distinct):
    """The largest number of builders that pairwise differ in operator and in each `distinct` attribute."""
    if len(distinct) == 1:
        return len({b.voice["operator"] for b in builders})
    if len(distinct) > 2:
        best = [frozenset()]
        for row in {tuple(b.voice[d] for d in distinct) for b in builders}:
            best += [chosen | {row} for chosen in best if all(map(apart(row), chosen))]
        return max(map(len, best))
    edges = {}
    for b in builders:
        edges.setdefault(b.voice["operator"], set()).add(b.voice[distinct[1]])
    taken = {}

    def seat(operator, seen):
        for domain in edges[operator] - seen:
            seen.add(domain)
            if domain not in taken or seat(taken[domain], seen):
                taken[domain] = operator
                return True
        return False

    return sum(seat(o, set()) for o in edges)


# --- Statements (build-v1.md, dissent-v1.md) ------------------------------------------------------


class Statement:
    """The fields of a signed statement."""

    def __init__(self, text):
        t = strict(text, "statement-malformed")
        table(t, "statement-malformed", ["_type", "subject", "predicateType", "predicate"])
        need(t["_type"] == "https://in-toto.io/Statement/v1", "statement-type")
        need(type(t["subject"]) is list and len(t["subject"]) == 1, "subject-ambiguous")
        self.name, subject = named(t["subject"][0], "statement-malformed")
        kind, p = t["predicateType"], t["predicate"]
        self.dissents = kind == DISSENT
        if kind == BUILD:
            self.manifest = subject
        else:
            need(self.dissents, "predicate-type")
            table(p, "predicate-malformed", ["build", "disputes"])
            name, self.manifest = named(p["disputes"], "predicate-malformed")
            need(name == self.name, "predicate-malformed", "disputes another repository")
            p = p["build"]
        self.build(p)
        need(not self.dissents or subject == self.config, "predicate-malformed", "subject")
        self.digest = sha256(text)
        self.group = (self.name, self.source, self.target, self.commit, self.sequence)

    def build(self, p):
        why = "predicate-malformed"
        table(
            p,
            why,
            ["commit", "system", "narHash", "builder", "configDigest", "sequence"],
            [*REQUIRABLE, "extensions"],
        )
        self.commit, self.sequence, self.config = p["commit"], p["sequence"], p["configDigest"]
        need(type(self.commit) is str, why, "commit")
        need(re.fullmatch("[0-9a-f]{40}|[0-9a-f]{64}", self.commit), why, "commit")
        need(type(p["system"]) is str and p["system"] in SYSTEMS, why, "system")
        self.platform = SYSTEMS[p["system"]]
        need(is_digest(self.config), why, "configDigest")
        self.stated = nar_hash(p["narHash"])
        need(type(self.sequence) is int and 0 <= self.sequence < 1 << 64, why, "sequence")
        self.builder = table(p["builder"], why, ["id"])["id"]
        self.source, self.ref, self.target = (p.get(k) for k in ("sourceUri", "ref", "target"))
        for value in [self.builder] + [p[k] for k in ("sourceUri", "ref", "target") if k in p]:
            need(is_text(value, 1024), why, "text")
        for key in ("builtAt", "flakeLockHash", "closureManifest", "invocation"):
            need(type(p.get(key, "")) is str, why, key)
        if "builtAt" in p:
            moment(p["builtAt"])
        need(type(p.get("extensions", {})) is dict, why, "extensions")
        several = p.get("substituters", [])
        need(type(several) is list and all(type(s) is str for s in several), why, "substituters")
        self.fields = set(p)


class Provenance:
    """A statement of another type (policy.md, "Other types"). It links a manifest to a commit. A field that
    the statement omits is `None`."""

    dissents = False
    sequence = target = None

    def __init__(self, text):
        t = strict(text, "statement-malformed")
        table(t, "statement-malformed", ["_type", "subject", "predicateType", "predicate"])
        need(t["_type"] == "https://in-toto.io/Statement/v1", "statement-type")
        need(type(t["subject"]) is list and len(t["subject"]) == 1, "subject-ambiguous")
        self.name, self.manifest = named(t["subject"][0], "statement-malformed")
        self.type, p = t["predicateType"], t["predicate"]
        need(type(p) is dict, "predicate-malformed")
        self.source = self.ref = self.platform = self.stated = None
        if self.type == SLSA:
            build = p["buildDefinition"]
            need(build["buildType"] == WORKFLOW, "predicate-malformed", "buildType")
            workflow = build["externalParameters"]["workflow"]
            git = [d for d in build["resolvedDependencies"] if "gitCommit" in d.get("digest", {})]
            need(len(git) == 1, "predicate-malformed", "commits")
            self.source, self.ref = "git+" + workflow["repository"], workflow["ref"]
            need(git[0]["uri"] == f"{self.source}@{self.ref}", "predicate-malformed", "uri")
            self.commit = git[0]["digest"]["gitCommit"]
            self.builder = p["runDetails"]["builder"]["id"]
        else:
            commits = {p[k] for k in ("commit", "gitHash") if k in p}
            need(len(commits) == 1, "predicate-malformed", "commits")
            self.commit = commits.pop()
            self.platform = SYSTEMS[p["system"]]
            self.stated = nar_hash(p["narHash"])
            self.builder = p["builder"]["identity"]
            if "imageHash" in p:
                image = p["imageHash"].split("@")[-1]
                need(image == self.manifest, "predicate-malformed", "imageHash")
        need(re.fullmatch("[0-9a-f]{40}|[0-9a-f]{64}", self.commit), "predicate-malformed", "commit")
        self.fields = {k for k, v in (("sourceUri", self.source), ("ref", self.ref)) if v is not None}
        self.digest = sha256(text)

    def joins(self, group):
        name, source, _, commit, _ = group
        return (self.name, self.commit) == (name, commit) and self.source in (None, source)


def named(t, why):
    """The repository and the digest of a subject or of a disputed image."""
    table(t, why, ["name", "digest"])
    need(type(t["name"]) is str and "/" in t["name"], why, "name")
    need(type(t["digest"]) is dict and set(t["digest"]) == {"sha256"}, "subject-ambiguous")
    digest = t["digest"]["sha256"]
    need(type(digest) is str and is_digest("sha256:" + digest), why, "digest")
    return t["name"], "sha256:" + digest


@functools.lru_cache(65536)
def statement(text):
    try:
        t = json.loads(text)
        other = type(t) is dict and t.get("predicateType") in (SLSA, *SEEDS)
    except ValueError:
        other = False
    try:
        return Provenance(text) if other else Statement(text)
    except (KeyError, TypeError, AttributeError) as e:
        return Broken("predicate-malformed", repr(e))
    except Broken as e:
        return e


class SignedStatement:
    """A verified statement by a builder of the policy, with its status under the policy."""

    def __init__(self, st, builder, key, times):
        self.st, self.builder, self.key, self.times = st, builder, key, times
        self.heard = True  # the statement may disagree
        self.waived = False
        self.foreign = False  # is about another build, or another platform than its manifest's
        self.reason = None  # the reason why it does not count

    def within_period(self):
        """policy.md, "Agreement": `hear_all` needs a statement from the period of its key."""
        start, end = self.key.start, self.key.end
        if not self.times:
            return start is None and end is None
        return all((start is None or t >= start) and (end is None or t < end) for t in self.times)

    def counts(self, manifest):
        return not self.reason and not self.st.dissents and self.st.manifest == manifest


# --- The image (image-spec; votes.md, "How a release is approved", 1) ---------------------------


def index_children(image):
    """The descriptors that an index holds."""
    why = "index-malformed"
    need(image["mediaType"] == INDEX, "not-an-index", image["mediaType"])
    index = table(
        strict(image["bytes"], why),
        why,
        ["schemaVersion", "manifests"],
        ["mediaType", "artifactType", "subject", "annotations"],
    )
    need(type(index["schemaVersion"]) is int and index["schemaVersion"] == 2, why, "schemaVersion")
    need(index.get("mediaType", INDEX) == INDEX, why, "mediaType")
    annotations(index, why)
    need(type(index["manifests"]) is list, why, "manifests")
    if "subject" in index:
        descriptor(index["subject"], why)
    for child in index["manifests"]:
        descriptor(child, why)
        p = table(
            child.get("platform", {"os": "", "architecture": ""}),
            why,
            ["os", "architecture"],
            ["variant", "os.version", "os.features", "features"],
        )
        need(all(type(p.get(k, "")) is str for k in ("os", "architecture", "variant")), why)
    return index["manifests"]


def the_child(child, declared, manifests, configs, rule):
    """Reads the manifest and the configuration of a descriptor. Returns the platform and the configuration's
    digest. For an image without an index, the platform comes from the configuration."""
    why = "child-malformed"
    text = manifests.get(child["digest"])
    need(text is not None, "child-absent", child["digest"])
    is_what(child, text, why)
    manifest = table(
        strict(text, why),
        why,
        ["schemaVersion", "config", "layers"],
        ["mediaType", "artifactType", "subject", "annotations"],
    )
    need(manifest["schemaVersion"] == 2, why, "schemaVersion")
    need(manifest.get("mediaType", child["mediaType"]) == child["mediaType"], why, "mediaType")
    annotations(manifest, why)
    descriptor(manifest["config"], why)
    need(manifest["config"]["mediaType"] in (OCI[1], DOCKER[1]), "index-nested", "an artifact")
    need("artifactType" not in manifest, "index-nested", "an artifact")
    need(type(manifest["layers"]) is list, why, "layers")
    for layer in manifest["layers"]:
        descriptor(layer, why)
    text = configs.get(manifest["config"]["digest"])
    need(text is not None, "child-absent", manifest["config"]["digest"])
    is_what(manifest["config"], text, why)
    config = strict(text, why)
    need(type(config) is dict, why, "configuration")
    folded(config, ["architecture", "os", "variant", "rootfs", "config", "history", "created"], why)
    for key in ("os", "architecture"):
        need(type(config.get(key)) is str and config[key], why, key)
    need(type(config.get("variant", "")) is str, why, "variant")
    rootfs = config.get("rootfs")
    need(type(rootfs) is dict and rootfs.get("type") == "layers", why, "rootfs")
    folded(rootfs, ["type", "diff_ids"], why)
    need(type(rootfs.get("diff_ids")) is list, why, "diff_ids")
    need(all(map(is_digest, rootfs["diff_ids"])), why, "diff_ids")
    need(len(rootfs["diff_ids"]) == len(manifest["layers"]), why, "diff_ids")
    own = platform(config["os"], config["architecture"], config.get("variant"))
    # nix2container writes no variant: then the system decides.
    without = config["architecture"] == "arm" and not config.get("variant")

    def fits(p):
        return own == p or without and p.startswith(config["os"] + "/arm/")

    if declared is None:
        named = [p for p in rule.required + rule.optional if fits(p)]
        need(len(named) < 2, "child-platform", *named)
        declared = named[0] if named else own
    need(fits(declared), "child-platform", own)
    return declared, manifest["config"]["digest"]


def descriptor(d, why):
    table(
        d,
        why,
        ["mediaType", "digest", "size"],
        ["data", "annotations", "artifactType", "platform"],  # `urls` send readers elsewhere
    )
    need(type(d["mediaType"]) is str and is_digest(d["digest"]), why, "descriptor")
    need(type(d["size"]) is int and 0 <= d["size"] < 1 << 63, why, "size")
    annotations(d, why)
    if "data" in d:
        try:
            data = base64.b64decode(d["data"], validate=True)
        except (binascii.Error, TypeError, ValueError) as e:
            raise Broken(why, "data") from e
        need(len(data) == d["size"], why, "data")
        need("sha256:" + hashlib.sha256(data).hexdigest() == d["digest"], why, "data")


def annotations(t, why):
    a = t.get("annotations", {})
    need(type(a) is dict and all(type(v) is str for v in a.values()), why, "annotations")


def is_what(d, text, why):
    need(len(text.encode()) == d["size"] and sha256(text) == d["digest"], why, "other bytes")


# --- The decision: five points that must all hold -----------------------------------------------


class Image:
    """Point 1: the index has each required platform once, and each optional platform at most once. Each
    child's configuration names the same platform. `refusals` are the reasons against the image. `found` maps
    each known platform to (manifest, configuration). `has` are the image's platforms, valid or not."""

    def __init__(self, rule, image, manifests, configs, expect):
        self.refusals, self.found, self.has = [], {}, set()
        # policy.md, "Platforms": one image alone is run as a release of its own platform.
        self.alone = False
        self.rule, self.whole = rule, False
        try:
            if rule.single and image["mediaType"] in (OCI[0], DOCKER[0]):
                text = image["bytes"]
                itself = {
                    "mediaType": image["mediaType"],
                    "digest": sha256(text),
                    "size": len(text.encode()),
                }
                p, config = the_child(itself, None, {itself["digest"]: text}, configs, rule)
                self.add(p, itself["digest"], config)
                self.alone = expect["purpose"] == "verify"
                self.whole = not self.alone
            else:
                children = index_children(image)
                self.whole = True
                for child in children:
                    self.child(child, manifests, configs)
        except Broken as e:
            self.refusals.append(e.args)
        if self.whole:
            missing = [p for p in rule.required if p not in self.has]
            self.refusals += [("platform-missing", p) for p in missing]

    def child(self, child, manifests, configs):
        try:
            need("platform" in child, "index-malformed", "no platform")
            p = platform(*(child["platform"].get(k) for k in ("os", "architecture", "variant")))
            twice = p in self.has
            self.has.add(p)
            need(child["mediaType"] in (OCI[0], DOCKER[0]), "index-nested", child["mediaType"])
            self.add(p, child["digest"], the_child(child, p, manifests, configs, self.rule)[1])
            need(not twice, "platform-twice", p)
        except Broken as e:
            self.refusals.append(e.args)

    def add(self, p, manifest, config):
        self.has.add(p)
        self.found[p] = (manifest, config)
        if p not in self.rule.required and p not in self.rule.optional:
            self.refusals.append(("platform-extra", p))

    def lacks(self, sequence):
        """The missing platforms that a release of this sequence must have."""
        since = self.rule.since.items()
        return [p for p, s in since if self.whole and s <= sequence and p not in self.has]


def their_build(rule, repository, expect, declared):
    """Point 2: checks that a statement is about this build. A statement about another build is no
    disagreement (policy.md, "Rules on time")."""
    st = declared.st
    if st.name not in (rule.names or [repository]):
        return "name-mismatch"
    for value, listed, word in (
        (st.source, rule.sources, "source"),
        (st.target, rule.targets, "target"),
    ):
        # promotion.md: a signed dissent needs no target, and no allowed source.
        if st.dissents and (word == "source" or value is None):
            continue
        if listed is not None and value is None:
            if word == "source" and isinstance(st, Provenance) and st.type in SEEDS:
                continue
            return f"{word}-missing"
        if listed is not None and value not in listed:
            return f"{word}-not-allowed"
    if expect["commit"] and st.commit != expect["commit"]:
        return "commit-unexpected"
    return None


def two_things(own, backed, manifest):
    """Whether a builder states two contents for one platform in one group. Full statements conflict across
    manifests. Statements of other types conflict only for the same manifest."""
    own = [s.st for s in own if s.heard]
    nars = {}
    for st in own:
        nars.setdefault(manifest or st.manifest, set()).add(st.content[0])
    for st in (b.st for b in backed):
        nars.setdefault(st.manifest, set()).update({st.nar} - {None})
    return len({st.content for st in own}) > 1 or any(len(n) > 1 for n in nars.values())


def they_are_ambiguous(groups, backings, found):
    """policy.md, "Other types": a statement that fits several builds or platforms does not count."""
    builds = {s.st.group for declared in groups.values() for s in declared if s.heard}
    for b in backings:
        of = [g for g in builds if (g[0], g[3]) == (b.st.name, b.st.commit)]
        at = [p for p, (manifest, _) in found.items() if manifest == b.st.manifest]
        if len(of) > 1 or b.st.platform is None and len(at) > 1:
            b.reason = b.reason or "unbound-ambiguous"


def their_agreement(here, backed, manifest, config):
    """Point 3: the content with the most votes among those that fit the manifest, or none after a tie
    (votes.md, "How a release is approved", 4). The second value tells whether there is a voted content."""
    # A builder with two conflicting statements supports neither.
    liars = {
        b
        for b in {s.builder for s in here}
        if two_things(*([s for s in of if s.builder is b] for of in (here, backed)), manifest)
    }
    here = [s for s in here if s.heard and s.builder not in liars]
    votes = {
        (s.st.content, s.builder) for s in here if s.counts(manifest) and s.st.config == config
    }
    most = Counter(content for content, _ in votes).most_common(2)
    if most:
        content = most[0][0] if len(most) == 1 or most[0][1] > most[1][1] else None
        return content, content is not None, here
    # No vote counts. A single stated content then is no disagreement, unless it is stated for this manifest and does
    # not fit it.
    declared = [s.st for s in here]
    if len({st.content for st in declared}) == 1:
        st = declared[0]
        if st.config == config or all(st.manifest != manifest for st in declared):
            return st.content, False, here
    return None, False, here


def their_objections(own, backed, manifest, agreed, voted, honest, disputes):
    """Point 4: a builder's objections to the release. They come from its statements on one platform in one
    group, and from its dissents against that platform's manifest. Only a revocation or a waiver removes an
    objection."""
    contents = {s.st.content for s in own if s.heard}
    if two_things(own, backed, manifest):
        return "equivocation"
    # policy.md, "Other types": a narHash disagrees if it differs from the agreed one or, without votes, from the stated
    # one. A narHash for a manifest outside the index is ignored.
    backed = [b for b in backed if b.st.manifest == manifest]
    others = {agreed[0]} if voted else {s.st.content[0] for s in honest}
    if any(b.st.nar is not None and others - {b.st.nar} for b in backed):
        return "dissent"
    if contents - {agreed} or any(s.heard for s in disputes):
        return "dissent"
    return None


def their_standing(policy, rule, expect, now, declared):
    """Point 5: checks the time, revocations, waivers, and whether the builder may vote. Only a revocation or
    a waiver removes the right to disagree."""
    st, key, times = declared.st, declared.key, declared.times
    if key.revoked == 0:
        declared.heard, declared.reason = False, "key-compromised"
        return
    if key.revoked is not None and any(t >= key.revoked for t in times):
        declared.heard = any(t < key.revoked for t in times)
        declared.reason = "key-revoked"
        if not declared.heard:
            return
    if policy.waived.get(st.digest, now) > now:
        declared.heard, declared.waived, declared.reason = False, True, "waived"
        return
    if not times:
        declared.reason = "no-verified-time"
        return
    if max(times) > now + 60 * 10**9:
        declared.reason = "time-in-future"
        return
    signed = min(times)
    limit = rule.max_age[expect["purpose"]]
    if st.builder not in declared.builder.ids:
        declared.reason = "builder-claim"
    elif st.platform is not None and st.platform not in declared.builder.platforms:
        declared.reason = "system-not-allowed"
    elif rule.refs is not None and not any(glob(r, st.ref or "") for r in rule.refs):
        declared.reason = "ref-not-allowed"
    elif not st.fields.issuperset(rule.fields):
        declared.reason = "field-missing"
    elif key.start is not None and any(t < key.start for t in times):
        declared.reason = "key-outside-window"
    elif key.end is not None and any(t >= key.end for t in times):
        declared.reason = "key-outside-window"
    elif st.sequence is not None and st.sequence * 10**9 > signed + 600 * 10**9:
        declared.reason = "sequence-ahead"
    elif limit is not None and now - signed > limit:
        declared.reason = "too-old"
    elif rule.epoch is not None and signed < rule.epoch:
        declared.reason = "before-epoch"
    elif st.sequence is not None and st.sequence < rule.min_sequence:
        declared.reason = "sequence-too-low"


class Group:
    """The statements about one build, compared with the index."""

    def __init__(self, policy, rule, n, raised, image, group, declared, backings):
        found = image.found
        self.raised = raised
        # The orders of the versions that count. Empty: all of them.
        self.named = []
        # votes.md, "What builders compare"
        for s in declared + backings:
            s.st.nar = s.st.stated if rule.agree == "build" else None
        for s in declared:
            s.st.content = (s.st.nar, s.st.config)
        name, source, target, commit, sequence = group
        self.group, self.commit, self.sequence, self.backings = group, commit, sequence, backings
        self.order = (sequence, commit, name, source or "", target or "")
        self.cells, self.have, self.full = {}, {}, {}
        # For each platform, the builders that count, each with its stated git ref.
        self.ballots, self.n, self.distinct = {}, n, rule.distinct
        about = [s for s in declared + self.backings if s.heard]
        votes = [s for s in about if not s.st.dissents and s.reason in VALIDLY_CAST]
        self.cast = {
            p: [(s.builder, s.st.ref) for s in votes if s.st.manifest == manifest]
            for p, (manifest, _) in found.items()
        }
        short = silent = not found
        # Whether full statements make the quorum.
        self.ordered = bool(found)
        objections, self.disputed = set(), set()
        index = {manifest for manifest, _ in found.values()}
        self.refs = {s.st.ref for s in about if s.st.manifest in index and (s.st.dissents or s in votes)}

        def left_out(st, p):
            return st.platform == p and st.manifest not in index

        spoken = {s.st.platform for s in declared + self.backings} - {None}
        for p in spoken | set(found):
            here = [s for s in declared if s.st.platform == p]
            manifest, config = found.get(p, (None, None))
            backed = [
                b
                for b in self.backings
                if b.st.platform == p or b.st.platform is None and b.st.manifest == manifest
            ]
            agreed, voted, honest = their_agreement(here, backed, manifest, config)
            # A dissent against a manifest of the index applies to that manifest's platform, whatever system it names. A
            # platform that is missing from the index can still be disputed.
            disputes = [
                s
                for s in declared
                if s.st.dissents
                and (s.st.manifest == manifest if p in found else left_out(s.st, p))
            ]
            cells, counted, full = {}, [], []
            for b in policy.builders:
                own = [s for s in here if s.builder is b]
                mine = [s for s in backed if s.builder is b]
                against = [s for s in disputes if s.builder is b]
                status = their_objections(own, mine, manifest, agreed, voted, honest, against)
                if status:
                    objections.add(status)
                    self.disputed.add(p)
                elif any(s.counts(manifest) for s in own) or (
                    voted and p in b.platforms and any(s.counts(manifest) for s in mine)
                ):
                    status = "counted"
                    counted.append(b)
                    if any(s.counts(manifest) for s in own):
                        full.append(b)
                if status:
                    cells[b.name] = status
                if rule.hear_all and p in found and p in b.platforms and not b.compromised:
                    silent |= not any((s.heard or s.waived) and s.within_period() for s in own)
            self.cells[p] = cells
            if p in found:
                self.ballots[p] = [
                    (s.builder, s.st.ref)
                    for s in here + backed
                    if s.builder in counted and s.counts(manifest)
                ]
                self.have[p] = voices(counted, rule.distinct)
                short |= self.have[p] < n
                self.full[p] = voices(full, rule.distinct)
                self.ordered &= self.full[p] >= n
        # A group exists only if it has a full statement that may disagree. Statements of other types create no group.
        self.speaks = any(s.heard for s in declared)
        self.word = next((w for w in WORDS if w in objections), "short" if short or silent else "met")
        self.lacks = image.lacks(self.sequence)
        if self.lacks and self.word == "met":
            self.word = "refused"

    def add_dissents(self, other: "Group") -> None:
        """promotion.md: a dissent counts under every name and source that the rule accepts."""
        for p in other.disputed:
            cells = self.cells.setdefault(p, {})
            for name, status in other.cells[p].items():
                if status != "counted" and cells.get(name) != "equivocation":
                    cells[name] = status
            self.disputed.add(p)
            if p in self.ballots:
                self.ballots[p] = [(b, ref) for b, ref in self.ballots[p] if cells[b.name] == "counted"]
                self.have[p] = voices([b for b, _ in self.ballots[p]], self.distinct)
        if other.disputed:
            self.word = "equivocation" if "equivocation" in (self.word, other.word) else "dissent"

    def accepted_by(self, tag: Tag) -> "Group":
        """policy.md, "Tags": a tag takes its versions and order only from the refs that it accepts."""
        group = copy.copy(self)
        group.ballots = {p: [(b, ref) for b, ref in of if tag.allows(ref)] for p, of in self.ballots.items()}
        return group

    def states(self, wanted, n=None):
        """Whether n independent builders state such a git ref on every platform."""
        return all(
            voices([b for b, ref in declared if wanted(ref)], self.distinct) >= (n or self.n)
            for declared in self.ballots.values()
        )

    def enough(self, rule, tag):
        """promote-to.md, "Use environments": a tag needs the quorum of its own environment. `--quorum` can raise it."""
        return min(self.n, max(rule.bar(tag), self.raised))

    def counts(self, version: Version) -> bool:
        return not self.named or version.order in self.named

    def versions(self, rule, n=None):
        refs = {ref for declared in self.ballots.values() for _, ref in declared}
        stated = {v.text: v for v in (version_of(ref, rule.git_tags) for ref in refs) if v and self.counts(v)}

        def is_one(version):
            def says(ref):
                found = version_of(ref, rule.git_tags)
                return found is not None and found.order == version.order

            return says

        return sorted((v for v in stated.values() if self.states(is_one(v), n)), key=lambda v: v.order)

    def takes(self, tag, n=None):
        """Whether the release feeds a tag."""
        target = self.group[2]
        return (tag.targets is None or target in tag.targets) and (
            tag.refs is None or self.states(tag.allows, n)
        )

    def as_cast(self) -> "Group":
        """The group as if neither a dissent nor its age kept a vote from counting."""
        group = copy.copy(self)
        group.ballots = self.cast
        return group

    def version_names(self, rule: "Rule") -> list[Version]:
        """The versions that at least one vote or dissent states."""
        return [v for v in (version_of(ref, rule.git_tags) for ref in self.refs) if v]

    def stated_versions(self, rule: "Rule") -> list[Version]:
        """The versions that at least one counted vote states."""
        refs = {ref for declared in self.ballots.values() for _, ref in declared}
        return [v for v in (version_of(ref, rule.git_tags) for ref in refs) if v and self.counts(v)]

    def is_ordered(self, n: int) -> bool:
        return all(have >= n for have in self.full.values())

    def holds(self, s, p):
        backs = isinstance(s.st, Provenance)
        mine = s in self.backings if backs else s.st.group == self.group
        return mine and s.st.platform == p


def is_final_version(name: str) -> bool:
    return re.fullmatch(r"v?\d+(?:\.\d+){2,3}", name) is not None


def fits_version(name: str, versions: list[Version]) -> bool:
    """Whether a tag names one of the versions, or its line."""
    named = Version(name.removeprefix("v"))
    is_line = len(named.numbers) < 3 and not named.early
    return any(
        v.order == named.order or is_line and v.numbers[: len(named.numbers)] == named.numbers
        for v in versions
    )


class Commits:
    """votes.md, "One image for several commits": all groups of an image, and the one that a request means."""

    def __init__(self, rules: list["Rule"], rule: "Rule", groups: list[Group], expect: dict) -> None:
        self.rules, self.rule, self.commit = rules, rule, expect["commit"]
        self.all = [g for g in groups if g.speaks]
        self.promotes = expect["purpose"] == "promote"
        self.policy_quorum = quorum(rules, rule, {**expect, "quorum": None})
        self.names = [*expect["tags"], *filter(None, [expect.get("tag")])]
        own = [(self.find_tag(name), name) for name in self.names]
        self.requested = [(tag, name) for tag, name in own if tag]

    def find_tag(self, name: str) -> Tag | None:
        """policy.md, "Tags": a final version that no rule matches is compared as without tag rules."""
        tag = self.rule.own(name, False) or self.rule.own(name, True)
        return tag or (Tag(DEFAULT_TAGS[1]) if is_final_version(name) and not self.promotes else None)

    def reads_version(self, tag: Tag, name: str) -> bool:
        """policy.md, "A tag must fit its release": whether a rule without placeholders compares the version."""
        return tag.name == "a version" or tag.name == name and is_final_version(name)

    def states_version(self, g: Group, tag: Tag, name: str) -> bool:
        """policy.md, "A tag must fit its release": a git tag without a version confirms its own name."""
        bare = name.removeprefix("v")
        own = [ref for ref in (f"refs/tags/{bare}", f"refs/tags/v{bare}") if not version_of(ref, None)]
        is_own = any(g.accepted_by(tag).states(lambda ref, one=one: ref == one, g.enough(self.rule, tag)) for one in own)
        return fits_version(name, self.named_versions(g, tag, name)) or self.rule.git_tags is None and is_own

    def only_takes_other_versions(self, g: Group, tag: Tag, n: int) -> bool:
        """Whether a tag only accepts the commit for the git tags of versions that the promotion does not name."""
        accepted = g.accepted_by(tag)
        accepted.named = []
        versions = accepted.versions(self.rule, n)
        if tag.refs is None or accepted.states(lambda ref: not version_of(ref, self.rule.git_tags), n):
            return False
        return bool(versions) and not any(map(g.counts, versions))

    def mismatch(self, g: Group, tag: Tag, name: str, for_refs: int) -> str | None:
        if not g.takes(tag, for_refs) or self.only_takes_other_versions(g, tag, for_refs):
            return "tag-feed"
        if tag.by_version and not self.named_versions(g, tag, name):
            return "tag-version"
        if self.reads_version(tag, name) and not self.states_version(g, tag, name):
            return "tag-version"
        return None

    def named_versions(self, g: Group, tag: Tag, name: str) -> list[Version]:
        versions = g.accepted_by(tag).versions(self.rule, g.enough(self.rule, tag))
        return [v for v in versions if not tag.by_version or tag.gives(v) == name]

    def is_early(self, g: Group, tag: Tag) -> bool:
        """policy.md, "Tags": whether the tag refuses the commit as a pre-release."""
        n, cast = min(self.policy_quorum, self.rule.bar(tag)), g.as_cast().accepted_by(tag)
        versions = cast.versions(self.rule, n)
        if not versions or any(map(tag.takes, versions)):
            return False

        def may_keep(ref: str | None) -> bool:
            """The build of a branch keeps its tag, also if its commit is a pre-release."""
            return version_of(ref, self.rule.git_tags) is None

        return self.promotes or tag.by_version or not cast.states(may_keep, n)

    def needs_early_vote(self, g: Group, tag: Tag, for_refs: int) -> bool:
        """policy.md, "A tag must fit its release": votes for a pre-release do not count for such a tag."""
        if tag.kind != "newest" or tag.early:
            return False

        def counts(ref: str | None) -> bool:
            version = version_of(ref, self.rule.git_tags)
            return not (version.early if version else EARLY_GIT_TAG.fullmatch(ref or ""))

        return not (g.accepted_by(tag).states(counts, for_refs) and g.states(counts, g.enough(self.rule, tag)))

    def refusal(self, g: Group, tag: Tag, name: str) -> str | None:
        """Why a tag of the request does not accept the commit."""
        for_refs = g.enough(self.rule, tag) if self.promotes else min(g.n, self.rule.bar(tag))
        is_early = self.is_early(g, tag) or self.needs_early_vote(g, tag, for_refs)
        return self.mismatch(g, tag, name, for_refs) or ("tag-prerelease" if is_early else None)

    def could_get(self, g: Group, tag: Tag, name: str) -> bool:
        """Whether the commit would get the tag if each of its git refs had the quorum."""
        refs = {ref for declared in g.ballots.values() for _, ref in declared} if g.word == "met" else g.refs
        versions = [v for v in (version_of(ref, self.rule.git_tags) for ref in refs if tag.allows(ref)) if v]
        named = [v for v in versions if not tag.by_version or tag.gives(v) == name]
        return (
            (tag.targets is None or g.group[2] in tag.targets)
            and any(map(tag.allows, {None, *refs}))
            and (any(map(tag.takes, named)) or not (versions or tag.by_version))
            and (not self.reads_version(tag, name) or fits_version(name, versions))
        )

    def rank(self, g: Group) -> tuple:
        """promotion.md, "Which release is promoted". If no release is approved, the worst one is reported. A
        tie goes to the release with the most agreement."""
        met = g.word == "met"
        fitting = [(tag, name) for tag, name in self.requested if met and not self.refusal(g, tag, name)]
        ready = met and fitting == self.requested
        may_wait = self.promotes and any(other.word == "met" for other in self.all)
        waits = may_wait and bool(g.version_names(self.rule)) and all(self.could_get(g, *r) for r in self.requested)
        readiness = (ready, ready or waits)
        progress = ("short", "dissent", "equivocation", "refused", "met").index(g.word)
        if not met:
            return readiness, progress, sum(g.have.values()), g.order

        positions = [self.position(g, tag, name) for tag, name in fitting if tag.kind != "immutable"]
        version = [v.order for v in g.versions(self.rule)[-1:]]
        awaited = sorted(v.order for v in g.stated_versions(self.rule) if self.promotes)[-1:]
        return readiness, progress, len(fitting), positions, version, awaited, g.ordered, g.order

    def position(self, g: Group, tag: Tag, name: str) -> tuple:
        taken = [v.order for v in self.named_versions(g, tag, name) if tag.kind == "newest" and tag.takes(v)]
        return taken[-1:], g.is_ordered(g.enough(self.rule, tag)), g.sequence

    def is_named(self, versions: list[Version], name: str) -> bool:
        """Whether a tag has one of these versions as a whole."""
        tag = self.rule.own(name, False) or self.rule.own(name, True)
        if tag and tag.by_version:
            return "{version}" in tag.name and any(tag.gives(v) == name for v in versions)
        return any(v.text == name.removeprefix("v") for v in versions)

    def select(self) -> Group | None:
        """The release that decides. Each release that the request names must be approved."""
        named = []
        if self.commit:
            own = [g for g in self.all if g.commit == self.commit]
            if not own:
                return None
            named.append(max(own, key=lambda g: (g.word == "met", self.rank(g))))
        for name in self.names:
            own = [g for g in self.all if self.is_named(g.version_names(self.rule), name)]
            if own and not any(g in named for g in own):
                confirmed = [g for g in own if self.is_named(g.versions(self.rule), name)]
                named.append(max(own, key=lambda g: (g.word == "met", self.rank(g)[0], g in confirmed, self.rank(g))))
        if not self.all:
            return None
        selected = named or [max(self.all, key=self.rank)]
        return next((g for g in selected if g.word != "met"), None) or self.bypassed(selected) or selected[0]

    def bypassed(self, selected: list[Group]) -> Group | None:
        """promotion.md: only what a quorum states leads a request away from a disputed release."""
        disputed = [g for g in self.all if g.disputed]
        confirmed = [v for g in selected for v in g.versions(self.rule)]
        stated = [name for name in self.names if any(self.is_named(g.version_names(self.rule), name) for g in self.all)]
        unconfirmed = [name for name in stated if not self.is_named(confirmed, name)]
        unnamed = max(self.all, key=self.rank)
        if not self.commit and stated == unconfirmed and unnamed.disputed:
            return unnamed

        losing = [g for g in disputed if any(self.is_named(g.version_names(self.rule), name) for name in unconfirmed)]
        return max(losing, key=self.rank) if losing else None

    def limit_to_named(self, g: Group) -> Group:
        """promotion.md, "Which release is promoted": a promotion only counts the versions that it names."""
        stated = g.version_names(self.rule)
        whole = [v for v in stated if not fits_version(v.text, [w for w in stated if w.order > v.order])]
        named = [v.order for v in whole if any(self.is_named([v], name) for name in self.names)]
        limited = copy.copy(g)
        limited.named = named if self.promotes else []
        return limited

    def tags(self, g: Group) -> dict[str, str]:
        """The tags that the policy gives the release, and how each may move."""
        given = {}
        for tag in self.rule.tags:
            stated = g.accepted_by(tag).versions(self.rule, g.enough(self.rule, tag))
            versions = [v for v in stated if tag.takes(v)]
            versions = [v for v in versions if not v.early or v is versions[-1]]
            # A git tag such as `v1.4` beside `v1.4.2` moves, and is no release.
            versions = [v for v in versions if not fits_version(v.text, [w for w in stated if w.order > v.order])]
            names: list[str | None] = [tag.gives(v) for v in [*versions, None]]
            for name in filter(None, names):
                of, own = ruled(self.rules, name)
                is_permitted = of is self.rule and self.rule.bar(own) <= g.n
                if is_permitted and not self.mismatch(g, own, name, g.enough(self.rule, own)):
                    given[name] = own.kind
        return given


def decide(case):
    """The verdict, as a case states it."""
    expect = case["expect"]
    pol = policy(case["policy"], tuple(sorted(case["keys"].items())))
    rules = pol.of(case["repository"])
    if not rules:
        return answer("refused", note="no-rule")
    # policy.md, "Platforms": the tag selects the image. Without a tag, the target in the votes
    # selects it.
    tags = [*expect["tags"], *filter(None, [expect.get("tag")])]
    named = [r for r in rules if any(r is ruled(rules, tag)[0] for tag in tags)]
    answers = [decide_under(case, pol, rules, rule) for rule in named or rules]

    def nearness(found):
        own, _ = found
        have = sum(p["have"] for p in own["platforms"].values())
        return own["verdict"] == "met", own["group"] is not None, own["verdict"] != "refused", have

    return max(answers, key=nearness)


def they_withdrew(everywhere, rule, found, groups):
    """policy.md, "Withdrawn releases"."""
    configs = {config for _, config in found.values()}
    # The withdrawals of all images of the policy apply, also those of other repositories.
    if any(configs & set(w["configs"]) for r in everywhere for w in r.withdrawn):
        return True
    index = {manifest for manifest, _ in found.values()}
    votes = [s.st for declared in groups.values() for s in declared if s.heard and not s.st.dissents]
    voted = {st.commit for st in votes if st.manifest in index}
    return any(w.get("commit") in voted for w in rule.withdrawn)


def decide_under(case, pol, rules, rule):
    expect, now = case["expect"], moment(case["now"])
    image = Image(rule, case["image"], case["manifests"], case["configs"], expect)
    refusals, found = image.refusals, image.found
    n = quorum(rules, rule, expect)
    proven, groups, backings, notes = [], {}, [], []
    for raw in case["statements"]:
        builder = pol.signers.get(raw["signer"])
        st = statement(raw["payload"])
        if builder is None or isinstance(st, Broken):
            notes.append(f"{raw['signer']}: {'unknown' if builder is None else st.args}")
            continue
        full = isinstance(st, Statement)
        if not full and st.type not in rule.types:
            notes.append(f"{raw['signer']}: {st.type}")
            continue
        declared = SignedStatement(st, builder, builder.keys[raw["signer"]], [moment(t) for t in raw["times"]])
        proven.append(declared)
        their_standing(pol, rule, expect, now, declared)
        other = their_build(rule, case["repository"], expect, declared)
        # Other commits than the expected one still show the versions and withdrawals of the image.
        excluded = their_build(rule, case["repository"], {**expect, "commit": None}, declared)
        if not excluded and full:
            groups.setdefault(st.group, []).append(declared)
        elif not excluded and declared.heard:
            backings.append(declared)
        declared.foreign = other not in (None, "commit-unexpected")
        if st.platform and any(m == st.manifest and p != st.platform for p, (m, _) in found.items()):
            excluded = excluded or "system-mismatch"
            declared.foreign |= declared.heard
        declared.reason = declared.reason or excluded
        notes.append(f"{builder.name} {st.platform} {st.commit[:7]}@{st.sequence}: {declared.reason or other}")
    they_are_ambiguous(groups, backings, found)
    raised = expect["quorum"] or 0
    if expect["purpose"] == "verify" and raised <= rule.to_run:
        raised = 0
    index = {manifest for manifest, _ in found.values()}
    judged = []
    for key, own in groups.items():
        one = Group(pol, rule, n, raised, image, key, own, [b for b in backings if b.st.joins(key)])
        # The same target, commit and sequence, under any name and source.
        same = [s for other, of in groups.items() if other[2:] == key[2:] for s in of]
        # promotion.md: a signed dissent without a target counts for every target.
        if key[2] is not None:
            without_target = [s for other, of in groups.items() if other[2:] == (None, *key[3:]) for s in of]
            same += [s for s in without_target if s.st.dissents]
        about_index = [s for s in same if s.st.dissents or s.st.manifest in index]
        of_commit = [b for b in backings if b.st.commit == one.commit]
        one.add_dissents(Group(pol, rule, n, raised, image, key, about_index, of_commit))
        judged.append(one)
    commits = Commits(rules, rule, judged, expect)
    best = commits.select()
    platforms = {}
    required = () if image.alone else rule.required
    for p in {*required, *found, *((*best.disputed, *best.lacks) if best else ())}:
        cells = dict(best.cells.get(p, {})) if best else {}
        for b in pol.builders:
            if b.name not in cells:
                cells[b.name] = otherwise(case["rejected"], pol, proven, best, p, found.get(p), b)
        have = best.have.get(p, 0) if best else 0
        platforms[p] = {"have": have, "need": n, "cells": cells}
    group = best and {"commit": best.commit, "sequence": best.sequence}
    word = "refused" if refusals else best.word if best else "short"
    if they_withdrew(pol.rules, rule, found, groups):
        word = "refused"
    if word != "met":
        return answer(word, group, platforms, refusals + notes)
    best = commits.limit_to_named(best)
    versions = best.versions(rule)
    tag = expect.get("tag") and (ruled(rules, expect["tag"])[1] or commits.find_tag(expect["tag"]))
    if tag and (refusal := commits.refusal(best, tag, expect["tag"])):
        return answer("refused", group, platforms, [refusal, *notes])
    tags = {} if image.alone else commits.tags(best)
    return answer("met", group, platforms, notes, versions[-1].text if versions else None, tags)


def otherwise(rejected, pol, proven, best, p, child, b):
    """The cell of a builder that neither counts nor objects. It comes from its statements on this platform in
    the reported group, on this manifest in other groups, and from its unverified statements."""
    if child is None:
        return "missing"
    own = [
        s
        for s in proven
        if s.builder is b
        and (s.st.manifest == child[0] or best and s.heard and best.holds(s, p))
    ]
    unproven = any(r["manifest"] == child[0] and pol.signers.get(r["signer"]) is b for r in rejected)
    if unproven or any(not s.waived and not s.foreign for s in own):
        return "rejected"
    if any(s.waived and not s.foreign for s in own):
        return "waived"
    return "rejected" if own else "missing"


def answer(word, group=None, platforms=None, note=None, version=None, tags=None):
    own = {"verdict": word, "group": group, "platforms": platforms or {}}
    return {**own, "version": version, "tags": tags}, note


# --- Comparing -------------------------------------------------------------------------------------


def differences(case, own):
    declared = case["verdict"]
    for key in ("verdict", "group", "version", "tags"):
        if declared[key] != own[key]:
            yield f"{key}: case {declared[key]}, model {own[key]}"
    for p in sorted({*declared["platforms"], *own["platforms"]}):
        theirs, ours = declared["platforms"].get(p), own["platforms"].get(p)
        if theirs is None or ours is None:
            yield f"{p}: case {theirs}, model {ours}"
            continue
        for key in ("have", "need"):
            if theirs[key] != ours[key]:
                yield f"{p} {key}: case {theirs[key]}, model {ours[key]}"
        for b in sorted({*theirs["cells"], *ours["cells"]}):
            a, z = theirs["cells"].get(b), ours["cells"].get(b)
            if a != z:
                yield f"{p} {b}: case {a}, model {z}"


def main(arguments):
    limit = None
    if arguments[:1] == ["--limit"]:
        limit, arguments = int(arguments[1]), arguments[2:]
    source = sys.stdin if arguments[0] == "-" else open(arguments[0], encoding="utf-8")
    judged = agreed = 0
    words = Counter()
    with source:
        for number, line in enumerate(source, 1):
            if limit is not None and judged == limit:
                break
            case = json.loads(line)
            judged += 1
            words[case["verdict"]["verdict"]] += 1
            try:
                own, notes = decide(case)
                wrong = list(differences(case, own))
            except (Broken, ValueError, KeyError, TypeError) as e:
                wrong, notes = [f"the model cannot judge: {e!r}"], None
            if not wrong:
                agreed += 1
            elif judged - agreed <= 20:
                print(f"line {number}: {'; '.join(wrong)}\n    {notes}")
    print(f"judged {judged}, agreed {agreed}")
    print(", ".join(f"{w} {words[w]}" for w in WORDS))
    return 0 if judged and judged == agreed else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
