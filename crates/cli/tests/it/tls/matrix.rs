//! Every method of every server, called with every role.

use std::net::SocketAddr;

use bigfleet_net::channel;
use bigfleet_net::tls::{Expect, Role};
use bigfleet_proto::v1alpha1 as pb;
use prost::Message as _;
use tonic::Code;

use super::fleet::Fleet;
use crate::process::{eventually, metric};

const CALLERS: [&str; 7] = ["east", "shard-0", "coordinator-1", "fakecloud", "admin", "readonly", "nameless"];

/// The callers that pass the role check with an empty request. No certificate matches the empty id in a
/// report or a mutation.
fn allowed(service: &str, method: &str) -> &'static [&'static str] {
    let reads = ["List", "Get", "Inspect", "Follow", "ExportState", "CoordinatorStatus"]
        .iter()
        .any(|verb| method.starts_with(verb));
    match (service, method) {
        ("Shard", _) => &["east"],
        (
            "ShardInspect",
            "ListNeeds" | "ListMachines" | "ListSessions" | "GetCost" | "ListActions" | "GetStatus",
        )
        | ("WorkloadInspect", _) => &["east", "admin", "readonly"],
        ("ClusterTunnel", _) => &["east"],
        ("CapacityProvider", _) if reads => &["shard-0", "admin", "readonly"],
        ("CapacityProvider", _) | (_, "ReportShard" | "RenewCertificate" | "JoinCluster") => &[],
        ("Raft", _) | ("Peer", "Describe") => &["coordinator-1", "admin"],
        _ if reads => &["admin", "readonly"],
        _ => &["admin"],
    }
}

async fn call<T: prost::Message + 'static>(
    fleet: &Fleet,
    caller: &str,
    to: (SocketAddr, &Expect),
    path: &str,
    request: T,
) -> Code {
    let channel =
        channel::connect_lazy(&to.0.to_string(), &fleet.certs.options(caller, to.1.clone())).unwrap();
    let mut client = tonic::client::Grpc::new(channel);
    client.ready().await.unwrap();
    let codec = tonic_prost::ProstCodec::<T, ()>::default();
    let answer = client.server_streaming(tonic::Request::new(request), path.parse().unwrap(), codec).await;
    let Err(status) = answer else { return Code::Ok };
    assert!(std::error::Error::source(&status).is_none(), "{caller} {path}: {status:?}");
    status.code()
}

/// Issues a certificate from the fleet's CA without a URI, like those of third-party providers.
pub(super) fn issue_nameless(fleet: &Fleet) {
    let read = |name: &str| std::fs::read_to_string(fleet.certs.dir().join(name)).unwrap();
    let issuer =
        rcgen::Issuer::from_ca_cert_pem(&read("ca.crt"), rcgen::KeyPair::from_pem(&read("ca.key")).unwrap())
            .unwrap();
    let key = rcgen::KeyPair::generate().unwrap();
    let leaf =
        rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap().signed_by(&key, &issuer).unwrap();
    let files = fleet.certs.files("nameless");
    for (path, text) in
        [(files.cert, leaf.pem()), (files.key, key.serialize_pem()), (files.ca, read("ca.crt"))]
    {
        bigfleet_net::tls::issue::write_private(&path, &text).unwrap();
    }
}

#[test]
fn every_method_admits_exactly_its_roles_on_the_leader_and_on_a_follower() {
    let fleet = Fleet::start(3);
    issue_nameless(&fleet);
    let leader = fleet.coordinators.leader();
    let replicas = [leader, (leader + 1) % 3];
    let (shard, replica) = (Expect::Role(Role::Shard), Expect::Replica);
    let schema = prost_types::FileDescriptorSet::decode(bigfleet_proto::FILE_DESCRIPTOR_SET).unwrap();
    let mut methods = Vec::new();
    for service in schema.file.iter().flat_map(|file| &file.service) {
        let servers = match service.name() {
            // Only `bigfleet certs keep` serves it, which needs a cluster.
            "ClusterKeys" => Vec::new(),
            "CapacityProvider" => vec![(fleet.provider_addr, &Expect::Host)],
            name if name.starts_with("Shard")
                || ["WorkloadInspect", "ClusterCertificates", "ClusterTunnel"].contains(&name) =>
            {
                vec![(fleet.shard_addr, &shard)]
            }
            _ => replicas.map(|ordinal| (fleet.coordinators.address(ordinal), &replica)).into(),
        };
        for (method, server) in
            service.method.iter().flat_map(|method| servers.iter().map(move |to| (method, *to)))
        {
            methods.push((server, "bigfleet.v1alpha1", service.name(), method.name()));
        }
    }
    let raft = (fleet.coordinators.raft_address(leader), &replica);
    methods.extend(
        ["Append", "Vote", "InstallSnapshot", "TransferLeader"]
            .map(|name| (raft, "bigfleet.raft.v1", "Raft", name)),
    );
    for server in [raft, (fleet.coordinators.address(leader), &replica)] {
        methods.extend(["Describe", "Join"].map(|name| (server, "bigfleet.raft.v1", "Peer", name)));
    }
    assert!(methods.len() > 80, "{}", methods.len());
    fleet.runtime.block_on(async {
        for (server, package, service, method) in methods {
            let (path, mut admitted) = (format!("/{package}.{service}/{method}"), Vec::new());
            for caller in CALLERS {
                if Box::pin(call(&fleet, caller, server, &path, ())).await != Code::PermissionDenied {
                    admitted.push(caller);
                }
            }
            assert_eq!(admitted, allowed(service, method), "{path}");
        }
        let unknown = call(&fleet, "admin", (fleet.shard_addr, &shard), "/bigfleet.v1alpha1.Shard/New", ());
        assert_eq!(Box::pin(unknown).await, Code::PermissionDenied);
    });
    let series = r#"bigfleet_identity_rejected_total{component="shard",rpc="Session",reason="not_allowed"}"#;
    assert_eq!(metric(fleet.shard_metrics, series), Some(5.0));
}

