# Builds and tests Flotilla in one stage, and keeps only the programs in the other.
#
#   docker build -t flotilla --build-arg COMMIT="$(git rev-parse HEAD)" .
#   docker run --rm -p 127.0.0.1:9092:9092 -p 127.0.0.1:9645:9645 flotilla flotilla dev --bind 0.0.0.0

FROM debian:trixie-slim AS build
WORKDIR /src
# The packages first: they change seldom.
COPY tests/lib/deps tests/lib/deps
RUN tests/lib/deps
COPY . .
ARG COMMIT
RUN cmake --preset release -B /build -DFLOTILLA_COMMIT="$COMMIT" \
 && cmake --build /build -j "$(nproc)" --target programs unit_tests
RUN ctest --test-dir /build -L '^unit$' --no-tests=error --output-on-failure -j "$(nproc)"
RUN DESTDIR=/out cmake --install /build --prefix /usr/local --strip \
 && tests/lib/deps --runtime /out/usr/local/bin/* > /out/packages

# libcurl is loaded at run time, and only for a bucket, a schema registry or an OAuth key set at a URL.
FROM debian:trixie-slim
COPY --from=build /out/packages /tmp/packages
RUN apt-get update \
 && xargs apt-get install -y --no-install-recommends libcurl4t64 ca-certificates < /tmp/packages \
 && rm -rf /var/lib/apt/lists/* /tmp/packages \
 && useradd --uid 10001 --no-create-home --shell /usr/sbin/nologin flotilla \
 && install -d -o flotilla -g flotilla /var/lib/flotilla
COPY --from=build /out/usr/local/bin/ /usr/local/bin/
COPY configs/container-broker.yaml /etc/flotilla/broker.yaml
COPY configs/container-controller.yaml /etc/flotilla/controller.yaml
USER flotilla
WORKDIR /var/lib/flotilla
VOLUME /var/lib/flotilla
CMD ["flotilla-broker", "--config", "/etc/flotilla/broker.yaml"]
