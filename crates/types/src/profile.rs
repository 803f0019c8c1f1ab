//! Requirements, topology spread and the profile that Needs are aggregated by.

use std::sync::Arc;

use sha2::{Digest, Sha256};

use crate::{Fingerprint, PenaltyBucket};

/// Label keys with special meaning.
pub mod keys {
    /// The instance type. A machine's `instance_type` field takes precedence over the label.
    pub const INSTANCE_TYPE: &str = "node.kubernetes.io/instance-type";
    /// Older name of [`INSTANCE_TYPE`].
    pub const INSTANCE_TYPE_BETA: &str = "beta.kubernetes.io/instance-type";
    /// The zone. A machine's `zone` field takes precedence over the label.
    pub const ZONE: &str = "topology.kubernetes.io/zone";
    /// Older name of [`ZONE`].
    pub const ZONE_BETA: &str = "failure-domain.beta.kubernetes.io/zone";
    /// The machine's region.
    pub const REGION: &str = "topology.kubernetes.io/region";
    /// The node's name. For a machine without this label it is the machine's id, so each machine is its own
    /// domain.
    pub const HOSTNAME: &str = "kubernetes.io/hostname";
    /// `bare-metal`, `reserved`, `on-demand` or `spot`. A machine's `capacity_type` field takes precedence
    /// over the label.
    pub const CAPACITY_TYPE: &str = "bigfleet.lucy.sh/capacity-type";
    /// Karpenter's name for [`CAPACITY_TYPE`], with the same values.
    pub const CAPACITY_TYPE_KARPENTER: &str = "karpenter.sh/capacity-type";
    /// The machine's id, as a node label.
    pub const MACHINE_ID: &str = "bigfleet.lucy.sh/machine-id";
    /// Replaces [`MACHINE_ID`] for an id that is not a valid label value: the first 32 hex digits of its
    /// SHA-256.
    pub const MACHINE_HASH: &str = "bigfleet.lucy.sh/machine-hash";

    /// The value of [`MACHINE_HASH`] for a machine id.
    #[must_use]
    pub fn machine_hash(id: &str) -> String {
        use sha2::Digest as _;
        let digest = sha2::Sha256::digest(id);
        format!("{:032x}", u128::from_be_bytes(std::array::from_fn(|at| digest[at])))
    }

    /// The name of the machine's provider. The shard sets it, except on machines of the unnamed provider.
    pub const PROVIDER: &str = "bigfleet.lucy.sh/provider";
    /// Set with [`PROVIDER`], so that one requirement can exclude an instance type at one provider only.
    pub const PROVIDER_TYPE: &str = "bigfleet.lucy.sh/provider-type";
    /// A number from 1 to 255 on the shard's copy of a slot that is like others whose Creates have failed. The engine
    /// takes such a slot only when none with a lower number, or without the label, holds the pods. No node has it.
    pub const AVOIDED: &str = "bigfleet.lucy.sh/avoided";
    /// `true` on the shard's copy of a bound machine whose host can be neither wiped nor replaced. The engine preempts it
    /// only for a cluster of the same trust group. No node has it.
    pub const KEEPS_DISK: &str = "bigfleet.lucy.sh/keeps-disk";
    /// On the shard's copy of such a machine once it leaves a cluster: that cluster. The engine gives it only to a cluster
    /// of the same trust group. No node has it.
    pub const USED_BY: &str = "bigfleet.lucy.sh/used-by";
    /// The name of the node's CapacityPool.
    pub const POOL: &str = "bigfleet.lucy.sh/pool";
    /// Karpenter's name for [`POOL`].
    pub const POOL_KARPENTER: &str = "karpenter.sh/nodepool";
    /// `true` on a machine that does not exist, and that will never be a Node.
    pub const SIMULATED: &str = "bigfleet.lucy.sh/simulated";
    /// A provider's name for the recipe, such as a launch template, by which it starts the machine.
    pub const NODE_CLASS: &str = "bigfleet.lucy.sh/node-class";
    /// The taints that a provider declares for a machine, as `KEY=VALUE:EFFECT` with commas between them. No node has it.
    pub const TAINTS: &str = "bigfleet.lucy.sh/taints";
    /// `true` on a machine whose host is launched by Configure and terminated by Drain.
    pub const SINGLE_USE: &str = "bigfleet.lucy.sh/single-use";
    /// `true` on a Failed machine whose launch was refused and left no host. No node has it.
    pub const REFUSED: &str = "bigfleet.lucy.sh/refused";
    /// The only cluster that a machine can join. No node has it.
    pub const ONLY_CLUSTER: &str = "bigfleet.lucy.sh/only-cluster";
    /// `true` on a machine whose node class would now launch a different host. No node has it.
    pub const OUTDATED: &str = "bigfleet.lucy.sh/outdated";
    /// The [`crate::HostNotice`] of a machine that has one. No node has it.
    pub const HOST_NOTICE: &str = "bigfleet.lucy.sh/host-notice";
    /// The labels whose values come from a machine's own fields.
    pub const OF_FIELDS: &[&str] =
        &[INSTANCE_TYPE, INSTANCE_TYPE_BETA, ZONE, ZONE_BETA, CAPACITY_TYPE, CAPACITY_TYPE_KARPENTER];
}

/// How a requirement tests a label.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Operator {
    /// The value is one of the listed ones.
    In = 1,
    /// The label is absent or its value is none of the listed ones.
    NotIn = 2,
    /// The label is present.
    Exists = 3,
    /// The label is absent.
    DoesNotExist = 4,
    /// All machines that serve the Need share one value of the label.
    Same = 5,
}

