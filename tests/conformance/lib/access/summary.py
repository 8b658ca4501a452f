"""Reduces a response to the facts that access rules decide."""

import re
import uuid
from collections.abc import Iterator

from wire.messages import ERRORS, Message

# These fields identify an item, so they show what is filtered and which names and ids are revealed.
LABELS = re.compile(
    r"(Topic|Resource|Entity|Principal|TokenRequesterPrincipal)?Name|Topic|TopicId|GroupId|Key|User"
    r"|TransactionalId|Feature|Partition(Index|Id)?|Index|Principal|Operation|Mechanism"
)
# The contents of these fields differ between any two brokers. Only their presence is compared.
OPAQUE = re.compile(
    r"Configs|Records|Hmac|TokenId|Members|CurrentVoters|Nodes|ApiKeys|\w+Features|AuthBytes"
    r"|ActiveProducers|SessionLifetimeMs"
)
EXACT = re.compile(
    r"\w*AuthorizedOperations|(TopicConfig|Acknowledge)ErrorCode|CommittedOffset|Iterations"
    r"|StartOffset|Lag"
)
NEVER = ("ErrorCode", "ErrorMessage", "ThrottleTimeMs")
REFUSALS = {29, 30, 31, 53, 58, 63, 64, 65}
NO_ID = uuid.UUID(int=0)
NOT_ASKED = -(1 << 31)


def facts(item: Message, ignored: str = "", path: str = "") -> Iterator[str]:
    """Yields each item with its error code. A refused item comes with all of its values.

    Null and empty count as equal. `ignored` names fields to leave out, separated by spaces.
    """
    code = item.get("ErrorCode")
    if code is not None:
        yield f"{path} {ERRORS.get(code, code)}".strip()
    elif path:
        yield path
    for name, value in item.items():
        if name in NEVER or name in ignored.split() or value in (None, "", b"", [], NO_ID):
            continue
        if OPAQUE.fullmatch(name):
            if value:
                yield f"{path} has {name}".strip()
        elif isinstance(value, dict):
            yield from facts(value, ignored, f"{path}/{name}".lstrip("/"))
        elif isinstance(value, list) and isinstance(value[0], dict):
            for each in value:
                yield from facts(
                    each, ignored, f"{path}/{label(each, ignored) or name}".lstrip("/")
                )
        elif LABELS.fullmatch(name):
            if not path:
                yield f"{name}={value}"
        elif (EXACT.fullmatch(name) and value != NOT_ASKED) or code in REFUSALS:
            yield f"{path} {name}={value}".strip()


def label(item: Message, ignored: str) -> str:
    return "+".join(
        str(value)
        for name, value in item.items()
        if LABELS.fullmatch(name) and name not in ignored.split() and value not in (None, "", NO_ID)
    )


def revealed(response: Message, sent: bytes) -> list[str]:
    """Returns the resources that an error message names, although the request did not."""
    messages = " ".join(re.findall(r"'ErrorMessage': ('.*?'|\".*?\")[,}]", repr(response)))
    names = set(re.findall(r"\b(?:in|out)-[\w-]+", messages))
    return sorted(name for name in names if name.encode() not in sent)
