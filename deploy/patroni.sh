#!/bin/sh
# Starts etcd and Patroni on one of three hosts. docs/operating/cluster.md explains the setup, and `make torture` runs
# this script. In production, have your service manager start and restart both programs instead.
#
# Replace 10.0.0.1, 10.0.0.2, and 10.0.0.3 with the addresses of your hosts a, b, and c. Run the script as the user
# postgres, in the directory that has Patroni's configuration, with these environment variables:
#
#   NAME     a, b, or c
#   ADDRESS  this host's address
#   SUPERUSER_PASSWORD, REPLICATION_PASSWORD, API_PASSWORD, each with the same value on every host
#
# Keep etcd's v2 API, with which Patroni compares the leader key before writing it. With etcd3 or PATRONI_ETCD3_HOSTS,
# Patroni 3.0.2 lets a former primary overwrite that key after a network partition, and take over with stale data.
# Later versions fix this (https://github.com/patroni/patroni/pull/2689), and 4.0.6 also ignores stale etcd nodes
# (https://github.com/patroni/patroni/pull/3318). etcd 3.6 supports only the v3 API, so use it with Patroni 4.0.6 or
# later. That combination is untested.

etcd --name $NAME --data-dir etcd --enable-v2 --pre-vote \
  --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380 \
  --listen-peer-urls http://$ADDRESS:2380 --initial-advertise-peer-urls http://$ADDRESS:2380 \
  --listen-client-urls http://$ADDRESS:2379 --advertise-client-urls http://$ADDRESS:2379 2>etcd.log &

# patronictl needs the same variables, so copy these lines into its shell.
export PATRONI_NAME=$NAME PATRONI_ETCD_HOSTS=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379
export PATRONI_RESTAPI_CONNECT_ADDRESS=$ADDRESS:8008 PATRONI_POSTGRESQL_CONNECT_ADDRESS=$ADDRESS:5432
export PATRONI_POSTGRESQL_DATA_DIR=/var/lib/postgresql/pawl PATRONI_POSTGRESQL_BIN_DIR=/usr/lib/postgresql/15/bin
export PATRONI_SUPERUSER_PASSWORD="$SUPERUSER_PASSWORD" PATRONI_REPLICATION_PASSWORD="$REPLICATION_PASSWORD"
export PATRONI_RESTAPI_USERNAME=patroni PATRONI_RESTAPI_PASSWORD="$API_PASSWORD"
patroni patroni.yaml
