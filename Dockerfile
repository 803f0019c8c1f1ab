# The image that `cargo xtask dist` also makes: one static executable, run as a non-root user.
FROM rust:1.100-bookworm AS build
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/target \
    cargo rustc --locked --package bigfleet --bin bigfleet --profile dist -- -Ctarget-feature=+crt-static \
    && cp target/dist/bigfleet /bigfleet

FROM scratch
COPY --from=build /bigfleet /bigfleet
USER 65532:65532
ENTRYPOINT ["/bigfleet"]
