"""Draws expressions, each in Taffrail's spelling and in PostgreSQL's.

Ours has the parentheses that PostgreSQL's rules would need, and some more. A comment marks each
place where theirs allows for a difference that docs/use/sql.md lists.
"""

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import IntEnum

from .tables import DAYS, EPOCH_MS, FIELDS, NO_NUMBER, NO_NUMBER_IN_POSTGRES, WORDS, Kind, literal

# Where PostgreSQL would fail, these give a number that no silent answer has. A failure itself could
# come from a row that only one of the two systems looks at.
FUNCTIONS = f"""
create function quotient(a anycompatible, b anycompatible) returns anycompatible strict
  language sql as 'select case when b = 0 then 424242 else a / nullif(b, 0) end';
create function rest(a bigint, b bigint) returns bigint strict
  language sql as 'select case when b = 0 then 424242 else a % nullif(b, 0) end';
create function root(a float8) returns float8 strict
  language sql as 'select case when a < 0 then 424242 else sqrt(abs(a)) end';
create function spelt(a bigint) returns text
  return replace(a::text, '{NO_NUMBER_IN_POSTGRES}', '{NO_NUMBER}');
"""


class Binding(IntEnum):
    OR = 1
    AND = 2
    NOT = 3
    IS = 4
    COMPARISON = 5
    MEMBERSHIP = 6
    CONCATENATION = 7
    SUM = 8
    PRODUCT = 9
    SIGN = 10
    TERM = 11


@dataclass(frozen=True)
class Expression:
    ours: str
    theirs: str
    kind: Kind
    binding: Binding = Binding.TERM


@dataclass(frozen=True)
class Table:
    alias: str
    is_topic: bool  # Otherwise it is a subquery with a column for each field.


