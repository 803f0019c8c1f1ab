//! `bigfleet crds print|install|upgrade`.

use bigfleet_kubernetes::connect;
use bigfleet_kubernetes::crd::install::{Change, Mode};
use bigfleet_kubernetes::crd::{install, manifest};
use clap::{ArgMatches, Command};

use super::{Failure, Outcome, block_on, print};
use crate::config::kind::{FilePath, Optional, PositiveDuration};
use crate::config::{Program, settings};
use crate::logging::LogFlags;

settings! {
    struct PrintFlags {
        /// Write one file for each definition into this existing directory, instead of printing
        "dir" => dir: Optional<FilePath> = "",
    }
}

settings! {
    struct ApplyFlags {
        /// Kubeconfig file of the cluster; defaults to $KUBECONFIG, then to the pod's service account
        "kubeconfig" => kubeconfig: Optional<FilePath> = "",
        /// Time to wait for each definition to become Established
        "timeout" => timeout: PositiveDuration = "60s",
    }
    include { log: LogFlags }
}

const PRINT: Program<PrintFlags> = Program {
    name: "print",
    about: "Print the CustomResourceDefinitions as YAML",
    common: &[],
    unsupported: &[],
    run: print_definitions,
};
const INSTALL: Program<ApplyFlags> = Program {
    name: "install",
    about: "Install the CustomResourceDefinitions in a cluster with server-side apply",
    common: &[],
    unsupported: &[],
    run: |flags| apply(flags, Mode::Install),
};
const UPGRADE: Program<ApplyFlags> = Program {
    name: "upgrade",
    about: "Update the installed CustomResourceDefinitions; refuses to remove a stored version",
    common: &[],
    unsupported: &[],
    run: |flags| apply(flags, Mode::Upgrade),
};

pub(super) fn command() -> Command {
    Command::new("crds")
        .about("Print, install or upgrade BigFleet's CustomResourceDefinitions")
        .subcommand_required(true)
        .subcommands([PRINT.command(), INSTALL.command(), UPGRADE.command()])
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    match matches.subcommand() {
        Some(("print", m)) => PRINT.start(m),
        Some(("install", m)) => INSTALL.start(m),
        Some(("upgrade", m)) => UPGRADE.start(m),
        _ => Err(Failure::Usage("crds needs a subcommand; see `bigfleet crds --help`".to_owned())),
    }
}

fn print_definitions(flags: &PrintFlags) -> Outcome {
    let definitions = manifest::definitions()?;
    let Some(folder) = &flags.dir else {
        let texts: Result<Vec<String>, _> = definitions.iter().map(manifest::Definition::yaml).collect();
        return print(&texts?.concat());
    };
    for definition in definitions {
        let path = folder.join(definition.file_name());
        let wrap = |error| anyhow::anyhow!("--dir: cannot write {}: {error}", path.display());
        std::fs::write(&path, definition.yaml()?).map_err(wrap)?;
    }
    Ok(())
}

fn apply(flags: &ApplyFlags, mode: Mode) -> Outcome {
    flags.log.start();
    block_on(async {
        let client = connect::client(flags.kubeconfig.as_deref()).await?;
        for (name, change) in install::apply(&client, mode, flags.timeout).await? {
            let verb = match change {
                Change::Created => "created",
                Change::Updated => "updated",
                Change::Unchanged => "unchanged",
            };
            print(&format!("customresourcedefinition {name} {verb}\n"))?;
        }
        Ok(())
    })
}
