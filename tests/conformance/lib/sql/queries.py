"""Draws whole queries, each in Taffrail's spelling and in PostgreSQL's."""

import random
from collections.abc import Sequence
from dataclasses import dataclass

from .expressions import Expression, Expressions, Table
from .tables import FIELDS, TOPICS, Kind


@dataclass(frozen=True)
class Text:
    ours: str
    theirs: str


@dataclass(frozen=True)
class Query:
    text: Text
    kinds: list[Kind]
    is_ordered: bool
    is_clean: bool


def filled(template: str, *parts: Text | Expression) -> Text:
    return Text(
        template.format(*(part.ours for part in parts)),
        template.format(*(part.theirs for part in parts)),
    )


def listed(parts: Sequence[Text | Expression]) -> Text:
    return filled(", ".join(["{}"] * len(parts)), *parts)


class QueryDrawer:
    """Draws one query."""

    def __init__(self, draws: random.Random) -> None:
        self.draws = draws
        self.dirt = draws.choice((0, 0, 1, 2))
        self.common: list[Text] = []

    def draw(self) -> Query:
        shapes = (self.scan, self.grouping, self.join, self.membership, self.compound, self.window)
        text, results, is_ordered = self.draws.choices(shapes, (5, 3, 2, 2, 1, 1))[0]()
        if self.common:
            text = filled("with {} {}", listed(self.common), text)
        return Query(text, [result.kind for result in results], is_ordered, self.dirt == 0)

    def source(self, alias: str) -> tuple[Text, Table]:
        topic = self.draws.choice([topic.name for topic in TOPICS if topic.dirt == self.dirt])
        theirs = f"{topic} {alias}"
        if self.draws.random() < 0.65:
            return Text(theirs, theirs), Table(alias, is_topic=True)
        if self.draws.random() < 0.25:
            return Text(f"(select * from {topic}) {alias}", theirs), Table(alias, is_topic=True)
        inner = Expressions(self.draws, [Table("i", is_topic=True)])
        fields = ", ".join(f"{inner.field(name).ours} as {name}" for name in FIELDS)
        body = f"select {fields}, key, offset, timestamp from {topic} i"
        body = self.draws.choice(
            (body, body + " limit 99", f"{body} where offset < 9 union all {body} where offset > 8")
        )
        if self.draws.random() < 0.5:
            return Text(f"({body}) {alias}", theirs), Table(alias, is_topic=False)
        hint = self.draws.choice(("", "materialized "))
        self.common.append(Text(f"w{alias} as {hint}({body})", f"w{alias} as (select 1)"))
        return Text(f"w{alias} {alias}", theirs), Table(alias, is_topic=False)

    def over(self, *tables: Table) -> Expressions:
        return Expressions(self.draws, tables)

    def some(self, pool: Expressions, depth: int = 2) -> Expression:
        return pool.any(pool.some_kind(), self.draws.randrange(depth + 1))

    def where(self, pool: Expressions) -> Text:
        return filled(" where {}", pool.any(Kind.TRUTH, 2)) if pool.chance(0.6) else Text("", "")

    def sorted_by(self, term: Text | Expression) -> Text:
        # NULL sorts before every value.
        if self.draws.random() < 0.5:
            return Text(term.ours, term.theirs + " nulls first")
        return Text(term.ours + " desc", term.theirs + " desc nulls last")

    def reference(self, first: Expression) -> Text | Expression:
        """One of the ways to name the first result, whose alias is x."""
        return self.draws.choice((Text("1", "1"), Text("x", "x"), first))

    def scan(self) -> tuple[Text, list[Expression], bool]:
        source, table = self.source("t")
        pool = self.over(table)
        first, second, number = self.some(pool), self.some(pool), pool.field("id")
        text = filled("select {} as x, {} from {}{}", first, second, source, self.where(pool))
        if pool.chance(0.6):
            return text, [first, second], False
        order = self.sorted_by(self.reference(first))
        return filled("{} order by {}, {} limit 9", text, order, number), [first, second], True

    def aggregate(self, pool: Expressions) -> Expression:
        number, other = pool.number(1), self.some(pool, 1)
        ordered = pool.any(self.draws.choice((Kind.WHOLE, Kind.FRACTION, Kind.TEXT, Kind.DAY)), 1)
        test, whole, fraction = pool.truth(0), Kind.WHOLE, Kind.FRACTION
        share = "cast(count(*) filter (where {0}) as numeric) / nullif(count(*), 0)"
        return pool.pick(
            (
                3,
                lambda: pool.term(
                    fraction, self.draws.choice(("sum({0})", "avg({0})")), "", number
                ),
            ),
            (
                2,
                lambda: pool.term(
                    ordered.kind, self.draws.choice(("min({0})", "max({0})")), "", ordered
                ),
            ),
            (
                2,
                lambda: pool.term(
                    whole, self.draws.choice(("count({0})", "count(distinct {0})")), "", other
                ),
            ),
            (1, lambda: pool.term(fraction, f"({share})", "", test)),
            (0.3, lambda: pool.term(fraction, "(sum({0}) / count({0}))", "", number)),
        )

    def grouping(self) -> tuple[Text, list[Expression], bool]:
        source, table = self.source("t")
        pool = self.over(table)
        group, summary, where = self.some(pool, 1), self.aggregate(pool), self.where(pool)
        if pool.chance(0.25):
            return filled("select {} from {}{}", summary, source, where), [summary], False
        text = filled("select {} as x, {} from {}{}", group, summary, source, where)
        text = filled("{} group by {}", text, self.reference(group))
        if pool.chance(0.3):
            tested = self.aggregate(pool)
            text = filled("{} having {} > {}", text, tested, pool.constant(tested.kind))
        return text, [group, summary], False

    def matched(self, left: Table, right: Table) -> tuple[Expression, Expression]:
        kind = self.draws.choice((Kind.WHOLE, Kind.WHOLE, Kind.FRACTION, Kind.TEXT, Kind.DAY))

        def side(table: Table) -> Expression:
            # Two tables, so that each column has its qualifier.
            pool = self.over(table, table)
            if kind == Kind.WHOLE and pool.chance(0.15):
                return pool.column(kind, "key", "key")
            return pool.any(kind, int(pool.chance(0.2)))

        return side(left), side(right)

    def join(self) -> tuple[Text, list[Expression], bool]:
        (left, a), (right, b) = self.source("a"), self.source("b")
        pool = self.over(a, b)
        results = [pool.field("id", a), pool.field("id", b)]
        way = self.draws.choice(("join", "join", "left join", "full join"))
        sides = self.matched(a, b)
        # PostgreSQL refuses a full join on what turns out to be constant.
        if way == "full join":
            sides = pool.field("m", a), pool.field(self.draws.choice(("n", "f")), b)
        condition = filled("on ({}) = ({})", *sides)
        if not a.is_topic and not b.is_topic and pool.chance(0.5):
            condition = filled(f"using ({self.draws.choice(('n', 'f', 's', 'key'))})")
        template = f"select {{}} from {{}} {way} {{}} {{}}{{}}"
        return (
            filled(template, listed(results), left, right, condition, self.where(pool)),
            results,
            False,
        )

    def membership(self) -> tuple[Text, list[Expression], bool]:
        (outer, a), (inner, b) = self.source("a"), self.source("b")
        own, other = self.matched(a, b)
        no, number = self.draws.choice(("", "not ")), self.over(a).field("id")
        template = self.draws.choice(
            (
                f"({{0}}) {no}in (select {{1}} from {{2}} where {{3}})",
                f"({{0}}, 1) {no}in (select {{1}}, 1 from {{2}} where {{3}})",
                f"{no}exists (select 1 from {{2}} where ({{0}}) = ({{1}}) and ({{3}}))",
                "({0}) >= (select max({4}) from {2} where {3})",
            )
        )
        pool = self.over(b, b)
        test = filled(template, own, other, inner, pool.truth(0), pool.any(other.kind, 1))
        return filled("select {} from {} where {}", number, outer, test), [number], False

    def compound(self) -> tuple[Text, list[Expression], bool]:
        (left, a), (right, b) = self.source("a"), self.source("b")
        first = self.some(self.over(a), 1)
        text = filled("select distinct {} as x from {}", first, left)
        if self.draws.random() < 0.8:
            way = self.draws.choice(("union", "union all", "except", "intersect"))
            other = self.over(b).any(first.kind, 1)
            text = filled(
                f"select {{}} as x from {{}} {way} select {{}} from {{}}", first, left, other, right
            )
        if self.draws.random() < 0.5:
            return text, [first], False
        # SQLite does not recognise a term that has a subquery.
        term = Text("x" if "select" in first.ours else self.reference(first).ours, "1")
        return filled("{} order by {}", text, self.sorted_by(term)), [first], True

    def window(self) -> tuple[Text, list[Expression], bool]:
        source, table = self.source("t")
        pool = self.over(table)
        part, order = self.some(pool, 1), self.sorted_by(self.some(pool, 1))
        number, term = pool.field("id"), pool.number(1)
        call = self.draws.choice((Text("rank()", "rank()"), filled("sum({})", term)))
        text = filled("{} over (partition by {} order by {})", call, part, order)
        result = Expression(text.ours, text.theirs, Kind.FRACTION)
        return filled("select {}, {} from {}", number, result, source), [number, result], False