class Expressions:
    """Over the columns of `tables`."""

    def __init__(self, draws: random.Random, tables: Sequence[Table]) -> None:
        self.draws, self.tables = draws, tables

    def chance(self, share: float) -> bool:
        return self.draws.random() < share

    def pick(self, *ways: tuple[float, Callable[[], Expression]]) -> Expression:
        return self.draws.choices([way for _, way in ways], [weight for weight, _ in ways])[0]()

    def within(self, part: Expression, outer: int) -> str:
        # Without them, Taffrail warns of the operators that it ranks differently.
        is_doubtful = part.binding < Binding.TERM and outer == Binding.CONCATENATION
        needs = part.binding <= outer or self.chance(0.9 if is_doubtful else 0.15)
        return f"({part.ours})" if needs else part.ours

    def form(
        self, kind: Kind, binding: Binding, ours: str, theirs: str, *parts: Expression
    ) -> Expression:
        """Fills both templates. Theirs is the same as ours if it is empty."""
        outer = 0 if binding == Binding.TERM else int(binding)
        texts = [self.within(part, outer) for part in parts]
        if parts and parts[0].binding == binding and binding >= Binding.CONCATENATION:
            texts[0] = self.within(parts[0], outer - 1)
        other = (theirs or ours).format(*(f"({part.theirs})" for part in parts))
        return Expression(ours.format(*texts), f"({other})::{kind.value}", kind, binding)

    def term(self, kind: Kind, ours: str, theirs: str, *parts: Expression) -> Expression:
        return self.form(kind, Binding.TERM, ours, theirs, *parts)

    def field(self, name: str, table: Table | None = None) -> Expression:
        table = table or self.draws.choice(self.tables)
        owner = "" if len(self.tables) == 1 and self.chance(0.5) else f"{table.alias}."
        spellings = (
            *(f"{owner}value->>'{name}'",) * 4,
            f"{owner}value ->> '$.{name}'",
            f"json_extract({owner}value, '$.{name}')",
            f"{owner}value->'{name}'->>'$'",
            f"({owner}\"VALUE\") /* a */ ->> ('{name}')",
        )
        ours = self.draws.choice(spellings) if table.is_topic else owner + name
        return Expression(ours, f"{table.alias}.{name}", FIELDS[name])

    def column(self, kind: Kind, ours: str, theirs: str) -> Expression:
        alias = self.draws.choice(self.tables).alias
        return Expression(f"{alias}.{ours}", f"{alias}.{theirs}::{kind.value}", kind)

    def constant(self, kind: Kind, may_quote: bool = False) -> Expression:
        choices: dict[Kind, Sequence[str]] = {
            Kind.WHOLE: ("0", "1", "2", "3", "7", "10", "200"),
            Kind.FRACTION: ("0.25", "2.0", "2.5", "9.5", "1e1"),
            Kind.TEXT: [literal(word) for word in WORDS],
            Kind.TRUTH: ("true", "false"),
            Kind.DAY: [literal(day) for day in DAYS],
        }
        text = "null" if self.chance(0.03) else self.draws.choice(choices[kind])
        ours = f"'{text}'" if may_quote and text.isdigit() and self.chance(0.25) else text
        return Expression(ours, f"{text}::{kind.value}", kind)

    def disguised(self, part: Expression) -> Expression:
        """The same value, in a form that hides where it comes from."""
        forms = (
            "({0})",
            "coalesce({0}, null)",
            "ifnull(null, {0})",
            "(select {0})",
            "case when true then {0} end",
            "iif(1, {0}, null)",
        )
        return self.term(part.kind, self.draws.choice(forms), "{0}", part)

    def any(self, kind: Kind, depth: int) -> Expression:
        if depth <= 0 or self.chance(0.15):
            found = self.field(self.draws.choice([n for n, k in FIELDS.items() if k == kind]))
        elif self.chance(0.25):
            found = self.choice(kind, depth - 1)
        else:
            makers = {Kind.WHOLE: self.whole, Kind.FRACTION: self.fraction, Kind.TEXT: self.text}
            found = (makers | {Kind.TRUTH: self.truth, Kind.DAY: self.day})[kind](depth - 1)
        return self.disguised(found) if self.chance(0.12) else found

    def some_kind(self) -> Kind:
        return self.draws.choices(list(Kind), (5, 3, 2, 1, 1))[0]

    def operand(self, kind: Kind, depth: int) -> Expression:
        return self.constant(kind) if self.chance(0.5) else self.any(kind, depth)

    def number(self, depth: int) -> Expression:
        return self.any(self.draws.choice((Kind.WHOLE, Kind.FRACTION)), depth)

    def rival(self, part: Expression, depth: int) -> Expression:
        """What `part` can be compared with. A key is text that spells a number."""
        if part.kind not in (Kind.WHOLE, Kind.FRACTION):
            return self.operand(part.kind, depth)
        kind = self.draws.choice((Kind.WHOLE, Kind.WHOLE, Kind.FRACTION))
        return self.pick(
            (6, lambda: self.constant(kind, may_quote=True)),
            (4, lambda: self.any(kind, depth)),
            (0.5, lambda: self.column(Kind.WHOLE, "key", "key")),
        )

    def choice(self, kind: Kind, depth: int) -> Expression:
        a, b, test = self.any(kind, depth), self.operand(kind, depth), self.any(self.some_kind(), 0)
        cases = "case {0} when {1} then {2} when {3} then {4} end"
        return self.pick(
            (2, lambda: self.term(kind, "coalesce({0}, {1})", "", a, b)),
            (1, lambda: self.term(kind, "nullif({0}, {1})", "", a, self.rival(a, 0))),
            (
                2,
                lambda: self.term(
                    kind, "case when {2} then {0} else {1} end", "", a, b, self.truth(depth)
                ),
            ),
            (
                1,
                lambda: self.term(
                    kind, cases, "", test, self.rival(test, 0), a, self.rival(test, 0), b
                ),
            ),
        )

    def arithmetic(self, kind: Kind, a: Expression, b: Expression) -> Expression:
        sign = self.draws.choice("++++----****/" if kind == Kind.WHOLE else "++--**/")
        binding = Binding.SUM if sign in "+-" else Binding.PRODUCT
        theirs = "quotient({0}, {1})" if sign == "/" else ""
        return self.form(kind, binding, f"{{0}} {sign} {{1}}", theirs, a, b)

    def whole(self, depth: int) -> Expression:
        kind = Kind.WHOLE
        a, b = self.any(kind, depth), self.operand(kind, depth)
        return self.pick(
            (6, lambda: self.arithmetic(kind, a, b)),
            (0.5, lambda: self.form(kind, Binding.PRODUCT, "{0} % {1}", "rest({0}, {1})", a, b)),
            (2, lambda: self.form(kind, Binding.SIGN, "- {0}", "", a)),
            (1, lambda: self.term(kind, "abs({0})", "", a)),
            (1, lambda: self.term(kind, "length({0})", "", self.any(Kind.TEXT, depth))),
            (1, lambda: self.column(kind, "offset", "id")),
            # A cast to an integer drops the fraction.
            (1, lambda: self.term(kind, "cast({0} as integer)", "trunc({0})", self.number(depth))),
        )

    def fraction(self, depth: int) -> Expression:
        kind = Kind.FRACTION
        a, other = self.any(kind, depth), self.number(depth)
        b = self.constant(self.draws.choice((kind, Kind.WHOLE))) if self.chance(0.6) else other
        cast = self.draws.choice(("real", "double precision", "numeric", "decimal(20, 1)"))
        exact = "{0}::numeric(20, 1)" if "(" in cast else "{0}"
        return self.pick(
            (6, lambda: self.arithmetic(kind, *self.draws.sample((a, b), 2))),
            (1, lambda: self.form(kind, Binding.SIGN, "- {0}", "", a)),
            (3, lambda: self.term(kind, f"cast({{0}} as {cast})", exact, other)),
            (1, lambda: self.term(kind, "round({0})", "round({0}::numeric)", other)),
            (1, lambda: self.term(kind, "floor({0})", "", other)),
            (0.2, lambda: self.term(kind, "sqrt({0})", "root({0})", other)),
        )

    def text(self, depth: int) -> Expression:
        kind = Kind.TEXT
        a, b, whole = self.any(kind, depth), self.operand(kind, depth), self.any(Kind.WHOLE, depth)
        joins = Binding.CONCATENATION
        calls = (
            "upper({0})",
            "lower({0})",
            "trim({0})",
            "substr({0}, 2, 3)",
            "replace({0}, 'a', 'ä')",
            "cast({0} as varchar(2))",
        )
        return self.pick(
            (3, lambda: self.form(kind, joins, "{0} || {1}", "", *self.draws.sample((a, b), 2))),
            (1, lambda: self.form(kind, joins, "'#' || {0}", "'#' || spelt({0})", whole)),
            (3, lambda: self.term(kind, self.draws.choice(calls), "", a)),
        )

    def day(self, depth: int) -> Expression:
        kind = Kind.DAY
        stamp = self.column(Kind.WHOLE, "timestamp", "stamp")
        return self.pick(
            (1, lambda: self.term(kind, "date({0}, '+1 day')", "{0} + 1", self.any(kind, depth))),
            (1, lambda: self.term(kind, "date({0})", "to_timestamp({0} / 1000)", stamp)),
        )

    def comparison(self, a: Expression, depth: int) -> Expression:
        kind, no = Kind.TRUTH, self.draws.choice(("", "", "not "))
        pair = self.draws.sample((a, self.rival(a, depth)), 2)
        sign = self.draws.choice(("=", "=", "<>", "!=", "<", "<=", ">", ">="))
        items = [self.rival(a, 0) for _ in range(self.draws.randrange(2, 5))]
        listed = ", ".join(f"{{{i + 1}}}" for i in range(len(items)))
        if a.kind == Kind.WHOLE and self.chance(0.05):
            listed += "".join(f", {number}" for number in range(300, 450))
        member, rows = Binding.MEMBERSHIP, f"({{0}}, 1) {sign} ({{1}}, 1)"
        return self.pick(
            (8, lambda: self.form(kind, Binding.COMPARISON, f"{{0}} {sign} {{1}}", "", *pair)),
            (
                1,
                lambda: self.form(kind, Binding.IS, f"{{0}} is {no}distinct from {{1}}", "", *pair),
            ),
            (1, lambda: self.form(kind, Binding.IS, f"{{0}} is {no}null", "", a)),
            (
                2,
                lambda: self.form(
                    kind, member, f"{{0}} {no}between {{1}} and {{2}}", "", a, *items
                ),
            ),
            (2, lambda: self.form(kind, member, f"{{0}} {no}in ({listed})", "", a, *items)),
            (0.3, lambda: self.form(kind, Binding.COMPARISON, rows, "", *pair)),
        )

    def truth(self, depth: int) -> Expression:
        kind = Kind.TRUTH
        stamp, day = self.column(Kind.WHOLE, "timestamp", "stamp"), self.operand(Kind.DAY, 0)
        recent = "to_timestamp({0} / 1000) > {1}"
        if depth <= 0 or self.chance(0.6):
            # LIKE ignores the case of ASCII letters.
            pattern = self.draws.choice(("'a%'", "'%B%'", "'_y'"))
            like = f"{{0}} like {pattern}", f"{{0}} ilike {pattern}"
            return self.pick(
                (12, lambda: self.comparison(self.any(self.some_kind(), depth), depth - 1)),
                (1, lambda: self.form(kind, Binding.MEMBERSHIP, *like, self.any(Kind.TEXT, depth))),
                (0.5, lambda: self.form(kind, Binding.COMPARISON, "{0} > {1}", recent, stamp, day)),
                (
                    0.3,
                    lambda: self.form(kind, Binding.COMPARISON, f"{{0}} < {EPOCH_MS}", "", stamp),
                ),
            )
        a, b = self.any(kind, depth), self.any(kind, depth)
        return self.pick(
            (3, lambda: self.form(kind, Binding.AND, "{0} and {1}", "", a, b)),
            (3, lambda: self.form(kind, Binding.OR, "{0} or {1}", "", a, b)),
            (2, lambda: self.form(kind, Binding.NOT, "not {0}", "", a)),
            (1, lambda: self.form(kind, Binding.IS, "{0} is not true", "", a)),
        )
