//! Builds a `RunInstances` request, and repeats it with the same client token until its outcome is known.

use std::time::{Duration, Instant};

use aws_sdk_ec2::operation::run_instances::builders::RunInstancesInputBuilder;
use aws_sdk_ec2::types::{
    InstanceMarketOptionsRequest, LaunchTemplateSpecification, MarketType, ResourceType, Tag,
    TagSpecification,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bigfleet_provider_kit::single_use::Tags;
use tokio::sync::{Mutex, Semaphore};

use crate::aws::Aws;
use crate::config::Class;
use crate::failure::{Failure, Kind, call};
use crate::template::Template;

/// Each concurrent request takes a connection.
const CONCURRENT: usize = 64;
/// EC2 allows two launches a second by default. Asking twice as often keeps that rate in use.
const PAUSE: Duration = Duration::from_millis(250);
/// Leaves five of a Configure's 15 minutes for the boot.
const THROTTLED_FOR: Duration = Duration::from_secs(600);
const UNANSWERED_ATTEMPTS: u32 = 5;

/// One instance to launch.
pub(crate) struct Launch<'a> {
    pub(crate) class: &'a Class,
    pub(crate) template: &'a Template,
    pub(crate) subnet: &'a str,
    pub(crate) instance_type: &'a str,
    pub(crate) is_spot: bool,
    pub(crate) tags: &'a Tags,
    pub(crate) user_data: &'a [u8],
}

impl Launch<'_> {
    pub(crate) fn request(&self) -> RunInstancesInputBuilder {
        let Template { id, version, image, interfaces, .. } = self.template;
        let template =
            LaunchTemplateSpecification::builder().launch_template_id(id).version(version.to_string());
        // By default a spot request is not repeated, ends with termination, and pays up to the on-demand price.
        let spot = InstanceMarketOptionsRequest::builder().market_type(MarketType::Spot);
        let mut request = RunInstancesInputBuilder::default()
            .min_count(1)
            .max_count(1)
            .launch_template(template.build())
            // The template may name a parameter, whose value can have changed since the revision was made.
            .image_id(image)
            .instance_type(self.instance_type.into())
            .set_instance_market_options(self.is_spot.then(|| spot.build()))
            .set_subnet_id(interfaces.is_empty().then(|| self.subnet.to_owned()))
            .set_tag_specifications(Some(self.tag_specifications()))
            .metadata_options(self.template.metadata_options())
            .user_data(STANDARD.encode(self.user_data));
        for mut interface in interfaces.iter().cloned() {
            interface.subnet_id = Some(self.subnet.to_owned());
            request = request.network_interfaces(interface);
        }
        request
    }

    /// Repeats the template's tags, so that they do not depend on how EC2 combines the two lists.
    fn tag_specifications(&self) -> Vec<TagSpecification> {
        let (instance, mut all): (Vec<_>, Vec<_>) =
            self.template.tags.iter().cloned().partition(|(of, _)| *of == ResourceType::Instance);
        all.retain(|(of, tags)| {
            !tags.is_empty() && (self.is_spot || *of != ResourceType::SpotInstancesRequest)
        });
        // EKS requires this tag of self-managed nodes.
        let cluster = self.class.eks_cluster.as_ref().unwrap_or(&self.class.cluster);
        let owned = (format!("kubernetes.io/cluster/{cluster}"), "owned".to_owned());
        let instance =
            instance.into_iter().flat_map(|(_, tags)| tags).chain([owned]).chain(self.tags.clone());
        all.push((ResourceType::Instance, instance.collect()));
        let specification = |(of, tags): (ResourceType, Tags)| {
            let tags = tags.into_iter().map(|(key, value)| Tag::builder().key(key).value(value).build());
            TagSpecification::builder().resource_type(of).set_tags(Some(tags.collect())).build()
        };
        all.into_iter().map(specification).collect()
    }
}

/// Paces the launches of one account and region.
pub(crate) struct Launcher {
    connections: Semaphore,
    /// Throttled launches queue here, so that together they ask once in each pause.
    turn: Mutex<()>,
    pause: Duration,
}

impl Launcher {
    pub(crate) fn new() -> Self {
        Self { connections: Semaphore::new(CONCURRENT), turn: Mutex::default(), pause: PAUSE }
    }

    /// Returns the instance's id. After a failure whose kind is not `Unknown`, no instance exists.
    pub(crate) async fn send(
        &self,
        aws: &Aws,
        request: &RunInstancesInputBuilder,
    ) -> Result<Option<String>, Failure> {
        let attempt = || {
            let response = call("ec2:RunInstances", request.clone().send_with(&aws.launcher));
            async { response.await.map(|it| it.instances().first().and_then(|it| it.instance_id.clone())) }
        };
        self.repeat(attempt).await
    }

