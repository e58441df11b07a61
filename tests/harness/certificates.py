"""Certificates for tests, by openssl: P-256 keys, signed by an authority of the folder."""

import os
import shutil
import subprocess
import tempfile
import time


def validity(days):
    """OpenSSL 3.4 and later refuse a negative -days, and older releases have no -not_after."""
    if days >= 0 or b"-not_after" not in subprocess.run(["openssl", "x509", "-help"], capture_output=True, check=True).stderr:
        return ["-days", str(days)]
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + day * 86400)) for day in (days - 1, days))
    return ["-not_before", start, "-not_after", end]


class Authority:
    def __init__(self, folder, name="ca", key=("ec", "-pkeyopt", "ec_paramgen_curve:P-256")):
        """key: of whoever is signed too, as openssl is told."""
        self.folder, self.name, self.serial, self.key = folder, name, 1, key
        self._run("req", "-x509", "-newkey", *key, "-nodes", "-days", "2", "-addext", "keyUsage=critical,keyCertSign,cRLSign",
                  "-subj", f"/CN={name}", "-keyout", self.path(f"{name}.key"), "-out", self.path(f"{name}.crt"))

    def path(self, name):
        return os.path.join(self.folder, name)

    @property
    def certificate(self):
        return self.path(f"{self.name}.crt")

    def _run(self, *arguments, **how):
        subprocess.run(["openssl", *arguments], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, **how)

    def sign(self, name, hosts="DNS:localhost,IP:127.0.0.1", days=1, use="serverAuth,clientAuth", subject=None):
        """NAME.crt and NAME.key, each put in the old one's place in one step. hosts None: for none. days below 0: expired."""
        request, part = self.path(f"{name}.csr"), self.path(f"{name}.part")
        self.serial += 1
        self._run("req", "-new", "-newkey", *self.key, "-nodes", "-subj", subject or f"/CN={name}",
                  "-keyout", part + ".key", "-out", request)
        extensions = self.path(f"{name}.ext")
        with open(extensions, "w") as file:
            file.write(f"basicConstraints=critical,CA:FALSE\nextendedKeyUsage={use}\n")
            file.write("keyUsage=critical,digitalSignature,keyEncipherment\n")
            file.write(f"subjectAltName={hosts}\n" if hosts else "")
        self._run("x509", "-req", "-in", request, "-CA", self.certificate, "-CAkey", self.path(f"{self.name}.key"),
                  "-set_serial", str(self.serial), *validity(days), "-extfile", extensions, "-out", part + ".crt")
        for ending in (".crt", ".key"):
            os.rename(part + ending, self.path(name + ending))
        return self.pair(name)

    def pair(self, name):
        return self.path(f"{name}.crt"), self.path(f"{name}.key")


def kubeadm(folder):
    """An authority and the pairs that kubeadm makes of it: a member's for clients and for members, and two clients'."""
    authority = Authority(folder, "etcd-ca", key=("rsa:2048",))
    for name in ("server", "peer"):
        authority.sign(name, "DNS:localhost,IP:127.0.0.1,IP:::1")
    for name in ("healthcheck-client", "apiserver-etcd-client"):
        authority.sign(name, None, use="clientAuth")
    return authority


def server_flags(authority, name="server", peer=None):
    """A member's, who asks clients and members for certificates: as kubeadm starts etcd. peer: its name among members, if another."""
    return [f"--{side}{flag}" for side, (cert, key) in (("", authority.pair(name)), ("peer-", authority.pair(peer or name)))
            for flag in (f"cert-file={cert}", f"key-file={key}", f"trusted-ca-file={authority.certificate}", "client-cert-auth")]


class Files:
    """A member's: those for clients are renamed into their places, those for members are a secret as Kubernetes mounts it: links
    through one link, which is what changes."""

    def __init__(self, folder, authority):
        self.folder, self.trust = folder, os.path.join(folder, "ca.crt")
        os.makedirs(self.path("secret"))
        self.believe(authority)
        self.renew(authority)
        for name in ("server.crt", "server.key", "ca.crt"):
            os.symlink(f"..data/{name}", self.path("secret", name))

    def path(self, *names):
        return os.path.join(self.folder, *names)

    def believe(self, *authorities):
        bundle = b""
        for authority in authorities:
            with open(authority.certificate, "rb") as file:
                bundle += file.read()
        with open(self.trust + ".new", "wb") as file:
            file.write(bundle)
        os.rename(self.trust + ".new", self.trust)

    def renew(self, authority):
        pair = authority.sign("server")
        version = tempfile.mkdtemp(prefix="..", dir=self.path("secret"))
        for path in (*pair, self.trust):
            shutil.copy(path, version)
        os.symlink(os.path.basename(version), self.path("secret", "..new"))
        os.rename(self.path("secret", "..new"), self.path("secret", "..data"))
        for path in pair:
            os.rename(path, self.path(os.path.basename(path)))

    def flags(self):
        return [f"--{side}{flag}" for side, folder in (("", self.folder), ("peer-", self.path("secret")))
                for flag in (f"cert-file={folder}/server.crt", f"key-file={folder}/server.key", f"trusted-ca-file={folder}/ca.crt",
                             "client-cert-auth")]


def client_flags(authority, name="client"):
    cert, key = authority.pair(name)
    return [f"--cacert={authority.certificate}", f"--cert={cert}", f"--key={key}"]


def settle():
    """Files are looked at once a second."""
    time.sleep(1.1)
