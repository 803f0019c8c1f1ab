//! The Service behind which Karpenter exports its metrics.

/// Karpenter's Service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Service {
    /// Its namespace.
    pub namespace: String,
    /// Its name and port, as `NAME:PORT`.
    pub name: String,
}

impl Service {
    /// Reads `NAMESPACE/NAME:PORT`.
    ///
    /// # Errors
    /// The text has another form.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-/:".contains(c));
        text.split_once('/')
            .filter(|(_, name)| is_plain && name.contains(':') && !name.contains('/'))
            .map(|(namespace, name)| Self { namespace: namespace.to_owned(), name: name.to_owned() })
            .ok_or("expected NAMESPACE/NAME:PORT, such as kube-system/karpenter:8080")
    }
}
