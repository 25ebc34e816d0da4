//! Links the debug program at a fixed address, so that it starts faster.
//!
//! The tests start that program thousands of times. On x86-64, the loader would first relocate the address of nearly
//! every unoptimised function. Release builds keep their random addresses, which make exploits harder.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");

    let setting = |name| env::var(name).unwrap_or_default();
    // rustc links a static program with `-static-pie`, which contradicts `-no-pie`.
    let is_static = setting("CARGO_CFG_TARGET_FEATURE").contains("crt-static");
    if setting("PROFILE") == "debug" && setting("TARGET") == "x86_64-unknown-linux-gnu" && !is_static {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}
