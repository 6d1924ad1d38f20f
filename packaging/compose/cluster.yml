# Three brokers, a Redis with two replicas and three Sentinels, this host's agent, and a dashboard on
# http://127.0.0.1:7800/#/cluster. This is the layout of `make cluster`, for Linux with Docker.
# Build the image from the compiled programs:
#
#   cargo build --release --bins
#   docker build --file packaging/compose/Dockerfile --tag strobe target/release
#   docker compose --file packaging/compose/cluster.yml up
#   docker compose --file packaging/compose/cluster.yml down --volumes     # removes all data
#
# All services use the host's network on loopback, where the dashboard needs no sign-in.
# On the first start, the `join` service creates the cluster and exits. Later starts reuse the state in the volume.
name: strobe

x-redis: &redis
  image: redis:7
  network_mode: host
x-broker: &broker
  image: strobe
  network_mode: host
  restart: unless-stopped
  volumes: [state:/state]
  depends_on: [sentinel-1, sentinel-2, sentinel-3]
x-store: &store redis+sentinel://127.0.0.1:7811,127.0.0.1:7812,127.0.0.1:7813/strobe/0

services:
  redis-1:
    <<: *redis
    command: [redis-server, --port, "7821", --bind, 127.0.0.1, --save, "", --maxmemory-policy, noeviction]
  redis-2:
    <<: *redis
    command: [redis-server, --port, "7822", --bind, 127.0.0.1, --save, "", --maxmemory-policy, noeviction, --replicaof, 127.0.0.1, "7821"]
  redis-3:
    <<: *redis
    command: [redis-server, --port, "7823", --bind, 127.0.0.1, --save, "", --maxmemory-policy, noeviction, --replicaof, 127.0.0.1, "7821"]

  # A Sentinel rewrites its configuration file, so each creates its own.
  sentinel-1: &sentinel
    <<: *redis
    depends_on: [redis-1]
    environment: { PORT: "7811" }
    command:
      - sh
      - -ec
      - |
        printf 'port %s\nbind 127.0.0.1\nsentinel monitor strobe 127.0.0.1 7821 2\nsentinel down-after-milliseconds strobe 2000\nsentinel failover-timeout strobe 10000\n' "$$PORT" > /data/sentinel.conf
        exec redis-server /data/sentinel.conf --sentinel
  sentinel-2: { <<: *sentinel, environment: { PORT: "7812" } }
  sentinel-3: { <<: *sentinel, environment: { PORT: "7813" } }

  broker-1:
    <<: *broker
    command: [strobe-broker, --dir, /state/broker-1, --broker-listen, "127.0.0.1:7801", --store, *store]
  broker-2:
    <<: *broker
    command: [strobe-broker, --dir, /state/broker-2, --broker-listen, "127.0.0.1:7802", --store, *store]
  broker-3:
    <<: *broker
    command: [strobe-broker, --dir, /state/broker-3, --broker-listen, "127.0.0.1:7803", --store, *store]

  join:
    image: strobe
    network_mode: host
    depends_on: [broker-1, broker-2, broker-3]
    volumes: [state:/state]
    command:
      - sh
      - -ec
      - |
        for at in 1 2 3; do until [ -S /state/broker-$$at/control.sock ]; do sleep 1; done; done
        strobe cluster status --dir /state/broker-1 || strobe cluster init --dir /state/broker-1
        for at in 2 3; do
          strobe cluster status --dir /state/broker-$$at && continue
          strobe cluster join 127.0.0.1:7801 --token "$$(strobe cluster token --dir /state/broker-1)" --dir /state/broker-$$at
          until [ "$$(strobe cluster status --dir /state/broker-1 | grep -c voter)" = $$at ]; do sleep 1; done
        done
        for one in agent viz; do
          [ -s /state/$$one.token ] || strobe token create --dir /state/broker-1 > /state/$$one.token
        done

  agent:
    image: strobe
    network_mode: host
    pid: host
    restart: unless-stopped
    depends_on: { join: { condition: service_completed_successfully } }
    volumes: [state:/state, "/:/host:ro,rslave"]
    command: [sh, -c, 'exec strobe-agent --broker 127.0.0.1:7801 --token "$$(cat /state/agent.token)" --dir /state/agent --rootfs /host --sysfs /host/sys --procfs /host/proc']

  viz:
    image: strobe
    network_mode: host
    restart: unless-stopped
    depends_on: { join: { condition: service_completed_successfully } }
    volumes: [state:/state]
    command: [sh, -c, 'exec strobe-viz --broker 127.0.0.1:7801,127.0.0.1:7802,127.0.0.1:7803 --token "$$(cat /state/viz.token)" --dir /state/viz --listen 127.0.0.1:7800']

volumes: { state: {} }
