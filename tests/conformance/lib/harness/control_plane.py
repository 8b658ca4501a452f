"""A real etcd, kube-apiserver and kube-controller-manager on loopback, and a stand-in for the rest.

`Kubelet` does the work of the scheduler, the kubelet and the name server for one namespace. It runs
the rendered arguments, variables and volumes as `Container`s, restarts a container that
exits, updates the files of Secrets, and reports the results of the probes. It ignores resources,
affinities and seccomp. No proxy runs: the name of a Service resolves to the pods that it selects.
"""

import base64
import json
import os
import re
import secrets
import shutil
import socket
import ssl
import subprocess
import sys
import threading
import time
import traceback
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness.containers import BRIDGE, Container, Machine, Mount, Network
from harness.load import wait_until

PACKAGES = [
    "kubernetes-helm=4.2.0",
    "kubernetes-server=1.34.3",
    "kubernetes-client=1.34.3",
    "etcd=3.4.16",
    "docker-compose=5.5.1",
]
SERVER = "https://127.0.0.1:6443"
ZONE_LABEL = "topology.kubernetes.io/zone"
ZONES = ["zone-a", "zone-b", "zone-c", "zone-a"]  # One for each machine.
LIMIT = 240  # Seconds for a state to be reached.


def fetch_programs() -> Path:
    """The directory of the programs, which come from conda-forge."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    prefix = cache / "taffrail/kubernetes"
    done = prefix / "complete"
    if not done.exists() or done.read_text().split() != PACKAGES:
        if not shutil.which("micromamba"):
            sys.exit("micromamba must be on PATH, to fetch Helm and Kubernetes from conda-forge")
        shutil.rmtree(prefix, ignore_errors=True)
        create = ["micromamba", "create", "-q", "-y", "-p", str(prefix), "--override-channels"]
        subprocess.run([*create, "-c", "conda-forge", *PACKAGES], check=True)
        done.write_text("\n".join(PACKAGES))
    return prefix / "bin"


def http(
    url: str,
    context: ssl.SSLContext | None = None,
    headers: dict[str, str] | None = None,
    method: str = "GET",
    body: Any = None,
    timeout: float = 60,
) -> tuple[int, str]:
    """The status and the body; status 0 and the error if there is no response."""
    data = None if body is None else json.dumps(body).encode()
    headers = {"Content-Type": "application/json", **(headers or {})}
    opener = urllib.request.OpenerDirector()  # It uses no proxy, and raises for no status.
    opener.add_handler(
        urllib.request.HTTPSHandler(context=context) if context else urllib.request.HTTPHandler()
    )
    try:
        request = urllib.request.Request(url, data, headers, method=method)
        with opener.open(request, timeout=timeout) as response:
            return response.status, response.read().decode()
    except OSError as error:
        return 0, str(error)


class ControlPlane:
    def __init__(self, programs: Path, home: Path) -> None:
        self.programs, self.home = programs, home
        self.token = secrets.token_hex(16)
        key, certificate, config = home / "api.key", home / "api.crt", home / "kubeconfig"
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=api"]
            + ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate],
            check=True,
            capture_output=True,
        )
        self.context = ssl.create_default_context(cafile=certificate)
        (home / "tokens").write_text(f"{self.token},test,test,system:masters\n")
        cluster = {"server": SERVER, "certificate-authority": str(certificate)}
        config.touch(0o600)
        config.write_text(
            json.dumps(
                {
                    "clusters": [{"name": "test", "cluster": cluster}],
                    "users": [{"name": "test", "user": {"token": self.token}}],
                    "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
                    "current-context": "test",
                }
            )
        )
        self.variables = {"KUBECONFIG": str(config), "HOME": str(home)}
        self.start("etcd", f"--data-dir={home}/etcd")
        self.start(
            "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            "--bind-address=127.0.0.1",
            f"--advertise-address={BRIDGE}",
            f"--tls-cert-file={certificate}",
            f"--tls-private-key-file={key}",
            f"--token-auth-file={home}/tokens",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            "--service-account-issuer=https://127.0.0.1",
            "--service-cluster-ip-range=10.78.0.0/24",
            "--feature-gates=PodTopologyLabelsAdmission=true",
        )
        wait_until(lambda: self.ask("/readyz")[0] == 200, LIMIT, "kube-apiserver is ready")
        self.start(
            "kube-controller-manager",
            f"--kubeconfig={config}",
            "--controllers=statefulset,job,disruption,serviceaccount",
            "--controllers=pvc-protection,garbagecollector",
            "--leader-elect=false",
            "--secure-port=0",
        )
        for number, zone in enumerate(ZONES):
            node = {"name": f"machine-{number}", "labels": {ZONE_LABEL: zone}}
            self.call("/api/v1/nodes", "POST", {"metadata": node})

    def start(self, program: str, *arguments: str) -> None:
        with (self.home / f"{program}.txt").open("wb") as log:
            command = [str(self.programs / program), *arguments]
            subprocess.Popen(command, env=self.variables, stdout=log, stderr=log)

    def run(self, program: str, *arguments: str, text: str = "") -> tuple[int, str]:
        """The exit status of helm or kubectl, with its output if that is 0, or else its errors."""
        done = subprocess.run(
            [str(self.programs / program), *arguments],
            env=self.variables,
            input=text,
            capture_output=True,
            text=True,
            timeout=LIMIT,
        )
        return done.returncode, done.stderr if done.returncode else done.stdout

    def ask(self, path: str, method: str = "GET", body: Any = None) -> tuple[int, str]:
        headers = {"Authorization": f"Bearer {self.token}"}
        if method == "PATCH":
            headers["Content-Type"] = "application/merge-patch+json"
        return http(SERVER + path, self.context, headers, method, body)

    def call(self, path: str, method: str = "GET", body: Any = None) -> Any:
        status, text = self.ask(path, method, body)
        if not 200 <= status < 300:
            raise RuntimeError(f"{method} {path}: {status} {text}")
        return json.loads(text)

    def make_namespace(self, name: str) -> None:
        """It admits only pods that meet Kubernetes' strictest security standard."""
        labels = {f"pod-security.kubernetes.io/{m}": "restricted" for m in ("enforce", "warn")}
        self.call("/api/v1/namespaces", "POST", {"metadata": {"name": name, "labels": labels}})