impl Operator {
    /// The number on the wire, 1..=5.
    #[must_use]
    pub fn number(self) -> u8 {
        self as u8
    }

    /// Converts a wire number. Returns `None` for 0 (unspecified) and unknown numbers.
    #[must_use]
    pub fn from_number(number: i32) -> Option<Self> {
        Some(match number {
            1 => Self::In,
            2 => Self::NotIn,
            3 => Self::Exists,
            4 => Self::DoesNotExist,
            5 => Self::Same,
            _ => return None,
        })
    }
}

/// One condition on a label. A profile's requirements must all hold.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Requirement {
    /// The label's key.
    pub key: Arc<str>,
    /// The operator that tests the label.
    pub operator: Operator,
    /// The operator's values. In a [`Profile`] they are sorted and have no duplicates.
    pub values: Vec<Arc<str>>,
}

/// The policy for a spread constraint that cannot be satisfied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum WhenUnsatisfiable {
    /// Unspecified; the spread is not enforced.
    Unspecified = 0,
    /// The spread is enforced: a machine that would violate it is not acquired.
    DoNotSchedule = 1,
    /// The spread is a preference and is not enforced.
    ScheduleAnyway = 2,
}

impl WhenUnsatisfiable {
    /// Converts a wire number. Returns `None` for unknown numbers.
    #[must_use]
    pub fn from_number(number: i32) -> Option<Self> {
        Some(match number {
            0 => Self::Unspecified,
            1 => Self::DoNotSchedule,
            2 => Self::ScheduleAnyway,
            _ => return None,
        })
    }
}

/// How evenly a Need's machines must spread over the values of a label.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SpreadTerm {
    /// The label's key.
    pub topology_key: Arc<str>,
    /// The largest difference between two domains, as given; values below 1 mean 1.
    pub max_skew: i32,
    /// Whether it is enforced.
    pub when_unsatisfiable: WhenUnsatisfiable,
}

/// The properties that all pods of a Need share: node requirements, topology spread, priority and penalties.
/// Resource requests are not part of it.
///
/// Always canonical: equal profiles have equal fields and equal fingerprints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    requirements: Vec<Requirement>,
    spread: Vec<SpreadTerm>,
    priority: i32,
    interruption: PenaltyBucket,
    reclamation: PenaltyBucket,
    fingerprint: Fingerprint,
}

impl Profile {
    /// Builds the canonical profile: values sorted and deduplicated in each requirement, requirements sorted by
    /// (key, operator, values) and spread terms by (key, skew, enforcement), exact duplicates dropped.
    #[must_use]
    pub fn new(
        mut requirements: Vec<Requirement>,
        mut spread: Vec<SpreadTerm>,
        priority: i32,
        interruption: PenaltyBucket,
        reclamation: PenaltyBucket,
    ) -> Self {
        for requirement in &mut requirements {
            requirement.values.sort();
            requirement.values.dedup();
        }
        requirements.sort();
        requirements.dedup();
        spread.sort();
        spread.dedup();
        let fingerprint = fingerprint(&requirements, &spread, priority, interruption, reclamation);
        Self { requirements, spread, priority, interruption, reclamation, fingerprint }
    }

    /// The requirements, in canonical order.
    #[must_use]
    pub fn requirements(&self) -> &[Requirement] {
        &self.requirements
    }

    /// The spread terms, in canonical order.
    #[must_use]
    pub fn spread(&self) -> &[SpreadTerm] {
        &self.spread
    }

    /// The priority; higher goes first.
    #[must_use]
    pub fn priority(&self) -> i32 {
        self.priority
    }

    /// The interruption penalty: the cost of losing a pod.
    #[must_use]
    pub fn interruption(&self) -> PenaltyBucket {
        self.interruption
    }

    /// The reclamation penalty: the cost of giving up the pod's machine.
    #[must_use]
    pub fn reclamation(&self) -> PenaltyBucket {
        self.reclamation
    }

    /// The profile's identity.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        self.fingerprint
    }

    /// The `Same` requirement, if the profile has one.
    #[must_use]
    pub fn same(&self) -> Option<&Requirement> {
        self.requirements.iter().find(|r| r.operator == Operator::Same)
    }
}

/// Hashes the canonical encoding, version 1: strings have a u32 length prefix, and integers are big-endian.
/// The fingerprint breaks ties between Needs, so the encoding must never change.
fn fingerprint(
    requirements: &[Requirement],
    spread: &[SpreadTerm],
    priority: i32,
    interruption: PenaltyBucket,
    reclamation: PenaltyBucket,
) -> Fingerprint {
    let mut hash = Sha256::new();
    hash.update([1u8]);
    count(&mut hash, requirements.len());
    for requirement in requirements {
        text(&mut hash, &requirement.key);
        hash.update([requirement.operator.number()]);
        count(&mut hash, requirement.values.len());
        requirement.values.iter().for_each(|value| text(&mut hash, value));
    }
    count(&mut hash, spread.len());
    for term in spread {
        text(&mut hash, &term.topology_key);
        hash.update(term.max_skew.to_be_bytes());
        hash.update([term.when_unsatisfiable as u8]);
    }
    hash.update(priority.to_be_bytes());
    hash.update([interruption.number(), reclamation.number()]);
    let digest = hash.finalize();
    let mut bytes = [0u8; 16];
    bytes.copy_from_slice(&digest[..16]);
    Fingerprint(bytes)
}

fn count(hash: &mut Sha256, n: usize) {
    hash.update(u32::try_from(n).unwrap_or(u32::MAX).to_be_bytes());
}

fn text(hash: &mut Sha256, text: &str) {
    count(hash, text.len());
    hash.update(text.as_bytes());
}
