"""Sequences of requests on one connection: logins, credentials, tokens and fetch sessions."""

import base64
import hashlib
import hmac
import struct
from collections.abc import Callable
from typing import Any

from cases.bad_data import batch
from wire import peek
from wire.messages import Connection, Message
from wire.probe import HUNG_UP

from access.admin import credential, principal, token_for
from access.brokers import ADMIN, Broker, password, plain, rules_of
from access.data import TOPICS, assigned, member
from access.matrix import Key, Outcomes
from access.rules import Rule, parse

USERS = ("alice", "bob", "carol", "reader", "revoked")
APIS = ("SaslHandshake", "SaslAuthenticate")  # The requests that only this module sends.
SHA256, SHA512 = "SCRAM-SHA-256", "SCRAM-SHA-512"


class Dialogue:
    """Records the outcome of each step. The steps after the connection closed are not sent."""

    def __init__(self, broker: Broker, connection: Connection, steps: list[str]) -> None:
        self.broker = broker
        self.connection = connection
        self.steps = steps
        self.is_open = True

    def note(self, what: str, outcome: str) -> None:
        self.steps.append(f"{len(self.steps) + 1}. {what} {outcome}")

    def ask(self, api: str, version: int | None = None, **request: Any) -> Message:
        if not self.is_open:
            return {}
        try:
            response = self.connection.ask(api, version, **request)
        except ConnectionError:
            self.is_open = False
            self.note(api, HUNG_UP)
            return {}
        shown = self.broker.summary(response, "Brokers ApiKeys SupportedFeatures FinalizedFeatures")
        self.note(api, " ".join(shown + sorted(response.get("Mechanisms", []))))
        return response

    def raw(self, token: bytes) -> bytes:
        """Sends a token without a request around it, as clients do after handshake version 0."""
        try:
            self.connection.socket.sendall(struct.pack(">i", len(token)) + token)
            reply = peek.answer(self.connection.socket)
        except (ConnectionError, RuntimeError):
            self.is_open = False
            self.note("a token", HUNG_UP)
            return b""
        self.note("a token", "has a reply" if reply else "has an empty reply")
        return reply

    def handshake(self, mechanism: str = "PLAIN", version: int = 1) -> "Dialogue":
        self.ask("SaslHandshake", version, Mechanism=mechanism)
        return self

    def token(self, token: bytes, version: int = 2) -> bytes:
        return self.ask("SaslAuthenticate", version, AuthBytes=token).get("AuthBytes", b"")

    def scram(
        self,
        user: str,
        secret: str,
        mechanism: str = SHA256,
        header: str = "n,,",
        extension: str = "",
        nonce: str = "{}",
        is_raw: bool = False,
    ) -> "Dialogue":
        """`nonce` is the nonce of the last message, with `{}` for the one that the server sent."""
        self.handshake(mechanism, 0 if is_raw else 1)
        send: Callable[[bytes], bytes] = self.raw if is_raw else self.token
        digest = f"sha{mechanism[-3:]}"
        first = f"n={user},r=noncefromtheclient{extension}"
        challenge = send((header + first).encode()).decode()
        if not challenge:
            return self
        self.steps.pop()  # Kafka refuses an unknown name at once, and Taffrail after the proof.
        fields = dict(each.split("=", 1) for each in challenge.split(","))
        salt = base64.b64decode(fields["s"])
        salted = hashlib.pbkdf2_hmac(digest, secret.encode(), salt, int(fields["i"]))
        key = hmac.digest(salted, b"Client Key", digest)
        last = f"c={base64.b64encode(header.encode()).decode()},r={nonce.format(fields['r'])}"
        signed = f"{first},{challenge},{last}".encode()
        signature = hmac.digest(hashlib.new(digest, key).digest(), signed, digest)
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True)))
        if reply := send(last.encode() + b",p=" + proof):
            due = hmac.digest(hmac.digest(salted, b"Server Key", digest), signed, digest)
            self.note("the server's signature", str(reply == b"v=" + base64.b64encode(due)))
        return self

    def work(self) -> None:
        """Shows whether the connection is still served, and with whose rights."""
        self.ask("ListOffsets", Topics=[{"Name": TOPICS[0], "Partitions": [{"Timestamp": -1}]}])


