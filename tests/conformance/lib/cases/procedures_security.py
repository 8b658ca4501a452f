"""The procedures for users, access rules, certificates and secrets."""

import re
import secrets
import shutil
import ssl
import time

from harness.load import TOPIC, wait_until
from harness.machines import SEEDS, Machines, host, replace_in
from harness.traffic import require

from cases.procedures import covers


def add_application(m: Machines) -> dict[str, str]:
    """Makes a user with the rights that the clients need, and returns its login."""
    password = secrets.token_hex(12)
    m.run("user add app --password-file -", password)
    m.run(f"acl grant app --producer-of {TOPIC} --consumer-of {TOPIC} --group '*'")
    return m.login() | {"sasl.username": "app", "sasl.password": password}


def renew_certificates(m: Machines) -> None:
    def is_presented(n: int) -> bool:
        return ssl.get_server_certificate((host(n), 9092)) in (m.folder(n) / "node.pem").read_text()

    before = (m.folder(1) / "node.pem").read_text()
    m.run("secure renew")
    for n in SEEDS:
        shutil.copy(m.authority / host(n) / "node.pem", m.folder(n))
    require((m.folder(1) / "node.pem").read_text() != before, "the certificate is the old one")
    wait_until(lambda: all(map(is_presented, SEEDS)), 20, "the new certificates are in use", 1)


@covers("security", "Users", "Access rules", "The audit log")
@covers("logins", "Delegation tokens")
def users_and_rules(m: Machines) -> None:
    m.prepare(flags="--delegation-tokens")
    m.begin()
    m.traffic.start(add_application(m))
    m.run("topic create orders")
    m.run("user add billing --write-config billing.properties")
    billing = "--command-config billing.properties"
    produce = f"produce orders -v paid {billing}"
    require(not m.succeeds(produce), "a new user may write")
    m.run("acl grant billing --producer-of orders")
    m.run("kafka-configs --alter --user billing --add-config producer_byte_rate=10000000")
    m.run(produce)
    made = m.run(f"kafka-delegation-tokens --create --max-life-time-period -1 {billing}")
    token, hmac = re.findall(r"(?m)^(\S+) +(\S+) +User:billing", made)[0]
    worker = m.home / "worker.properties"
    shutil.copy(m.home / "billing.properties", worker)
    replace_in(worker, 'username=".*;', f'username="{token}" password="{hmac}" tokenauth=true;')
    m.until(f"produce orders -v shipped --command-config {worker}")
    m.run("acl revoke billing --producer-of orders")
    require(m.attempt("acl why billing write orders").returncode == 5, "the right remains")
    require(not m.succeeds(produce), "a revoked right still works")
    require(sorted(m.values("orders")) == ["paid", "shipped"], "other records were stored")
    require(any("refused principal" in m.log(n).read_text() for n in SEEDS), "nothing is audited")
    m.run("user passwd billing")
    require(not m.succeeds(f"topic ls {billing}"), "the old password still works")
    m.run(f"topic ls --command-config {worker}")
    m.run("user logout billing --yes")
    require(not m.succeeds(f"topic ls --command-config {worker}"), "the token still works")
    m.run("user rm billing --yes")


@covers("certificates", "Renew the certificates")
def certificates(m: Machines) -> None:
    m.prepare(flags="--days 5")
    m.begin()
    m.finds("certificate expires")
    renew_certificates(m)
    m.finds("certificate expires", present=False)


@covers("certificates", "Change the authority")
def change_authority(m: Machines) -> None:
    m.begin()
    m.run("secure init unused --dir new-authority")
    new, both = m.home / "new-authority", m.authority / "authorities.pem"
    both.write_text((m.authority / "ca.pem").read_text() + (new / "ca.pem").read_text())
    replace_in(m.admin, r"truststore.certificates=.*(\n  .*)*", f"truststore.location={both}")
    replace_in(m.authority / "kcat.conf", "ssl.ca.location=.*", f"ssl.ca.location={both}")
    m.traffic.start(m.login())
    for n in SEEDS:
        shutil.copy(both, m.folder(n))
        m.configure(n, "gateway.trusted", both.name)
    m.roll()
    for name in ("ca.pem", "ca.key"):
        shutil.copy(new / name, m.authority)
    renew_certificates(m)
    for folder in (m.authority, *map(m.folder, SEEDS)):
        shutil.copy(new / "ca.pem", folder / both.name)


@covers("certificates", "Change the secret between nodes")
def change_secret(m: Machines) -> None:
    m.begin()
    old, new = (m.folder(1) / "secret").read_text().strip(), secrets.token_hex(20)
    for lines in ((old, new), (new, old), (new,)):
        for n in SEEDS:
            (m.folder(n) / "secret").write_text("\n".join(lines) + "\n")
        time.sleep(10)  # The manual prescribes this wait.
        m.healthy()
    m.stop(1)
    m.start(1)


@covers("security", "Protecting a running cluster")
def protect_cluster(m: Machines) -> None:
    m.prepare(flags="--port 9093")
    for n in SEEDS:
        replace_in(
            m.config(n), r"^\[(listen|tls|security|tokens)[\s\S]*?(?=^\[|\Z)|^secret_file.*", ""
        )
        m.configure(n, "listen.PLAINTEXT.bind", f"{host(n)}:9092")
        m.configure(n, "gateway.bind", f"{host(n)}:8081")
    plain = ",".join(f"{host(n)}:9092" for n in SEEDS)
    admin, m.admin = m.admin, m.home / "plain.properties"
    m.admin.write_text(f"bootstrap.servers={plain}\n")
    m.begin(login={"bootstrap.servers": plain})
    for n in SEEDS:
        m.configure(n, "internal.secret_file", "secret")
        m.configure(n, "internal.plaintext", True)
        m.configure(n, "listen.SASL_SSL.bind", f"{host(n)}:9093")
        m.configure(n, "tls.certificate", "node.pem")
        m.configure(n, "security.acls", "warn")
        m.configure(n, "security.super_users", ["User:admin"])
        m.configure(n, "security.users_file", "users")
        m.configure(n, "gateway.listener", "PLAINTEXT")
    m.roll()
    m.until(f"schema ls --registry http://{host(1)}:8081")
    m.admin = admin
    m.finds("would be refused")
    m.finds("plain link", present=False)
    m.traffic.start(add_application(m))
    for n in SEEDS:
        replace_in(m.config(n), r"^\[listen.PLAINTEXT[^[]*|^(plaintext|acls|listener) = .*", "")
    m.roll()
    m.until(f"schema ls --registry https://{host(1)}:8081")


@covers("security", "Removing protection")
def remove_protection(m: Machines) -> None:
    m.begin()
    m.stop(3)
    for n in SEEDS:
        m.configure(n, "security.acls", "off")
    m.refuses_start(3, "TAFFRAIL_DROP_SAFEGUARDS=acls")
    for n in (3, 2, 1):
        if n in m.running:
            m.stop(n)
        (m.data(n) / "node.safeguards").unlink()
        m.start(n)
        m.healthy()
