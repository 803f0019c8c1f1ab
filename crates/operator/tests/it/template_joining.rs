//! Tests of the shipped templates, and of injection protection for text from a shard or a provider.

use std::process::Command;
use std::time::Duration;

use bigfleet_operator::io::Render;
use bigfleet_operator::template::Template;
use bigfleet_operator::template::bootstrap::{Bootstrap, Statics};
use bigfleet_proto::v1alpha1::{BootstrapRequest, Taint};
use bigfleet_types::ClusterId;

use crate::core_kit::strings;

const HOSTILE: &str = "m'; echo $(echo ran) \"x\": [y";
const HOSTILE_HASH: &str = "b5f667715342305ca045fe45ef29ffef";

fn render(source: &str, machine: &str) -> Result<String, String> {
    let text = |text: &str| Some(text.to_owned());
    let statics = Statics {
        token: text("abcdef.0123456789abcdef"),
        api_server_endpoint: text("https://api:6443"),
        ca_bundle: text("abc"),
        ca_hash: text("sha256:01"),
        kubernetes_version: text("v1.33.1"),
    };
    let taint =
        |key: &str| Taint { key: key.to_owned(), value: "a".to_owned(), effect: "NoSchedule".to_owned() };
    let request = BootstrapRequest {
        machine_id: machine.to_owned(),
        labels: strings(&[("pool", "gpu"), ("odd", "$(reboot)"), ("node-role.kubernetes.io/worker", "")]),
        taints: vec![taint("gpu"), taint("`reboot`")],
        ..BootstrapRequest::default()
    };
    let template = Some(Template::parse(source).unwrap());
    let bootstrap = Bootstrap::new(ClusterId::trusted("c"), template, statics, Duration::from_secs(60))
        .with_taints("all:NoExecute,gpus=yes:NoSchedule@pool=gpu,cpus:NoSchedule@pool=cpu".parse().unwrap());
    bootstrap.render(&request).map(|blob| String::from_utf8(blob.user_data.to_vec()).unwrap())
}

fn shipped(distribution: &str) -> String {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/helm/bigfleet-operator/files/bootstrap");
    std::fs::read_to_string(format!("{folder}/{distribution}.tmpl")).unwrap()
}

#[test]
fn the_shipped_templates_give_a_kubelet_only_valid_labels_that_it_may_set() {
    let k3s = render(&shipped("k3s"), "m-1").unwrap();
    for line in [
        "token: \"K10ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad::abcdef.0123456789abcdef\"",
        r#"node-label: ["bigfleet.lucy.sh/machine-id=m-1", "pool=gpu"]"#,
        r#"node-taint: ["gpu=a:NoSchedule", "all=:NoExecute", "gpus=yes:NoSchedule"]"#,
    ] {
        assert!(k3s.lines().any(|found| found == line), "{line} is not in\n{k3s}");
    }
    let kubeadm = render(&shipped("kubeadm"), HOSTILE).unwrap();
    assert!(
        kubeadm.contains(&format!("value: \"bigfleet.lucy.sh/machine-hash={HOSTILE_HASH},pool=gpu\"\n"))
            && kubeadm.contains("Endpoint: \"api:6443\""),
        "{kubeadm}"
    );
    assert!(!kubeadm.contains("reboot") && !kubeadm.contains("echo"), "{kubeadm}");
}

#[test]
fn the_k3s_template_leaves_no_token_on_the_host_whether_or_not_the_agent_starts() {
    for (timeout, status) in [("true", 0), ("false", 79)] {
        let host = tempfile::tempdir().unwrap();
        let script = render(&shipped("k3s"), "m-1").unwrap().replace("/etc/rancher/", "./");
        let programs = format!(
            "k3s() {{ :; }}; systemctl() {{ :; }}; journalctl() {{ :; }}; timeout() {{ {timeout}; }}"
        );
        let ran =
            Command::new("sh").args(["-c", &format!("{programs}\n{script}")]).current_dir(&host).output();
        assert_eq!(ran.unwrap().status.code(), Some(status));
        let left = std::fs::read_to_string(host.path().join("k3s/config.yaml.d/bigfleet.yaml")).unwrap();
        assert!(left.contains("15ad::000000.0000000000000000\"\n") && !left.contains("abcdef"), "{left}");
    }
}

