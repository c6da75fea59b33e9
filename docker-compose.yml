# Four dkv nodes on one machine, with clients on 127.0.0.1:8501 to 8504, and etcd's on 8371 to 8374:
#   docker compose up -d --build
# conf/compose/dkv.conf configures them.
# docs/containers.md describes the profiles n5, more, tls, redis and monitoring.

x-dkv: &dkv
  image: "dkv:${DKV_IMAGE_TAG:-latest}"
  pull_policy: never # n1 builds it
  # Only root can read a private clone. The script then starts dkvd as user 10001, without capabilities.
  # The clone may be mounted noexec, and a user that you set may be unable to read the script.
  # If the script is missing, Docker mounts a directory in its place.
  entrypoint:
    - sh
    - -c
    - |
      [ -d /usr/local/bin/dkvd ] || [ ! -r /usr/local/bin/dkvd ] || exec sh /usr/local/bin/dkvd "$$@"
      echo "scripts/compose-node is missing or unreadable; see docs/containers.md." >&2
      echo "An edit that replaces dkv.conf needs a restart, not SIGHUP." >&2
      [ "$$(id -u):$$(id -g)" != 0:10001 ] || exec setpriv --reuid=10001 --keep-groups /usr/sbin/dkvd "$$@"
      exec /usr/sbin/dkvd "$$@"
    - sh
    - --config=/etc/dkv-compose/dkv.conf
  user: "0:10001"
  # With these, root can also do all that user 10001 can, as your own commands may expect.
  cap_add: [CHOWN, DAC_OVERRIDE, FOWNER, KILL, SETGID, SETUID]
  tmpfs: ["/etc/dkv-current:mode=755", "/usr/local/sbin:mode=755,exec"]
  healthcheck:
    test: [CMD, /usr/sbin/dkvd, --config, /etc/dkv-compose/dkv.conf, --health]
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 30s

# In /etc/dkv, the shared file would hide a node's own.
x-conf: &conf "./conf/compose/dkv.conf:/etc/dkv-compose/dkv.conf:ro,z"
x-conf-dir: &conf-dir "./conf/compose:/run/dkv-compose:ro,z"
x-script: &script "./scripts/compose-node:/usr/local/bin/dkvd:ro,z"

x-environment: &environment
  HOME: /var/lib/dkv # a shell would get the read-only /root
  # Each of these overrides the file if you set it.
  DKV_STORAGE_PLUGIN:
  DKV_STORAGE_REDIS_SERVER:
  DKV_TRANSPORT_PLUGIN:

