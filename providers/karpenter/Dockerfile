# One static executable, run as a non-root user. Build it from the repository's root, which has the provider kit.
FROM rust:1.100-bookworm AS build
COPY . /src
WORKDIR /src/providers/karpenter
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/providers/karpenter/target \
    cargo rustc --locked --release --bin bigfleet-provider-karpenter -- -Ctarget-feature=+crt-static \
    && cp target/release/bigfleet-provider-karpenter /

FROM scratch
COPY --from=build /bigfleet-provider-karpenter /
USER 65532:65532
ENTRYPOINT ["/bigfleet-provider-karpenter"]
