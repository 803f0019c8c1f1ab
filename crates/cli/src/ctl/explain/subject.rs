//! Reads what `explain` is asked about, in the forms of its flags and of kubectl.

use clap::ArgMatches;

use crate::ctl::text;
use crate::outcome::Failure;

/// The longest name that Kubernetes allows.
const NAME_BYTES: usize = 253;
const FORMS: &str = "write NAME, NAMESPACE/NAME, KIND/NAME or NAMESPACE/KIND/NAME";
/// kubectl's short names.
const SHORT_KINDS: [(&str, &str); 10] = [
    ("po", "pod"),
    ("no", "node"),
    ("deploy", "deployment"),
    ("sts", "statefulset"),
    ("ds", "daemonset"),
    ("rs", "replicaset"),
    ("rc", "replicationcontroller"),
    ("cj", "cronjob"),
    ("cb", "capacitybuffer"),
    ("provreq", "provisioningrequest"),
];

#[derive(Debug, PartialEq)]
pub(super) enum Subject {
    Cluster(String),
    Machine(String),
    Named(Query),
}

#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub(super) enum Target {
    Pod,
    Workload,
    Node,
    #[default]
    Any,
}

/// A name, and what narrows the search for it. Empty fields match everything.
#[derive(Debug, PartialEq, Default)]
pub(super) struct Query {
    pub(super) target: Target,
    pub(super) cluster: String,
    pub(super) namespace: String,
    /// The word before the name. It is a kind or, without `namespace`, possibly a namespace: the kinds of
    /// custom controllers are not known here.
    pub(super) qualifier: String,
    pub(super) name: String,
}

/// Whether `word` is `kind` as kubectl accepts it: in any case, short, plural, or with its API group.
fn is_kind(word: &str, kind: &str) -> bool {
    let word = word.split('.').next().unwrap_or_default().to_ascii_lowercase();
    let kind = kind.to_ascii_lowercase();
    word == kind || word.strip_suffix('s') == Some(&kind) || SHORT_KINDS.contains(&(&word, &kind))
}

impl Query {
    pub(super) fn admits(&self, namespace: &str, kind: &str) -> bool {
        let word = &self.qualifier;
        (self.namespace.is_empty() || self.namespace == namespace)
            && (word.is_empty() || word == namespace || is_kind(word, kind))
    }

    pub(super) fn includes(&self, target: Target) -> bool {
        self.target == target || self.target == Target::Any
    }
}

pub(super) fn parse(matches: &ArgMatches) -> Result<Subject, Failure> {
    let (cluster, namespace) = (text(matches, "cluster"), text(matches, "namespace"));
    let flags = [("pod", Target::Pod), ("workload", Target::Workload), ("node", Target::Node)];
    let flag =
        flags.into_iter().find_map(|(flag, target)| Some((matches.get_one::<String>(flag)?.clone(), target)));
    let words = matches.get_many::<String>("name").map(|words| Vec::from_iter(words.cloned()).join("/"));
    match (flag.or(words.map(|words| (words, Target::Any))), matches.get_one::<String>("machine")) {
        (Some((path, target)), _) => named(&path, Query { target, cluster, namespace, ..Query::default() })
            .map_err(|problem| {
                Failure::Usage(format!("cannot explain {:?}: {problem}", crate::ctl::output::cut(&path, 80)))
            }),
        (None, Some(machine)) => Ok(Subject::Machine(machine.clone())),
        (None, None) => Ok(Subject::Cluster(cluster)),
    }
}

fn named(path: &str, mut query: Query) -> Result<Subject, String> {
    match path.split_once('/').filter(|_| query.target == Target::Any) {
        Some((kind, id)) if is_kind(kind, "machine") => return Ok(Subject::Machine(id.to_owned())),
        Some((kind, id)) if is_kind(kind, "cluster") => return Ok(Subject::Cluster(id.to_owned())),
        _ => {}
    }
    let mut parts: Vec<&str> = path.split('/').collect();
    if parts.iter().any(|part| part.is_empty() || part.len() > NAME_BYTES) {
        return Err(format!("each name has 1 to {NAME_BYTES} characters; {FORMS}"));
    }
    parts.pop().unwrap_or_default().clone_into(&mut query.name);
    let target = |word: &str| {
        let targets = [("pod", Target::Pod), ("node", Target::Node), ("workload", Target::Workload)];
        targets.into_iter().find(|(kind, _)| is_kind(word, kind)).map(|(_, target)| target)
    };
    // `pod/NAME`, `NAMESPACE/pod/NAME`, and `pod NAMESPACE/NAME`.
    if query.target == Target::Any
        && let Some((index, found)) =
            parts.iter().enumerate().find_map(|(index, word)| Some((index, target(word)?)))
    {
        query.target = found;
        parts.remove(index);
    }
    let (namespace, qualifier) = match (query.target, &parts[..]) {
        (_, []) => ("", ""),
        (Target::Pod, [namespace]) => (*namespace, ""),
        (Target::Workload | Target::Any, [word]) => ("", *word),
        // `deploy NAMESPACE/NAME`.
        (Target::Any, [kind, namespace]) if SHORT_KINDS.iter().any(|(_, known)| is_kind(kind, known)) => {
            (*namespace, *kind)
        }
        (Target::Workload | Target::Any, [namespace, kind]) => (*namespace, *kind),
        (Target::Node, _) => return Err("a node has no namespace; write its name alone".to_owned()),
        (Target::Pod, _) => return Err("write NAME or NAMESPACE/NAME".to_owned()),
        _ => return Err(FORMS.to_owned()),
    };
    if !namespace.is_empty() {
        if !query.namespace.is_empty() && query.namespace != namespace {
            return Err(format!("--namespace names another namespace, {:?}; give only one", query.namespace));
        }
        namespace.clone_into(&mut query.namespace);
    }
    qualifier.clone_into(&mut query.qualifier);
    Ok(Subject::Named(query))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(path: &str, target: Target) -> Query {
        match named(path, Query { target, ..Query::default() }) {
            Ok(Subject::Named(query)) => query,
            other => panic!("{path}: {other:?}"),
        }
    }

    #[test]
    fn kubectl_forms_select_the_same_workload() {
        for path in
            ["web", "shop/web", "deploy/web", "Deployments.apps/web", "shop/deploy/web", "deploy/shop/web"]
        {
            let query = query(path, Target::Any);
            assert!(query.name == "web" && query.admits("shop", "Deployment"), "{query:?}");
            assert_eq!(query.admits("bank", "Job"), path == "web", "{query:?}");
        }
        assert!(query("rollout/web", Target::Workload).admits("shop", "Rollout"));
        for path in ["shop/pod/web-1", "po/shop/web-1"] {
            assert_eq!(query(path, Target::Any), query("shop/web-1", Target::Pod));
        }
        assert_eq!(query("nodes/n1", Target::Any), query("n1", Target::Node));
    }

    #[test]
    fn malformed_names_are_refused() {
        for path in ["", "pod/", "/web", "a/b/c/d", "node/a/b", &"x".repeat(254)] {
            assert!(named(path, Query::default()).is_err(), "{path}");
        }
        assert!(named("pod/a/web", Query { namespace: "b".into(), ..Query::default() }).is_err());
    }
}
