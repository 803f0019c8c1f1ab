//! Plain HTTP on loopback: metrics pages, the gateway of etcd and `kubectl proxy`.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

const PATIENCE: Duration = Duration::from_secs(30);

/// GET; the body of a success.
pub(super) fn get(address: &str, path: &str) -> Result<String> {
    send(address, "GET", path, "")?.with_context(|| format!("{address} has no {path}"))
}

/// POST of JSON; the body of a success.
pub(super) fn post(address: &str, path: &str, json: &str) -> Result<String> {
    send(address, "POST", path, json)?.with_context(|| format!("{address} has no {path}"))
}

/// Sends JSON, which for PATCH is a merge patch. Returns the body of a success, or `None` for 404. A 429
/// is retried.
pub(super) fn send(address: &str, method: &str, path: &str, json: &str) -> Result<Option<String>> {
    let kind = if method == "PATCH" { "merge-patch+json" } else { "json" };
    let request = format!(
        "{method} {path} HTTP/1.0\r\nHost: {address}\r\nContent-Type: application/{kind}\r\n\
         Content-Length: {}\r\n\r\n{json}",
        json.len()
    );
    let start = Instant::now();
    loop {
        let answer = exchange(address, &request).with_context(|| format!("{address}: {method} {path}"))?;
        let (head, body) =
            answer.split_once("\r\n\r\n").with_context(|| format!("{address} speaks no HTTP"))?;
        match head.split(' ').nth(1) {
            Some("200" | "201" | "202") => return Ok(Some(body.to_owned())),
            Some("404") => return Ok(None),
            // An API server answers so while it fills its cache of a kind that was just defined.
            Some("429") if start.elapsed() < PATIENCE => std::thread::sleep(Duration::from_millis(200)),
            _ => bail!("{address}: {method} {path}: {} {body}", head.lines().next().unwrap_or_default()),
        }
    }
}

fn exchange(address: &str, request: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(request.as_bytes())?;
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The sum of a metric's samples whose labels hold every one of `labels`; `None` when there is no such sample.
pub(super) fn metric(address: &str, name: &str, labels: &[&str]) -> Result<Option<f64>> {
    let page = get(address, "/metrics")?;
    sum(&page, name, labels).with_context(|| format!("{address}: a sample of {name} is no number"))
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
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use super::{get, sum};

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
    fn samples_are_summed_by_label() {
        let page = "# HELP a x\na_total{k=\"1\"} 2\na_total{k=\"2\"} 3\na_total_more 9\nb 1\n";
        assert_eq!(sum(page, "a_total", &[]).unwrap(), Some(5.0));
        assert_eq!(sum(page, "a_total", &["k=\"2\""]).unwrap(), Some(3.0));
        assert_eq!(sum(page, "a", &[]).unwrap(), None);
        assert!(sum("a x\n", "a", &[]).is_err());
    }
}
