"""The command-line tools of Apache Kafka for share groups and streams groups."""

import uuid
from functools import partial

from harness.load import wait_until
from harness.programs import attempt
from wire.probe import Probe

from cases import bad_streams, share_member
from cases.tools import Steps, Tools
from cases.transactions import expect

SHARE_GROUPS, STREAMS_GROUPS = "kafka-share-groups", "kafka-streams-groups"
CONSOLE, GROUPS = "kafka-console-share-consumer", "kafka-groups"


class QueueTools(Tools):
    def console(self, p: Probe, name: str) -> Steps:
        def read(*words: str) -> list[str]:
            limits = ("--max-messages", "4", "--timeout-ms", "60000")
            shown = ["--formatter-property", "print.offset=true"]
            shown += ["--formatter-property", "print.delivery=true"]
            said = self.call(CONSOLE, "--topic", name, "--group", name, *limits, *shown, *words)
            return [" ".join(line.split()[:2]) for line in said.splitlines() if "Offset:" in line]

        def due(first: int, count: int) -> list[str]:
            return [f"Offset:{at} Delivery:{count}" for at in range(first, first + 4)]

        share_member.append(p, name, 4)
        yield "release", lambda: expect("records", read("--release"), due(0, 1))
        yield "accept", lambda: expect("records", read(), due(0, 2))
        share_member.append(p, name, 4)
        yield "reject", lambda: expect("records", read("--reject"), due(4, 1))

    def share_groups(self, p: Probe, name: str) -> Steps:
        def says(pattern: str, words: str) -> None:
            self.expect(pattern, SHARE_GROUPS, *words.split())

        group, both = f"--group {name}", f"--group {name} --topic {name}"
        place = rf"^{name}\s+{name}\s+0\s+"
        share_member.append(p, name, 3)
        yield "describe, with lag", lambda: says(rf"{place}\d+\s+3\s*$", f"--describe {group}")
        member = share_member.Member(p, name, name).join()
        yield "list with states", lambda: says(rf"^{name}\s+Stable", "--list --state")
        member.beat()
        yield (
            "describe the members",
            lambda: says(rf"^{name}\s+first\s.*{name}:0", f"--describe --members {group}"),
        )
        member.leave()
        yield (
            "describe the state",
            lambda: says(rf"^{name}\s.*Empty\s+0", f"--describe --state {group}"),
        )

        def reset() -> None:
            says(rf"{place}0\b", f"--reset-offsets {both} --to-earliest --execute")
            says(rf"{place}0\s+11\s*$", f"--describe {group}")

        yield "reset", reset
        yield "delete offsets", lambda: says("(?i)successful", f"--delete-offsets {both}")
        yield "delete", lambda: says("(?i)successful", f"--delete {group}")

    def streams_groups(self, p: Probe, name: str, topic: str) -> Steps:
        def says(pattern: str, words: str) -> None:
            self.expect(pattern, STREAMS_GROUPS, *words.split())

        group = f"--group {name}"
        logs = [{"Name": f"{name}-store-changelog"}]
        member = bad_streams.join(
            p, name, bad_streams.subtopology(topic, StateChangelogTopics=logs)
        )
        member.until(1).send()
        offsets = [{"Name": topic, "Partitions": [{"CommittedOffset": 4}]}]
        p.coordinator(
            "OffsetCommit",
            name,
            Topics=offsets,
            GenerationIdOrMemberEpoch=member.epoch,
            **member.who,
        )
        for step, pattern, words in (
            ("list with states", rf"^{name}\s+Stable", "--list --state"),
            ("describe, with lag", rf"^{name}\s+{topic}\s+0\s+7\s*$", f"--describe {group}"),
            ("describe the members", r"first\s.*ACTIVE: 0:\[0\]", f"--describe --members {group}"),
            ("describe the state", rf"^{name}\s.*Stable\s+1", f"--describe --state {group}"),
        ):
            member.send()
            yield step, partial(says, pattern, words)
        member.send(MemberEpoch=-1)
        both = f"{group} --input-topic {topic}"
        reset = f"--reset-offsets {both} --to-offset 2 --execute"
        yield "reset", lambda: says(rf"^{name}\s+{topic}\s+0\s+2\b", reset)
        yield "delete offsets", lambda: says("(?i)successful", f"--delete-offsets {both}")

        def delete() -> None:
            says("(?i)successful", f"--delete {group} --delete-all-internal-topics")
            wait_until(lambda: p.topic(logs[0]["Name"])["ErrorCode"], 10, "the changelog is gone")

        yield "delete, with internal topics", delete

    def groups_by_type(self, p: Probe, name: str, topic: str) -> Steps:
        share_member.Member(p, f"{name}-share", topic).beat()
        bad_streams.beat(p, bad_streams.joining(f"{name}-streams", bad_streams.subtopology(topic)))
        for kind in ("share", "streams"):
            pattern = rf"^{name}-{kind}\s+{kind.title()}\s+{kind}"
            yield (
                f"list {kind} groups",
                partial(self.expect, pattern, GROUPS, "--list", f"--{kind}"),
            )

    def run(self) -> None:
        p, name = Probe(self.bootstrap), f"tools-{uuid.uuid4().hex[:8]}"
        p.create(name, 1, self.nodes)
        share_member.configure(p, name, {"share.auto.offset.reset": "earliest"})
        for tool, steps in (
            (CONSOLE, self.console(p, name)),
            (SHARE_GROUPS, self.share_groups(p, name)),
            (STREAMS_GROUPS, self.streams_groups(p, f"{name}-app", name)),
            (GROUPS, self.groups_by_type(p, name, name)),
        ):
            for step, body in steps:
                self.results.set(tool, step, attempt(body))
