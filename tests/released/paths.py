"""Writes a file that compiles as long as every public item of the library is there.

    cargo +nightly rustdoc --package quorate-core --lib -- -Z unstable-options --output-format json --document-hidden-items
    cargo +nightly rustdoc --lib -- -Z unstable-options --output-format json --document-hidden-items
    python3 tests/released/paths.py target/doc/quorate{_core,}.json tests/it/released/paths_*.rs > paths.rs

It leaves out what the files of earlier releases have.

A function is called with what it took, and must return what it returned. A struct that callers can fill in
is built with a literal. What may grow is left open: results may get more fields, enums more variants.
"""

import json
import re
import sys
from collections.abc import Iterator
from typing import Any

Json = dict[str, Any]

# What callers may rely on, of what a type implements.
TRAITS = [
    *("Clone", "Copy", "Debug", "Default", "Display", "Error", "Hash", "Send", "Sync"),
    *("Eq", "Ord", "PartialEq", "PartialOrd"),
    *("Deserialize", "From", "FromStr", "Serialize", "TryFrom"),
]

HEAD = """\
// Every public item that the library had at the release, by each of its paths; `paths.py` wrote it there. It
// compiles as long as all of them are there, take what they took, and give what they gave.

#![allow(mismatched_lifetime_syntaxes, unused_imports, unused_variables, non_snake_case, clippy::all, clippy::pedantic, reason = "nothing here is run")]

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::ffi::OsString;
use std::fmt::{Debug, Display};
use std::fs::File;
use std::hash::Hash;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::num::{NonZeroU32, NonZeroUsize};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::str::FromStr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use hyper::{Method, StatusCode};
use jiff::{SignedDuration, Timestamp};
use quorate::{anchor, attestation, cli, cluster, edge, error, monitor, nix, oci, ops, policy, project, reason, report};
use quorate::{tlog, webhook};
use semver::VersionReq;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::Url;
"""
# The modules whose structs are results. Callers read them, and need not fill them in.
RESULTS = ("quorate::report::", "quorate_core::policy::verdict::")
# What the head does not make known by its last name.
NAMES = {
    "serde_json::error::Error": "serde_json::Error",
    "std::io::error::Error": "io::Error",
    "std::io::error::Result": "io::Result",
    "toml::de::error::Error": "toml::de::Error",
}


class Unnamed(Exception):
    """A type that nobody outside can name."""


def is_hidden(item: Json) -> bool:
    """Whether no promise covers the item. Items in a hidden module are covered if a visible path leads to them."""
    return "doc(hidden)" in str(item["attrs"])


def lasting(text: str) -> str:
    """The same for ever: with `'static` for every lifetime."""
    return re.sub(r"&(?!')", "&'static ", re.sub(r"'[a-z]\w*(?!')", "'static", text))


