"""The console's script in Chromium: the login, refreshing in place, and a member that stops responding."""

import signal

import pytest

from harness import programs
from harness.clients.browser import CHROMIUM, Browser
from harness.tally import check, check_equal

pytestmark = [pytest.mark.own_suite("it needs Chromium"), pytest.mark.flags("--bcrypt-cost=4")]

PREFIX = "/<img src=x onerror=window.injected=1>/"
SEES_NAMES = f"document.body.innerText.includes('{PREFIX}')"
IS_STALE = "document.body.classList.contains('stale') && !stale.hidden && document.title.startsWith('No response')"
IS_LIVE = "!document.body.classList.contains('stale') && stale.hidden && live.textContent == 'Live'"


@pytest.fixture
def browser(member):
    if CHROMIUM is None:
        pytest.skip("no chromium")
    programs.said(member, "put", PREFIX + "key", "value")
    for command in ("user add root:s3cret", "user add guest:s3cret", "user grant-role root root", "auth enable"):
        programs.said(member, *command.split())
    with Browser() as browser:
        browser.open(member.endpoint)
        yield browser
    errors = [e for e in browser.events if e["method"] == "Runtime.exceptionThrown" or
              (e["method"] == "Log.entryAdded" and e["params"]["entry"]["source"] == "security")]
    check_equal("errors", errors, [])


def log_in(browser, user, password):
    browser.value("login.open || document.getElementById('log-in').click()")
    browser.value(f"user.value = '{user}'; password.value = '{password}'; document.querySelector('.primary').click()")


def test_a_refused_login_says_why(browser):
    check_equal("names and the button", browser.value(f"[{SEES_NAMES}, document.getElementById('log-in').hidden]"), [False, False])
    for user, password, cause in (("root", "wrong", "invalid user ID or password"), ("guest", "s3cret", "guest does not have the root role")):
        log_in(browser, user, password)
        browser.wait_for(f"login.innerText.includes('{cause}')")
        check_equal("stored items", browser.value("sessionStorage.length"), 0)
    log_in(browser, "root", "s3cret")
    browser.wait_for(SEES_NAMES)


def test_root_logs_in_and_out(member, browser):
    log_in(browser, "root", "s3cret")
    browser.wait_for(f"{SEES_NAMES} && !login.open")
    browser.open(member.endpoint)
    browser.wait_for(SEES_NAMES)
    check_equal("markup from a key", browser.value("[document.images.length, 'injected' in window]"), [0, False])
    token = browser.value("sessionStorage.getItem('kedge-token')")
    browser.value("document.getElementById('log-out').click()")
    browser.wait_for(f"!{SEES_NAMES} && !document.getElementById('log-in').hidden && sessionStorage.length == 0")
    urls = [e["params"]["request"]["url"] for e in browser.events if e["method"] == "Network.requestWillBeSent"]
    check(any(url.endswith("/v3/auth/authenticate") for url in urls), urls)
    for url in urls:
        check(url.startswith((f"http://{member.endpoint}/", "data:")) and "s3cret" not in url and token not in url, url)


def test_a_token_that_is_no_longer_valid(member, browser):
    log_in(browser, "root", "s3cret")
    browser.wait_for(SEES_NAMES)
    programs.said(member, "--user=root:s3cret", "user", "passwd", "root", "--interactive=false", stdin="other\n")
    browser.wait_for(f"notice.innerText.includes('login has expired') && !{SEES_NAMES} && sessionStorage.length == 0")


def test_a_phone_keeps_its_place(member, browser):
    browser.open(member.endpoint, width=360, height=640)
    check_equal("the page's width", browser.value("document.documentElement.scrollWidth"), 360)
    browser.value("window.kept = footer; window.before = footer.textContent; scrollTo(0, 500)")
    browser.wait_for("footer.textContent != before")
    check_equal("the position and the element", browser.value("[scrollY, kept === footer]"), [500, True])


def test_a_link_reaches_its_entry_in_the_guide(member, browser):
    browser.open(member.endpoint, "/status/troubleshooting#no-leader")
    browser.wait_for("scrollY > 0 && Math.abs(document.querySelector(':target').getBoundingClientRect().top) < 50")


def test_a_member_that_hangs_or_exits(member, browser):
    browser.wait_for(IS_LIVE)
    member.process.send_signal(signal.SIGSTOP)
    browser.wait_for(IS_STALE)
    member.process.send_signal(signal.SIGCONT)
    browser.wait_for(IS_LIVE)
    member.kill()
    browser.wait_for(IS_STALE)
    member.start()
    browser.wait_for(IS_LIVE)
