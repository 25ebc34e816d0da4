# shellcheck shell=bash
# What the scripts of the cluster share. CLUSTER_FOLDER has its files and logs.

# The address of the API server and of DNS. Node N is 10.200.0.1N, and its Pods are in 10.244.N.0/24.
export CONTROL_PLANE=10.200.0.1
# The options of `unshare` for a machine of its own. When its first process ends, the kernel ends all others.
export NEW_MACHINE='--net --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc'

# Repeats a command until it succeeds, for at most five minutes.
retry() {
    local end=$((SECONDS + 300))
    until "$@" >/dev/null 2>&1; do
        if ((SECONDS > end)); then "$@" && return || return; fi
        sleep 0.3
    done
}

# Prints the cgroup v1 hierarchies of this process, as NAME:PATH.
list_hierarchies() {
    awk -F: '$2 != "" { sub("name=", "", $2); print $2 ":" $3 }' /proc/self/cgroup
}

# Prints the folders of a child of this process's cgroups: list_cgroups NAME
list_cgroups() {
    list_hierarchies | sed "s|^|/sys/fs/cgroup/|; s|:||; s|$|/$1|"
}

# Moves this shell into a new child of its cgroups: enter_cgroup NAME
enter_cgroup() {
    local folder shell=$BASHPID
    for folder in $(list_cgroups "$1"); do
        mkdir "$folder"
        if [[ -e $folder/cpuset.cpus ]]; then
            cat "$folder/../cpuset.cpus" >"$folder/cpuset.cpus"
            cat "$folder/../cpuset.mems" >"$folder/cpuset.mems"
        fi
        echo "$shell" >"$folder/cgroup.procs"
    done
}

# Waits until the processes of a child cgroup have ended, and removes it: remove_cgroup NAME
remove_cgroup() {
    local folder
    for folder in $(list_cgroups "$1"); do
        if [[ -d $folder ]]; then retry find "$folder" -depth -type d -delete; fi
    done
}

# Mounts the hierarchies again, so that only the part of this cgroup namespace is visible.
mount_cgroups() {
    local hierarchy
    mount -t tmpfs tmpfs /sys/fs/cgroup
    for hierarchy in $(list_hierarchies | cut -d: -f1); do
        mkdir "/sys/fs/cgroup/$hierarchy"
        mount -t cgroup -o "${hierarchy/#systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$hierarchy"
    done
}

# Redirects the changes of a folder to another place: mount_overlay FOLDER PLACE
mount_overlay() {
    mkdir -p "$2"/{upper,work}
    mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/upper,workdir=$2/work" "$1"
}
