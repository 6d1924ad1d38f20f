# Three brokers, a Redis with two replicas and three Sentinels, and this host's agent, for Linux with Docker.
# The dashboard is on http://127.0.0.1:7800/#/cluster. Brokers 2 and 3 serve it on the ports 7832 and 7833.
#
#   docker compose --file packaging/compose/cluster.yml up --build
#   docker compose --file packaging/compose/cluster.yml exec broker-1 strobe cluster status
#   docker compose --file packaging/compose/cluster.yml down --volumes     # removes all data
#
# The services use the host's network on loopback, where the dashboard needs no sign-in.
# The brokers form the cluster from their settings (docs/operate/unattended.md).
name: strobe

x-build: &build
  context: ../..
  dockerfile: packaging/container/Dockerfile
  target: server
x-redis: &redis
  image: redis:7
  network_mode: host
x-broker: &broker
  build: *build
  network_mode: host
  restart: unless-stopped
  stop_grace_period: 60s
  depends_on:
    secret: { condition: service_completed_successfully }
    sentinel-1: { condition: service_started }
    sentinel-2: { condition: service_started }
    sentinel-3: { condition: service_started }
  command:
    - strobe
    - up
    - --no-agent
    - --set=broker.seeds=127.0.0.1:7801,127.0.0.1:7802,127.0.0.1:7803
    - --set=broker.cluster_secret=/secret
    - --store=redis+sentinel://127.0.0.1:7811,127.0.0.1:7812,127.0.0.1:7813/strobe/0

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

  # Creates the secret on the first start. The agent's token gets a volume of its own, without the fleet's private key.
  secret:
    build: *build
    network_mode: none
    user: "0"
    volumes: ["secret:/secret", "token:/token"]
    command:
      - sh
      - -ec
      - |
        strobe cluster secret /secret
        chown -R 7800:7800 /secret
        install -m 400 /secret/agent-token /token/

  broker-1:
    <<: *broker
    volumes: ["broker-1:/var/lib/strobe", "secret:/secret:ro"]
    environment:
      STROBE_BROKER_NAME: 127.0.0.1:7801
      STROBE_BROKER_LISTEN: 127.0.0.1:7801
      STROBE_LISTEN: 127.0.0.1:7800
  broker-2:
    <<: *broker
    volumes: ["broker-2:/var/lib/strobe", "secret:/secret:ro"]
    environment:
      STROBE_BROKER_NAME: 127.0.0.1:7802
      STROBE_BROKER_LISTEN: 127.0.0.1:7802
      STROBE_LISTEN: 127.0.0.1:7832
  broker-3:
    <<: *broker
    volumes: ["broker-3:/var/lib/strobe", "secret:/secret:ro"]
    environment:
      STROBE_BROKER_NAME: 127.0.0.1:7803
      STROBE_BROKER_LISTEN: 127.0.0.1:7803
      STROBE_LISTEN: 127.0.0.1:7833

  agent:
    build: { <<: *build, target: agent }
    network_mode: host
    pid: host
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    depends_on: { secret: { condition: service_completed_successfully } }
    volumes: ["agent:/var/lib/strobe-agent", "token:/token:ro", "/:/host:ro,rslave"]
    command: [--broker, "127.0.0.1:7801", --token-file, /token/agent-token]

volumes: { secret: {}, token: {}, broker-1: {}, broker-2: {}, broker-3: {}, agent: {} }
