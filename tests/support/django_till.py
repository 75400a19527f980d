"""A till in Django that knows nothing of tapline. `schema URL` prints its DDL.

`sell URL` sells on one connection until its input ends, and prints each new guest's id. It checks its reports after
each sale, and never retries: any error or wrong sum ends it.
"""

import select
import sys

import django
from django.apps import AppConfig
from django.conf import settings
from django.db import connection, models, transaction
from psycopg2.extensions import parse_dsn


class Till(AppConfig):
    label = "till"


OPTIONS = parse_dsn(sys.argv[2])
DATABASE = {"ENGINE": "django.db.backends.postgresql", "NAME": OPTIONS.pop("dbname"), "OPTIONS": OPTIONS}
settings.configure(INSTALLED_APPS=[Till(__name__, sys.modules[__name__])],
                   DEFAULT_AUTO_FIELD="django.db.models.AutoField",
                   DATABASES={"default": DATABASE}, USE_TZ=True)
django.setup()

TRIGGER_AND_VIEWS = """
CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN UPDATE till_guest SET cents = cents + NEW.cents WHERE id = NEW.guest_id; RETURN NULL; END $$;
CREATE TRIGGER book AFTER INSERT ON till_payment FOR EACH ROW EXECUTE FUNCTION book();
CREATE VIEW totals AS SELECT g.id, g.name, sum(p.cents) AS cents
    FROM till_guest g JOIN till_payment p ON p.guest_id = g.id GROUP BY g.id;
CREATE VIEW till_credit AS SELECT * FROM totals WHERE cents > 0;"""


class Row(models.Model):
    class Meta:
        abstract = True


class Beer(Row):
    name = models.TextField(unique=True)


class Guest(Row):
    name = models.TextField()
    cents = models.IntegerField(default=0)
    likes = models.ManyToManyField(Beer)


class Payment(Row):
    guest = models.ForeignKey(Guest, models.CASCADE)
    beer = models.ForeignKey(Beer, models.PROTECT, null=True)
    cents = models.IntegerField()


class Credit(Row):
    cents = models.BigIntegerField()


def sell() -> None:
    with transaction.atomic():
        beer, _ = Beer.objects.get_or_create(name="Helles")
        guest = Guest.objects.create(name="guest")
        for _ in range(2):
            guest.likes.add(beer)
        Payment.objects.bulk_create([Payment(guest=guest, cents=2000), Payment(guest=guest, beer=beer, cents=-450)])
    Guest.objects.create(name="typo").delete()
    report = Guest.objects.annotate(total=models.Sum("payment__cents"))  # groups by the key alone
    assert {(each.cents, each.total) for each in report} == {(1550, 1550)}
    assert Beer.objects.annotate(fans=models.Count("guest")).get().fans == len(report)
    assert Credit.objects.get(id=guest.id).cents == 1550
    print(guest.id, flush=True)


def main() -> None:
    if sys.argv[1] == "schema":
        with connection.schema_editor(collect_sql=True) as editor:
            for model in Beer, Guest, Payment:
                editor.create_model(model)
        print(*editor.collected_sql, TRIGGER_AND_VIEWS, sep="\n")
        return
    while not select.select([sys.stdin], [], [], 0.03)[0]:
        sell()


if __name__ == "__main__":
    main()
