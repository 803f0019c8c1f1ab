//! `bigfleet ctl export`.

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use bigfleet_proto::v1alpha1::ExportStateRequest;
use clap::ArgMatches;
use tonic::Status;

use super::Context;
use super::client::Shard;
use super::output::notice;
use crate::outcome::Outcome;

const WHAT: &str = "an export";

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let Some(path) = matches.get_one::<PathBuf>("file").filter(|path| *path != Path::new("-")) else {
        return Ok(download(context, &mut std::io::stdout()).await?);
    };
    let cannot_write = || format!("cannot write {}", path.display());
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut partial = tempfile::NamedTempFile::new_in(folder).with_context(cannot_write)?;
    download(context, &mut partial).await?;
    partial.as_file().sync_all().with_context(cannot_write)?;
    partial.persist(path).map_err(|failed| failed.error).with_context(cannot_write)?;
    Ok(())
}

async fn download(context: &Context, to: &mut impl Write) -> anyhow::Result<()> {
    let shard = Shard::new(context)?;
    let stream = shard.call(async |client| client.export_state(ExportStateRequest {}).await).await;
    let mut stream = stream.map_err(|status| shard.error(WHAT, status))?;
    let silent =
        |_| Status::deadline_exceeded(format!("no data for {} s (--timeout)", context.timeout.as_secs()));
    loop {
        let next = tokio::time::timeout(context.timeout, stream.message()).await.map_err(silent).flatten();
        let Some(chunk) = next.map_err(|status| shard.error(WHAT, status))? else { return Ok(to.flush()?) };
        to.write_all(&chunk.data).context("cannot write the export")?;
        chunk.warnings.iter().for_each(|warning| notice(&format!("the export is not exact: {warning}")));
    }
}
