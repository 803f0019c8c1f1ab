//! The operator checks its bootstrap template and flags before it dials anything.

use crate::process::{run, stderr};

const KUBECONFIG: &str = "current-context: c\ncontexts: [{name: c, context: {cluster: k, user: u}}]\n\
                          clusters: [{name: k, cluster: {server: 'http://127.0.0.1:1'}}]\nusers: [{name: u, user: {}}]";

#[test]
fn a_template_or_flag_that_would_fail_every_machine_ends_the_operator_at_its_start() {
    let folder = tempfile::tempdir().unwrap();
    let [template, kubeconfig] =
        ["join.tmpl", "kubeconfig"].map(|name| folder.path().join(name).display().to_string());
    std::fs::write(&kubeconfig, KUBECONFIG).unwrap();
    let mint = "--mint-bootstrap-tokens";
    for (source, flags, status, said) in [
        (
            "{{ .ClusterId }}",
            &[][..],
            1,
            "join.tmpl is wrong: line 1, column 4: unknown field .ClusterId; known are .ClusterID",
        ),
        ("{{ range .Taints }}{{ .Name }}{{ end }}", &[], 1, "unknown field .Name"),
        ("{{ if not .Taints }}{{ .Oops }}{{ end }}", &[], 1, "unknown field .Oops"),
        ("{{ .Token }}", &[], 1, "start the operator with --mint-bootstrap-tokens"),
        ("{{ .Token }}{{ .CAHash }}", &[mint], 1, "the kubeconfig names no certificate authority"),
        ("x", &["--node-taints=a=b:NoSchedule,gpu"], 2, "--node-taints: \"gpu\" is no taint"),
        ("x", &[mint, "--bootstrap-token-groups=system:masters"], 2, "must be system:bootstrappers:NAME"),
        ("{{ .Oops }}", &["--bootstrap-ttl=30s"], 1, "--bootstrap-ttl is 30s or less"),
        ("x", &[mint, "--bootstrap-ttl=48h"], 2, "--bootstrap-ttl: must be at most 24h"),
    ] {
        std::fs::write(&template, source).unwrap();
        let common = ["operator", "--cluster-id=c", "--shard-addr=127.0.0.1:1", "--metrics-addr=0"];
        let files = ["--bootstrap-template-file", &template, "--kubeconfig", &kubeconfig];
        let output = run(&[&common, &files, flags].concat());
        assert!(
            output.status.code() == Some(status) && stderr(&output).contains(said),
            "{source}: {}",
            stderr(&output)
        );
    }
}
