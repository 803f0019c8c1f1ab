//! The images of the providers in `providers/`. They have the same files as those of their Dockerfiles.

use anyhow::{Context, Result};
use cargo_metadata::MetadataCommand;
use clap::ValueEnum;

use crate::workspace::{self, cargo};

/// Where Debian and its derivatives keep the trusted certificates, and where the EC2 provider looks for them.
const CA_BUNDLE: &str = "etc/ssl/certs/ca-certificates.crt";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Provider {
    Karpenter,
    Ec2,
    ClusterApi,
}

/// The files of an image, by path. The first is the executable.
type Files = Vec<(String, Vec<u8>)>;

impl Provider {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Karpenter => "karpenter",
            Self::Ec2 => "ec2",
            Self::ClusterApi => "cluster-api",
        }
    }

    /// Builds its static executable. Returns its version and the files of its image.
    pub(super) fn build(self, is_dev: bool) -> Result<(String, Files)> {
        let folder = workspace::root().join("providers").join(self.name());
        let program = format!("bigfleet-provider-{}", self.name());
        let metadata =
            MetadataCommand::new().current_dir(&folder).no_deps().exec().context("cargo metadata failed")?;
        let version = metadata.packages.first().context("the provider has no package")?.version.to_string();
        let (profile, output) = if is_dev { ("dev", "debug") } else { ("release", "release") };
        let mut build = cargo(["rustc", "--locked", "--bin", &program, "--profile", profile]);
        workspace::run(build.current_dir(&folder).args([
            "--",
            "-Ctarget-feature=+crt-static",
            "-Cstrip=symbols",
        ]))?;
        let mut sources =
            vec![(program.clone(), metadata.target_directory.join(output).join(program).into())];
        if self == Self::Ec2 {
            sources.push((CA_BUNDLE.to_owned(), std::path::Path::new("/").join(CA_BUNDLE)));
            sources.extend(
                ["README.md", "LICENSE"]
                    .map(|name| (format!("licenses/prices/{name}"), folder.join("data").join(name))),
            );
        }
        let read = |(name, path): (String, std::path::PathBuf)| {
            let bytes = std::fs::read(&path)
                .with_context(|| format!("cannot read {}, which the image needs", path.display()))?;
            Ok((name, bytes))
        };
        Ok((version, sources.into_iter().map(read).collect::<Result<_>>()?))
    }
}
