//! Domains, clusters, quotas and providers, written and read back.

use std::time::Duration;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_proto::v1alpha1::domain_status_entry::State;
use bigfleet_proto::v1alpha1::provider_status_entry::Health;
use tonic::Code;

use super::group::{Group, PROVIDER_ADDRESS, RACK, assign, eventually, quota, racks, report};

fn bind(cluster: &str, shard: &str) -> pb::BindClusterRequest {
    pb::BindClusterRequest { cluster_id: cluster.into(), shard_id: shard.into(), move_cluster: false }
}

#[tokio::test]
async fn domain_writes_are_idempotent_and_a_conflict_names_the_owner() {
    let group = Group::start(1).await;
    group.register(&["shard-a", "shard-b"]).await;
    for request in
        [assign("shard-b", "r1"), assign("shard-a", "r3"), assign("shard-a", "r2"), assign("shard-a", "r2")]
    {
        call!(group, public.assign_domain(request)).unwrap();
    }
    assert_eq!(group.assignments().await, ["r2>shard-a", "r3>shard-a", "r1>shard-b"]);

    let taken = call!(group, public.assign_domain(assign("shard-b", "r2"))).unwrap_err();
    assert!(taken.code() == Code::AlreadyExists && taken.message().contains("shard-a"), "{taken}");
    assert_eq!(
        call!(group, public.assign_domain(assign("nobody", "r9"))).unwrap_err().code(),
        Code::NotFound
    );
    let batch =
        pb::AssignDomainsRequest { shard_id: "shard-b".into(), domains: racks(["r9", "r2"]), force: true };
    assert_eq!(call!(group, admin.assign_domains(batch)).unwrap_err().code(), Code::AlreadyExists);

    let unassign = pb::UnassignDomainRequest { topology_key: RACK.into(), topology_value: "r3".into() };
    call!(group, public.unassign_domain(unassign)).unwrap();
    call!(group, public.unassign_domain(unassign)).unwrap();
    assert_eq!(group.assignments().await, ["r2>shard-a", "r1>shard-b"]);
}

#[tokio::test]
async fn removing_a_shard_removes_its_domains_and_clusters() {
    let group = Group::start(1).await;
    group.register(&["a"]).await;
    call!(group, public.assign_domain(assign("a", "r1"))).unwrap();
    call!(group, admin.bind_cluster(bind("east", "a"))).unwrap();
    let remove = pb::RemoveShardRequest { shard_id: "a".into() };
    call!(group, public.remove_shard(remove)).unwrap();
    let status = group.status().await;
    assert_eq!((status.shards, status.domains, status.clusters, group.reports().await), (0, 0, 0, vec![]));
    assert_eq!(call!(group, public.remove_shard(remove)).unwrap_err().code(), Code::NotFound);
}

#[tokio::test]
async fn a_moved_domain_is_withheld_until_its_previous_owner_confirms() {
    let group = Group::start(1).await;
    group.register(&["a", "b"]).await;
    call!(group, public.assign_domain(assign("a", "r1"))).unwrap();
    call!(group, admin.unassign_domains(pb::UnassignDomainsRequest { domains: racks(["r1"]), force: false }))
        .unwrap();
    let request =
        pb::AssignDomainsRequest { shard_id: "b".into(), domains: racks(["r1", "r2"]), force: false };
    let waiting = call!(group, admin.assign_domains(request)).unwrap().waiting;
    assert_eq!(waiting.len(), 1);
    assert_eq!((waiting[0].state(), &waiting[0].waiting_for[..]), (State::Withheld, &["a".to_owned()][..]));
    let only_waiting = pb::ListDomainStatusesRequest { waiting_only: true, ..Default::default() };
    assert_eq!(call!(group, admin.list_domain_statuses(only_waiting)).unwrap().domains, waiting);
    assert_eq!(group.report(report("b", 2)).await.assignment.unwrap().domains.len(), 1);

    let assignment_revision = group.report(report("a", 2)).await.assignment.unwrap().revision;
    group.report(pb::ShardReport { assignment_revision, coordinator_term: 1, ..report("a", 3) }).await;
    let released = async || {
        call!(group, admin.list_domain_statuses(only_waiting)).unwrap().domains.is_empty().then_some(())
    };
    eventually("the release", released).await;
    assert_eq!(group.report(report("b", 3)).await.assignment.unwrap().domains.len(), 2);
}