#[test]
fn a_peers_text_with_special_characters_is_printed_only_when_quoted() {
    for source in [
        "{{ .MachineID }}",
        "{{ $id := .MachineID }}{{ $id }}",
        "{{ with .MachineID }}{{ . }}{{ end }}",
        "{{ .MachineID | upper | indent 2 }}",
        "{{ printf \"%q %s\" .MachineID .MachineID }}",
        "{{ print \"id=\" .MachineID }}",
        "{{ slice .MachineID 1 }}",
        "{{ .MachineID | default \"x\" }}",
    ] {
        assert!(render(source, HOSTILE).unwrap_err().contains("pipe it into shellQuote"), "{source}");
        assert!(render(source, "pool/m-1").is_ok(), "{source}");
    }
    let script = render("printf %s {{ .MachineID | shellQuote }}", HOSTILE).unwrap();
    assert_eq!(Command::new("sh").args(["-c", &script]).output().unwrap().stdout, HOSTILE.as_bytes());
    let json = render("{{ toJson .MachineID }}", HOSTILE).unwrap();
    assert_eq!(serde_json::from_str::<String>(&json).unwrap(), HOSTILE);
    assert!(render("{{ shellQuote .MachineID }}", "a\nEOF\nreboot").unwrap_err().contains("no line breaks"));
}

#[test]
fn text_functions_take_their_arguments_as_in_helm() {
    for (pipeline, expected) in [
        (r#""a\nb" | indent 2"#, "  a\n  b"),
        (r#""a" | nindent 1"#, "\n a"),
        (r#"" a " | trim | upper"#, "A"),
        (r#""xAy" | trimPrefix "x" | trimSuffix "y" | lower"#, "a"),
        (r#""a-b-c" | replace "-" "+""#, "a+b+c"),
        (r#""" | default "d""#, "d"),
        (r#"print 1 2 "a" 3"#, "1 2a3"),
        (r#"println "a" "b""#, "a b\n"),
        (r#"slice "abcd" 1 3"#, "bc"),
        (
            r#"print (le 1 1) (ge 1 2) (contains "b" "abc") (hasPrefix "a" "ab") (hasSuffix "a" "ab")"#,
            "true false true true false",
        ),
    ] {
        assert_eq!(render(&format!("{{{{ {pipeline} }}}}"), "m").unwrap(), expected, "{pipeline}");
    }
    for (pipeline, said) in [
        (r#"indent 9999999999 "a""#, "too large"),
        (r#"indent "2" "a""#, "indent cannot take"),
        (r#"slice "ab" 1 9"#, "bounds of slice"),
    ] {
        assert!(render(&format!("{{{{ {pipeline} }}}}"), "m").unwrap_err().contains(said), "{pipeline}");
    }
}

#[test]
fn the_eks_template_is_a_node_config_in_which_labels_and_taints_stay_text() {
    let variables = r#"{{ $clusterName := "123" }}{{ $serviceCIDR := "10.100.0.0/16" }}"#;
    let expected = format!(
        r#"apiVersion: node.eks.aws/v1alpha1
kind: NodeConfig
spec:
  cluster:
    name: "123"
    apiServerEndpoint: "https://api:6443"
    certificateAuthority: "YWJj"
    cidr: "10.100.0.0/16"
  kubelet:
    flags:
      - "--node-labels=bigfleet.lucy.sh/machine-hash={HOSTILE_HASH},pool=gpu"
    config:
      registerWithTaints:
        - {{key: "gpu", value: "a", effect: "NoSchedule"}}
        - {{key: "all", value: "", effect: "NoExecute"}}
        - {{key: "gpus", value: "yes", effect: "NoSchedule"}}
"#
    );
    assert_eq!(render(&format!("{variables}{}", shipped("eks")), HOSTILE).unwrap(), expected);
}

#[test]
fn the_kubeadm_template_passes_the_settings_for_a_cloud_controller_and_refuses_a_bad_provider_id() {
    // Assembles the template as the chart does, and runs only the part that writes the configuration.
    let configuration = |external: bool, command: &str| {
        let variables = format!("{{{{ $external := {external} }}}}{{{{ $idCommand := {command:?} }}}}");
        let arguments = [
            r#"kubeletExtraArgs:{{ if eq .Provider "default" }}"#,
            &variables,
            &shipped("kubeadm-cloud"),
            "{{ end }}",
        ]
        .concat();
        let script = render(&shipped("kubeadm").replace("kubeletExtraArgs:", &arguments), "m").unwrap();
        let script = format!("{}\ncat \"$work/join.yaml\"", script.split_once("\ncluster=").unwrap().0);
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    let external = "    - {name: cloud-provider, value: external}\n";
    let id = "    - {name: provider-id, value: \"hcloud://7\"}\n";
    for ((_, text), expected) in [
        (configuration(true, "echo \"hcloud://$(echo '7')\""), [external, id].concat()),
        (configuration(true, ""), external.to_owned()),
        (configuration(false, "echo hcloud://7"), id.to_owned()),
    ] {
        assert!(text.contains(&format!("kubeletExtraArgs:\n{expected}    - name: node-labels\n")), "{text}");
    }
    for command in ["echo a://b; false", "echo hcloud://$(false)", "echo 7", "echo 'a://b\", c: d'"] {
        assert_eq!(configuration(true, command).0, 77, "{command}");
    }
}
