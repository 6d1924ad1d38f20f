# Three brokers, a Redis with two replicas and three Sentinels, and this host's agent, for Linux with Docker.
# The dashboard is on http://127.0.0.1:7800/#/cluster. Brokers 2 and 3 serve it on the ports 7832 and 7833.
#
#   docker compose --file packaging/compose/cluster.yml up --build
#   docker compose --file packaging/compose/cluster.yml exec broker-1 cat /secret/admin-password
#   docker compose --file packaging/compose/cluster.yml exec broker-1 strobe cluster status
#   docker compose --file packaging/compose/cluster.yml down --volumes     # removes all data
#
# Sign in as admin, with the password that the second command prints.
# The services use the host's network on loopback, which every local user can reach. So Redis and the Sentinels
# require a password. It is generated at the first start, and kept in the volume redis-secret.
# The brokers form the cluster from their settings (docs/operate/unattended.md).
name: strobe

x-build: &build
  context: ../..
  dockerfile: packaging/container/Dockerfile
  target: server
x-redis: &redis
  image: redis:7
  network_mode: host
  user: redis
  # The brokers' group, which may read the password.
  group_add: ["7800"]
  volumes: ["redis-secret:/redis-secret:ro"]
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
    - --store=redis+sentinel://127.0.0.1:7811,127.0.0.1:7812,127.0.0.1:7813/strobe/0?password_file=/redis-secret/password&sentinel_password_file=/redis-secret/password

services:
  # The password goes into a configuration file, because every local user can read a command line.
  redis-1: &redis-server
    <<: *redis
    depends_on: { secret: { condition: service_completed_successfully } }
    environment: { PORT: "7821" }
    command:
      - sh
      - -ec
      - |
        umask 077
        password=$$(cat /redis-secret/password)
        cat > /tmp/redis.conf <<END
        port $$PORT
        bind 127.0.0.1
        save ""
        maxmemory-policy noeviction
        requirepass $$password
        masterauth $$password
        $${PRIMARY_PORT:+replicaof 127.0.0.1 $$PRIMARY_PORT}
        END
        exec redis-server /tmp/redis.conf
  redis-2: { <<: *redis-server, environment: { PORT: "7822", PRIMARY_PORT: "7821" } }
  redis-3: { <<: *redis-server, environment: { PORT: "7823", PRIMARY_PORT: "7821" } }

  # A Sentinel rewrites its configuration file, so each creates its own.
  sentinel-1: &sentinel
    <<: *redis
    depends_on: [redis-1]
    environment: { PORT: "7811" }
    command:
      - sh
      - -ec
      - |
        umask 077
        password=$$(cat /redis-secret/password)
        cat > /tmp/sentinel.conf <<END
        port $$PORT
        bind 127.0.0.1
        requirepass $$password
        sentinel monitor strobe 127.0.0.1 7821 2
        sentinel auth-pass strobe $$password
        sentinel down-after-milliseconds strobe 2000
        sentinel failover-timeout strobe 10000
        END
        exec redis-server /tmp/sentinel.conf --sentinel
  sentinel-2: { <<: *sentinel, environment: { PORT: "7812" } }
  sentinel-3: { <<: *sentinel, environment: { PORT: "7813" } }

  # Creates the secrets that are missing. The agent's token and Redis's password get volumes of their own, without the
  # fleet's private key.
  secret:
    build: *build
    network_mode: none
    user: "0"
    volumes: ["secret:/secret", "token:/token", "redis-secret:/redis-secret"]
    command:
      - sh
      - -ec
      - |
        strobe cluster secret /secret
        chown -R 7800:7800 /secret
        install -m 400 /secret/agent-token /token/
        if [ ! -s /redis-secret/password ]; then
          umask 077
          od -An -v -N32 -tx1 /dev/urandom | tr -d ' \n' > /redis-secret/password
        fi
        chown 0:7800 /redis-secret/password
        chmod 440 /redis-secret/password

  broker-1:
    <<: *broker
    volumes: ["broker-1:/var/lib/strobe", "secret:/secret:ro", "redis-secret:/redis-secret:ro"]
    environment:
      STROBE_BROKER_NAME: 127.0.0.1:7801
      STROBE_BROKER_LISTEN: 127.0.0.1:7801
      STROBE_LISTEN: 127.0.0.1:7800
  broker-2:
    <<: *broker
    volumes: ["broker-2:/var/lib/strobe", "secret:/secret:ro", "redis-secret:/redis-secret:ro"]
    environment:
      STROBE_BROKER_NAME: 127.0.0.1:7802
      STROBE_BROKER_LISTEN: 127.0.0.1:7802
      STROBE_LISTEN: 127.0.0.1:7832
  broker-3:
    <<: *broker
    volumes: ["broker-3:/var/lib/strobe", "secret:/secret:ro", "redis-secret:/redis-secret:ro"]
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

volumes: { secret: {}, token: {}, redis-secret: {}, broker-1: {}, broker-2: {}, broker-3: {}, agent: {} }
