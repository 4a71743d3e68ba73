# The one image of Meridian: cells, routers, operator and tools. `docker build -t meridian .`; scripts/image.sh makes the same
# without Docker. The build needs 8 GiB of memory, or `--build-arg LAYOUT=no`.
FROM rust:1-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends cmake llvm-19 postgresql-contrib && rm -rf /var/lib/apt/lists/*
ARG LAYOUT=yes
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/target \
    CARGO_TARGET_DIR=/target scripts/release.sh --train && \
    scripts/image-root.sh /target/release/meridian /image

FROM scratch
COPY --from=build /image /
USER 65532:65532
ENTRYPOINT ["/meridian"]
