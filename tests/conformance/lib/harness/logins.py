"""A cluster of `taffrail up --secure` that also takes client certificates and tokens, and the files
with which clients log in to it."""

import base64
import json
import os
import secrets
import subprocess
import time

from harness.cluster import Cluster
from harness.ports import free_port

SCRAM_256, SCRAM_512, PLAIN, BEARER = "SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER"
CERTIFICATE = "a client certificate"
ISSUER, AUDIENCE = "conformance-issuer", "kafka"
SECURITY = "org.apache.kafka.common.security"


def openssl(*words: str, stdin: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *words], input=stdin, capture_output=True, check=True).stdout


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class SecureCluster(Cluster):
    def __init__(self, binary: str, directory: str) -> None:
        os.makedirs(directory)
        super().__init__(binary, directory, secure=True)
        self.certificate_ports = [free_port() for _ in range(self.nodes)]

    def save(self, name: str, text: str) -> str:
        path = os.path.join(self.directory, name)
        with open(path, "w") as file:
            file.write(text)
        return path

    def start(self, timeout: float = 60) -> None:
        super().start(timeout)
        self.authority = os.path.join(self.data, "ca.pem")
        self.issuer_key = self.save("issuer.key", openssl("genrsa", "2048").decode())
        modulus = openssl("rsa", "-in", self.issuer_key, "-noout", "-modulus").decode()
        number = base64url(bytes.fromhex(modulus.partition("=")[2]))
        key = {"kty": "RSA", "kid": "only", "use": "sig", "n": number, "e": "AQAB"}
        keys = self.save("keys.json", json.dumps({"keys": [key]}))
        token_key = self.save("token.key", secrets.token_hex(32))
        os.chmod(token_key, 0o600)
        for node, port in enumerate(self.certificate_ports, 1):
            with open(os.path.join(self.data, f"node-{node}", "node.toml"), "a") as file:
                file.write(
                    f'\n[listen.SSL]\nbind = "127.0.0.1:{port}"\n'
                    f'[listen.SSL.tls]\nclient_auth = "required"\ntrusted = "{self.authority}"\n'
                    f'[tokens]\nkey_file = "{token_key}"\n'
                    f'[oauth]\nissuer = "{ISSUER}"\naudiences = ["{AUDIENCE}"]\nkeys = "{keys}"\n'
                )
        self.crash(list(self.pids), 0)

    def bootstrap_for(self, method: str) -> str:
        if method != CERTIFICATE:
            return self.bootstrap
        return ",".join(f"127.0.0.1:{port}" for port in self.certificate_ports)

    def token(self, user: str) -> str:
        now = int(time.time())
        claims = {"iss": ISSUER, "aud": AUDIENCE, "sub": user, "iat": now, "exp": now + 3600}
        parts = ({"alg": "RS256", "kid": "only"}, claims)
        signed = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        signature = openssl("dgst", "-sha256", "-sign", self.issuer_key, stdin=signed.encode())
        return f"{signed}.{base64url(signature)}"

    def certificate(self, user: str) -> str:
        """A PEM file with a key, and a certificate for `CN=user`."""
        key = os.path.join(self.directory, f"{user}.key")
        chain = openssl(
            *("req", "-x509", "-newkey", "rsa:2048", "-noenc", "-keyout", key),
            *("-subj", f"/CN={user}", "-addext", "basicConstraints=CA:false"),
            *("-CA", self.authority, "-CAkey", os.path.join(self.data, "ca.key")),
        )
        with open(key) as file:
            return self.save(f"{user}.pem", file.read() + chain.decode())

    def add_user(self, user: str) -> str:
        """Returns the password."""
        password = secrets.token_hex(12)
        self.command("user", "add", user, "--password-file", self.save(f"{user}.word", password))
        return password

    def java_login(self, user: str, method: str) -> dict[str, str]:
        trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority}
        if method == CERTIFICATE:
            own = {"ssl.keystore.type": "PEM", "ssl.keystore.location": self.certificate(user)}
            return trust | own | {"security.protocol": "SSL"}
        sasl = trust | {"security.protocol": "SASL_SSL", "sasl.mechanism": method}
        if method == BEARER:
            token = self.save(f"{user}.token", self.token(user))
            bearer = f"{SECURITY}.oauthbearer.OAuthBearerLogin"
            return sasl | {
                "sasl.jaas.config": f"{bearer}Module required;",
                "sasl.login.callback.handler.class": f"{bearer}CallbackHandler",
                "sasl.oauthbearer.token.endpoint.url": f"file://{token}",
            }
        module = "plain.PlainLoginModule" if method == PLAIN else "scram.ScramLoginModule"
        options = f'username="{user}" password="{self.add_user(user)}"'
        return sasl | {"sasl.jaas.config": f"{SECURITY}.{module} required {options};"}

    def librdkafka_login(self, user: str, method: str) -> dict[str, str]:
        trust = {"ssl.ca.location": self.authority}
        if method == CERTIFICATE:
            own = dict.fromkeys(
                ("ssl.certificate.location", "ssl.key.location"), self.certificate(user)
            )
            return trust | own | {"security.protocol": "SSL"}
        sasl = trust | {"security.protocol": "SASL_SSL", "sasl.mechanism": method}
        if method == BEARER:
            return sasl | {"token": self.token(user)}
        return sasl | {"sasl.username": user, "sasl.password": self.add_user(user)}

    def login_file(self, user: str, method: str, for_java: bool) -> str:
        """Makes the user, and a file of properties that logs in as that user."""
        login = (self.java_login if for_java else self.librdkafka_login)(user, method)
        return self.save(f"{user}.properties", "".join(f"{k}={v}\n" for k, v in login.items()))
