// Drives Node's etcd3. ../matrix_driver.go describes the protocol.
import { once } from "node:events";
import { createInterface } from "node:readline";
import { Etcd3, IResponseHeader } from "etcd3";

type Report = (header: IResponseHeader, value: string | number) => void;

let client: Etcd3;

const operations: Record<string, (report: Report, ...words: string[]) => Promise<void>> = {
  async connect(_, endpoints) {
    client?.close();
    client = new Etcd3({ hosts: endpoints.split(",") });
  },

  async put(report, key) {
    const { header } = await client.put(key).value(key);
    report(header, header.revision);
  },

  async list(report, prefix) {
    const { header, kvs } = await client.getAll().prefix(prefix).exec();
    report(header, kvs.length);
  },

  async watch(report, prefix, revision) {
    const watcher = client.watch().prefix(prefix).startRevision(revision).watcher();
    watcher.on("data", ({ header, events }) => events.forEach((event) => report(header, event.kv.mod_revision)));
    watcher.on("disconnected", (error) => console.error(`watch: ${error}`));
    await once(watcher, "end");
  },

  async keep(report, key, ttl) {
    const lease = client.lease(Number(ttl));
    lease.on("keepaliveFailed", (error) => console.error(`renewal: ${error}`));
    const stored = lease.put(key).value(key).exec();
    lease.on("keepaliveSucceeded", ({ header, TTL }) => stored.then(() => report(header, TTL), console.error));
    await Promise.all([stored, once(lease, "lost")]);
  },
};

createInterface(process.stdin)
  .on("line", (line) => {
    const [call, operation, ...words] = line.split(" ");
    operations[operation]((header, value) => console.log(`${call} result ${header.member_id} ${value}`), ...words).then(
      () => console.log(`${call} done`),
      (error) => console.log(`${call} error ${error}`.replaceAll("\n", " ")),
    );
  })
  .on("close", () => process.exit());
