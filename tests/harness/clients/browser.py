"""Drives headless Chromium through the DevTools protocol, over pipes. It only opens pages on 127.0.0.1."""

import base64
import json
import os
import select
import shutil
import subprocess
import tempfile

from harness import tally

CHROMIUM = shutil.which("chromium")
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-sync",
         "--disable-component-update", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
         "--hide-scrollbars", "--font-render-hinting=none", "--disable-lcd-text", "--remote-debugging-pipe"]


class Browser:
    """One tab, for `with`. `events` collects what Chromium reports, such as requests and log entries."""

    def __enter__(self):
        self.profile = tempfile.mkdtemp(prefix="kedge-e2e.")
        flags = [*FLAGS, f"--user-data-dir={self.profile}", *(["--no-sandbox"] if os.getuid() == 0 else [])]
        # Chromium reads commands from descriptor 3 and replies on 4.
        self.process = subprocess.Popen(["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1', "sh", CHROMIUM, *flags, "about:blank"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.number, self.received, self.events, self.session = 0, b"", [], {}
        try:
            target = self.call("Target.createTarget", url="about:blank")["targetId"]
            self.session = {"sessionId": self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]}
            for domain in ("Network", "Log", "Runtime"):
                self.call(f"{domain}.enable")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.stdin.close()  # Chromium exits when the pipe closes
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        shutil.rmtree(self.profile, ignore_errors=True)

    def receive(self):
        while b"\0" not in self.received:
            tally.check(select.select([self.process.stdout], [], [], 120)[0], "Chromium does not respond")
            data = self.process.stdout.read(1 << 20)
            tally.check(data, "Chromium has exited")
            self.received += data
        message, self.received = self.received.split(b"\0", 1)
        return json.loads(message)

    def call(self, method, **params):
        self.number += 1
        self.process.stdin.write(json.dumps({"id": self.number, "method": method, "params": params, **self.session}).encode() + b"\0")
        while (message := self.receive()).get("id") != self.number:
            self.events.append(message)
        if "error" in message:
            raise RuntimeError(f"{method}: {message['error']}")
        return message["result"]

    def value(self, expression):
        result = self.call("Runtime.evaluate", expression=expression, returnByValue=True)
        if "exceptionDetails" in result:
            raise RuntimeError(f"{expression}: {result['result'].get('description')}")
        return result["result"].get("value")

    def wait_for(self, expression):
        def holds():
            try:
                return self.value(f"Boolean({expression})")
            except RuntimeError:  # the page is being replaced
                return False

        tally.check(tally.until(holds, 90, pause=0.2), f"never true: {expression}")

    def open(self, address, path="/status", width=1280, height=800, dark=False, scale=1):
        tally.check(address.startswith("127.0.0.1:"), f"{address} is not a loopback address")
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale, mobile=width < 600)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])
        self.value("window.previous = true")
        self.call("Page.navigate", url=f"http://{address}{path}")
        self.wait_for("!window.previous && document.readyState == 'complete'")

    def screenshot(self, path, down_to="body"):
        """Saves the page from its top to the end of the element that the selector `down_to` names."""
        height = self.value(f"Math.ceil(document.querySelector('{down_to}').getBoundingClientRect().bottom + scrollY)")
        clip = {"x": 0, "y": 0, "width": self.value("innerWidth"), "height": height + (0 if down_to == "body" else 12), "scale": 1}
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("Page.captureScreenshot", clip=clip, captureBeyondViewport=True)["data"]))
