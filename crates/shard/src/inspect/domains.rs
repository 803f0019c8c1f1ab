//! `ListDomains`: machines and gangs by the value of one topology key.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use bigfleet_proto::v1alpha1::{DomainRow, ListDomainsRequest, ListDomainsResponse};
use bigfleet_types::{Machine, MachineState, keys};
use tonic::Status;

use super::filter::Collector;
use super::needs::Deficit;
use super::page;
use crate::control::MachineStanding;
use crate::io::Published;

const GANG_KEYS: usize = 100;

#[derive(Debug, Default)]
struct Domain {
    row: DomainRow,
    price: i128,
    deficit: Deficit,
}

#[derive(Debug)]
pub(super) struct DomainPage {
    key: String,
    after: String,
    size: usize,
    /// The first `size + 1` values after the token. An evicted value cannot return, because the largest kept
    /// value only decreases.
    domains: BTreeMap<String, Domain>,
    unlabelled: i64,
}

impl DomainPage {
    pub(super) fn new(request: &ListDomainsRequest) -> Result<Self, Status> {
        Ok(Self {
            key: if request.topology_key.is_empty() { keys::ZONE } else { &request.topology_key }.to_owned(),
            after: request.page_token.clone(),
            size: page::size(request.page_size)?,
            domains: BTreeMap::new(),
            unlabelled: 0,
        })
    }

    /// Adds the gangs of the last cycle, which takes a scan of its verdicts.
    pub(super) fn finish(mut self, published: &Published) -> ListDomainsResponse {
        let (mut gang_keys, mut gangs_without_domain) = (BTreeSet::new(), 0);
        for verdict in published.decisions.verdicts.unordered() {
            let (Some(same), Some(requirement)) = (&verdict.same, verdict.need.profile.same()) else {
                continue;
            };
            gang_keys.insert(&*requirement.key);
            if gang_keys.len() > GANG_KEYS {
                gang_keys.pop_last();
            }
            if *requirement.key != *self.key {
                continue;
            }
            match same.domain.as_deref().map(|value| self.domains.get_mut(value)) {
                None => gangs_without_domain += i64::from(!verdict.satisfied),
                Some(Some(domain)) if verdict.satisfied => domain.row.gangs_placed += 1,
                Some(Some(domain)) => {
                    domain.row.gangs_unsatisfied += 1;
                    domain.deficit.add(&verdict.residual);
                }
                Some(None) => {}
            }
        }
        let (domains, more) = page::fill(self.domains, self.size, |(value, domain)| DomainRow {
            value,
            dollars_per_hour: page::dollars(domain.price),
            deficit: Some((&domain.deficit.finish()).into()),
            ..domain.row
        });
        ListDomainsResponse {
            freshness: None,
            topology_key: self.key,
            next_page_token: domains
                .last()
                .filter(|_| more)
                .map(|last| last.value.clone())
                .unwrap_or_default(),
            domains,
            unlabelled_machines: self.unlabelled,
            gangs_without_domain,
            gang_keys: gang_keys.into_iter().map(str::to_owned).collect(),
        }
    }
}

impl Collector for DomainPage {
    fn collect<'a>(
        &mut self,
        machine: &Machine,
        billed: Option<i64>,
        _: impl Fn() -> &'a MachineStanding,
    ) -> ControlFlow<()> {
        let value = machine.attribute(&self.key).unwrap_or_default();
        self.unlabelled += i64::from(value.is_empty());
        let is_new = value > self.after.as_str() && !self.domains.contains_key(value);
        if is_new && page::make_room(&mut self.domains, self.size + 1, |last| value < last.as_str()) {
            self.domains.insert(value.to_owned(), Domain::default());
        }
        if let Some(Domain { row, price, .. }) = self.domains.get_mut(value) {
            *price += i128::from(billed.unwrap_or(0));
            *match machine.state {
                MachineState::Idle => &mut row.idle,
                MachineState::Speculative => &mut row.speculative,
                state if state.is_bound() => &mut row.bound,
                _ => &mut row.other,
            } += 1;
        }
        ControlFlow::Continue(())
    }
}
