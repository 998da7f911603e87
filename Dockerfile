# A static jlq and nothing else, run by a user who is not root:
#
#   docker build --pull -t jlq .
#   docker run --rm --user "$(id -u):$(id -g)" -v "$PWD:/logs" jlq tail -n 5 app.jsonl
#   app | docker run --rm -i -v jlq:/logs jlq append --wrap-text orders
#
# Logs have mode 0600 by default, so a bind mount needs --user with their owner.
# On Docker Desktop, write to named volumes only: flock does not exclude a second
# writer on its bind mounts.

# The tag selects the latest patch release of Go, which has its security fixes.
FROM golang:1.27-alpine AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION=
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -buildid= -X main.release=$VERSION" -o /out/jlq ./cmd/jlq \
	&& go run ./packaging/extras /out/extras \
	&& mkdir -p /out/logs /out/root/tmp \
	&& chmod 1777 /out/root/tmp

FROM scratch
# Any user can write to /tmp. It is copied through its parent, because COPY keeps
# only the modes of what a directory contains.
COPY --from=build /out/root/ /
COPY --from=build /out/jlq /usr/bin/jlq
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:65532 /out/logs /logs
COPY LICENSE /usr/share/doc/jlq/copyright
COPY --from=build /out/extras/THIRD_PARTY_LICENSES /usr/share/doc/jlq/
ENV TMPDIR=/tmp
USER 65532:65532
WORKDIR /logs
VOLUME /logs
ENTRYPOINT ["/usr/bin/jlq"]
