//! Probable mistakes in an inventory. They are not errors, because each can be intended: hooks may ignore the address,
//! memory may be overcommitted, and a program may be installed later.

use std::collections::{BTreeMap, HashMap};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use bigfleet_input::shown;
use bigfleet_types::{Quantity, Resources, Rounding};

use crate::instance::Instance;
use crate::program::Program;

pub(super) fn missing_program(hook: &str, program: &Program) -> Option<String> {
    let is_executable = |path: &Path| {
        path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
    };
    let name = program.program.to_string_lossy();
    let problem = if name.contains('/') {
        (!is_executable(&program.program)).then_some("is not an executable file")
    } else {
        let folders = std::env::var_os("PATH")?;
        let is_found =
            std::env::split_paths(&folders).any(|folder| is_executable(&folder.join(&program.program)));
        (!is_found).then_some("is not on PATH")
    }?;
    Some(format!(
        "hooks.{hook}.command: {} {problem}, so the hook will fail; install it or correct the path",
        shown(&name)
    ))
}

/// `addresses` is keyed by machine id.
pub(super) fn shared_address(machines: &[Instance], addresses: &BTreeMap<String, String>) -> Option<String> {
    let mut owners = HashMap::new();
    let shared = machines.iter().enumerate().filter_map(|(index, machine)| {
        let address = addresses.get(&machine.id).filter(|address| !address.is_empty())?;
        let other = owners.insert(address, &machine.id)?;
        Some(format!(
            "machines[{index}].address: {} and {other} share the address {}, so a hook for one may act on the other; give each its own",
            machine.id,
            shown(address)
        ))
    });
    first_with_count(shared)
}

pub(super) fn excess_allocatable(machines: &[Instance]) -> Option<String> {
    let amount = |name: &str, text: &str| {
        Quantity::parse(text).ok().map(|quantity| Resources::amount(name, quantity, Rounding::Down))
    };
    let excess = machines.iter().enumerate().filter_map(|(index, machine)| {
        machine.allocatable.iter().find_map(|(name, allocatable)| {
            let installed = machine.resources.get(name)?;
            (amount(name, allocatable)? > amount(name, installed)?).then(|| {
                format!(
                    "machines[{index}].allocatable: {} offers {allocatable} of {} but has {installed} in resources, so pods may not fit; correct one of them",
                    machine.id,
                    shown(name)
                )
            })
        })
    });
    first_with_count(excess)
}

/// Returns the first warning with a count of the others, so that each kind of mistake takes one log line.
fn first_with_count(mut warnings: impl Iterator<Item = String>) -> Option<String> {
    let first = warnings.next()?;
    Some(match warnings.count() {
        0 => first,
        more => format!("{first} (and {more} more like it)"),
    })
}
