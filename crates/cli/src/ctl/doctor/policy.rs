//! The checks of the fleet policy.

use bigfleet_inspect::policy::{self, Finding};
use bigfleet_proto::v1alpha1::{GetStatusResponse, PolicyStatus, ShardLiveness, ShardStatusEntry};

use super::{Report, Verdict};
use crate::ctl::Context;
use crate::ctl::policy::{ask_each, policies};

impl Report {
    fn add_findings(&mut self, findings: impl IntoIterator<Item = Finding>) {
        for finding in findings {
            self.add(
                if finding.is_failure { Verdict::Fail } else { Verdict::Warn },
                "policy",
                finding.message,
            );
        }
    }

    /// With `asks_coordinator`, [`Self::fleet_policy`] checks the names of clusters against all shards instead.
    pub(super) fn shard_policy(&mut self, status: &GetStatusResponse, asks_coordinator: bool) {
        self.checked_shard = Some(status.shard_id.clone());
        let Some(own) = &status.policy else { return };
        let mut findings = policy::of_shard(own);
        if !asks_coordinator {
            findings.extend(policy::misspelt_clusters(&[(&status.shard_id, own)], false));
        }
        if findings.is_empty() && own.file.is_empty() {
            self.add(Verdict::Ok, "policy", "none; each cluster is limited by its pools or a quota");
        } else if findings.is_empty() {
            self.add(Verdict::Ok, "policy", format!("{}, sha256 {}", own.file, policy::short_hash(own)));
        }
        self.add_findings(findings);
    }

    pub(super) async fn fleet_policy(&mut self, context: &Context, mut shards: Vec<ShardStatusEntry>) {
        let registered = shards.len();
        shards.retain(|shard| shard.liveness() != ShardLiveness::Dead);
        let (answers, errors) = ask_each(context, &shards).await;
        // Only a warning: the shards' addresses may be unreachable from here although the fleet is healthy.
        for error in errors {
            self.add(Verdict::Warn, "policy", format!("not checked: {error}"));
        }
        let none = PolicyStatus::default();
        let policies = policies(&answers, &none);
        self.add_findings(policy::differing_files(&policies));
        if answers.len() == registered {
            self.add_findings(policy::misspelt_clusters(&policies, true));
        }
        for GetStatusResponse { shard_id, policy, .. } in answers.iter().map(|answer| &answer.status) {
            if self.checked_shard.as_ref() != Some(shard_id) {
                self.target = format!("shard {shard_id}");
                self.add_findings(policy.iter().flat_map(policy::of_shard));
            }
        }
    }
}
