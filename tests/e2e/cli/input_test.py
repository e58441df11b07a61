"""kedgectl's standard input as people type and save it: transactions and lines of watch -i from files, pipes and a terminal.
Nothing is cut or left out in silence, and what is wrong is told with its line."""

import os

import pytest

from harness.clients.terminal import Terminal
from harness.programs import KEDGECTL, kedgectl, said
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.quick, pytest.mark.exposed]

TXN = 'mod("t/k") = "0"\n\nput t/k "new value"\n\nget t/k\n\n'


def txn(member, text, *flags):
    return kedgectl("txn", *flags, endpoints=member.endpoint, stdin=text)


def test_a_transaction_is_the_same_however_it_was_saved(member):
    forms = {
        "as it should be": TXN, "with a byte-order mark": "\ufeff" + TXN, "with carriage returns": TXN.replace("\n", "\r\n"),
        "without the last empty line": TXN[:-1], "without the last newline": TXN[:-2], "with only what is to be done": TXN[:TXN.index("\n\nget")],
        "with blanks at ends": TXN.replace("\n", " \t\n").replace("put", "  put"),
    }  # fmt: skip
    for form, text in forms.items():
        check_equal(form, txn(member, text), (0, "SUCCESS\n\nOK\n", ""))
        check_equal(form, said(member, "get", "t/k"), "t/k\nnew value\n")
        said(member, "del", "t/k")
    for encoding in ("utf-16-le", "utf-16-be"):
        text = ("\ufeff" + TXN.replace("new value", "ä€😀").replace("\n", "\r\n")).encode(encoding)
        utf16 = kedgectl("txn", endpoints=member.endpoint, stdin=text, text=False)
        check_equal(encoding, utf16, (0, b"SUCCESS\n\nOK\n", b""))
        check_equal(encoding, said(member, "get", "t/k"), "t/k\nä€😀\n")
        said(member, "del", "t/k")
    result = txn(member, "\ufeff" + TXN.replace("\n", "\r\n"), "-i")
    check_equal("its titles", result.out.count("requests (get, put, del):"), 2)


def test_what_is_wrong_is_told_with_its_line_and_nothing_is_done(member):
    cases = [
        ("\nput t/a 1\nput t/j {\"a\": \"b c\"}\n\n\n", 3, """put t/j '{"a": "b c"}')"""),
        ("\nput t/a 1\nput t/j it's two words\n\n\n", 3, """put t/j "it's two words")"""),
        ('\nput t/a 1\nput t/j "two words\n\n\n', 3, "missing closing quote"), ("\nput t/a 1\nget t/a t/b t/c\n\n\n", 3, "too many arguments"),
        ("\nput t/a 1\nput t/j 1 --nosuch\n\n\n", 3, "unknown flag: --nosuch"), ("\nput t/a 1\n\nfrob x\n\n", 4, "put, get or del"),
        ('value("t/j") = "{"a": 1}"\n\nput t/a 1\n\n\n', 1, "the value ends before"),
        ('mod("t/j") = 0\n\nput t/a 1\n\n\n', 1, 'expected the form mod("key") > "0"'),
    ]  # fmt: skip
    for text, line, why in cases:
        result = txn(member, text)
        good = result.status == 3 and result.out == "" and why in result.errors
        check(good and f"At line {line} of standard input: " in result.errors, f"{text}: {result}")
    check_equal("input that ends too early", txn(member, 'mod("t/a") = "0"\n'), (3, "", "Error: EOF\n"))
    check_equal("what was done", said(member, "get", "t/", "--prefix"), "")


def test_what_is_left_out_is_told(member):
    behind = txn(member, "\nput t/a 1\n\n\n\nput t/b 1\n")
    check_equal("behind the lists", behind.errors, "Warning: ignoring standard input from line 6 onward: put t/b 1\n")
    put = kedgectl("put", "t/a", "two", "words", endpoints=member.endpoint)
    check(put[:2] == (0, "OK\n") and "starting with words." in put.errors, f"{put}")
    get = kedgectl("get", "t/a", "t/b", "t/c", endpoints=member.endpoint)
    check(get[:2] == (0, "t/a\ntwo\n") and "starting with t/c." in get.errors, f"{get}")


class Typing(Terminal):
    """A kedgectl whose standard input is a terminal; what it says goes to files."""

    def __init__(self, member, *arguments):
        self.paths = [os.path.join(member.folder, name) for name in ("out", "errors")]
        with open(self.paths[0], "wb") as out, open(self.paths[1], "wb") as errors:
            super().__init__(KEDGECTL, f"--endpoints={member.endpoint}", *arguments, stdout=out, stderr=errors)

    def said(self):
        return [open(path, encoding="utf-8").read() for path in self.paths]


def test_a_mistake_at_a_terminal_costs_one_line(member):
    typing = Typing(member, "txn", "-i")
    typing.type('mod("t/k") = 0\nmod("t/k") = "0"\n\nput t/k 1\nputt t/l 2\nput t/l two words\nput t/l "two words"\n\n\n')
    check_equal("status", typing.process.wait(20), 0)
    out, errors = typing.said()
    check(out.endswith("SUCCESS\n\nOK\n\nOK\n"), out)
    check_equal(errors, errors.count("Please enter that line again:\n"), 3)
    check_equal("what was done", said(member, "get", "t/", "--prefix"), "t/k\n1\nt/l\ntwo words\n")
    typing = Typing(member, "txn")
    typing.type("\ndel t/k\n\x04")  # ^D
    check_equal("who gives up", typing.process.wait(20), 3)
    check_equal("what was done", said(member, "del", "t/", "--prefix"), "2\n")


def test_a_value_is_asked_for(member):
    typing = Typing(member, "put", "t/k")
    wait_for("a word about it", lambda: "Ctrl-D" in typing.said()[1])
    typing.type("typed\n\x04")
    check_equal("status", typing.process.wait(20), 0)
    check_equal("the value", said(member, "get", "t/k"), "t/k\ntyped\n\n")


def test_a_mistake_at_a_terminal_ends_no_watch(member):
    typing = Typing(member, "watch", "-i")
    typing.type('watch t/a --rev=1\nwatch --nosuch t/b\nwatch "t/b\nwatch t/b --rev=1\n')
    wait_for("the mistakes", lambda: typing.said()[1].count("Please enter that line again:\n") == 2)
    for key in ("t/a", "t/b"):
        said(member, "put", key, "x")
        wait_for(f"an event of {key}", lambda k=key: f"PUT\n{k}\nx\n" in typing.said()[0])


def test_lines_of_watches_from_a_file(member):
    """Ended by the end of the input, as with etcdctl."""
    said(member, "put", "t/a", "x")
    cases = [("\ufeffwatch t/a --rev=1\r\nwatch t/b", 3, "EOF"), ("watch t/a --rev=1\nwatch --nosuch t/b\n", 128, "At line 2 of")]
    for text, status, why in cases:
        result = kedgectl("watch", "-i", endpoints=member.endpoint, stdin=text)
        check(result.status == status and why in result.errors and "Invalid" not in result.errors, f"{text}: {result}")