class Crate:
    def __init__(self, document: Json, elsewhere: dict[str, str]) -> None:
        self.elsewhere = elsewhere
        """The public path of each item that another crate of the workspace defines."""
        self.index: dict[str, Json] = document["index"]
        self.known: dict[str, Json] = document["paths"]
        self.all: dict[str, str] = {}
        """Every public path, and the item there."""
        self.first: dict[str, str] = {}
        """The shortest public path of each item."""
        self.foreign: list[str] = []
        """The public paths of items that another crate defines."""
        self.this = ""
        """What `Self` stands for."""
        self.walk(str(document["root"]), "")

    def item(self, key: Any) -> tuple[Json, str, Json]:
        item = self.index[str(key)]
        kind, inner = next(iter(item["inner"].items()))
        return item, kind, inner

    def walk(self, module: str, above: str) -> None:
        for child in self.item(module)[2]["items"]:
            item, kind, inner = self.item(child)
            if item["visibility"] != "public" or kind == "impl" or is_hidden(item):
                continue
            name, target = item["name"], str(child)
            if kind == "use":
                name, target = inner["name"], str(inner["id"])
                if target not in self.index:
                    # The crate root only re-exports whole modules, which `HEAD` imports.
                    if above:
                        self.foreign.append(above + name)
                    continue
                kind = self.item(target)[1]
                if inner["is_glob"]:
                    self.walk(target, above)
                    continue
            path = above + name
            if kind == "module":
                self.walk(target, path + "::")
                continue
            self.all[path] = target
            if path.count("::") < self.first.get(target, "::" * 9).count("::"):
                self.first[target] = path

    def defined(self) -> dict[str, str]:
        """The public path of each item, by the path of its definition."""
        return {"::".join(self.known[key]["path"]): path for key, path in self.first.items() if key in self.known}

    # --- types as Rust writes them ---

    def path(self, path: Json) -> str:
        key = str(path["id"])
        if key in self.first:
            name = self.first[key]
        elif self.known.get(key, {"crate_id": 0})["crate_id"] == 0:
            raise Unnamed(path["path"])
        else:
            full = "::".join(self.known[key]["path"])
            if full in self.elsewhere:
                return self.elsewhere[full] + self.arguments(path["args"])
            name = NAMES.get(full, full if full.startswith("sigstore") else full.split("::")[-1])
        return name + self.arguments(path["args"])

    def arguments(self, given: Json | None) -> str:
        if given is None:
            return ""
        kind, inner = next(iter(given.items()))
        if kind == "parenthesized":
            output = f" -> {self.type(inner['output'])}" if inner["output"] else ""
            return f"({', '.join(map(self.type, inner['inputs']))}){output}"
        parts = [self.argument(argument) for argument in inner["args"]]
        for constraint in inner["constraints"]:
            parts.append(f"{constraint['name']} = {self.type(constraint['binding']['equality']['type'])}")
        return f"<{', '.join(parts)}>" if parts else ""

    def argument(self, argument: Json) -> str:
        kind, inner = next(iter(argument.items()))
        return self.type(inner) if kind == "type" else str(inner["expr"] if kind == "const" else inner)

    def bound(self, bound: Json) -> str:
        kind, inner = next(iter(bound.items()))
        if kind != "trait_bound":
            return str(inner)
        return {"none": "", "maybe": "?"}[inner["modifier"]] + self.path(inner["trait"])

    def type(self, type: Json) -> str:
        kind, inner = next(iter(type.items()))
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic" | "primitive":
                return self.this if inner == "Self" else str(inner)
            case "tuple":
                return f"({', '.join(map(self.type, inner))}{',' if len(inner) == 1 else ''})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                lifetime = f"{inner['lifetime']} " if inner["lifetime"] else ""
                of = self.type(inner["type"])
                of = f"({of})" if " + " in of and "dyn_trait" in inner["type"] else of
                return f"&{lifetime}{'mut ' if inner['is_mutable'] else ''}{of}"
            case "impl_trait":
                return "impl " + " + ".join(map(self.bound, inner))
            case "dyn_trait":
                traits = [self.path(one["trait"]) for one in inner["traits"]]
                return "dyn " + " + ".join(traits + ([inner["lifetime"]] if inner["lifetime"] else []))
            case "qualified_path":
                return f"<{self.type(inner['self_type'])} as {self.path(inner['trait'])}>::{inner['name']}"
        raise Unnamed(kind)

    def generics(self, *all: Json) -> str:
        parts = []
        for parameter in (parameter for generics in all for parameter in generics["params"]):
            kind, inner = next(iter(parameter["kind"].items()))
            if kind == "lifetime":
                parts.append(parameter["name"])
            elif not inner["is_synthetic"]:
                bounds = " + ".join(map(self.bound, inner["bounds"]))
                parts.append(f"{parameter['name']}{': ' if bounds else ''}{bounds}")
        return f"<{', '.join(parts)}>" if parts else ""

    def where(self, *all: Json) -> str:
        parts = []
        for predicate in (predicate for generics in all for predicate in generics["where_predicates"]):
            bound = predicate["bound_predicate"]
            parts.append(f"{self.type(bound['type'])}: {' + '.join(map(self.bound, bound['bounds']))}")
        return f" where {', '.join(parts)}" if parts else ""

    # --- items ---

    def function(self, path: str, item: Json, *above: Json) -> str:
        """A call of the function. If its signature has a hidden type, only its name is checked."""
        try:
            return self.call(path, item, *above)
        except Unnamed:
            return f"fn {item['name']}() {{ let _ = {path}::{item['name']}; }}"

    def call(self, path: str, item: Json, *above: Json) -> str:
        """A call with what it took, from a function that gives what it gave."""
        inner = item["inner"]["function"]
        generics = [*above, inner["generics"]]
        names = ["this" if name == "self" else name for name, _ in inner["sig"]["inputs"]]
        inputs = [f"{name}: {self.type(type)}" for name, (_, type) in zip(names, inner["sig"]["inputs"])]
        output = f" -> {self.type(inner['sig']['output'])}" if inner["sig"]["output"] else ""
        before, after = ("async ", ".await") if inner["header"]["is_async"] else ("", "")
        if names[:1] == ["this"] and inputs[0].startswith("this: &") and re.search(r"&(?!')", output):
            # What is given back is borrowed from `self`.
            inputs[0], output = (re.sub(r"&(?!')", "&'it ", text) for text in (inputs[0], output))
            it = {"name": "'it", "kind": {"lifetime": {}}}
            generics = [{"params": [it], "where_predicates": []}, *generics]
        return (
            f"{before}fn _call_{item['name']}{self.generics(*generics)}({', '.join(inputs)}){output}"
            f"{self.where(*generics)} {{ {path}::{item['name']}({', '.join(names)}){after} }}"
        )

    def fields(self, keys: list[Any]) -> Iterator[tuple[str, str]]:
        """Those that can be seen, with their types; `()` where nobody outside can name it."""
        for item in (self.index[str(key)] for key in keys if key is not None):
            if item["visibility"] in ("public", "default") and not is_hidden(item):
                try:
                    yield item["name"], self.type(item["inner"]["struct_field"])
                except Unnamed:
                    yield item["name"], "()"

    def struct(self, inner: Json) -> Iterator[str]:
        keys = [] if inner["kind"] == "unit" else next(iter(inner["kind"].values()))
        for name, type in self.fields(keys["fields"] if isinstance(keys, dict) else keys):
            value = f"{{ let _ = this.{name}; }}" if type == "()" else f"{{ this.{name} }}"
            yield f"fn _{name}(this: {self.this}) -> {lasting(type)} {value}"

    def literal(self, key: str, inner: Json) -> Iterator[str]:
        """A literal with all fields, if callers can write one."""
        plain = inner["kind"].get("plain") if isinstance(inner["kind"], dict) else None
        is_open = "non_exhaustive" in str(self.item(key)[0]["attrs"]).lower()
        is_result = "::".join(self.known[key]["path"]).startswith(RESULTS)
        if plain is None or plain["has_stripped_fields"] or is_open or is_result:
            return
        names = [name for name, _ in self.fields(plain["fields"])]
        if len(names) == len(plain["fields"]):
            values = ", ".join(f"{name}: this.{name}" for name in names)
            yield f"fn _literal(this: {self.this}) -> {self.this} {{ This {{ {values} }} }}"

    def enum(self, inner: Json) -> Iterator[str]:
        variants = [self.index[str(key)] for key in inner["variants"]]
        variants = [item for item in variants if not is_hidden(item)]
        plain = [f"This::{item['name']}" for item in variants if item["inner"]["variant"]["kind"] == "plain"]
        if plain:
            yield f"const _: &[{self.this}] = &[{', '.join(plain)}];"
        for item in variants:
            form, name = item["inner"]["variant"]["kind"], f"This::{item['name']}"
            if form == "plain":
                continue
            fields = list(self.fields(form["tuple"] if "tuple" in form else form["struct"]["fields"]))
            if "tuple" in form and "()" not in dict(fields).values():
                types = lasting(", ".join(type for _, type in fields))
                yield f"const _: fn({types}) -> {self.this} = {name};"
                continue
            for field, type in fields:
                found = "()" if type == "()" else field
                yield (
                    f"fn _{item['name']}_{field}(this: {self.this}) -> Option<{lasting(type)}> "
                    f"{{ if let {name} {{ {field}, .. }} = this {{ Some({found}) }} else {{ None }} }}"
                )

    def of_type(self, key: str, kind: str, inner: Json) -> Iterator[str]:
        open = [parameter["name"] for parameter in inner["generics"]["params"] if "type" in parameter["kind"]]
        this = self.this = "This" + lasting(self.generics(inner["generics"]))
        if not open:
            if kind == "struct":
                yield from self.struct(inner)
                yield from self.literal(key, inner)
            else:
                yield from self.enum(inner)
        traits = []
        for of in (self.item(key)[2] for key in inner["impls"]):
            own = str(of["for"].get("resolved_path", {}).get("id")) == key
            if not own or of["blanket_impl"] or of["is_negative"]:
                continue
            if of["trait"] is None:
                self.this = "This" + self.arguments(of["for"]["resolved_path"]["args"])
                for item in (self.index[str(key)] for key in of["items"]):
                    if is_hidden(item):
                        continue
                    if item["visibility"] == "public" and "function" in item["inner"]:
                        yield self.function("This", item, of["generics"])
                    elif item["visibility"] == "public":
                        type = self.type(item["inner"]["assoc_const"]["type"])
                        yield f"const _: {type} = This::{item['name']};"
            elif of["trait"]["path"].split("::")[-1] in TRAITS and not open:
                try:
                    traits.append(lasting(self.path(of["trait"])))
                except Unnamed:
                    pass
        if traits:
            yield f"fn _is() where {this}: {' + '.join(sorted(traits))} {{}}"

    def trait(self, path: str, inner: Json) -> Iterator[str]:
        """It is still implemented by whoever has what it asked for."""
        yield f"const _: () = {{\n    struct _Mine;\n    impl {path} for _Mine {{"
        self.this = "Self"
        for item in (self.index[str(key)] for key in inner["items"]):
            if not item["inner"]["function"]["has_body"]:
                head = (
                    self.function("", item)
                    .partition(" { ")[0]
                    .replace("fn _call_", "fn ")
                    .replace("this: &", "&")
                    .replace("Self", "self")
                )
                yield f"        {head} {{ unreachable!() }}"
        yield "    }\n};"

    def write(self) -> Iterator[str]:
        yield from (f"use {path} as _;" for path in sorted(self.foreign))
        for path, key in sorted(self.all.items()):
            item, kind, inner = self.item(key)
            first = self.first[key]
            if kind == "type_alias" and not inner["generics"]["params"]:
                yield f"const _: fn({path}) -> {self.type(inner['type'])} = |it| it;"
            elif first != path and kind in ("struct", "enum") and not inner["generics"]["params"]:
                yield f"const _: fn({path}) -> {first} = |it| it;"
            elif first != path or kind == "type_alias":
                yield f"use {path} as _;"
            elif kind == "function":
                # A re-export may give the function another name.
                module, _, name = f"quorate::{path}".rpartition("::")
                yield f"const _: () = {{ {self.function(module, item | {'name': name})} }};"
            elif kind == "trait":
                yield from self.trait(path, inner)
            elif kind in ("constant", "static"):
                yield f"const _: &{lasting(self.type(inner['type']))} = &{path};"
            else:
                yield f"const _: () = {{\n    use {path} as This;"
                yield from (f"    {line}" for line in self.of_type(key, kind, inner))
                yield "};"


