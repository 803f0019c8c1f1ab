//! The list of scenes.

mod bad_input;
mod failures;
mod first_node;
mod life;
mod moving;
mod rollout;

use anyhow::Result;

use super::lab::Lab;

#[derive(Debug, Clone, Copy)]
pub(super) struct Scene {
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    pub(super) play: fn(&mut Lab) -> Result<()>,
}

const fn scene(name: &'static str, play: fn(&mut Lab) -> Result<()>, about: &'static str) -> Scene {
    Scene { name, about, play }
}

pub(super) const SCRIPT: Scene = scene("story", first_node::script, "the program of --script");

pub(super) const ALL: &[Scene] = &[
    scene("first-node", first_node::first_node, "the commands of docs/first-node.md"),
    scene("move", moving::between_clusters, "a host moves to another cluster and keeps nothing of the first"),
    scene("rejoin", life::rejoin, "an Idle host whose kubelet still runs rejoins its cluster"),
    scene("rejoin-late", life::rejoin_late, "a host rejoins after Drain has stopped its kubelet"),
    scene("join", life::join, "a host joins, with labels that its kubelet may not set"),
    scene("prestop", life::prestop, "a consolidated pod ends gracefully before the provider's Drain"),
    scene("rollout", rollout::kubelet_flag, "a new kubelet flag replaces every node under a running service"),
    scene("new-host", life::new_host, "a slot's next host has another name"),
    scene("slash", life::slash, "a machine with / in its id is linked and given back"),
    scene("small", life::small, "a host has less memory than its provider declares"),
    scene("slash-busy", failures::slash_busy, "a machine with / in its id survives a short NotReady"),
    scene("reboot", failures::reboot, "a killed kubelet and a power cut cause no purchase"),
    scene("dead", failures::dead, "a kubelet dies while its containers go on"),
    scene("dead-kept", failures::dead_kept, "the same, with a provider that cannot delete hosts"),
    scene("vanished", failures::vanished, "the cloud takes a host away, and its slot is used again"),
    scene("early", failures::early, "Configure arrives before the host has booted"),
    scene("no-kubeadm", bad_input::no_kubeadm, "the machine image lacks kubeadm"),
    scene("no-runtime", bad_input::no_runtime, "the container runtime does not run"),
    scene("wrong-address", bad_input::wrong_address, "nothing listens at the API server's address"),
    scene("expired-token", bad_input::expired_token, "the token expires before the host uses it"),
    scene("refused-label", bad_input::refused_label, "the image gives the kubelet a label it may not set"),
    scene("unlabelled", bad_input::unlabelled, "a Node joins without the machine-id label"),
    scene("mislabelled", bad_input::mislabelled, "a Node joins with the label of no machine"),
];
