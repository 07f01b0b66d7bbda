# docker build --tag pawl .
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags=-s -o /pawl ./cmd/pawl && mkdir /store
RUN go run ./sdk/pack -only-notices -out /licenses && cp LICENSE /licenses && \
    cp /usr/share/doc/ca-certificates/copyright /licenses/ca-certificates.txt

FROM scratch
LABEL org.opencontainers.image.version="1.14.0"
COPY --from=build /licenses /usr/share/doc/pawl
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /pawl /usr/local/bin/
# A new named volume gets the owner of this directory.
COPY --from=build --chown=65532:65532 /store /var/lib/pawl
USER 65532:65532
ENV PATH=/usr/local/bin PAWL_CONFIG=/etc/pawl/pawl.yaml
HEALTHCHECK --interval=5s --timeout=6s CMD ["pawl", "check", "--ready"]
ENTRYPOINT ["pawl"]
CMD ["serve"]
