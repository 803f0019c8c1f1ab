//! Builds a Kubernetes client from a kubeconfig or the in-cluster configuration.

mod files;
mod renew;

use std::path::{Path, PathBuf};
use std::time::Duration;

use hyper_util::client::proxy::matcher::Matcher;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};

use crate::api_error;

/// The timeout for establishing a connection.
const CONNECT: Duration = Duration::from_secs(10);

/// A failure to create a Kubernetes client.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The given kubeconfig cannot be used.
    #[error("--kubeconfig {}: {source}", path.display())]
    Kubeconfig {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: kube::config::KubeconfigError,
    },
    /// No kubeconfig was given, and neither the environment nor the in-cluster configuration names an API
    /// server.
    #[error("no API server: {0}; give --kubeconfig, set KUBECONFIG, or run in a pod with a service account")]
    Nowhere(kube::config::InferConfigError),
    /// The configuration cannot be turned into a client.
    #[error("cannot create a Kubernetes client for {url}: {}", api_error::describe(source))]
    Client {
        /// The API server.
        url: String,
        /// The underlying error.
        source: Box<kube::Error>,
    },
}

/// Loads the API server's address and the credentials, without connecting.
///
/// They come from `kubeconfig` if given, else from `$KUBECONFIG`, the home directory or the in-cluster
/// configuration. The client's built-in retries are disabled: they would hide for minutes that a disruption
/// budget refuses an eviction.
///
/// # Errors
/// [`Error::Kubeconfig`] and [`Error::Nowhere`].
pub async fn config(kubeconfig: Option<&Path>) -> Result<Config, Error> {
    let (mut config, file) = match kubeconfig {
        None => {
            // A pipe can be read only once, and kube will do that.
            for path in files::inferred().into_iter().filter(|path| files::is_repeatable(path)) {
                match files::read(&path) {
                    Err(source) if files::is_refused(&source) => {
                        return Err(Error::Kubeconfig { path, source });
                    }
                    _ => {}
                }
            }
            (Config::infer().await.map_err(Error::Nowhere)?, Kubeconfig::read().ok())
        }
        Some(path) => {
            let wrap = |source| Error::Kubeconfig { path: path.to_owned(), source };
            let file = files::read(path).map_err(wrap)?;
            (
                Config::from_custom_kubeconfig(file.clone(), &KubeConfigOptions::default())
                    .await
                    .map_err(wrap)?,
                Some(file),
            )
        }
    };
    if let Some(file) = file {
        config.proxy_url = proxy(&file, &config.cluster_url, |name| std::env::var(name).ok());
    }
    config.default_retry = false;
    config.connect_timeout = Some(CONNECT);
    Ok(config)
}

/// Whether [`config`] uses the service account of a pod, because there is no kubeconfig.
#[must_use]
pub fn is_in_cluster(kubeconfig: Option<&Path>) -> bool {
    kubeconfig.is_none()
        && !files::inferred().iter().any(|path| path.exists())
        && std::env::var_os("KUBERNETES_SERVICE_HOST").is_some()
}

/// As [`config`], for a named context of the kubeconfig instead of its current one.
///
/// # Errors
/// [`Error::Kubeconfig`], also for an unknown context.
pub async fn config_of_context(kubeconfig: Option<&Path>, context: &str) -> Result<Config, Error> {
    let paths = kubeconfig.map_or_else(files::inferred, |path| vec![path.to_owned()]);
    let mut file = Kubeconfig::default();
    // As with kubectl, a file that `$KUBECONFIG` lists may be missing.
    for path in paths.iter().filter(|path| kubeconfig.is_some() || path.exists()) {
        let merged = files::read(path).and_then(|next| file.merge(next));
        file = merged.map_err(|source| Error::Kubeconfig { path: path.clone(), source })?;
    }
    file.current_context = Some(context.to_owned());
    let config = Config::from_custom_kubeconfig(file.clone(), &KubeConfigOptions::default()).await;
    let path = paths.into_iter().next().unwrap_or_default();
    let mut config = config.map_err(|source| Error::Kubeconfig { path, source })?;
    config.proxy_url = proxy(&file, &config.cluster_url, |name| std::env::var(name).ok());
    (config.default_retry, config.connect_timeout) = (false, Some(CONNECT));
    Ok(config)
}

/// The proxy for `server`, chosen as kubectl does. kube's own choice compares `NO_PROXY` with the proxy's address instead
/// of the server's.
fn proxy(
    file: &Kubeconfig,
    server: &http::Uri,
    variable: impl Fn(&str) -> Option<String>,
) -> Option<http::Uri> {
    let context = file.contexts.iter().find(|named| Some(&named.name) == file.current_context.as_ref());
    let name = context.and_then(|named| named.context.as_ref()).map(|context| &context.cluster);
    let cluster = file.clusters.iter().find(|named| Some(&named.name) == name);
    if let Some(url) =
        cluster.and_then(|named| named.cluster.as_ref()?.proxy_url.as_ref()).filter(|url| !url.is_empty())
    {
        return url.parse().ok();
    }
    let either = |name: &str| {
        [variable(name), variable(&name.to_lowercase())].into_iter().flatten().find(|text| !text.is_empty())
    };
    let url = either("HTTPS_PROXY")?;
    let url = if url.contains("://") { url } else { format!("http://{url}") };
    let excluded = format!("localhost,127.0.0.0/8,::1,{}", either("NO_PROXY").unwrap_or_default());
    // The matcher only decides whether to use the proxy, because the URL that it returns lacks the
    // credentials.
    Matcher::builder()
        .https(url.clone())
        .no(excluded)
        .build_lossy()
        .intercept(server)
        .and_then(|_| url.parse().ok())
}

/// Creates a client. It does not connect until its first request.
///
/// # Errors
/// Every variant of [`Error`].
pub async fn client(kubeconfig: Option<&Path>) -> Result<Client, Error> {
    client_of(config(kubeconfig).await?)
}

/// Creates a client from a configuration returned by [`config`].
///
/// # Errors
/// [`Error::Client`].
pub fn client_of(config: Config) -> Result<Client, Error> {
    let url = config.cluster_url.to_string();
    let client =
        Client::try_from(config.clone()).map_err(|source| Error::Client { url, source: Box::new(source) })?;
    Ok(renew::renewing(client, config))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_is_compared_with_the_server() {
        let chosen = |server: &str, own: &str, no_proxy: &str| {
            let file = format!(
                "current-context: c\ncontexts: [{{name: c, context: {{cluster: k}}}}]\n\
                 clusters: [{{name: k, cluster: {{server: '{server}', proxy-url: '{own}'}}}}]"
            );
            let variable = |name: &str| match name {
                "https_proxy" => Some("me:secret@10.0.0.9:3128".to_owned()),
                "NO_PROXY" => Some(no_proxy.to_owned()),
                _ => None,
            };
            proxy(&Kubeconfig::from_yaml(&file).unwrap(), &server.parse().unwrap(), variable)
                .map(|url| url.to_string())
        };
        let from_environment = Some("http://me:secret@10.0.0.9:3128/".to_owned());
        assert_eq!(chosen("https://api.example:6443", "", ""), from_environment);
        assert_eq!(chosen("https://api.example:6443", "", "10.0.0.0/8"), from_environment);
        assert_eq!(chosen("https://api.example:6443", "", "other,.example"), None);
        assert_eq!(chosen("https://10.1.2.3", "", "10.0.0.0/8"), None);
        assert_eq!(chosen("https://127.0.0.1:6443", "", ""), None);
        assert_eq!(chosen("https://api.example", "socks5://own:1", "*"), Some("socks5://own:1/".to_owned()));
    }
}
