import com.sun.management.ThreadMXBean;
import java.io.*;
import java.lang.management.ManagementFactory;
import java.net.*;
import java.nio.channels.*;
import java.nio.file.*;
import java.util.Arrays;
import kafka.server.*;
import org.apache.kafka.common.utils.Time;

/**
 * Apache Kafka that answers `count` and `counted` as probe.mjs does. With `stop` and `start`, a node with other settings takes over the JVM and its
 * compiled code. The argument is the file with the node's properties.
 */
public class ProbedKafka {
  public static void main(String[] arguments) {
    // Otherwise the node would outlive a benchmark that is killed.
    ProcessHandle.current().parent().ifPresent(parent -> parent.onExit().thenRun(() -> Runtime.getRuntime().halt(1)));
    try {
      serve(arguments[0]);
    } catch (Throwable error) {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
  }

  static void serve(String configFile) throws IOException {
    Path path = Path.of(configFile + ".probe");
    Files.deleteIfExists(path);
    var probe = ServerSocketChannel.open(StandardProtocolFamily.UNIX).bind(UnixDomainSocketAddress.of(path));
    KafkaRaftServer node = start(configFile);
    for (long before = 0; ; ) {
      try (var socket = probe.accept()) {
        String command = new BufferedReader(Channels.newReader(socket, "UTF-8")).readLine();
        if ("stop".equals(command)) node.shutdown();
        if ("start".equals(command)) node = start(configFile);
        long now = allocatedBytes();
        Channels.newOutputStream(socket).write(Long.toString(now - before).getBytes());
        before = now;
      }
    }
  }

  static KafkaRaftServer start(String configFile) {
    var node = new KafkaRaftServer(KafkaConfig.fromProps(kafka.Kafka.getPropsFromArgs(new String[] {configFile}), false), Time.SYSTEM);
    node.startup();
    return node;
  }

  static long allocatedBytes() {
    var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    return Arrays.stream(threads.getThreadAllocatedBytes(threads.getAllThreadIds())).filter(bytes -> bytes > 0).sum();
  }
}
