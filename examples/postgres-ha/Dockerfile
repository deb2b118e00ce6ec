# Do not use Debian 12: with its Patroni, a returning primary can undo acknowledged commits.
FROM debian:13

# The fixed IDs keep the volumes readable for a rebuilt image.
RUN groupadd --gid 999 postgres \
 && useradd --uid 999 --gid 999 --home-dir /var/lib/postgresql postgres \
 && install -d -o postgres -g postgres /data /dumps /var/lib/postgresql \
 && mkdir -p /etc/postgresql-common/createcluster.d \
 && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/none.conf

ARG PACKAGES="postgresql-17 patroni python3-etcd etcd-server etcd-client haproxy"
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends $PACKAGES \
 && localedef -i en_US -f UTF-8 en_US.UTF-8 \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb /etc/ssl/private/*

# Patroni also reads from an etcd member that is behind. An old primary can then take itself for the
# leader again, and undo acknowledged commits. With this change, every read needs etcd's quorum.
ARG CLIENT=/usr/lib/python3/dist-packages/patroni/dcs/etcd3.py
RUN sed -i "s/\(params\['serializable'\] =\).*/\1 False/" $CLIENT \
 && grep -qF "params['serializable'] = False" $CLIENT

COPY --chmod=755 bin/ /usr/local/bin/
ENV PATH=/usr/lib/postgresql/17/bin:$PATH LANG=en_US.UTF-8
USER postgres