def fields_of(pod: Any) -> dict[str, str]:
    """The fields that the downward API offers, by their paths."""
    meta = pod["metadata"]
    return {"metadata.name": meta["name"]} | {
        f"metadata.{kind}['{key}']": value
        for kind in ("labels", "annotations")
        for key, value in meta.get(kind, {}).items()
    }


class Pod:
    def __init__(self, spec: Any, network: Network) -> None:
        self.spec, self.network = spec, network
        self.wanted = {each["name"]: each for each in spec["spec"]["containers"]}
        self.containers: dict[str, Container] = {}
        ports = [port for each in self.wanted.values() for port in each.get("ports", [])]
        self.ports = {port["name"]: port["containerPort"] for port in ports}
        self.ready = False
        self.next_probe = time.monotonic()
        self.failures = 0

    def passes(self, probe: Any) -> bool:
        address, timeout = self.network.address, probe["timeoutSeconds"]
        if get := probe.get("httpGet"):
            url = f"http://{address}:{self.ports[get['port']]}{get['path']}"
            return 200 <= http(url, timeout=timeout)[0] < 400
        with socket.socket() as connection:
            connection.settimeout(timeout)
            return connection.connect_ex((address, self.ports[probe["tcpSocket"]["port"]])) == 0

    def probe(self, kind: str) -> bool:
        return all(self.passes(each[kind]) for each in self.wanted.values() if kind in each)

    def stop(self) -> list[int]:
        """The exit statuses of the containers that still ran."""
        seconds = self.spec["spec"]["terminationGracePeriodSeconds"]
        running = [each for each in self.containers.values() if each.process.poll() is None]
        statuses = [each.stop(seconds) for each in running]
        self.network.close()
        return statuses


