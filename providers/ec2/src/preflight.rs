//! `--preflight`: checks what launches need, and prints a line for each check. It changes nothing.

use std::collections::BTreeSet;
use std::fmt::Display;

use bigfleet_provider_kit::CapacityType;
use bigfleet_provider_kit::single_use::{HostState, NodeClass, Offering, Tags, tags};

use crate::config::Class;
use crate::failure::Failure;
use crate::launch::Launch;
use crate::market::Market;
use crate::platform::{Ec2, no_offering};
use crate::{hosts, prices, user_data};

/// About the size of the `NodeConfig` that the operator renders, most of which is the cluster's CA.
const USUAL_BOOTSTRAP_BYTES: usize = 2500;

#[derive(Default)]
struct Report {
    failures: usize,
}

impl Report {
    fn check<T>(&mut self, what: impl Display, result: Result<T, impl Display>) -> Option<T> {
        match &result {
            Ok(_) => println!("ok    {what}"),
            Err(error) => println!("FAIL  {what}: {error}"),
        }
        self.failures += usize::from(result.is_err());
        result.ok()
    }
}

fn note(text: impl Display) {
    println!("note  {text}");
}

/// EC2 answers a dry run that would have worked with an error.
fn dry_run(result: Result<(), Failure>) -> Result<(), Failure> {
    result.or_else(|error| if error.code == "DryRunOperation" { Ok(()) } else { Err(error) })
}

pub(crate) async fn run(ec2: &Ec2) -> Result<(), String> {
    let (mut report, region) = (Report::default(), &ec2.aws.region);
    let hosts =
        report.check(format!("list instances in {region}"), hosts::list(&ec2.aws, &ec2.name, None).await);
    match hosts.iter().flatten().map(|it| &it.host).find(|host| host.state == HostState::Starting) {
        Some(host) => {
            let result = dry_run(ec2.send_termination(&host.id, true).await);
            report.check(format!("dry run of terminating {}", host.id), result);
        }
        None => note("ec2:TerminateInstances can be checked only while the provider has an instance"),
    }
    if let Some(queue) = &ec2.queue {
        report.check("read the interruptionQueue", queue.probe(&ec2.aws).await);
    }
    for (cluster, nodes) in &ec2.nodes {
        report.check(format!("read the Nodes of cluster {cluster}"), nodes.readiness().await);
    }
    let market = report.check("read instance types and their zones", ec2.market().await);
    if let Some(market) = market.as_ref().filter(|_| ec2.classes.iter().any(Class::has_spot)) {
        report.check("read spot prices", market.spot_failure.as_ref().map_or(Ok(()), Err));
    }
    if region != prices::REGION {
        note(format!("on-demand prices are those of {}, unless onDemandPrices sets them", prices::REGION));
    }
    for class in &ec2.classes {
        Box::pin(check_class(&mut report, ec2, class, market.as_ref())).await;
    }
    match report.failures {
        0 => Ok(()),
        failures => Err(format!("{failures} of the preflight checks failed")),
    }
}

async fn check_class(report: &mut Report, ec2: &Ec2, class: &Class, market: Option<&Market>) -> Option<()> {
    let (name, recipe) = (&class.name, ec2.recipe(class).await);
    let template = report.check(format!("{name}: launch template and image"), recipe.template.as_ref());
    let subnets = report.check(format!("{name}: subnets"), recipe.subnets.as_ref());
    let (template, subnets, sources) = (template?, subnets?, ec2.sources(class, &recipe, market?));
    let user_data = user_data::merge(&template.user_data, &[b'#'; USUAL_BOOTSTRAP_BYTES]);
    let user_data = report.check(format!("{name}: room in the user data"), user_data).unwrap_or_default();

    let (NodeClass { mut offerings, .. }, withheld) = sources.node_class(&ec2.aws.region);
    for entry in &withheld {
        note(format!("{name}: {} types are not used: {}", entry.instance_types.len(), entry.reason));
        offerings.retain(|it| !entry.instance_types.contains(&it.instance_type));
    }
    let types = BTreeSet::from_iter(offerings.iter().map(|it| &it.instance_type)).len();
    let cause = || withheld.first().map_or_else(|| no_offering(template), |it| it.reason.clone());
    let has_any = if types == 0 { Err(cause()) } else { Ok(()) };
    report.check(format!("{name}: {} offerings of {types} types", offerings.len()), has_any);
    let unpriced = sources.types().into_iter().map(|it| it.name.as_str());
    let unpriced = Vec::from_iter(unpriced.filter(|name| ec2.prices.on_demand(name).is_none()));
    if !unpriced.is_empty() {
        note(format!("{name}: add {} to onDemandPrices to use them on demand", unpriced.join(", ")));
    }

    let (tags, mut tried) = (Tags::from([(tags::PROVIDER.to_owned(), ec2.name.clone())]), BTreeSet::new());
    for Offering { instance_type, zone, capacity_type, .. } in &offerings {
        let (subnet, is_spot) = (&subnets.get(zone)?.id, *capacity_type == CapacityType::Spot);
        if tried.insert((zone, is_spot)) {
            let launch = Launch {
                class,
                template,
                subnet,
                instance_type,
                is_spot,
                tags: &tags,
                user_data: &user_data,
            };
            let result = ec2.launcher.send(&ec2.aws, &launch.request().dry_run(true)).await.map(drop);
            let purchase = if is_spot { "spot" } else { "on-demand" };
            report
                .check(format!("{name}: dry run of {purchase} {instance_type} in {subnet}"), dry_run(result));
        }
    }
    Some(())
}