def items(text: str) -> Iterator[list[str]]:
    """The lines of each item."""
    item: list[str] = []
    for line in text.splitlines():
        item.append(line)
        if item[0] != "const _: () = {" or line == "};":
            yield item
            item = []


def new(text: str, earlier: list[str]) -> Iterator[str]:
    """The lines of items that no earlier file has; of a type, what was added."""
    known = {tuple(item) for file in earlier for item in items(file)}
    added: dict[str, set[str]] = {}
    for _, named, *lines, _ in (item for item in known if len(item) > 2):
        added.setdefault(named, set()).update(lines)
    for item in items(text):
        if tuple(item) in known:
            continue
        if len(item) > 2 and item[1].endswith(" as This;") and item[1] in added:
            lines = [line for line in item[2:-1] if line not in added[item[1]]]
            item = [*item[:2], *lines, item[-1]] if lines else []
        yield from item


if __name__ == "__main__":
    texts = []
    defined: dict[str, str] = {}
    written: list[str] = []
    for name in sys.argv[1:]:
        with open(name, encoding="utf-8") as file:
            if name.endswith(".json"):
                crate = Crate(json.load(file), defined)
                defined |= crate.defined()
                written += crate.write()
            else:
                texts.append(file.read())
    print(HEAD)
    print("\n".join(new("\n".join(written), texts)))
