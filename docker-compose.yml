# Four nodes on one machine: docker compose up --build, then
#   curl -X PUT --data world http://127.0.0.1:8501/kv/hello
#   curl http://127.0.0.1:8502/kv/hello
# Four voters need three for a quorum, so one of them may be lost, as with three.
#
# A fifth node, on port 8505, which joins by itself:
#   docker compose --profile n5 up -d
# Any number of nodes, without TLS and without ports of their own:
#   docker compose --profile more up -d --scale more=2
# One that is taken away for good is removed from the cluster: docs/operations.md, "Members".
#
# With the data in Redis, in a server that all four share:
#   export DKV_STORAGE_PLUGIN=redis DKV_STORAGE_REDIS_SERVER=redis:6379
#   docker compose --profile redis up --build
# Nodes that have data already are changed one after another: docs/storage.md.
#
# With TLS, for nodes and clients; the service certs makes the certificates:
#   export DKV_TRANSPORT_PLUGIN=tls
#   docker compose --profile tls up --build
#   docker compose exec -T n1 cat /etc/dkv/ca.pem > ca.pem
#   curl --cacert ca.pem -X PUT --data world https://127.0.0.1:8501/kv/hello
# A node that is there before its certificate ends, and is started again. Later starts need no variable, until
# "down -v" deletes the volumes. Keep the profile: certs makes new certificates before the old ones expire.
# The fifth node has a certificate too:
#   docker compose --profile tls --profile n5 up -d
# The service more has none. For a sixth node, add an n6 wherever this file has n5, with another port.

x-dkv: &dkv
  image: "dkv:${DKV_IMAGE_TAG:-latest}"
  build: .
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s

x-environment: &environment
  DKV_CLUSTER_PEERS: "n1=n1-peer:8300, n2=n2-peer:8300, n3=n3-peer:8300, n4=n4-peer:8300"
  DKV_STORAGE_PLUGIN: "${DKV_STORAGE_PLUGIN:-lmdb}"
  DKV_STORAGE_REDIS_SERVER: # as it is set outside, if it is
  DKV_TRANSPORT_PLUGIN: # likewise
  # All of the container's addresses, for the one on the inner network can change when a container is
  # taken off it and back. The others' traffic goes over the inner network, which their names are of;
  # the port is published nowhere, but who is on the clients' network reaches it: put nobody else there.
  DKV_PEER_LISTEN: "0.0.0.0:8300"
  # Who is on the inner network may join, and so may a node that lost its volume.
  DKV_CLUSTER_AUTO_JOIN: "yes"
  # Without TLS the nodes need not prove who they are. With it they do, and this changes nothing.
  DKV_PEER_INSECURE: "yes"

services:
  n1:
    <<: *dkv
    hostname: n1
    environment:
      <<: *environment
      DKV_NODE_NAME: n1
    ports: ["127.0.0.1:8501:8500"]
    volumes: ["n1:/var/lib/dkv", "n1-tls:/etc/dkv:ro"]
    networks:
      clients:
      peers:
        aliases: [n1-peer]
  n2:
    <<: *dkv
    hostname: n2
    environment:
      <<: *environment
      DKV_NODE_NAME: n2
    ports: ["127.0.0.1:8502:8500"]
    volumes: ["n2:/var/lib/dkv", "n2-tls:/etc/dkv:ro"]
    networks:
      clients:
      peers:
        aliases: [n2-peer]
  n3:
    <<: *dkv
    hostname: n3
    environment:
      <<: *environment
      DKV_NODE_NAME: n3
    ports: ["127.0.0.1:8503:8500"]
    volumes: ["n3:/var/lib/dkv", "n3-tls:/etc/dkv:ro"]
    networks:
      clients:
      peers:
        aliases: [n3-peer]
  n4:
    <<: *dkv
    hostname: n4
    environment:
      <<: *environment
      DKV_NODE_NAME: n4
    ports: ["127.0.0.1:8504:8500"]
    volumes: ["n4:/var/lib/dkv", "n4-tls:/etc/dkv:ro"]
    networks:
      clients:
      peers:
        aliases: [n4-peer]

  # It is not among the first members, so it says where the others reach it.
  n5:
    <<: *dkv
    profiles: [n5]
    hostname: n5
    environment:
      <<: *environment
      DKV_NODE_NAME: n5
      DKV_PEER_ADVERTISE: "n5-peer:8300"
    ports: ["127.0.0.1:8505:8500"]
    volumes: ["n5:/var/lib/dkv", "n5-tls:/etc/dkv:ro"]
    networks:
      clients:
      peers:
        aliases: [n5-peer]

  # Any number of them. Each has the name of its container, which its volume remembers, and by which the others
  # find it. It must mean the inner network, so they are on no other.
  # They cannot use TLS. All copies of a service get the same files, so each could speak as any other.
  more:
    <<: *dkv
    profiles: [more]
    environment: *environment
    networks: [peers]

  # It keeps nothing on disk: the nodes have the data in their logs and snapshots, and fill it again.
  redis:
    image: "redis:7"
    profiles: [redis]
    command: ["redis-server", "--save", "", "--protected-mode", "no"]
    restart: unless-stopped
    read_only: true
    security_opt: ["no-new-privileges:true"]
    networks: [peers]

  # Makes a CA and the certificates, and new ones 30 days before they expire. A node gets its own key, and
  # nothing but this service sees that of the CA.
  certs:
    <<: *dkv
    profiles: [tls]
    user: "0:10001" # the files are root's, and the nodes can read them
    network_mode: none
    healthcheck: {disable: true}
    stop_signal: SIGKILL
    environment:
      DKV_TRANSPORT_PLUGIN:
    volumes: ["ca:/ca", "n1-tls:/nodes/n1", "n2-tls:/nodes/n2", "n3-tls:/nodes/n3", "n4-tls:/nodes/n4",
              "n5-tls:/nodes/n5"]
    tmpfs: [/var/lib/dkv] # or it gets a volume without a name
    entrypoint: ["sh", "-ec"]
    command:
      - |
        if [ ! -e /ca/ca.pem ] && [ "$$DKV_TRANSPORT_PLUGIN" != tls ]; then
          echo "The nodes have started without TLS. For TLS: export DKV_TRANSPORT_PLUGIN=tls"
          exit 1
        fi
        while make-certs --if-needed /ca n1 n2 n3 n4 n5; do
          for n in n1 n2 n3 n4 n5; do
            install -C -m 640 /ca/$$n.key /ca/$$n.pem /ca/ca.pem /nodes/$$n
            printf '%s\n' '[transport]' 'plugin = tls' '[transport "tls"]' 'ca = /etc/dkv/ca.pem' \
              "cert = /etc/dkv/$$n.pem" "key = /etc/dkv/$$n.key" >/nodes/$$n/dkv.conf
          done
          sleep 1d
        done

volumes:
  n1: {}
  n2: {}
  n3: {}
  n4: {}
  n5: {}
  n1-tls: {}
  n2-tls: {}
  n3-tls: {}
  n4-tls: {}
  n5-tls: {}
  ca: {}

networks:
  # The nodes talk to each other here, and here only: their peer names exist on no other network.
  peers:
    internal: true
  # A published port needs a network with a way out; its containers can't reach one another.
  clients:
    driver_opts:
      com.docker.network.bridge.enable_icc: "false"
