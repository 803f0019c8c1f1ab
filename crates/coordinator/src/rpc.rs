//! The gRPC services. A call checks leadership, then its arguments, then does its work.

mod access;
mod admin;
mod oversize;
mod page;
mod public;
mod report;

use std::sync::Arc;

use bigfleet_net::tls::{Access, Tls};
use bigfleet_net::{grpc, limits};
use bigfleet_proto::v1alpha1::coordinator_admin_server::CoordinatorAdminServer;
use bigfleet_proto::v1alpha1::coordinator_server::CoordinatorServer;
use tonic_reflection::server::{Builder, Error};

use crate::node::Node;
use crate::probes::SERVICES;
use oversize::Oversize;

pub(crate) fn add_services(
    server: grpc::Server,
    node: &Arc<Node>,
    tls: Option<&Tls>,
) -> Result<grpc::Server, Error> {
    let schema = || {
        let builder =
            Builder::configure().register_encoded_file_descriptor_set(bigfleet_proto::FILE_DESCRIPTOR_SET);
        SERVICES.into_iter().fold(builder, Builder::with_service_name)
    };
    let public = CoordinatorServer::new(public::Service::new(node.clone(), Access::new("coordinator", tls)));
    let admin = CoordinatorAdminServer::new(admin::Service(node.clone()));
    Ok(server
        .tls_with_rules(tls, "coordinator", access::RULES)
        .add_service(Oversize(public.max_decoding_message_size(limits::CALL_BYTES)))
        .add_service(Oversize(admin.max_decoding_message_size(limits::CALL_BYTES)))
        .add_service(node.replica.peer_service())
        .add_service(schema().build_v1()?)
        .add_service(schema().build_v1alpha()?))
}
