//! The CronJob controller. Every schedule is taken for `* * * * *`.

use bigfleet_types::UnixNanos;
use k8s_openapi::api::batch::v1::Job;

use super::controllers::owned_by;
use super::objects::{self, Pod};
use super::{Cluster, Timer};

const MINUTE_NANOS: i64 = 60_000_000_000;

impl Cluster {
    pub(super) fn schedule_cron_job(&mut self, name: &str) {
        let next = UnixNanos((self.now.0 / MINUTE_NANOS + 1) * MINUTE_NANOS);
        self.timers.set(next, Timer::RunCronJob(name.to_owned()));
    }

    /// Replaces the previous Job, unless that is unfinished, as with `concurrencyPolicy: Forbid`.
    pub(super) fn run_cron_job(&mut self, name: &str) {
        let Some(cron_job) = self.cron_jobs.get(name) else { return };
        let previous = self.jobs.get(name).map(|job| objects::uid(&job.metadata));
        let is_unfinished = |pod: &Pod| pod.is_active() && previous.is_some() && pod.owner_uid() == previous;
        if !self.pods.values().any(is_unfinished) {
            let metadata = owned_by("CronJob", &cron_job.metadata, name.to_owned());
            let mut job = Job { metadata, spec: cron_job.spec.job_template.spec.clone(), status: None };
            self.admit(&mut job.metadata);
            self.jobs.insert(name.to_owned(), job);
            self.wake_controllers();
        }
        self.schedule_cron_job(name);
    }
}
