# The one image of Meridian: cells, routers, operator and tools. `docker build -t meridian .`; `scripts/dist.sh image` makes one
# of the same files without Docker.
FROM rust:1-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends cmake python3 && rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/target \
    cargo build --release --locked -p meridian --target-dir /target && \
    scripts/image-root.sh /target/release/meridian /image

FROM scratch
COPY --from=build /image /
USER 65532:65532
ENTRYPOINT ["/meridian"]
