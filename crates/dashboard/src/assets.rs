//! The built pages, embedded in the executable.

use std::io::Write as _;
use std::sync::LazyLock;

use axum::body::Bytes;
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use flate2::Compression;
use flate2::write::GzEncoder;
use ring::digest::{SHA256, digest};

use crate::access::header_text;

const FILES: [(&str, &str, &[u8]); 3] = [
    ("app.js", "text/javascript; charset=utf-8", include_bytes!("../assets/app.js")),
    ("app.css", "text/css; charset=utf-8", include_bytes!("../assets/app.css")),
    ("icon.svg", "image/svg+xml", include_bytes!("../assets/icon.svg")),
];
/// Smaller bodies are not worth compressing.
const COMPRESS_FROM: usize = 1024;

/// The folder of the files in URLs. It changes with their content, so browsers may keep them for ever.
static FOLDER: LazyLock<String> =
    LazyLock::new(|| format!("assets/{}/", fingerprint(&FILES.map(|(.., bytes)| bytes).concat())));
static COMPRESSED: LazyLock<[Option<Bytes>; FILES.len()]> =
    LazyLock::new(|| FILES.map(|(.., bytes)| gzip(bytes, Compression::default())));

pub(crate) fn fingerprint(bytes: &[u8]) -> String {
    BASE64.encode(&digest(&SHA256, bytes).as_ref()[..12])
}

fn gzip(bytes: &[u8], level: Compression) -> Option<Bytes> {
    let mut encoder = GzEncoder::new(Vec::new(), level);
    encoder.write_all(bytes).and_then(|()| encoder.finish()).ok().map(Bytes::from)
}

fn accepts_gzip(request: &Parts) -> bool {
    let mut codings = header_text(request, header::ACCEPT_ENCODING).unwrap_or_default().split(',');
    codings.any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, "q=1"));
        name.trim() == "gzip"
            && weight.trim().trim_start_matches("q=").parse().is_ok_and(|weight: f32| weight > 0.0)
    })
}

fn respond(content_type: &'static str, plain: Bytes, compressed: Option<Bytes>) -> Response {
    let is_compressed = compressed.is_some();
    let headers = [(header::CONTENT_TYPE, content_type), (header::VARY, "accept-encoding")];
    let mut response = (headers, compressed.unwrap_or(plain)).into_response();
    if is_compressed {
        response.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    response
}

/// A response with this body, compressed if the client accepts that.
pub(crate) fn body(request: &Parts, content_type: &'static str, bytes: Vec<u8>) -> Response {
    let compressed =
        (bytes.len() >= COMPRESS_FROM && accepts_gzip(request)).then(|| gzip(&bytes, Compression::fast()));
    respond(content_type, bytes.into(), compressed.flatten())
}

/// `path` is relative to the base path.
pub(crate) fn file(request: &Parts, path: &str) -> Option<Response> {
    let name = path.strip_prefix(FOLDER.as_str())?;
    let at = FILES.iter().position(|(known, ..)| *known == name)?;
    let (_, content_type, bytes) = FILES[at];
    let compressed = accepts_gzip(request).then(|| COMPRESSED[at].clone()).flatten();
    let mut response = respond(content_type, Bytes::from_static(bytes), compressed);
    response
        .headers_mut()
        .insert(header::CACHE_CONTROL, HeaderValue::from_static("max-age=31536000, immutable"));
    Some(response)
}

/// The page of every screen. `base` has passed [`crate::app::path_prefix`].
pub(crate) fn page(request: &Parts, base: &str) -> Response {
    let html = include_str!("../assets/index.html").replace("{base}", base).replace("{assets}", &FOLDER);
    body(request, "text/html; charset=utf-8", html.into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_assets_take_at_most_200_kb_compressed() {
        let bytes: usize = COMPRESSED.iter().map(|file| file.as_ref().unwrap().len()).sum();
        assert!(bytes <= 200_000, "{bytes} bytes");
    }
}
