//! Creates and deletes NodeClaims, and finds out why one has ended before its Node registered.
//!
//! Karpenter deletes a claim whose offering is sold out, often within a second, and leaves only an Event.

use std::time::{Duration, Instant};

use bigfleet_catalogue::karpenter::NodePool;
use bigfleet_provider_kit::backend::Error;
use bigfleet_provider_kit::single_use::Tags;
use bigfleet_provider_kit::{Blob, Operation, Unavailable, pb};
use bigfleet_types::CapacityType;
use http::Method;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::follow::{is_settled, read_class};
use super::{Cluster, View};
use crate::api::{self, Api, NODE_CLAIMS, NODE_POOLS, items, text};
use crate::choice::Choice;
use crate::claim::{self, Claim, TERMINATED};

/// How long after the deletion of a claim its Event may appear.
const EVENT_WITHIN: Duration = Duration::from_secs(5);
/// How long a launch waits for Karpenter to check its node class, or to try a reservation.
const DECIDED_WITHIN: Duration = Duration::from_secs(15);
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long a launch without a claim is remembered.
const REMEMBERED_FOR: Duration = Duration::from_mins(20);

pub(super) struct Launch {
    pub(super) tags: Tags,
    /// `None` for a claim that this process has not made.
    choice: Option<Choice>,
    stage: Stage,
    since: Instant,
}

#[derive(PartialEq, Eq)]
enum Stage {
    /// The request is under way.
    Creating,
    Created,
    /// The claim is gone or being deleted, and the reason is not known yet.
    Lost,
    Refused(String),
    /// The kit has terminated it.
    Ended,
}

impl Launch {
    fn new(tags: Tags, choice: Option<Choice>, stage: Stage) -> Self {
        Self { tags, choice, stage, since: Instant::now() }
    }

    pub(super) fn refusal(&self) -> Option<&str> {
        if let Stage::Refused(why) = &self.stage { Some(why) } else { None }
    }

    /// What its refusal covers.
    pub(super) fn scope(&self) -> Option<Unavailable> {
        Some(self.choice.as_ref()?.refusal(self.refusal()?))
    }

    pub(super) fn is_ended(&self) -> bool {
        self.stage == Stage::Ended
    }
}

impl View {
    /// Follows the launch of one of BigFleet's claims, which an earlier process may have created.
    pub(super) fn observe_launch(&mut self, name: &str, claim: &Claim) {
        if claim.is_registered() {
            self.launches.remove(name);
        } else if !self.launches.contains_key(name) {
            self.launches.insert(name.to_owned(), Launch::new(claim.tags.clone(), None, Stage::Created));
        }
    }

    fn set_stage(&mut self, name: &str, stage: Stage) {
        if let Some(launch) = self.launches.get_mut(name).filter(|it| !it.is_ended() && it.stage != stage) {
            (launch.stage, launch.since) = (stage, Instant::now());
        }
    }

    fn refuse(&mut self, name: &str, why: &str) {
        self.set_stage(name, Stage::Refused(why.to_owned()));
        let choice = self.launches.get(name).and_then(|launch| launch.choice.as_ref());
        if let Some(choice) = choice.filter(|choice| {
            choice.capacity_type == CapacityType::Reserved && why.contains("insufficient capacity")
        }) {
            self.learned.set_full([choice.types[0].clone(), choice.zones[0].clone()], &self.claims);
        }
    }

    /// Whether a claim has neither got a host nor been refused.
    fn is_undecided(&self, name: &str) -> bool {
        self.launches.get(name).is_some_and(|launch| matches!(launch.stage, Stage::Created | Stage::Lost))
            && !self.claims.get(name).is_some_and(Claim::is_launched)
    }

    /// The launches that may have failed.
    pub(super) fn doubtful_launches(&self) -> Vec<String> {
        let is_doubtful = |(name, launch): &(&String, &Launch)| {
            matches!(launch.stage, Stage::Created | Stage::Lost)
                && self.claims.get(*name).is_none_or(|it| it.is_deleting)
        };
        self.launches.iter().filter(is_doubtful).map(|(name, _)| name.clone()).collect()
    }
}

impl Cluster {
    /// The client and the NodePool as it is now, if that is still BigFleet's. The watch may lag behind a hand-back.
    async fn confirm(&self, pool: &str) -> Result<(Api, Value), String> {
        let api = self.api.borrow().clone()?;
        let object = api
            .get(&format!("{NODE_POOLS}/{pool}"))
            .await
            .map_err(|it| it.during("get nodepools").to_string())?;
        let object = object.ok_or_else(|| format!("NodePool {pool} is gone"))?;
        self.check(NodePool::new(&object), &self.view.lock())?;
        Ok((api, object))
    }

