//! The command-line flags that a case may set.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use bigfleet_decide::policy::PolicyFile;
use bigfleet_operator::placement::{DisruptionPolicy, PoolMode};
use bigfleet_shard::io::Input;
use k8s_openapi::api::core::v1::Taint;

use crate::settings::Flags;
use crate::world::World;

impl World {
    /// Sets flags, such as `--reclaim-after=15s`, for the next start of a program. Those of the operator replace
    /// its earlier ones. The shard's `--actuation-paused` and those of the provider apply at once.
    ///
    /// The program `simulator` has `--plan-time` and `--pod-patch-time` for operators that start later, and `--scheduler-lag`.
    ///
    /// # Errors
    /// A flag is malformed, or the simulator does not have it.
    pub fn set_flags(&mut self, program: &str, flags: &str) -> Result<()> {
        if program == "operator" {
            let disruption = std::mem::take(&mut self.flags.operator).disruption;
            self.flags.operator.disruption = disruption;
            self.flags.operator.set_bootstrap("", "");
            self.flags.force_delete_at_deadline = false;
            self.provider.bootstrap_taints.clear();
        }
        flags.replace("--node-taints ", "--node-taints=").split_whitespace().try_for_each(|flag| {
            self.set_flag(program, flag).with_context(|| format!("cannot simulate `{program} {flag}`"))
        })
    }

    /// Sets `--pod-demand` for the next start of each operator. [`World::start_all`] then starts no pod controller.
    pub fn set_pod_demand(&mut self, on: bool) {
        self.note(None, format!("--pod-demand={on}"));
        self.flags.pod_demand = on;
    }

    /// Writes the `--disruption-file` of every operator. Those that run reload it.
    ///
    /// # Errors
    /// The text is invalid, and the earlier one stays in force.
    pub fn set_disruption_file(&mut self, text: &str) -> Result<()> {
        self.note(None, format!("the disruption file is {text}"));
        let policy = DisruptionPolicy::parse(text).map(Arc::new);
        for operator in self.sites.iter_mut().filter_map(|site| site.operator.as_mut()) {
            operator.reload(self.now, policy.as_ref().ok().cloned());
        }
        self.flags.operator.disruption = policy?;
        Ok(())
    }

    /// Gives every shard that runs a fleet policy with these rules, until it restarts.
    ///
    /// # Errors
    /// The rules are invalid.
    pub fn set_policy(&mut self, rules: &str) -> Result<()> {
        let text = format!("format: bigfleet.policy/v1\n{rules}");
        let file = PolicyFile::parse("policy", text.as_bytes()).map_err(|error| anyhow!("{error}"))?;
        for shard in self.shards.iter_mut().flatten() {
            let policy = file.for_saved_fleet(None).map_err(|error| anyhow!("{error}"))?;
            shard.control.set_fleet_policy(self.now, Some(policy));
        }
        Ok(())
    }

    /// Creates or removes the `PAUSE` file of every shard.
    pub fn pause_shards(&mut self, is_paused: bool) {
        self.note(None, format!("the shard's pause is {}", if is_paused { "on" } else { "off" }));
        self.flags.is_paused = is_paused;
        for shard in self.shards.iter_mut().flatten() {
            shard.control.handle(self.now, Input::Paused(is_paused));
            shard.core_wake = Some(self.now);
        }
    }

