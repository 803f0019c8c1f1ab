//! Creates and deletes NodeClaims, and finds out why one has ended before its Node registered.
//!
//! Karpenter deletes a claim whose offering is sold out, often within a second, and leaves only an Event.

use std::time::{Duration, Instant};

use bigfleet_catalogue::karpenter::NodePool;
use bigfleet_provider_kit::backend::Error;
use bigfleet_provider_kit::single_use::Tags;
use bigfleet_provider_kit::{Operation, Unavailable};
use http::Method;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{Cluster, View};
use crate::api::{self, Api, NODE_CLAIMS, NODE_POOLS, items, text};
use crate::claim::{self, Claim, TERMINATED};

/// How long after the deletion of a claim its Event may appear.
const EVENT_WITHIN: Duration = Duration::from_secs(5);
/// How long a launch without a claim is remembered.
const REMEMBERED_FOR: Duration = Duration::from_mins(20);

pub(super) struct Launch {
    pub(super) tags: Tags,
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
    fn new(tags: Tags, stage: Stage) -> Self {
        Self { tags, stage, since: Instant::now() }
    }

    pub(super) fn refusal(&self) -> Option<&str> {
        if let Stage::Refused(why) = &self.stage { Some(why) } else { None }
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
            self.launches.insert(name.to_owned(), Launch::new(claim.tags.clone(), Stage::Created));
        }
    }

    fn set_stage(&mut self, name: &str, stage: Stage) {
        if let Some(launch) = self.launches.get_mut(name).filter(|it| !it.is_ended() && it.stage != stage) {
            (launch.stage, launch.since) = (stage, Instant::now());
        }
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
    ) -> Result<(), Error> {
        let _permit = self.writes.acquire().await;
        let (api, object) = self.confirm(pool).await.map_err(Error::untouched)?;
        let name = claim::name(pool, operation.operation_id);
        let claim = claim::new(&name, NodePool::new(&object), operation.machine, tags);
        self.view.lock().launches.insert(name.clone(), Launch::new(tags.clone(), Stage::Creating));
        let result = api.send_text(Method::POST, NODE_CLAIMS, &claim).await;
        self.view.lock().set_stage(&name, Stage::Created);
        self.wake.notify_one();
        match result.map_err(|error| error.during("create nodeclaims")) {
            Err(error) if error.is_rejection() => {
                self.view.lock().launches.remove(&name);
                Err(Error::refused(Unavailable::node_class(&operation.machine.node_class, error.to_string())))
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
                view.set_stage(&name, Stage::Refused(why.to_owned()));
            }
        }
        Ok(())
    }
}
