# Builds Flotilla in one stage, and keeps only the programs in the last. Without a command, the image
# runs `flotilla dev`; see docs/reference/container-image.md.
#
#   docker build -t flotilla --build-arg COMMIT="$(git rev-parse HEAD)" .
#   docker run --rm -p 127.0.0.1:9092:9092 -p 127.0.0.1:9645:9645 flotilla
#
#   docker build -t flotilla-unit-tests --target unit-tests .
#   docker run --rm flotilla-unit-tests

FROM debian:trixie-slim AS build
WORKDIR /src
# The packages first: they change seldom. micromamba installs the tools that are newer than Debian's.
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY tests/lib/deps tests/lib/install-tools tests/lib/toolchain tests/lib/
RUN bash tests/lib/deps --only ca-certificates && bash tests/lib/deps
ENV PATH=/root/.cache/flotilla-tools/bin:$PATH
COPY . .
ARG COMMIT
RUN cmake --preset release -B /build -DFLOTILLA_COMMIT="$COMMIT" \
 && cmake --build /build -j "$(nproc)" --target programs
RUN DESTDIR=/out cmake --install /build --prefix /usr/local --strip \
 && bash tests/lib/deps --runtime /out/usr/local/bin/* > /out/packages

# The tests are this stage's command and not a RUN step, because the classic builder runs every stage
# before the last one.
FROM build AS unit-tests
CMD ["sh", "-c", "cmake --build /build -j $(nproc) --target unit_tests && ctest --test-dir /build -L '^unit$' --no-tests=error --output-on-failure -j $(nproc)"]

# libcurl is loaded at run time, and only for a bucket, a schema registry or an OAuth key set at a URL.
# With curl, an init script creates SQS queues.
FROM debian:trixie-slim
COPY --from=build /out/packages /tmp/packages
RUN apt-get update \
 && xargs apt-get install -y --no-install-recommends libcurl4t64 curl ca-certificates < /tmp/packages \
 && rm -rf /var/lib/apt/lists/* /tmp/packages \
 && useradd --uid 10001 --no-create-home --shell /usr/sbin/nologin flotilla \
 && install -d -o flotilla -g flotilla /var/lib/flotilla
COPY --from=build /out/usr/local/bin/ /usr/local/bin/
COPY configs/container-broker.yaml /etc/flotilla/broker.yaml
COPY configs/container-controller.yaml /etc/flotilla/controller.yaml
COPY configs/container/ /usr/local/bin/
# COPY keeps the modes of the checkout, which depend on its umask and file system.
# flotilla-start compares /etc/flotilla with the copy in /usr/share.
RUN chmod 755 /usr/local/bin /usr/local/bin/flotilla-start /usr/local/bin/flotilla-ready /etc/flotilla \
 && chmod 644 /etc/flotilla/* \
 && install -D -m 644 -t /usr/share/flotilla/etc /etc/flotilla/*
USER flotilla
WORKDIR /var/lib/flotilla
VOLUME /var/lib/flotilla
EXPOSE 9092 8081 8082 9645
CMD ["/usr/local/bin/flotilla-start"]