    fn set_flag(&mut self, program: &str, flag: &str) -> Result<()> {
        let (name, value) = flag.split_once('=').context("write it as --NAME=VALUE")?;
        let duration = || -> Result<Duration> { Ok(bigfleet_types::duration::parse(value)?) };
        let Flags { shard, operator, .. } = &mut self.flags;
        match (program, name) {
            ("shard", "--reclaim-after") => shard.policy.reclaim_after = duration()?,
            ("shard", "--reclaim-grace") => shard.policy.reclaim_grace = duration()?,
            ("shard", "--on-demand-idle-hold") => shard.policy.on_demand_idle_hold = duration()?,
            ("shard", "--actuation-paused") => self.pause_shards(value.parse()?),
            // The simulated operator always serves both.
            ("operator", "--capacity-buffers" | "--provisioning-requests") if value == "true" => {}
            ("operator", "--force-delete-at-deadline") => {
                self.flags.force_delete_at_deadline = value.parse()?
            }
            ("operator", "--steering") => operator.steering = value.parse()?,
            ("operator", "--replace-after") => operator.replace_after = duration()?,
            ("operator", "--bootstrap-revision") => value.clone_into(&mut operator.bootstrap_revision),
            ("operator", "--drain-stall-timeout") => operator.drain_stall_timeout = duration()?,
            ("operator", "--node-failure-timeout") => operator.node_failure_timeout = duration()?,
            ("operator", "--startup-taint-timeout") => operator.startup_taint_timeout = duration()?,
            ("operator", "--node-taints") => {
                operator.set_bootstrap("", value);
                let taints = value.split(',').map(taint).collect::<Option<_>>();
                self.provider.bootstrap_taints =
                    taints.context("write taints as KEY=VALUE:EFFECT[@LABEL=VALUE]")?;
            }
            ("operator", "--pools") if value == "off" => operator.pools = PoolMode::Off,
            ("provider", "--async-stock-out") => {
                self.provider.sold_out = value.split(',').map(Into::into).collect()
            }
            ("provider", "--fail-launches") => {
                self.provider.launches.failing = value.split(',').map(Into::into).collect()
            }
            ("provider", "--refuse-spot") => {
                self.provider.launches.spot_refusal = (!value.is_empty()).then(|| value.to_owned())
            }
            ("provider", "--image") => self.provider.image = value.parse()?,
            ("provider", "--image-for-type") => self.provider.image_type = Some(value.into()),
            ("provider", "--ignore-labels") => self.provider.launches.ignores_labels = value.parse()?,
            ("provider", "--ignore-taints") => self.provider.launches.ignores_taints = value.parse()?,
            ("provider", "--outdated") => {
                let slot = self.provider.slot_of(value).context("no machine has this node")?;
                Arc::make_mut(&mut slot.machine).launch.is_outdated = true;
            }
            ("provider", "--host-notice") => {
                let (node, notice) =
                    value.split_once(':').context("write it as NODE:NOTICE, or NODE: for none")?;
                let slot = self.provider.slot_of(node).context("no machine has this node")?;
                Arc::make_mut(&mut slot.machine).launch.host_notice =
                    bigfleet_types::HostNotice::from_label(notice);
            }
            ("provider", "--configure-latency") => self.provider.configure_time = duration()?,
            ("simulator", "--plan-time") => self.flags.plan_time = duration()?,
            ("simulator", "--pod-patch-time") => self.flags.pod_patch_time = duration()?,
            ("simulator", "--scheduler-lag") => {
                let lag = duration()?;
                self.sites.iter_mut().for_each(|site| site.cluster.scheduler_lag = lag);
            }
            ("pod-controller", "--unmanaged-node-selector") => {
                let (label, value) = value.split_once('=').context("write the selector as LABEL=VALUE")?;
                self.settings.unmanaged_nodes = Some((label.to_owned(), value.to_owned()));
            }
            _ => bail!("the simulator does not have this flag"),
        }
        Ok(())
    }
}

/// A taint, and the label that a machine needs to get it.
fn taint(text: &str) -> Option<(Taint, Option<String>)> {
    let (text, label) =
        text.split_once('@').map_or((text, None), |(text, label)| (text, Some(label.to_owned())));
    let (pair, effect) = text.split_once(':')?;
    let (key, value) = pair.split_once('=')?;
    let value = Some(value.to_owned());
    Some((Taint { key: key.to_owned(), value, effect: effect.to_owned(), time_added: None }, label))
}
