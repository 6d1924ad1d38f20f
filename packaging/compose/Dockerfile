# All Strobe programs in one image. The build context is the directory with the built programs (see cluster.yml).
FROM debian:bookworm-slim
COPY strobe strobe-agent strobe-broker strobe-viz /usr/bin/
