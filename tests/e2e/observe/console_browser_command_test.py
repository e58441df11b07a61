"""Chromium opens the console of a cluster from `kedgeutl init`, through `kedgectl console`."""

import signal

import pytest

from harness.clients.browser import CHROMIUM, Browser
from harness.clients.console import Console
from harness.tally import check, check_equal
from harness.unedited_cluster import UneditedCluster

pytestmark = [pytest.mark.own_suite("it needs Chromium"), pytest.mark.skipif(CHROMIUM is None, reason="no chromium")]

SEES_NAMES = "document.body.innerText.includes('/orders/')"
LINKS = "[...document.links].map(link => link.href.split('#')[0])"


def follow_all_links(browser, console):
    seen, left = set(), set(browser.value(LINKS))
    while left:
        seen.add(url := left.pop())
        check(url.startswith(f"http://{console.address}{console.secret}/"), url)
        browser.open(console.address, url.removeprefix(f"http://{console.address}"))
        check_equal(url, browser.value("performance.getEntriesByType('navigation')[0].responseStatus"), 200)
        left |= set(browser.value(LINKS)) - seen
    check(len(seen) >= 4, seen)


def test_links_authentication_and_failover():
    cluster = UneditedCluster()
    cluster.ctl("put", "/orders/1", "value")
    console = Console(env=cluster.admin)
    with Browser() as browser:
        browser.open(console.address, console.ticket)
        browser.wait_for(f"{SEES_NAMES} && live.textContent == 'Live' && document.title.startsWith('Healthy')")
        check_equal("errors", [e for e in browser.events if e["method"] in ("Runtime.exceptionThrown", "Log.entryAdded")], [])
        follow_all_links(browser, console)

        cluster.enable_authentication()
        cluster.ctl("user", "add", "guest:s3cret")
        for flags, sees_names in ((["--user=guest:s3cret"], False), ([], True), (["--user=root:s3cret"], True)):
            console = Console(*flags, env=cluster.admin)
            browser.open(console.address, console.ticket)
            check_equal(flags, browser.value(f"[{SEES_NAMES}, document.getElementById('log-in').hidden]"), [sees_names, True])

        serving = next(m for m in cluster.members if m.name == browser.value("main.dataset.member"))
        serving.process.send_signal(signal.SIGSTOP)
        browser.wait_for(f"main.dataset.member != '{serving.name}' && live.textContent == 'Live' && {SEES_NAMES}")
        serving.kill()
        browser.wait_for("document.querySelector('a.more')")
        browser.value("document.querySelector('a.more').click()")
        browser.wait_for("document.querySelector('article :target')")
        check_equal("the referrer and cookies", browser.value("document.referrer + document.cookie"), "")