    async fn repeat<T, F>(&self, attempt: impl Fn() -> F) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let (began, mut unanswered) = (Instant::now(), 0);
        loop {
            let connection = self.connections.acquire().await;
            let failure = match attempt().await {
                Ok(response) => return Ok(response),
                Err(failure) => failure,
            };
            drop(connection);
            unanswered += u32::from(failure.kind == Kind::Unknown);
            match failure.kind {
                Kind::Throttled if began.elapsed() < THROTTLED_FOR => {
                    let _turn = self.turn.lock().await;
                    tokio::time::sleep(self.pause).await;
                }
                Kind::Unknown if unanswered < UNANSWERED_ATTEMPTS => {
                    tokio::time::sleep(self.pause * (1 << unanswered)).await;
                }
                // An earlier attempt may have started the instance.
                _ if unanswered > 0 => return Err(Failure { kind: Kind::Unknown, ..failure }),
                _ => return Err(failure),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use aws_sdk_ec2::operation::run_instances::RunInstancesInput;
    use aws_sdk_ec2::types::{InstanceNetworkInterfaceSpecification, LaunchTemplateInstanceMetadataOptions};

    use super::*;
    use crate::config::tests::class;

    fn request(template: &Template, is_spot: bool) -> RunInstancesInput {
        let (class, tags) =
            (&class("eksCluster: eks"), &[("bigfleet-provider".to_owned(), "mine".to_owned())].into());
        let launch =
            Launch { class, template, subnet: "s", instance_type: "m5.large", is_spot, tags, user_data: b"" };
        launch.request().build().unwrap()
    }

    #[test]
    fn the_subnet_goes_into_the_templates_interfaces_if_it_has_any() {
        assert_eq!(request(&Template::default(), false).subnet_id(), Some("s"));
        let interfaces = vec![InstanceNetworkInterfaceSpecification::builder().groups("sg").build()];
        let request = request(&Template { interfaces, ..Template::default() }, false);
        let interface = &request.network_interfaces()[0];
        assert_eq!(
            (request.subnet_id(), interface.subnet_id(), interface.groups().len()),
            (None, Some("s"), 1)
        );
    }

    #[test]
    fn the_templates_tags_are_kept_but_cannot_change_the_owner() {
        let own: Tags =
            [("team", "web"), ("bigfleet-provider", "x")].map(|(k, v)| (k.to_owned(), v.to_owned())).into();
        let tags = vec![(ResourceType::Instance, own.clone()), (ResourceType::SpotInstancesRequest, own)];
        let template = Template { tags, ..Template::default() };
        let (on_demand, spot) = (request(&template, false), request(&template, true));
        assert!(on_demand.instance_market_options().is_none() && spot.instance_market_options().is_some());
        assert_eq!((on_demand.tag_specifications().len(), spot.tag_specifications().len()), (1, 2));
        let tags = crate::hosts::tags(on_demand.tag_specifications()[0].tags());
        assert_eq!(
            ["bigfleet-provider", "kubernetes.io/cluster/eks", "team"].map(|it| &tags[it]),
            ["mine", "owned", "web"]
        );
    }

    #[test]
    fn tags_stay_out_of_the_instance_metadata_and_its_other_options_are_kept() {
        let own = LaunchTemplateInstanceMetadataOptions::builder().instance_metadata_tags("enabled".into());
        let own = own.http_tokens("required".into()).http_put_response_hop_limit(2).build();
        for (metadata, expected) in [(None, (None, None)), (Some(own), (Some("required"), Some(2)))] {
            let sent =
                request(&Template { metadata, ..Template::default() }, false).metadata_options.unwrap();
            assert_eq!(sent.instance_metadata_tags().unwrap().as_str(), "disabled");
            assert_eq!(
                (sent.http_tokens().map(|it| it.as_str()), sent.http_put_response_hop_limit),
                expected
            );
        }
    }

    /// The outcome and the number of attempts, if the first attempts fail like this.
    async fn outcome(failures: &[Kind]) -> (Option<Kind>, usize) {
        let (launcher, attempts) = (Launcher { pause: Duration::ZERO, ..Launcher::new() }, Cell::new(0));
        let attempt = || {
            let kind = failures.get(attempts.replace(attempts.get() + 1));
            std::future::ready(
                kind.map_or(Ok(()), |kind| Err(Failure { kind: *kind, ..Failure::invalid("") })),
            )
        };
        (launcher.repeat(attempt).await.err().map(|it| it.kind), attempts.get())
    }

    #[tokio::test]
    async fn a_launch_is_refused_only_if_no_attempt_can_have_started_it() {
        assert_eq!(outcome(&[Kind::Throttled; 20]).await, (None, 21));
        assert_eq!(outcome(&[Kind::Unknown; 4]).await, (None, 5));
        assert_eq!(outcome(&[Kind::Unknown; 9]).await, (Some(Kind::Unknown), 5));
        assert_eq!(outcome(&[Kind::Throttled, Kind::Rejected]).await, (Some(Kind::Rejected), 2));
        assert_eq!(outcome(&[Kind::Unknown, Kind::Rejected]).await, (Some(Kind::Unknown), 2));
    }
}
