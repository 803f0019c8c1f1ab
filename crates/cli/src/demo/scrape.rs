//! Reads metrics from the shard's `/metrics` endpoint.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Fetches the metrics page.
///
/// # Errors
/// The shard is unreachable, does not respond within five seconds, or responds with an error status.
pub(crate) async fn metrics(addr: SocketAddr) -> anyhow::Result<String> {
    let url = format!("http://{addr}/metrics");
    tokio::task::spawn_blocking(move || {
        // The shard runs in this process, so proxy variables do not apply.
        let request = ureq::get(&url).config().proxy(None).timeout_global(Some(TIMEOUT)).build();
        let page = request.call().and_then(|mut response| response.body_mut().read_to_string());
        page.with_context(|| format!("cannot read the shard's metrics at {url}"))
    })
    .await?
}

/// The sum of a gauge over all its series, except those whose labels `leave_out` matches.
pub(crate) fn sum(page: &str, name: &str, leave_out: impl Fn(&str) -> bool) -> f64 {
    let samples = page.lines().filter_map(|line| line.strip_prefix(name)).filter_map(|rest| {
        let (labels, value) = rest.rsplit_once(' ')?;
        let ours = labels.is_empty() || labels.starts_with('{');
        (ours && !leave_out(labels)).then(|| value.parse::<f64>().ok()).flatten()
    });
    // An empty sum of floats is -0.
    samples.fold(0.0, |sum, value| sum + value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sum_excludes_the_series_that_match_the_filter() {
        let page = "# HELP dollars x\ndollars{state=\"Idle\"} 1.5\ndollars{state=\"Speculative\"} 9\n\
                    dollars{state=\"Configured\"} 2\ndollars_more 4\n# EOF\n";
        let total = sum(page, "dollars", |labels| labels.contains("Speculative"));
        assert!((total - 3.5).abs() < 1e-9);
        assert!((sum(page, "dollars_more", |_| false) - 4.0).abs() < 1e-9);
        assert!(sum(page, "nothing", |_| false).abs() < 1e-9);
    }
}
