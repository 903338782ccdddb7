import com.sun.management.ThreadMXBean;
import java.io.*;
import java.lang.management.ManagementFactory;
import java.net.*;
import java.nio.channels.*;
import java.nio.file.*;
import java.util.Arrays;

/** Apache Kafka with a thread that answers `count` and `counted` as probe.mjs does. The argument is the file with the node's properties. */
public class ProbedKafka {
  public static void main(String[] arguments) throws Exception {
    Path path = Path.of(arguments[0] + ".probe");
    Files.deleteIfExists(path);
    var server = ServerSocketChannel.open(StandardProtocolFamily.UNIX).bind(UnixDomainSocketAddress.of(path));
    Thread probe = new Thread(() -> serve(server), "probe");
    probe.setDaemon(true);
    probe.start();
    // Otherwise the node would outlive a benchmark that is killed.
    ProcessHandle.current().parent().ifPresent(parent -> parent.onExit().thenRun(() -> Runtime.getRuntime().halt(1)));
    kafka.Kafka.main(arguments);
  }

  static void serve(ServerSocketChannel server) {
    for (long before = 0; ; ) {
      try (var socket = server.accept()) {
        new BufferedReader(Channels.newReader(socket, "UTF-8")).readLine();
        long now = allocatedBytes();
        Channels.newOutputStream(socket).write(Long.toString(now - before).getBytes());
        before = now;
      } catch (IOException error) {
        error.printStackTrace();
      }
    }
  }

  static long allocatedBytes() {
    var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    return Arrays.stream(threads.getThreadAllocatedBytes(threads.getAllThreadIds())).filter(bytes -> bytes > 0).sum();
  }
}