#[test]
fn an_id_in_a_request_must_be_the_one_in_the_certificate() {
    let fleet = Fleet::start(1);
    let honest = fleet.operator("east");
    fleet.settle(&honest, 2);
    let impostor = fleet.operator_with("east", "west");
    let error = eventually("the refusal", || impostor.status().error);
    assert!(
        error.contains("needs a certificate of cluster/west") && error.contains("cluster/east"),
        "{error}"
    );
    assert_eq!(metric(fleet.shard_metrics, "bigfleet_shard_session_identity_rejected_total"), Some(1.0));
    assert_eq!(metric(fleet.shard_metrics, "bigfleet_shard_active_sessions"), Some(1.0));

    let to = (fleet.coordinators.address(0), &Expect::Replica);
    let report = pb::ShardReport { shard_id: "other".into(), ..Default::default() };
    let join = pb::JoinRaftClusterRequest { node_id: "coordinator-2".into(), ..Default::default() };
    fleet.runtime.block_on(async {
        for (caller, is_own) in [("other", true), ("shard-0", false)] {
            let code = Box::pin(call(
                &fleet,
                caller,
                to,
                "/bigfleet.v1alpha1.Coordinator/ReportShard",
                report.clone(),
            ))
            .await;
            assert_eq!(code != Code::PermissionDenied, is_own, "{caller}");
        }
        // Both requests have the name in field 1.
        for path in ["/bigfleet.v1alpha1.Coordinator/JoinRaftCluster", "/bigfleet.raft.v1.Peer/Join"] {
            for (caller, is_own) in [("coordinator-2", true), ("coordinator-1", false)] {
                let code = Box::pin(call(&fleet, caller, to, path, join.clone())).await;
                assert_eq!(code != Code::PermissionDenied, is_own, "{caller} {path}");
            }
        }
    });
}

#[test]
fn a_cluster_reads_only_about_itself_and_opens_no_tunnel_for_another() {
    let fleet = Fleet::start(1);
    let east = fleet.operator("east");
    fleet.settle(&east, 2);
    fleet.certs.issue(&["cluster/west"]);
    let west = fleet.operator("west");
    fleet.settle(&west, 2);
    for command in ["machines", "sessions", "needs", "actions", "cost"] {
        assert!(
            fleet.ctl(0, "east", &[command, "-ojson"]).contains("east") || command == "cost",
            "{command}"
        );
        let foreign = fleet.ctl(0, "west", &[command, "-ojson"]);
        assert!(!foreign.contains("east"), "{command}: {foreign}");
    }
    assert!(fleet.ctl(1, "west", &["machines", "--cluster=east"]).contains("can only ask about itself"));

    let _runtime = fleet.runtime.enter();
    let options = fleet.certs.options("west", Expect::Role(Role::Shard));
    let channel = channel::connect_lazy(&fleet.shard_addr.to_string(), &options).unwrap();
    let mut request = tonic::Request::new(futures::stream::pending::<pb::TunnelData>());
    request.metadata_mut().insert(bigfleet_net::tunnel::CLUSTER_ID, "east".parse().unwrap());
    let mut client = pb::cluster_tunnel_client::ClusterTunnelClient::new(channel);
    assert_eq!(
        fleet.runtime.block_on(client.open_tunnel(request)).unwrap_err().code(),
        Code::PermissionDenied
    );
}
