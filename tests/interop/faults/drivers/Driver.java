import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Response;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;

/** Drives jetcd. ../matrix_driver.go describes the protocol. An instance is one call. */
record Driver(String call) {
    private static Client client;

    public static void main(String[] arguments) {
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            String[] words = input.nextLine().split(" ");
            new Driver(words[0]).run(words).whenComplete((result, error) ->
                System.out.println(words[0] + (error == null ? " done" : " error " + error.toString().replace('\n', ' '))));
        }
        System.exit(0);
    }

    private CompletableFuture<?> run(String[] words) {
        return switch (words[1]) {
            case "connect" -> connect(words[2]);
            case "put" -> client.getKVClient().put(bytes(words[2]), bytes(words[2]))
                .thenAccept(response -> report(response, response.getHeader().getRevision()));
            case "list" -> client.getKVClient().get(bytes(words[2]), GetOption.builder().isPrefix(true).build())
                .thenAccept(response -> report(response, response.getKvs().size()));
            case "watch" -> watch(bytes(words[2]), Long.parseLong(words[3]));
            case "keep" -> keep(bytes(words[2]), Long.parseLong(words[3]));
            default -> CompletableFuture.failedFuture(new IllegalArgumentException("unknown operation " + words[1]));
        };
    }

    private static CompletableFuture<?> connect(String endpoints) {
        if (client != null) {
            client.close();
        }
        client = Client.builder().endpoints(Arrays.stream(endpoints.split(",")).map("http://"::concat).toArray(String[]::new)).build();
        return CompletableFuture.completedFuture(null);
    }

    // jetcd also reports the errors from which it recovers. A watch or a lease is over only when it completes.
    private CompletableFuture<?> watch(ByteSequence prefix, long revision) {
        var completed = new CompletableFuture<Void>();
        client.getWatchClient().watch(prefix, WatchOption.builder().isPrefix(true).withRevision(revision).build(), Watch.listener(
            response -> response.getEvents().forEach(event -> report(response, event.getKeyValue().getModRevision())),
            error -> System.err.println("watch: " + error),
            () -> completed.complete(null)));
        return completed;
    }

    private CompletableFuture<?> keep(ByteSequence key, long ttl) {
        return client.getLeaseClient().grant(ttl).thenCompose(lease -> client.getKVClient()
            .put(key, key, PutOption.builder().withLeaseId(lease.getID()).build())
            .thenCompose(response -> renew(lease.getID())));
    }

    private CompletableFuture<Void> renew(long lease) {
        var completed = new CompletableFuture<Void>();
        client.getLeaseClient().keepAlive(lease, Observers.<LeaseKeepAliveResponse>builder()
            .onNext(response -> report(response, response.getTTL()))
            .onError(error -> System.err.println("renewal: " + error))
            .onCompleted(() -> completed.complete(null))
            .build());
        return completed;
    }

    private void report(Response response, long value) {
        System.out.println(call + " result " + Long.toUnsignedString(response.getHeader().getMemberId()) + " " + value);
    }

    private static ByteSequence bytes(String string) {
        return ByteSequence.from(string, StandardCharsets.UTF_8);
    }
}
