"""The commands of docs/add-a-column.md work as written in production, with two devices and the gateway's role."""
# ctest: quick

import unittest
from contextlib import closing

from lab import sql
from lab.column_manual import ColumnManual
from lab.deploy_case import DeployCase


class AddAColumn(ColumnManual, DeployCase):
    journal_sql = staticmethod(sql)
    in_production = True

    def setUp(self):
        super().setUp()
        self.make_production()
        self.journals, self.oracle = self.stage.journals, self.stage.oracle
        self.connection = self.enterContext(closing(self.stage.cluster.connect()))


if __name__ == "__main__":
    unittest.main(verbosity=2)
