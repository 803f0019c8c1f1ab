# One static executable, run as a non-root user. Build it from the repository's root, which has the provider kit.
FROM rust:1.100-bookworm AS build
COPY . /src
WORKDIR /src/providers/ec2
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/providers/ec2/target \
    cargo rustc --locked --release --bin bigfleet-provider-ec2 -- -Ctarget-feature=+crt-static \
    && cp target/release/bigfleet-provider-ec2 /

FROM scratch
# To verify AWS's endpoints.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY providers/ec2/data/README.md providers/ec2/data/LICENSE /licenses/prices/
COPY --from=build /bigfleet-provider-ec2 /
USER 65532:65532
ENTRYPOINT ["/bigfleet-provider-ec2"]
