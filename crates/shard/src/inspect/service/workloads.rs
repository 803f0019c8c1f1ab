//! The `WorkloadInspect` service. It shares the limits of `ShardInspect`.

use bigfleet_proto::v1alpha1 as wire;
use bigfleet_proto::v1alpha1::workload_inspect_server::WorkloadInspect;
use bigfleet_types::{Clock as _, MachineId};
use tonic::Request;

use super::{Answer, InspectService};
use crate::control::Control;
use crate::inspect::cost_history::CostQuery;
use crate::inspect::page;
use crate::inspect::workloads::{WorkloadQuery, keep_machines, named_machines};

#[tonic::async_trait]
impl WorkloadInspect for InspectService {
    async fn list_workloads(
        &self,
        request: Request<wire::ListWorkloadsRequest>,
    ) -> Answer<wire::ListWorkloadsResponse> {
        let (request, reader) = self.admit(request).await?;
        let query = WorkloadQuery::try_from(request)?;
        let machine = query.machine.clone();
        let read = move |core: &mut Control, now| {
            (core.bills(now), machine.and_then(|id| core.machine(&id)?.cluster.clone()))
        };
        let (bills, owner) = self.gateway.ask(read).await?;
        let reports = self.sources.reports.clone();
        let list = move || {
            let response = query.list(&reports.snapshot(), &bills.unwrap_or_default(), owner.as_ref());
            (named_machines(&response.workloads), response)
        };
        let (mut named, mut response) = self.scan(list).await?;
        if !named.is_empty() {
            let own = move |core: &mut Control, _| {
                named.retain(|(id, cluster)| {
                    let machine = core.machine(&MachineId::trusted(id.as_str()));
                    machine
                        .and_then(|machine| machine.cluster.as_ref())
                        .is_some_and(|of| of.as_str() == cluster)
                });
                named
            };
            keep_machines(&mut response.workloads, &self.gateway.ask(own).await?);
        }
        Ok(reader.answer(wire::ListWorkloadsResponse { freshness: Some(self.freshness()), ..response }))
    }

    async fn get_comparison(
        &self,
        request: Request<wire::GetComparisonRequest>,
    ) -> Answer<wire::GetComparisonResponse> {
        let (request, reader) = self.admit(request).await?;
        let (cluster, costs) = (page::cluster(&request.cluster_id)?, self.sources.costs.clone());
        let pools = self.scan(move || costs.ledger().comparison.read(cluster.as_ref())).await?;
        Ok(reader.answer(wire::GetComparisonResponse { freshness: Some(self.freshness()), pools }))
    }

    async fn get_cost_history(
        &self,
        request: Request<wire::GetCostHistoryRequest>,
    ) -> Answer<wire::GetCostHistoryResponse> {
        let (request, reader) = self.admit(request).await?;
        let query = CostQuery::try_from(request)?;
        let (costs, clock) = (self.sources.costs.clone(), self.sources.clock);
        let response = self.scan(move || query.read(&costs.ledger(), clock.now())).await?;
        Ok(reader.answer(wire::GetCostHistoryResponse { freshness: Some(self.freshness()), ..response }))
    }
}
