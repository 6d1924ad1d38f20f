# An agent that monitors the container's host:
#   scripts/agent-build
#   docker build --file packaging/container/Dockerfile --tag strobe-agent target/agent
#   docker run --detach --pid host --network host --read-only --cap-drop ALL --security-opt no-new-privileges \
#     --volume /:/host:ro,rslave --volume strobe-agent:/var/lib/strobe-agent \
#     strobe-agent --broker broker.example:7801 --token …
# With the host's pid and network namespaces, /proc shows the host. File systems are read under /host.
FROM debian:bookworm-slim
COPY strobe-agent /usr/bin/strobe-agent
ENV STROBE_DIR=/var/lib/strobe-agent STROBE_ROOTFS=/host STROBE_SYSFS=/host/sys STROBE_PROCFS=/host/proc
VOLUME /var/lib/strobe-agent
ENTRYPOINT ["/usr/bin/strobe-agent"]
