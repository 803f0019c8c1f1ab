//! The flags with which a command chooses a cluster, and the client for it.

use std::path::PathBuf;

use bigfleet_kubernetes::connect;
use clap::{Arg, ArgMatches, value_parser};

use super::Failure;
use crate::ctl::output::printable;

/// The flags that [`connect_to`] reads.
pub(super) fn cluster_args() -> [Arg; 2] {
    let kubeconfig =
        Arg::new("kubeconfig").long("kubeconfig").value_name("FILE").value_parser(value_parser!(PathBuf));
    [
        kubeconfig.help("The kubeconfig; by default $KUBECONFIG or ~/.kube/config"),
        Arg::new("context")
            .long("context")
            .value_name("NAME")
            .help("The kubeconfig's context; by default its current one"),
    ]
}

/// A client, and the address of its API server.
pub(super) async fn connect_to(matches: &ArgMatches) -> Result<(kube::Client, String), Failure> {
    connect_in(matches, matches.get_one::<String>("context").map(String::as_str)).await
}

pub(super) async fn connect_in(
    matches: &ArgMatches,
    context: Option<&str>,
) -> Result<(kube::Client, String), Failure> {
    let kubeconfig = matches.get_one::<PathBuf>("kubeconfig").map(PathBuf::as_path);
    let config = match context {
        Some(context) => connect::config_of_context(kubeconfig, context).await,
        None => connect::config(kubeconfig).await,
    };
    let config = config.map_err(|error| Failure::Usage(printable(&error.to_string())))?;
    let server = config.cluster_url.to_string();
    Ok((connect::client_of(config)?, server))
}

/// An error of the API server as one line. The client's own text holds the whole response.
pub(super) fn api_error(error: kube::Error) -> anyhow::Error {
    match error {
        kube::Error::Api(status) => anyhow::anyhow!("{}", status.message),
        other => other.into(),
    }
}
