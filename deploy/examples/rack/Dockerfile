# An image for the chart bigfleet-baremetal: BigFleet with a shell and the usual tools of hooks. See docs/rack.md.
ARG BIGFLEET
FROM ${BIGFLEET} AS bigfleet

FROM debian:stable-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates curl ipmitool openssh-client \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 65532 --home-dir /tmp bigfleet
COPY --from=bigfleet /bigfleet /bigfleet
USER 65532
