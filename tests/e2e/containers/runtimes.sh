#!/usr/bin/env bash
# Runs containers with Podman and containerd beside a broker and an agent, and checks their series. It needs root.
#
#   tests/e2e/containers/runtimes.sh PROGRAMS FOLDER
set -euo pipefail
programs=$1 folder=$2

# Mounts, links and processes end with the namespaces. Control groups do not.
if [ -z "${STROBE_TEST_GROUP:-}" ]; then
  export STROBE_TEST_GROUP=strobe-test-$$
  trap 'find /sys/fs/cgroup/{,*/}$STROBE_TEST_GROUP -depth -type d -exec rmdir {} + 2>/dev/null || true' EXIT
  unshare --mount --net --pid --fork --mount-proc --kill-child bash "$0" "$@"
  exit
fi
group=$STROBE_TEST_GROUP
for directory in /run /var/lib /dev/shm; do
  [[ $folder == $directory/* ]] || mount -t tmpfs -o mode=755 tmpfs $directory
done
ip link set lo up
cd "$folder"

podman() {
  command podman --cgroup-manager cgroupfs --runtime runc --events-backend none --storage-driver vfs \
    --network-config-dir "$folder/networks" "$@"
}
start() {
  podman run -d --pull never --cgroup-parent "/$group" --ulimit nofile=1024:1024 --ulimit nproc=1024:1024 "$@" >/dev/null
}
strobe() { "$programs/strobe" "$@" --dir broker; }
eventually() {
  for _ in $(seq 240); do
    "$@" && return
    sleep 0.5
  done
  echo "never so: $*"
  tail -n 20 ./*.log
  exit 1
}
has() { strobe query --json "$1" | grep -q '"value"'; }
says() { { "${@:2}" 2>&1 || true; } | grep "$1" >/dev/null; }

mkdir -p image/{bin,proc,sys,dev,etc}
cp /bin/busybox image/bin/
for name in sh sleep dd; do ln -s busybox image/bin/$name; done
tar -C image -c . | podman import -q - localhost/box:1 >/dev/null
podman save -q -o image.tar localhost/box:1

"$programs/strobe-broker" --dir broker --broker-listen 127.0.0.1:7401 >broker.log 2>&1 &
eventually strobe token create >token 2>/dev/null
"$programs/strobe-agent" --dir agent --broker 127.0.0.1:7401 --token "$(cat token)" --instance box \
  --interval.container 1s --logs '/var/lib/containers/storage/*/*/userdata/ctr.log' 2>agent.log &
printf 'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n' >containerd.toml
containerd -c containerd.toml --state /run/moved >containerd.log 2>&1 &

ip netns add own
ip link add outer type veth peer name eth0 netns own
start --name busy --network ns:/run/netns/own --cpus 0.02 --memory 64m localhost/box:1 sh -c 'while :; do :; done'
start --name shared --network ns:/run/netns/own --log-driver k8s-file localhost/box:1 sh -c 'echo hello; exec sleep 600'
start --name greedy --network host --memory 16m --memory-swap 16m localhost/box:1 \
  sh -c 'dd if=/dev/zero of=/dev/null bs=64M count=1; exec sleep 600'
eventually has 'rate(container_cpu_usage_seconds_total{name="busy", image="localhost/box:1"}[10s]) > 0.005 < 0.04'
eventually has 'container_cpu_cfs_throttled_periods_total{name="busy"} > 5'
eventually has 'container_spec_cpu_quota{name="busy"} / container_spec_cpu_period == 0.02'
eventually has 'container_memory_working_set_bytes{name="busy"} > 0 < (container_spec_memory_limit_bytes == 2^26)'
eventually has 'container_oom_events_total{name="greedy"} == 1 and container_processes == 1'
eventually has 'time() - container_start_time_seconds{name="shared"} >= 0 < 120'
eventually has 'count(container_network_receive_bytes_total{name=~"busy|shared|greedy"}) == 1'
eventually says hello strobe logs '{container="shared"}'

start --name failing --network none --restart on-failure:3 localhost/box:1 sh -c 'exit 1'
eventually has 'strobe_container_restarts_total{name="failing"} == 3'

ctr -n "$group" images import --snapshotter native image.tar >/dev/null
ctr -n "$group" run -d --snapshotter native localhost/box:1 task sleep 600
eventually has 'container_threads{name="task"} == 1'

# Without the right to read Podman's files, the agent says so and uses the short ID.
id=$(podman inspect -f '{{.Id}}' shared)
unprivileged=(setpriv --bounding-set -all --inh-caps -all "$programs/strobe-agent")
chmod 0 /var/lib/containers/storage
says "container_last_seen{.*name=\"${id:0:12}\"" "${unprivileged[@]}" --once --dir none
says 'CAP_DAC_READ_SEARCH (docs/metrics/containers.md)' "${unprivileged[@]}" doctor --dir none
chmod 700 /var/lib/containers/storage

# An installation from before the collector has it only on request.
mkdir older
cp agent/host.toml older/
says 'name="shared"' "$programs/strobe-agent" --once --dir older && exit 1
says 'name="shared"' "$programs/strobe-agent" --once --dir older --collector.container
says 'name="shared"' "$programs/strobe-agent" --once --dir older --containers true

says cAdvisor strobe status && exit 1
mkdir texts
echo "container_memory_usage_bytes{id=\"/$group/libpod-$id\",name=\"shared\"} 1" >texts/cadvisor.prom
"$programs/strobe-agent" --dir second --broker 127.0.0.1:7401 --token "$(strobe token create 2>/dev/null)" \
  --instance cadvisor --no-collector.container --textfiles texts 2>second.log &
eventually says 'also come from cAdvisor.* such as box' strobe status

podman rm -f -t 0 shared >/dev/null
eventually has 'absent(container_last_seen{name="shared"})'
podman rm -af -t 0 >/dev/null
ctr -n "$group" task rm -f task 2>/dev/null