#[tokio::test]
async fn pages_of_domains_cover_the_list_once() {
    let group = Group::start(1).await;
    group.register(&["a", "b"]).await;
    let all = racks((0..1_200).map(|n| format!("r{n:04}")));
    for (shard, domains) in [("a", &all[..200]), ("b", &all[200..])] {
        let request =
            pb::AssignDomainsRequest { shard_id: shard.into(), domains: domains.to_vec(), force: false };
        call!(group, admin.assign_domains(request)).unwrap();
    }
    for (shard, page_size, sizes, expected) in
        [("", 0, [1_000, 200], &all[..]), ("a", 100, [100, 100], &all[..200])]
    {
        let mut request =
            pb::ListDomainStatusesRequest { shard_id: shard.into(), page_size, ..Default::default() };
        let mut values = Vec::new();
        for size in sizes {
            let page = call!(group, admin.list_domain_statuses(request)).unwrap();
            assert_eq!(page.domains.len(), size);
            values.extend(page.domains.into_iter().map(|domain| domain.value));
            request.page_token = page.next_page_token;
        }
        assert_eq!((racks(values), request.page_token.as_str()), (expected.to_vec(), ""));
    }
}

#[tokio::test]
async fn a_binding_changes_only_after_it_is_removed() {
    let group = Group::start(1).await;
    group.register(&["shard-a", "shard-b"]).await;
    for request in [bind("west", "shard-a"), bind("east", "shard-a"), bind("east", "shard-a")] {
        call!(group, admin.bind_cluster(request)).unwrap();
    }
    let taken = call!(group, admin.bind_cluster(bind("east", "shard-b"))).unwrap_err();
    assert!(taken.code() == Code::AlreadyExists && taken.message().contains("shard-a"), "{taken}");
    call!(group, admin.unbind_cluster(pb::UnbindClusterRequest { cluster_id: "east".into() })).unwrap();
    call!(group, admin.bind_cluster(bind("east", "shard-b"))).unwrap();

    let mut request = pb::ListClusterBindingsRequest { page_size: 1, ..Default::default() };
    for expected in [("east", "shard-b"), ("west", "shard-a")] {
        let page = call!(group, admin.list_cluster_bindings(request)).unwrap();
        let [binding] = &page.bindings[..] else { panic!("{page:?}") };
        assert_eq!((binding.cluster_id.as_str(), binding.shard_id.as_str()), expected);
        request.page_token = page.next_page_token;
    }
    assert_eq!(request.page_token, "");
}

#[tokio::test]
async fn quotas_are_read_back_and_a_repeated_move_moves_once() {
    let group = Group::start(1).await;
    group.register(&["a", "b"]).await;
    let set = quota(&[("a", 10), ("b", 2)]);
    call!(group, admin.set_quota(set)).unwrap();
    let listed = call!(group, public.list_quotas(pb::ListQuotasRequest {})).unwrap().allocations;
    assert_eq!(
        listed,
        [pb::QuotaAllocation { provider: set.provider, region: set.region, per_shard: set.per_shard }]
    );

    let step = pb::MoveQuotaRequest {
        provider: "aws".into(),
        region: "eu".into(),
        from_shard_id: "a".into(),
        to_shard_id: "b".into(),
        count: 3,
        expected_from_limit: Some(10),
    };
    call!(group, admin.move_quota(step)).unwrap();
    assert_eq!(call!(group, admin.move_quota(step)).unwrap_err().code(), Code::Aborted);
    let slices = call!(group, admin.list_quota_statuses(pb::ListQuotaStatusesRequest {})).unwrap().slices;
    assert_eq!(
        slices.iter().map(|slice| (slice.limit, slice.incoming)).collect::<Vec<_>>(),
        [(7, 0), (2, 3)]
    );

    call!(group, admin.set_quota(quota(&[]))).unwrap();
    assert_eq!(call!(group, public.list_quotas(pb::ListQuotasRequest {})).unwrap().allocations, []);
}

#[tokio::test]
async fn providers_are_listed_with_health_and_age() {
    let group = Group::start_with(1, |options| options.leader.suspect_after = Duration::from_secs(600)).await;
    let entry = |name: &str, address: &str| pb::ProviderEntry {
        name: name.into(),
        address: address.into(),
        region: "eu".into(),
    };
    for provider in
        [entry("gcp-eu", "gcp.test:7800"), entry("aws-eu", "old.test:1"), entry("aws-eu", PROVIDER_ADDRESS)]
    {
        call!(group, admin.upsert_provider(pb::UpsertProviderRequest { provider: Some(provider) })).unwrap();
    }
    group.register(&["a"]).await;
    let listed =
        call!(group, admin.list_provider_statuses(pb::ListProviderStatusesRequest {})).unwrap().providers;
    let seen: Vec<_> =
        listed.iter().map(|p| (p.health(), p.report_age_ms.is_some(), p.shard_ids.len())).collect();
    assert_eq!(seen, [(Health::InUse, true, 1), (Health::Unused, false, 0)]);

    call!(group, admin.remove_provider(pb::RemoveProviderRequest { name: "aws-eu".into() })).unwrap();
    let unregistered = pb::ProviderEntry { address: PROVIDER_ADDRESS.into(), ..Default::default() };
    let listed = call!(group, public.list_providers(pb::ListProvidersRequest {})).unwrap().providers;
    assert_eq!(listed, [unregistered, entry("gcp-eu", "gcp.test:7800")]);
}