# Only root can write to a node's TLS volume. If it were read-only, no file could be mounted in it.
services:
  n1:
    <<: *dkv
    build: .
    hostname: n1
    environment:
      <<: *environment
      DKV_NODE_NAME: n1
      DKV_ETCD_ADVERTISE: "127.0.0.1:8371"
    ports: ["127.0.0.1:8501:8500", "127.0.0.1:8371:2379"]
    volumes: ["n1:/var/lib/dkv", "n1-tls:/etc/dkv", *conf, *conf-dir, *script]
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
      DKV_ETCD_ADVERTISE: "127.0.0.1:8372"
    ports: ["127.0.0.1:8502:8500", "127.0.0.1:8372:2379"]
    volumes: ["n2:/var/lib/dkv", "n2-tls:/etc/dkv", *conf, *conf-dir, *script]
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
      DKV_ETCD_ADVERTISE: "127.0.0.1:8373"
    ports: ["127.0.0.1:8503:8500", "127.0.0.1:8373:2379"]
    volumes: ["n3:/var/lib/dkv", "n3-tls:/etc/dkv", *conf, *conf-dir, *script]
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
      DKV_ETCD_ADVERTISE: "127.0.0.1:8374"
    ports: ["127.0.0.1:8504:8500", "127.0.0.1:8374:2379"]
    volumes: ["n4:/var/lib/dkv", "n4-tls:/etc/dkv", *conf, *conf-dir, *script]
    networks:
      clients:
      peers:
        aliases: [n4-peer]

  # Not in cluster.peers, so it advertises its own address.
  n5:
    <<: *dkv
    profiles: [n5]
    hostname: n5
    environment:
      <<: *environment
      DKV_NODE_NAME: n5
      DKV_PEER_ADVERTISE: "n5-peer:8300"
      DKV_ETCD_ADVERTISE: "127.0.0.1:8375"
    ports: ["127.0.0.1:8505:8500", "127.0.0.1:8375:2379"]
    volumes: ["n5:/var/lib/dkv", "n5-tls:/etc/dkv", *conf, *conf-dir, *script]
    networks:
      clients:
      peers:
        aliases: [n5-peer]

  # Each replica takes its container's host name as node name and address. That name must resolve
  # to the network peers, so they are on no other. They cannot use TLS: all would share one key.
  more:
    <<: *dkv
    profiles: [more]
    environment: *environment
    volumes: [*conf, *conf-dir, *script]
    networks: [peers]

  # No persistence: the nodes refill it from their snapshots and logs.
  redis:
    image: "redis:7"
    profiles: [redis]
    command: ["redis-server", "--save", "", "--protected-mode", "no"]
    restart: unless-stopped
    read_only: true
    security_opt: ["no-new-privileges:true"]
    networks: [peers]

  prometheus:
    image: "prom/prometheus:v2.53.0"
    profiles: [monitoring]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["./contrib/monitoring:/etc/prometheus:ro", "prometheus:/prometheus"]
    networks: [clients, peers]
    # Prometheus runs as nobody. If that user cannot read the clone, each start gives it a copy.
    user: "0:65534"
    cap_add: [DAC_OVERRIDE, KILL, SETGID, SETUID]
    tmpfs: ["/run/prometheus:mode=755"]
    entrypoint:
      - sh
      - -ec
      - |
        [ $$# != 0 ] || set -- --config.file=/etc/prometheus/prometheus.yml --storage.tsdb.path=/prometheus
        [ "$$(id -u):$$(id -g)" = 0:65534 ] || exec /bin/prometheus "$$@"
        if ! su -s /bin/sh -c 'cat /etc/prometheus/*.yml' nobody >/dev/null 2>&1; then
          echo "Prometheus reads a copy of contrib/monitoring. An edit needs a restart, not SIGHUP."
          cp -R /etc/prometheus /run/prometheus/conf
          chmod -R a+rX /run/prometheus/conf
          for word; do
            shift
            set -- "$$@" "$$(printf %s "$$word" | sed 's|/etc/prometheus/|/run/prometheus/conf/|')"
          done
        fi
        exec su -s /bin/prometheus -- nobody "$$@"
      - sh

  # Creates a CA and certificates, and renews them 30 days before they expire. Each node gets only
  # its own key, and no node gets the CA's. dkvctl status asks the members at their peer names.
  certs:
    <<: *dkv
    profiles: [tls]
    user: "0:10001" # the files are root's, and the nodes can read them
    cap_add: [DAC_OVERRIDE]
    network_mode: none
    healthcheck: {disable: true}
    stop_signal: SIGKILL
    environment:
      DKV_TRANSPORT_PLUGIN:
    volumes: ["ca:/ca", "n1-tls:/nodes/n1", "n2-tls:/nodes/n2", "n3-tls:/nodes/n3", "n4-tls:/nodes/n4",
              "n5-tls:/nodes/n5", *conf]
    tmpfs: [/var/lib/dkv] # avoids an anonymous volume
    entrypoint: ["sh", "-ec"]
    command:
      - |
        if [ ! -e /ca/ca.pem ] &&
          ! dkvd --config /etc/dkv-compose/dkv.conf --dump-config --set node.name=n1 |
            grep -q '^plugin = tls '; then
          echo "The nodes have started without TLS. Choose it in conf/compose/dkv.conf."
          exit 1
        fi
        while make-certs --if-needed /ca n1=n1-peer n2=n2-peer n3=n3-peer n4=n4-peer n5=n5-peer; do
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
  prometheus: {}

networks:
  # Peer traffic: the names in cluster.peers resolve only here.
  peers:
    internal: true
  # Published ports need a network that is not internal. Its containers cannot reach each other.
  clients:
    driver_opts:
      com.docker.network.bridge.enable_icc: "false"
