//! Merges a launch template's user data with the bootstrap data, because that of a launch replaces the template's.

use sha2::{Digest as _, Sha256};

use crate::taints;

/// EC2's limit, before Base64.
pub(crate) const MOST_BYTES: usize = 16 * 1024;

/// Splits user data into MIME parts, each with its headers. nodeadm ignores nested documents, so none is made.
pub(crate) fn parts(data: &[u8]) -> Result<Vec<String>, &'static str> {
    let text = std::str::from_utf8(data).map_err(|_| "is not text; do not compress it")?.trim_start();
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let headers = Vec::from_iter(text.lines().take_while(|line| !line.is_empty())).join(" ");
    let lower = headers.to_ascii_lowercase();
    if lower.starts_with("mime-version:") || lower.starts_with("content-type:") {
        if !lower.contains("multipart/") {
            return Ok(vec![text.to_owned()]);
        }
        let at =
            lower.find("boundary=").ok_or("is a MIME document without a boundary; correct its header")?;
        let value = &headers[at + "boundary=".len()..];
        let boundary = match value.strip_prefix('"') {
            Some(quoted) => quoted.split('"').next(),
            None => value.split([';', ' ', '\t']).next(),
        };
        return split(text, boundary.unwrap_or_default());
    }
    let media_type = if text.starts_with("#!") {
        "text/x-shellscript"
    } else if text.lines().next().map(str::trim_end) == Some("#cloud-config") {
        "text/cloud-config"
    } else if text.contains("node.eks.aws/") && !text.starts_with("#cloud-") {
        "application/node.eks.aws"
    } else if text.starts_with('#') {
        // cloud-init takes the type of such a part from its first line.
        "text/plain"
    } else {
        return Err("cannot be merged; use a NodeConfig, a script, a cloud-config or a MIME document");
    };
    Ok(vec![format!("Content-Type: {media_type}\n\n{text}")])
}

fn split(document: &str, boundary: &str) -> Result<Vec<String>, &'static str> {
    let (delimiter, mut parts) = (format!("--{boundary}"), Vec::<String>::new());
    for line in document.split_inclusive('\n') {
        let after = line.trim_end().strip_prefix(&delimiter).filter(|after| ["", "--"].contains(after));
        match (after, parts.last_mut()) {
            (None, Some(part)) => part.push_str(line),
            (None, None) => {}
            (Some(after), last) => {
                // The line break before a delimiter belongs to the delimiter.
                if let Some(part) = last {
                    let kept = part.strip_suffix("\r\n").or_else(|| part.strip_suffix('\n')).unwrap_or(part);
                    part.truncate(kept.len());
                }
                if after == "--" {
                    return Ok(parts);
                }
                parts.push(String::new());
            }
        }
    }
    Err("is a MIME document without its closing boundary; add it")
}

/// The user data of a launch. The bootstrap data follows the template's, so that its settings win.
pub(crate) fn merge(template: &[String], bootstrap: &[u8]) -> Result<Vec<u8>, String> {
    let merged = if template.is_empty() {
        bootstrap.to_vec()
    } else {
        let own = parts(bootstrap).map_err(|problem| format!("the operator's bootstrap data {problem}"))?;
        let mut all = [template, &own].concat();
        all.extend(taints::combined(template, &own));
        // No part can contain its own hash.
        let boundary = hex::encode(&Sha256::digest(all.concat())[..12]);
        let mut text = format!("MIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=\"{boundary}\"\n");
        text.extend(all.iter().map(|part| format!("\n--{boundary}\n{part}")));
        format!("{text}\n--{boundary}--\n").into_bytes()
    };
    if merged.len() > MOST_BYTES {
        return Err(format!(
            "the user data has {} bytes, of which {} are bootstrap data, and EC2 allows {MOST_BYTES}; shorten the launch template's user data or the bootstrap template",
            merged.len(),
            bootstrap.len()
        ));
    }
    Ok(merged)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE_CONFIG: &str = "apiVersion: node.eks.aws/v1alpha1\nkind: NodeConfig\n";

    fn merged(template: &str, bootstrap: &str) -> Vec<String> {
        parts(&merge(&parts(template.as_bytes()).unwrap(), bootstrap.as_bytes()).unwrap()).unwrap()
    }

    #[test]
    fn the_bootstrap_data_follows_the_templates_parts() {
        let own = format!("Content-Type: application/node.eks.aws\n\n{NODE_CONFIG}");
        let script = "#!/bin/sh\necho node.eks.aws/\n";
        assert_eq!(
            merged(script, NODE_CONFIG),
            [format!("Content-Type: text/x-shellscript\n\n{script}"), own.clone()]
        );
        for header in ["boundary=\"//\"", "\r\n\tBoundary=//; charset=x"] {
            let document = format!(
                "Content-Type: multipart/mixed; {header}\r\nMIME-Version: 1.0\r\n\r\npreamble\r\n\
                 --//\r\nA: 1\r\n\r\n--//x\r\n--// \r\nB: 2\r\n\r\ntwo\r\n\r\n--//--\r\nepilogue"
            );
            assert_eq!(merged(&document, NODE_CONFIG), ["A: 1\r\n\r\n--//x", "B: 2\r\n\r\ntwo\r\n", &own]);
        }
    }

    #[test]
    fn text_that_looks_like_a_boundary_adds_no_part() {
        let earlier = merge(&parts(b"#!/bin/sh").unwrap(), NODE_CONFIG.as_bytes()).unwrap();
        let bootstrap = format!("{NODE_CONFIG}{}", String::from_utf8(earlier).unwrap());
        let parts = merged("#!/bin/sh", &bootstrap);
        assert!(parts.len() == 2 && parts[1].ends_with(&bootstrap), "{parts:?}");
    }

    #[test]
    fn without_template_data_any_format_passes_up_to_the_limit() {
        assert_eq!(merge(&parts(b" \n").unwrap(), &[0xff; MOST_BYTES]).unwrap(), [0xff; MOST_BYTES]);
        assert!(
            merge(&[], &[0xff; MOST_BYTES + 1]).unwrap_err().starts_with("the user data has 16385 bytes")
        );
        let error = merge(&parts(&[b'#'; MOST_BYTES - 100]).unwrap(), NODE_CONFIG.as_bytes()).unwrap_err();
        assert!(error.contains("of which 51 are bootstrap data"), "{error}");
    }

    #[test]
    fn what_cannot_be_merged_is_refused() {
        for (data, expected) in [
            (&b"\x1f\x8b"[..], "is not text"),
            (b"[settings.kubernetes]", "cannot be merged"),
            (b"Content-Type: multipart/mixed\n\n", "without a boundary"),
            (b"Content-Type: multipart/mixed; boundary=b\n\n--b\n\ntext\n", "without its closing boundary"),
        ] {
            assert!(parts(data).unwrap_err().contains(expected), "{expected}");
        }
    }
}
