//! A plain HTTP client for loopback: metrics pages, the etcd gateway and `kubectl proxy`.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use ureq::Agent;
use ureq::http::{Request, StatusCode};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Ignores proxy variables. It keeps no idle connections, because the suites restart servers on the same port.
static AGENT: LazyLock<Agent> = LazyLock::new(|| {
    let config = Agent::config_builder().proxy(None).max_idle_connections(0).http_status_as_error(false);
    config.timeout_global(Some(TIMEOUT)).build().into()
});

/// Sends a GET and returns the body of a successful response.
pub fn get(address: &str, path: &str) -> Result<String> {
    send(address, "GET", path, "")?.with_context(|| format!("GET http://{address}{path}: not found"))
}

/// Sends a GET with a bearer token and returns the body of a successful response.
pub fn get_with_token(url: &str, token: &str) -> Result<String> {
    let request = AGENT.get(url).header("authorization", format!("Bearer {token}"));
    let mut response = request.call().with_context(|| format!("GET {url}"))?;
    let (status, body) = (response.status(), response.body_mut().read_to_string()?);
    if !status.is_success() {
        bail!("GET {url}: {status} {body}");
    }
    Ok(body)
}

/// Sends JSON in a POST and returns the body of a successful response.
pub fn post(address: &str, path: &str, json: &str) -> Result<String> {
    send(address, "POST", path, json)?.with_context(|| format!("POST http://{address}{path}: not found"))
}

/// Sends JSON, which for PATCH is a merge patch. Returns the body of a successful response, or `None` for 404. A 429
/// is retried.
pub fn send(address: &str, method: &str, path: &str, json: &str) -> Result<Option<String>> {
    let url = format!("http://{address}{path}");
    let start = Instant::now();
    loop {
        let (status, body) = exchange(method, &url, json).with_context(|| format!("{method} {url}"))?;
        match status {
            _ if status.is_success() => return Ok(Some(body)),
            StatusCode::NOT_FOUND => return Ok(None),
            // The API server returns this while it fills its cache for a newly defined kind.
            StatusCode::TOO_MANY_REQUESTS if start.elapsed() < TIMEOUT => {
                std::thread::sleep(Duration::from_millis(200));
            }
            _ => bail!("{method} {url}: {status} {body}"),
        }
    }
}

/// Sends one request, and returns the status and body of any response.
pub fn exchange(method: &str, url: &str, json: &str) -> Result<(StatusCode, String)> {
    let kind = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let request = Request::builder().method(method).uri(url).header("content-type", kind);
    let mut response =
        if json.is_empty() { AGENT.run(request.body(())?) } else { AGENT.run(request.body(json)?) }?;
    // `with_config` lifts the default limit of 10 MB, which a list of pods can exceed.
    let body = response.body_mut().with_config().lossy_utf8(true).read_to_string()?;
    Ok((response.status(), body))
}

/// The sum of a metric's samples whose labels hold every one of `labels`; `None` when there is no such sample.
pub fn metric(address: &str, name: &str, labels: &[&str]) -> Result<Option<f64>> {
    let page = get(address, "/metrics")?;
    sum(&page, name, labels).with_context(|| format!("{address}: a sample of {name} is not a number"))
}

fn sum(page: &str, name: &str, labels: &[&str]) -> Result<Option<f64>> {
    let mut total = None;
    for line in page.lines() {
        let Some(rest) = line.strip_prefix(name) else { continue };
        if rest.starts_with([' ', '{']) && labels.iter().all(|label| rest.contains(label)) {
            let value: f64 = rest.rsplit(' ').next().unwrap_or_default().parse()?;
            *total.get_or_insert(0.0) += value;
        }
    }
    Ok(total)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Read as _, Write as _};
    use std::net::TcpListener;

    use super::{get, get_with_token, send, sum};

    #[test]
    fn too_many_requests_is_retried() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        std::thread::spawn(move || {
            for (status, stream) in ["429 Too Many Requests", "200 OK"].into_iter().zip(listener.incoming()) {
                let stream = stream.unwrap();
                BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
                write!(&stream, "HTTP/1.0 {status}\r\n\r\n{status}").unwrap();
            }
        });
        assert_eq!(get(&address, "/").unwrap(), "200 OK");
    }

    #[test]
    fn a_delete_carries_its_body_and_not_found_is_none() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let server = std::thread::spawn(move || {
            let stream = listener.accept().unwrap().0;
            let (mut reader, mut body) = (BufReader::new(&stream), [0; 2]);
            let head = reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty());
            let head: Vec<String> = head.collect();
            reader.read_exact(&mut body).unwrap();
            write!(&stream, "HTTP/1.0 404 Not Found\r\n\r\n").unwrap();
            (head, body)
        });
        assert_eq!(send(&address, "DELETE", "/pod", "{}").unwrap(), None);
        let (head, body) = server.join().unwrap();
        assert_eq!((head[0].as_str(), &body), ("DELETE /pod HTTP/1.1", b"{}"));
    }

    #[test]
    fn samples_are_summed_by_label() {
        let page = "# HELP a x\na_total{k=\"1\"} 2\na_total{k=\"2\"} 3\na_total_more 9\nb 1\n";
        assert_eq!(sum(page, "a_total", &[]).unwrap(), Some(5.0));
        assert_eq!(sum(page, "a_total", &["k=\"2\""]).unwrap(), Some(3.0));
        assert_eq!(sum(page, "a", &[]).unwrap(), None);
        assert!(sum("a x\n", "a", &[]).is_err());
    }

    #[test]
    fn an_error_page_is_not_taken_for_the_page() {
        let statuses = ["200 OK", "401 Unauthorized", "404 Not Found", "503 Service Unavailable"];
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            for (status, stream) in statuses.into_iter().zip(listener.incoming()) {
                let stream = stream.unwrap();
                let head =
                    BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty());
                let head: String = head.collect();
                write!(&stream, "HTTP/1.0 {status}\r\n\r\n{head}").unwrap();
            }
        });
        assert!(get_with_token(&url, "abc").unwrap().contains("Bearer abc"));
        for status in &statuses[1..] {
            assert!(get_with_token(&url, "abc").unwrap_err().to_string().contains(status));
        }
    }
}
