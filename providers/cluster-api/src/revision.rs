//! Tells whether a Machine is what its node class would launch now.
//!
//! Neither a template's content nor its identity shows that alone. The content reads differently once its provider
//! prefers another API version, and `clusterctl move` gives it another UID. So a Machine has a digest of each, and is
//! up to date while one of them matches.

use bigfleet_provider_kit::single_use::{Tags, tags};
use serde_json::{Value, json};

use crate::api::names;
use crate::node_class::digest;

/// The Machine's annotation for [`Revision::source`].
pub(crate) const SOURCE: &str = "bigfleet-revision-source";

pub(crate) struct Revision {
    namespace: String,
    /// The node class's revision. Computing it differently would outdate the Machines of earlier releases.
    pub(crate) content: String,
    /// Covers the templates' UIDs and generations in place of their content.
    pub(crate) source: String,
}

impl Revision {
    pub(crate) fn of(deployment: &Value, templates: &[&Value]) -> Self {
        let spec = &deployment["spec"]["template"]["spec"];
        let fields = ["version", "failureDomain", "infrastructureRef", "bootstrap", "taints"]
            .map(|field| &spec[field]);
        let hash = |part: fn(&Value) -> Value| {
            let mut all = json!([fields, Vec::from_iter(templates.iter().copied().map(part))]);
            all.sort_all_objects();
            digest(&all.to_string())
        };
        Self {
            namespace: names(deployment).0.to_owned(),
            content: hash(|it| it["spec"]["template"]["spec"].clone()),
            source: hash(|it| json!([it["metadata"]["uid"], it["metadata"]["generation"]])),
        }
    }

    /// Both digests, if a Machine in `namespace` has exactly one of them in `own`.
    pub(crate) fn renewal(&self, namespace: &str, own: &Tags) -> Option<Tags> {
        let both = [(tags::REVISION, &self.content), (SOURCE, &self.source)];
        let matching = both.iter().filter(|(key, digest)| own.get(*key) == Some(*digest)).count();
        (namespace == self.namespace && matching == 1)
            .then(|| both.map(|(key, digest)| (key.to_owned(), digest.clone())).into())
    }
}