class Kubelet:
    def __init__(self, plane: ControlPlane, machine: Machine, namespace: str) -> None:
        self.plane, self.machine, self.namespace = plane, machine, namespace
        self.path = f"/api/v1/namespaces/{namespace}"
        self.pods: dict[str, Pod] = {}
        self.jobs: dict[str, Pod] = {}
        self.stopped: list[str] = []  # The pods that were deleted, in order.
        self.held: set[str] = set()  # These pods are not started.
        self.before_stop: Callable[[str], None] = lambda _: None
        self.exits: list[str] = []  # The pods whose container has ended by itself, in order.
        self.problems: list[str] = []
        self.ending = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def close(self) -> None:
        self.ending.set()
        self.thread.join()
        for pod in self.pods.values():
            pod.stop()
        self.machine.set_names(self.namespace, [])

    def run(self) -> None:
        try:
            while not self.ending.wait(0.5):
                for spec in self.plane.call(f"{self.path}/pods")["items"]:
                    self.attend(spec)
                self.publish_names()
        except Exception:
            self.problems.append(traceback.format_exc())

    def attend(self, spec: Any) -> None:
        name = spec["metadata"]["name"]
        if "deletionTimestamp" in spec["metadata"]:
            if name in self.pods:
                self.before_stop(name)
                if any(statuses := self.pods[name].stop()):
                    self.problems.append(f"{name} ended with {statuses} after SIGTERM")
                del self.pods[name]
                self.stopped.append(name)
            self.plane.ask(f"{self.path}/pods/{name}?gracePeriodSeconds=0", "DELETE")
        elif name in self.pods:
            self.check(name, self.pods[name])
        elif name in self.jobs:
            self.check_job(name)
        elif name in self.held or spec["status"]["phase"] in ("Succeeded", "Failed"):
            pass
        elif "nodeName" not in spec["spec"]:
            number = spec["metadata"]["labels"].get("apps.kubernetes.io/pod-index", "0")
            target = {"kind": "Node", "name": f"machine-{number}"}
            binding = {"metadata": {"name": name}, "target": target}
            self.plane.call(f"{self.path}/pods/{name}/binding", "POST", binding)
        else:
            pod = Pod(spec, Network(self.machine))
            pod.containers = {each: self.start(pod, each) for each in pod.wanted}
            (self.jobs if spec["spec"]["restartPolicy"] == "Never" else self.pods)[name] = pod
            self.report(name, False)

    def check_job(self, name: str) -> None:
        ((each, container),) = self.jobs[name].containers.items()
        if (code := container.process.poll()) is None:
            return
        self.jobs.pop(name).stop()
        ended = {"name": each, "state": {"terminated": {"exitCode": code}}}
        status = {"phase": "Failed" if code else "Succeeded", "containerStatuses": [ended]}
        self.plane.call(f"{self.path}/pods/{name}/status", "PATCH", {"status": status})

    def check(self, name: str, pod: Pod) -> None:
        probe = pod.spec["spec"]["containers"][0]["readinessProbe"]
        if time.monotonic() < pod.next_probe:
            return
        pod.next_probe = time.monotonic() + probe["periodSeconds"]
        for each, container in pod.containers.items():
            if container.process.poll() is not None:
                self.report(name, False)
                pod.ready = False
                self.exits.append(name)
                pod.containers[each] = self.start(pod, each)
                return
        for volume in pod.spec["spec"]["volumes"]:
            if "secret" in volume or "projected" in volume:
                self.make_volume(pod.spec, volume)
        pod.failures = 0 if pod.probe("readinessProbe") else pod.failures + 1
        ready = pod.failures == 0 or (pod.ready and pod.failures < probe["failureThreshold"])
        if ready == pod.ready:
            return
        if ready and not pod.probe("livenessProbe"):
            self.problems.append(f"{name} is ready, but fails its liveness probe")
        self.report(name, ready)
        pod.ready = ready  # Set last, so that Helm finds what a test has waited for.

    def report(self, name: str, ready: bool) -> None:
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": now}
        status = {"phase": "Running", "conditions": [condition]}
        self.plane.call(f"{self.path}/pods/{name}/status", "PATCH", {"status": status})

    def start(self, pod: Pod, which: str) -> Container:
        meta, spec, container = pod.spec["metadata"], pod.spec["spec"], pod.wanted[which]
        assert container["securityContext"]["readOnlyRootFilesystem"] and "command" not in container
        fields = fields_of(pod.spec)
        variables = {
            key: value.decode()
            for each in container.get("envFrom", [])
            for key, value in self.files_of({"secret": each["secretRef"]}).items()
        } | {
            each["name"]: each.get("value")
            or fields.get(each["valueFrom"]["fieldRef"]["fieldPath"], "")
            for each in container.get("env", [])
        }
        arguments = [
            re.sub(r"\$\((\w+)\)", lambda found: variables.get(found[1], found[0]), argument)
            for argument in container["args"]
        ]
        volumes = {each["name"]: self.make_volume(pod.spec, each) for each in spec["volumes"]}
        mounts = [
            Mount(volumes[mount["name"]], mount["mountPath"], mount.get("readOnly", False))
            for mount in container["volumeMounts"]
        ]
        name, user = f"{self.namespace}-{meta['name']}", spec["securityContext"]["runAsUser"]
        return Container(
            self.machine, f"{name}-{which}", arguments, variables, mounts, user, pod.network
        )

    def files_of(self, source: Any) -> dict[str, bytes]:
        """Those of one source of a projected volume."""
        if "configMap" in source:
            data = self.plane.call(f"{self.path}/configmaps/{source['configMap']['name']}")["data"]
            return {key: text.encode() for key, text in data.items()}
        data = self.plane.call(f"{self.path}/secrets/{source['secret']['name']}")["data"]
        items = source["secret"].get("items") or [{"key": key, "path": key} for key in data]
        return {item["path"]: base64.b64decode(data[item["key"]]) for item in items}

    def make_volume(self, pod: Any, volume: Any) -> Path:
        group = pod["spec"]["securityContext"]["fsGroup"]
        if claim := volume.get("persistentVolumeClaim"):
            found = self.plane.call(f"{self.path}/persistentvolumeclaims/{claim['claimName']}")
            return self.machine.disk(found["metadata"]["uid"], group)
        name = f"{pod['metadata']['uid']}-{volume['name']}"
        path = self.machine.directory(name, 0, group, 0o2775)
        if source := volume.get("secret"):
            files = self.files_of({"secret": {"name": source["secretName"]}})
        elif source := volume.get("projected"):
            files = {k: v for each in source["sources"] for k, v in self.files_of(each).items()}
        elif source := volume.get("downwardAPI"):
            fields = fields_of(pod)
            files = {
                item["path"]: fields[item["fieldRef"]["fieldPath"]].encode()
                for item in source["items"]
            }
        else:
            assert "emptyDir" in volume
            return path
        for key, content in files.items():
            if not (path / key).exists() or (path / key).read_bytes() != content:
                (path / "new").write_bytes(content)
                (path / "new").chmod(source["defaultMode"])
                (path / "new").replace(path / key)
        return path

    def publish_names(self) -> None:
        records = []
        for service in self.plane.call(f"{self.path}/services")["items"]:
            meta, spec = service["metadata"], service["spec"]
            domain = f"{meta['name']}.{self.namespace}.svc.cluster.local"
            outside = meta.get("annotations", {}).get("external-dns.alpha.kubernetes.io/hostname")
            for pod in self.pods.values():
                if not spec["selector"].items() <= pod.spec["metadata"]["labels"].items():
                    continue
                if not pod.ready and not spec.get("publishNotReadyAddresses"):
                    continue
                assert all(pod.ports[port["targetPort"]] == port["port"] for port in spec["ports"])
                names = [domain, outside] if outside else [domain]
                if spec["clusterIP"] == "None" and pod.spec["spec"]["subdomain"] == meta["name"]:
                    names.append(f"{pod.spec['spec']['hostname']}.{domain}")
                records += [(pod.network.address, name) for name in names]
        self.machine.set_names(self.namespace, records)