    pub(crate) async fn launch(
        &self,
        pool: &str,
        operation: Operation<'_>,
        tags: &Tags,
        blob: &Blob,
    ) -> Result<(), Error> {
        let (name, machine) = (claim::name(pool, operation.operation_id), operation.machine);
        if Choice::planned(machine).capacity_type != CapacityType::Reserved {
            return self.create((pool, &name), machine, tags, blob).await;
        }
        let _turn = self.reserved_launch.lock().await;
        if self.view.lock().learned.is_full(&machine.instance_type, &machine.zone) {
            return Err(Error::refused(Unavailable::offering(machine, "its capacity reservation is full")));
        }
        self.create((pool, &name), machine, tags, blob).await?;
        let began = Instant::now();
        while self.view.lock().is_undecided(&name) && began.elapsed() < DECIDED_WITHIN {
            sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    /// Waits until Karpenter has seen the last edit of a pool's node class. It would delete a claim without an Event until then.
    async fn await_class(api: &Api, pool: NodePool<'_>) -> Result<(), String> {
        let began = Instant::now();
        while read_class(api, pool)
            .await
            .map_err(|error| error.to_string())?
            .is_some_and(|class| !is_settled(&class))
        {
            if began.elapsed() >= DECIDED_WITHIN {
                return Err(format!(
                    "{} {} is not Ready; see its conditions",
                    pool.class().kind,
                    pool.class().name
                ));
            }
            sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    fn choose(&self, pool: NodePool<'_>, machine: &pb::Machine, blob: &Blob) -> Choice {
        let (planned, view) = (Choice::planned(machine), self.view.lock());
        let is_open = planned.capacity_type == CapacityType::Spot && pool.class().is_aws();
        let spot =
            || Choice::of_spot(&self.recipe(&view, pool), machine, blob, claim::may_need_devices(machine));
        is_open.then(spot).flatten().unwrap_or(planned)
    }

    async fn create(
        &self,
        (pool, name): (&str, &str),
        machine: &pb::Machine,
        tags: &Tags,
        blob: &Blob,
    ) -> Result<(), Error> {
        let _permit = self.writes.acquire().await;
        let (api, object) = self.confirm(pool).await.map_err(Error::untouched)?;
        let pool = NodePool::new(&object);
        Self::await_class(&api, pool).await.map_err(Error::untouched)?;
        let choice = self.choose(pool, machine, blob);
        let capacity_type = [choice.capacity_type.label().unwrap_or_default().to_owned()];
        let mut claim =
            claim::new(name, pool, (machine, [&choice.types, &choice.zones, &capacity_type]), tags);
        let risk_baseline = self.recipe(&self.view.lock(), pool).risk_baseline;
        claim["metadata"]["annotations"][claim::RISK] = risk_baseline.to_string().into();
        self.view
            .lock()
            .launches
            .insert(name.to_owned(), Launch::new(tags.clone(), Some(choice), Stage::Creating));
        let result = api.send_text(Method::POST, NODE_CLAIMS, &claim).await;
        self.view.lock().set_stage(name, Stage::Created);
        self.wake.notify_one();
        match result.map_err(|error| error.during("create nodeclaims")) {
            Err(error) if error.is_rejection() => {
                self.view.lock().launches.remove(name);
                Err(Error::refused(Unavailable::node_class(&machine.node_class, error.to_string())))
            }
            // 409 means that an earlier attempt has made it.
            Err(error) if error.code != 409 => Err(Error::new(error.to_string())),
            _ => Ok(()),
        }
    }

    pub(crate) async fn terminate(&self, name: &str, grace: Duration) -> Result<(), String> {
        let _permit = self.writes.acquire().await;
        let (api, path) = (self.api.borrow().clone()?, format!("{NODE_CLAIMS}/{name}"));
        let failed = |action| move |error: api::Error| error.during(action).to_string();
        if let Some(object) = api.get(&path).await.map_err(failed("get nodeclaims"))? {
            let claim = Claim::read(&object);
            if !claim.is_deleting {
                self.confirm(&claim.pool).await?;
                let options = json!({"preconditions": {"uid": claim.uid}});
                api.send(Method::DELETE, &path, &options).await.map_err(failed("delete nodeclaims"))?;
            }
            // Only after the deletion: on a claim that stays, a time in the past would later cut a drain short.
            let deadline = Timestamp::now().saturating_add(grace).unwrap_or(Timestamp::MAX);
            let annotations = json!({TERMINATED: "true", "karpenter.sh/nodeclaim-termination-timestamp": format!("{deadline:.0}")});
            let patch = json!({"metadata": {"annotations": annotations}});
            api.send(Method::PATCH, &path, &patch).await.map_err(failed("patch nodeclaims"))?;
        }
        self.view.lock().set_stage(name, Stage::Ended);
        Ok(())
    }

    /// Looks for the end of each doubtful launch.
    pub(super) async fn review_launches(&self, api: &Api) -> Result<(), api::Error> {
        let names = {
            let view = &mut *self.view.lock();
            view.launches
                .retain(|name, it| view.claims.contains_key(name) || it.since.elapsed() < REMEMBERED_FOR);
            view.doubtful_launches()
        };
        for name in names {
            // The watch may not have shown a new claim yet.
            let object =
                api.get(&format!("{NODE_CLAIMS}/{name}")).await.map_err(|it| it.during("get nodeclaims"))?;
            if object.is_some_and(|object| !Claim::read(&object).is_deleting) {
                continue;
            }
            self.view.lock().set_stage(&name, Stage::Lost);
            let path = format!(
                "/api/v1/namespaces/default/events?fieldSelector=involvedObject.name%3D{name},type%3DWarning"
            );
            // Without the Event, only the reason is unknown.
            let events = api.get(&path).await.ok().flatten().unwrap_or_default();
            let mut view = self.view.lock();
            let is_overdue =
                view.launches.get(&name).is_some_and(|launch| launch.since.elapsed() >= EVENT_WITHIN);
            let unexplained = is_overdue
                .then_some("its NodeClaim was deleted before its Node registered; see Karpenter's log");
            if let Some(why) =
                items(&events["items"]).last().map(|event| text(&event["message"])).or(unexplained)
            {
                view.refuse(&name, why);
            }
        }
        Ok(())
    }
}