class Dialogues:
    def __init__(self, broker: Broker, versions: dict[str, list[int]]) -> None:
        self.broker = broker
        self.versions = versions
        self.outcomes: Outcomes = {}
        self.opened: list[Connection] = []

    def begin(
        self, name: str, user: str = "", listener: str = "CLIENT", version: int = -1
    ) -> Dialogue:
        """Opens a connection, and logs in if a user is given."""
        connection = self.broker.log_in(user, listener) if user else self.broker.connect(listener)
        self.opened.append(connection)
        return Dialogue(
            self.broker, connection, self.outcomes.setdefault(Key(name, "", version), [])
        )

    def order_of_requests(self) -> None:
        for api, versions in self.versions.items():
            if api not in (*APIS, "ApiVersions"):
                self.begin(f"Login: {api} first").ask(api, versions[-1])
        for version in self.versions["ApiVersions"]:
            d = self.begin("Login: ApiVersions first", version=version)
            d.ask("ApiVersions", version, ClientSoftwareName="a", ClientSoftwareVersion="1")
            d.handshake().token(plain("alice"))
            d.work()
        d = self.begin("Login: ApiVersions twice")
        d.ask("ApiVersions", 0)
        d.ask("ApiVersions", 0)
        d = self.begin("Login: SaslAuthenticate first")
        d.token(plain("alice"))
        d.work()
        for api, request in (
            ("Heartbeat", {}),
            ("ApiVersions", {}),
            ("SaslHandshake", {"Mechanism": "PLAIN"}),
        ):
            d = self.begin(f"Login: {api} after the handshake").handshake()
            d.ask(api, 1, **request)
            d.work()
        for listener in ("CLIENT", "EXPIRING"):
            d = self.begin(f"Login: SaslAuthenticate after a login, {listener}", "alice", listener)
            d.token(plain("bob"))
            d.work()
        d = self.begin("Login: a listener without SASL", listener="OPEN")
        d.handshake().token(plain("alice"))
        d.work()

    def plain_logins(self) -> None:
        for version in self.versions["SaslHandshake"]:
            for mechanism in ("UNKNOWN", "GSSAPI", "OAUTHBEARER", "plain", ""):
                name = f"Login: the mechanism '{mechanism}'"
                self.begin(name, version=version).handshake(mechanism, version).work()
        for name, token in {
            "the right password": plain("alice"),
            "a wrong password": plain("alice", "wrong"),
            "an empty password": plain("alice", ""),
            "an unknown user": plain("unknown"),
            "the user's name twice": plain("alice", acting_as="alice"),
            "a second name": plain("alice", acting_as=ADMIN),
            "a fourth field": plain("alice") + b"\0more",
            "no fields": b"text",
        }.items():
            for version in self.versions["SaslAuthenticate"]:
                d = self.begin(f"PLAIN: {name}", version=version)
                d.handshake().token(token, version)
                d.work()
            d = self.begin(f"PLAIN after handshake v0: {name}")
            d.handshake(version=0).raw(token)
            d.work()

    def scram_logins(self) -> None:
        right = password("scram")
        cases: dict[str, Message] = {
            "the right password": {},
            "SHA-512": {"mechanism": SHA512},
            "a wrong password": {"secret": "wrong"},
            "an unknown user": {"user": "unknown"},
            "the user's name twice": {"header": "n,a=scram,"},
            "a second name": {"header": f"n,a={ADMIN},"},
            "another nonce": {"nonce": "another"},
            "a longer nonce": {"nonce": "{}more"},
            "the nonce of old librdkafka": {"nonce": "noncefromtheclient{}"},
            "an unknown extension": {"extension": ",colour=blue"},
            "after handshake v0": {"is_raw": True},
            "a wrong password after handshake v0": {"is_raw": True, "secret": "wrong"},
        }
        for name, other in cases.items():
            login: Message = {"user": "scram", "secret": right} | other
            self.begin(f"SCRAM: {name}").scram(**login).work()

    def second_logins(self) -> None:
        for listener, word in (("CLIENT", "without"), ("EXPIRING", "with")):
            for name, token in {
                "the same user": plain("alice"),
                "another user": plain(ADMIN),
                "a wrong password": plain("alice", "wrong"),
            }.items():
                d = self.begin(f"Second login {word} an expiry: {name}", listener=listener)
                d.handshake().token(plain("alice"))
                d.handshake().token(token)
                d.work()
        begin = "Second login with an expiry"
        d = self.begin(f"{begin}: another mechanism", "alice", "EXPIRING")
        d.scram("scram", password("scram")).work()
        self.begin(f"{begin}: an unknown mechanism", "alice", "EXPIRING").handshake("X").work()
        d = self.begin(f"{begin}: a request after the handshake", "alice", "EXPIRING").handshake()
        d.ask("Heartbeat")
        d.work()

    def credentials(self) -> None:
        good, gone = credential("new"), {"Name": "scram", "Mechanism": 1}
        for name, request in {
            "too few iterations": {"Upsertions": [good | {"Iterations": 4095}]},
            "too many iterations": {"Upsertions": [good | {"Iterations": 16385}]},
            "an unknown mechanism": {"Upsertions": [good | {"Mechanism": 3}]},
            "an empty name": {"Upsertions": [good | {"Name": ""}]},
            "a credential twice": {"Upsertions": [good, good]},
            "both mechanisms": {"Upsertions": [credential("both", 1), credential("both", 2)]},
            "set and deleted": {"Upsertions": [credential("scram")], "Deletions": [gone]},
            "a deletion with an empty name": {"Deletions": [gone | {"Name": ""}]},
            "a deletion with an unknown mechanism": {"Deletions": [gone | {"Mechanism": 0}]},
            "a good and a bad user": {"Upsertions": [credential("good"), good | {"Iterations": 1}]},
        }.items():
            d = self.begin(f"AlterUserScramCredentials: {name}", ADMIN)
            d.ask("AlterUserScramCredentials", None, **request)
        d = self.begin("DescribeUserScramCredentials: a user twice, and an empty name", ADMIN)
        d.ask("DescribeUserScramCredentials", Users=[{"Name": n} for n in ("scram", "scram", "")])
        self.broker.arrange("AlterUserScramCredentials", Upsertions=[credential("brief")])
        self.broker.arrange("AlterUserScramCredentials", Deletions=[gone | {"Name": "brief"}])
        self.broker.settle()
        self.begin("SCRAM: a deleted user").scram("brief", password("brief")).work()

    def tokens(self) -> None:
        made = self.broker.ask("alice", "CreateDelegationToken", Renewers=[principal("bob")])
        self.broker.settle()
        secret = base64.b64encode(made["Hmac"]).decode()

        def with_token(name: str, **other: Any) -> Dialogue:
            login: Message = {"user": made["TokenId"], "secret": secret}
            return self.begin(f"Tokens: {name}").scram(extension=",tokenauth=true", **login | other)

        def each_request(d: Dialogue, mac: bytes = made["Hmac"]) -> None:
            d.ask("DescribeDelegationToken", Owners=[principal("alice")])
            d.ask("RenewDelegationToken", Hmac=mac)
            d.ask("ExpireDelegationToken", Hmac=mac, ExpiryTimePeriodMs=3_600_000)

        for role, user in (("owner", "alice"), ("renewer", "bob"), ("neither", "carol")):
            each_request(self.begin(f"Tokens: as {role}", user))
        each_request(self.begin("Tokens: as a super user", ADMIN))
        each_request(self.begin("Tokens: an unknown token", "alice"), b"unknown")
        for d in (with_token("by a token"), self.begin("Tokens: anonymous", listener="OPEN")):
            d.work()
            each_request(d)
            d.ask("CreateDelegationToken")
        with_token("a login with SHA-512", mechanism=SHA512).work()
        with_token("a wrong password", secret="wrong").work()
        d = self.begin("Tokens: odd requests", ADMIN)
        d.ask("DescribeDelegationToken", Owners=[])
        d.ask("CreateDelegationToken", Renewers=[principal("bob") | {"PrincipalType": "Group"}])
        d.ask("CreateDelegationToken", None, **token_for("bob") | {"OwnerPrincipalType": "Group"})
        d = self.begin("Tokens: after its expiry", "alice")
        d.ask("ExpireDelegationToken", Hmac=made["Hmac"])
        self.broker.settle()
        each_request(d)
        with_token("a login after its expiry").work()

    def odd_rules(self) -> None:
        rule = Rule("Read", "Topic").creation("odd")
        cases: dict[str, Message] = {
            "any operation": {"Operation": 1},
            "an empty resource name": {"ResourceName": ""},
            "a principal without a type": {"Principal": "odd"},
            "another name for the cluster": {"ResourceType": 4, "ResourcePatternType": 3},
        }
        for name, other in cases.items():
            self.begin(f"CreateAcls: {name}", ADMIN).ask("CreateAcls", Creations=[rule | other])

    def sessions(self) -> None:
        topics = [{"Topic": name, "Partitions": [{"PartitionMaxBytes": 100}]} for name in TOPICS]
        d = self.begin("Fetch: a session after a revocation", "revoked")
        session = d.ask("Fetch", 12, SessionEpoch=0, Topics=topics[:1])["SessionId"]
        d.ask("Fetch", 12, SessionId=session, SessionEpoch=1, Topics=topics[1:])
        self.broker.arrange("DeleteAcls", Filters=[rules_of("revoked")])
        self.broker.settle()
        d.ask("Fetch", 12, SessionId=session, SessionEpoch=2)

        d = self.begin("Produce: a refusal with acks=0", "reader")
        data = [{"Name": TOPICS[0], "PartitionData": [{"Records": batch()}]}]
        d.connection.send("Produce", 12, Acks=0, TopicData=data)
        d.work()

        d = self.begin("ConsumerGroupHeartbeat: an expression matches a hidden topic")
        joining = member("in-expression", []) | {"SubscribedTopicRegex": "(in|out)-topic"}
        found = self.broker.summary({"Topics": assigned(self.broker, "reader", joining)})
        d.note("assigned", " ".join(found))


def run(broker: Broker, versions: dict[str, list[int]]) -> Outcomes:
    rules = [
        rule.creation(user)
        for user in ("alice", "scram", "reader", "revoked")
        for rule in sorted(parse("Read Topic, Read Group"))
    ]
    broker.arrange("CreateAcls", Creations=rules)
    broker.settle()
    dialogues = Dialogues(broker, versions)
    for part in (
        dialogues.order_of_requests,
        dialogues.plain_logins,
        dialogues.scram_logins,
        dialogues.second_logins,
        dialogues.credentials,
        dialogues.tokens,
        dialogues.odd_rules,
        dialogues.sessions,
    ):
        part()
        while dialogues.opened:
            dialogues.opened.pop().close()
    return dialogues.outcomes
