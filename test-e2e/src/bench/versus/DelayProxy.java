import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.nio.channels.*;
import java.util.*;
import java.util.concurrent.locks.LockSupport;

/**
 * A TCP proxy that delays all bytes in both directions, without limiting their rate. It is Java because Node's timers count whole milliseconds.
 * The arguments are the host to listen on, the host to connect to, and the delay in microseconds. Each line of the input is a port to forward, and is
 * echoed when the proxy listens on it.
 */
public class DelayProxy {
  static final int CHUNK_BYTES = 256 << 10;
  /** A direction that holds this many chunks stops reading. */
  static final int MAX_CHUNKS = 32;
  /** A selector cannot wait for less than a millisecond, so the sockets are polled while bytes are held. */
  static final long POLL_NANOS = 200_000;

  static final Deque<ByteBuffer> freeBuffers = new ArrayDeque<>();
  static final Set<Direction> holding = new LinkedHashSet<>();
  static long delayNanos;

  /** A chunk without bytes is the end of the stream. */
  record Chunk(ByteBuffer bytes, long dueNanos) {}

  static class Direction {
    final SocketChannel from, to;
    final SelectionKey key;
    final Deque<Chunk> chunks = new ArrayDeque<>();
    boolean hasEnded;

    Direction(SocketChannel from, SocketChannel to, Selector selector) throws IOException {
      this.from = from;
      this.to = to;
      key = from.setOption(StandardSocketOptions.TCP_NODELAY, true).configureBlocking(false).register(selector, SelectionKey.OP_READ, this);
    }

    void read() {
      ByteBuffer bytes = freeBuffers.isEmpty() ? ByteBuffer.allocateDirect(CHUNK_BYTES) : freeBuffers.pop().clear();
      try {
        hasEnded = from.read(bytes) < 0;
      } catch (IOException reset) {
        hasEnded = true;
      }
      if (hasEnded) freeBuffers.push(bytes);
      chunks.add(new Chunk(hasEnded ? null : bytes.flip(), System.nanoTime() + delayNanos));
      holding.add(this);
    }

    /** Writes the chunks that are due, and returns the nanoseconds until it has more to do. */
    long write() throws IOException {
      try {
        for (Chunk chunk; (chunk = chunks.peek()) != null; freeBuffers.push(chunks.remove().bytes)) {
          long leftNanos = chunk.dueNanos - System.nanoTime();
          if (leftNanos > 0) return leftNanos;
          if (chunk.bytes == null) throw new EOFException();
          to.write(chunk.bytes);
          if (chunk.bytes.hasRemaining()) break;
        }
      } catch (IOException closed) {
        chunks.clear();
        from.close();
        to.close();
      } finally {
        if (key.isValid()) key.interestOps(hasEnded || chunks.size() >= MAX_CHUNKS ? 0 : SelectionKey.OP_READ);
      }
      return POLL_NANOS;
    }
  }

  public static void main(String[] arguments) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });
    delayNanos = Long.parseLong(arguments[2]) * 1_000;
    Selector selector = Selector.open();
    new Thread(() -> listen(selector, arguments[0], arguments[1])).start();
    for (; ; ) {
      if (holding.isEmpty()) selector.select();
      else selector.selectNow();
      for (var key : selector.selectedKeys()) {
        if (key.attachment() instanceof Direction direction) direction.read();
        else accept(key);
      }
      selector.selectedKeys().clear();
      long waitNanos = POLL_NANOS;
      for (var direction : holding) waitNanos = Math.min(waitNanos, direction.write());
      holding.removeIf(direction -> direction.chunks.isEmpty());
      if (!holding.isEmpty()) LockSupport.parkNanos(waitNanos);
    }
  }

  static void listen(Selector selector, String host, String targetHost) {
    try (var ports = new Scanner(System.in)) {
      while (ports.hasNextLine()) {
        int port = Integer.parseInt(ports.nextLine());
        var server = ServerSocketChannel.open().bind(new InetSocketAddress(host, port));
        server.configureBlocking(false).register(selector, SelectionKey.OP_ACCEPT, new InetSocketAddress(targetHost, port));
        selector.wakeup();
        System.out.println(port);
      }
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
    System.exit(0);
  }

  static void accept(SelectionKey key) throws IOException {
    SocketChannel client = ((ServerSocketChannel) key.channel()).accept();
    if (client == null) return;
    try {
      SocketChannel server = SocketChannel.open((SocketAddress) key.attachment());
      new Direction(client, server, key.selector());
      new Direction(server, client, key.selector());
    } catch (IOException refused) {
      client.close();
    }
  }
}
