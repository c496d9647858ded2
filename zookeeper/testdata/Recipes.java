import java.util.List;
import java.util.Scanner;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.*;
import org.apache.curator.retry.RetryForever;

/** Takes Curator's locks. It answers each line, "lock RECIPE PATH" or "unlock", when it is done. */
public class Recipes {
    public static void main(String[] args) throws Exception {
        try (CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], 120_000, 60_000, new RetryForever(100))) {
            client.start();
            InterProcessLock lock = null;
            for (Scanner in = new Scanner(System.in); in.hasNext(); System.out.println("done")) {
                if (in.next().equals("unlock")) {
                    lock.release();
                } else {
                    lock = recipe(client, in.next(), in.next());
                    lock.acquire();
                }
            }
        }
    }

    static InterProcessLock recipe(CuratorFramework client, String name, String path) {
        switch (name) {
            case "InterProcessMutex":
                return new InterProcessMutex(client, path);
            case "InterProcessMultiLock":
                return new InterProcessMultiLock(client, List.of(path));
            case "InterProcessSemaphoreMutex":
                return new InterProcessSemaphoreMutex(client, path);
            case "readLock":
                return new InterProcessReadWriteLock(client, path).readLock();
            case "writeLock":
                return new InterProcessReadWriteLock(client, path).writeLock();
            default:
                throw new IllegalArgumentException(name);
        }
    }
}
