# Builds Strobe's two images from source. Run these in the repository's root:
#
#   docker build --file packaging/container/Dockerfile --target server --tag strobe .
#   docker build --file packaging/container/Dockerfile --target agent --tag strobe-agent .
#
# In a running server, `strobe user link` prints the link that creates the first administrator.
#
# `make images` builds smaller ones from the static programs, with static.Dockerfile.
#
# An agent that monitors the container's host. The token is in the environment, where `ps` does not show it:
#
#   export STROBE_TOKEN=…
#   docker run --detach --pid host --network host --read-only --cap-drop ALL --security-opt no-new-privileges \
#     --volume /:/host:ro,rslave --volume strobe-agent:/var/lib/strobe-agent \
#     --env STROBE_TOKEN strobe-agent --broker broker.example:7801
#
# It names the host's containers from files that root owns. For rootless containers, add --cap-add DAC_READ_SEARCH.

FROM docker.io/library/node:22-bookworm-slim AS web
WORKDIR /src/viz/web
COPY viz/web/package.json viz/web/package-lock.json ./
RUN npm ci --omit=dev --no-audit --no-fund
COPY viz/web ./
COPY docs/runbooks.md /src/docs/
RUN npm run build

# At least the rust-version of Cargo.toml, and the same Debian release as `runtime`, whose C library the programs use.
FROM docker.io/library/rust:1.95-bookworm AS source
WORKDIR /src
COPY . .
RUN cargo fetch --locked

FROM source AS build-agent
RUN scripts/agent-build --locked \
    && install -D --strip --target-directory /out target/agent/strobe-agent \
    && rm -r target

# strobe-kernel supports only these processors. clang compiles its eBPF probes.
RUN case $(dpkg --print-architecture) in amd64 | arm64) \
        apt-get update \
        && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends clang \
        && cargo build --locked --release --package strobe-kernel \
        && install --strip --target-directory /out target/release/strobe-kernel \
        && rm -r target ;; \
    esac

FROM source AS build-server
COPY --from=web /src/viz/web/dist viz/web/dist
RUN cargo build --locked --release --package strobe --package strobe-broker --package strobe-viz \
    && install -D --strip --target-directory /out \
        target/release/strobe target/release/strobe-broker target/release/strobe-viz \
    && rm -r target

FROM docker.io/library/debian:bookworm-slim AS runtime
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends ca-certificates tzdata \
    && rm -rf /var/lib/apt/lists/*
COPY LICENSE /usr/share/doc/strobe/

FROM runtime AS agent
COPY --from=build-agent /out/ /usr/bin/
ENV STROBE_DIR=/var/lib/strobe-agent STROBE_ROOTFS=/host STROBE_SYSFS=/host/sys STROBE_PROCFS=/host/proc
VOLUME /var/lib/strobe-agent
ENTRYPOINT ["/usr/bin/strobe-agent"]

FROM runtime AS server
# A new named volume takes its owner from this directory.
RUN groupadd --gid 7800 strobe \
    && useradd --uid 7800 --gid 7800 --home-dir /var/lib/strobe --shell /usr/sbin/nologin strobe \
    && install --directory --owner 7800 --group 7800 --mode 700 /var/lib/strobe
COPY --from=build-server /out/ /usr/bin/
USER 7800:7800
ENV STROBE_DIR=/var/lib/strobe/state
VOLUME /var/lib/strobe
EXPOSE 7800/tcp 7801/udp
CMD ["strobe", "up", "--no-agent", "--listen", "0.0.0.0:7800", "--broker-listen", "0.0.0.0:7801"]
