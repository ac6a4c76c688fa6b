"""The comparison finds each kind of break, and lets additions pass."""

import unittest

from comparison import missing


class ComparisonTests(unittest.TestCase):
    def test_breaks_are_found(self):
        for released, present in [
            ("setting a.b", "setting a.c"),
            ("command x: --a --b=", "command x: --a --b"),
            ("command x: --a=", "command x: --a= !--a"),
            ("swift f{a: Int}", "swift f{a: UInt}"),
            ("swift f{a: Int = ...}", "swift f{a: Int}"),
            ("swift f{a: Int = ...}", "swift f{}"),
            ("swift f{}", "swift f{a: Int}"),
            ("swift f{a: Int; b: Int}", "swift f{b: Int; a: Int}"),
            ("swift f{} -> Int", "swift f{} async -> Int"),
            ("swift Old.a{} Int", "swift New.a{} Int"),
        ]:
            self.assertEqual(len(missing([released], [present])), 1, (released, present))

    def test_additions_pass(self):
        for released, *present in [
            ("command x: --a= !--a", "command x: --a= --b", "command y"),
            ("swift f{a: Int}", "swift f{b: Int = ...; a: Int = ...}"),
            ("swift f{a: Int = ...}", "swift f{}", "swift f{a: Int}"),
            ("swift Old.a{} Int", "swift New.a{} Int", "alias Old: New"),
        ]:
            self.assertEqual(missing([released], present), [])


if __name__ == "__main__":
    unittest.main()
