# make dist && docker build --file deploy/Dockerfile --tag distlog dist/image
#
# The image has the two programs, their libraries and the time zones: no shell, no package manager. Mount the configuration, the certificates,
# and a data folder that belongs to the user 65532.
FROM scratch
COPY . /
ENV PATH=/usr/bin
USER 65532:65532
EXPOSE 8400 8081 9092
ENTRYPOINT ["/usr/bin/distlogd"]
CMD ["serve", "--config", "/etc/distlog/distlogd.yaml"]
