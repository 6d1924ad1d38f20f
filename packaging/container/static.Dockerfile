# The images of ./Dockerfile, from the static programs and without a base image. scripts/images prepares the context.
# Keep the entry points, users, variables and volumes of both files the same; tests/e2e/images-test compares them.

FROM scratch AS runtime
COPY runtime/ /
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

FROM runtime AS agent
COPY agent/ /usr/bin/
COPY agent.notices /usr/share/doc/strobe/THIRD-PARTY-NOTICES
ENV STROBE_DIR=/var/lib/strobe-agent STROBE_ROOTFS=/host STROBE_SYSFS=/host/sys STROBE_PROCFS=/host/proc
VOLUME /var/lib/strobe-agent
ENTRYPOINT ["/usr/bin/strobe-agent"]

FROM runtime AS server
# A new named volume takes its owner from /var/lib/strobe.
COPY --chown=7800:7800 state/ /var/lib/
COPY server/ /usr/bin/
COPY server.notices /usr/share/doc/strobe/THIRD-PARTY-NOTICES
USER 7800:7800
ENV STROBE_DIR=/var/lib/strobe/state
VOLUME /var/lib/strobe
EXPOSE 7800/tcp 7801/udp
CMD ["strobe", "up", "--no-agent", "--listen", "0.0.0.0:7800", "--broker-listen", "0.0.0.0:7801"]
