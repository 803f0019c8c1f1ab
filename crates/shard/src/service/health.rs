//! Tells the core of the problems that only the shell can find: those of certificates and of the cost history's file.

use std::time::{Duration, SystemTime};

use bigfleet_net::tls::Tls;
use bigfleet_proto::v1alpha1::ShardProblem;
use tokio::sync::mpsc;

use crate::cost_history::CostHistory;
use crate::problem::{Kind, problem};
use crate::session::{Message, ask};

const CHECK_EVERY: Duration = Duration::from_secs(5);

/// `certificates` has the name of each provider and the shard's settings for it. Runs until the decision thread has ended.
pub(super) async fn check_regularly(
    certificates: Vec<(String, Tls)>,
    history: CostHistory,
    inputs: mpsc::Sender<Message>,
) -> Option<()> {
    loop {
        let unsaved = history.save_error().map(|error| {
            let remedy = "check the disk of its --data-dir; with a full one it cannot start again";
            problem(Kind::CostNotSaved, "The shard cannot save its cost history", error, remedy)
        });
        let problems =
            certificates.iter().filter_map(|(name, tls)| expiry(name, tls)).chain(unsaved).collect();
        ask(&inputs, move |core, _| core.set_shell_problems(problems)).await?;
        tokio::time::sleep(CHECK_EVERY).await;
    }
}

fn expiry(provider: &str, tls: &Tls) -> Option<ShardProblem> {
    let certificate = tls.certificate();
    let (_, end) = certificate.validity.filter(|_| certificate.needs_renewal())?;
    let title = format!("The shard's certificate for provider {provider} expires soon");
    let cause = format!("it is valid until {}", jiff::Timestamp::try_from(end).ok()?);
    let found = problem(Kind::CertificateExpiring, title, cause, "replace the file; the shard reloads it");
    Some(ShardProblem { is_failure: end < SystemTime::now(), ..found })
}
