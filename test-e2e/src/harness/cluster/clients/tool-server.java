import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.stream.Stream;
import org.apache.kafka.common.utils.Exit;

/**
 * Runs main classes of Kafka's tools one after another, because a new Java process needs seconds of CPU time before a tool begins. Reads a line for
 * each run: the class, then in Base64 the standard input and the arguments. Responses with a line: the exit status, then in Base64 what the tool wrote
 * to standard output and to standard error.
 */
final class ToolServer {
  /** Ends a tool in place of System.exit. */
  private static final class Ended extends Error {
    Ended() {
      super(null, null, false, false);
    }
  }

  private static final ByteArrayOutputStream out = new ByteArrayOutputStream();
  private static final ByteArrayOutputStream err = new ByteArrayOutputStream();
  private static final List<Runnable> hooks = new ArrayList<>();
  private static InputStream input = InputStream.nullInputStream();
  private static Integer status;

  public static void main(String[] none) throws IOException {
    BufferedReader requests = new BufferedReader(new InputStreamReader(System.in));
    PrintStream answers = System.out;
    replaceProcess();
    for (String line = requests.readLine(); line != null; line = requests.readLine()) {
      String[] words = line.split(" ", -1);
      input = new ByteArrayInputStream(decoded(words[1]));
      out.reset();
      err.reset();
      Stream<String> arguments = Stream.of(words).skip(2).map(word -> new String(decoded(word), StandardCharsets.UTF_8));
      int ended = run(words[0], arguments.toArray(String[]::new));
      answers.println(ended + " " + encoded(out) + " " + encoded(err));
      answers.flush();
    }
    // A client that a tool left open must not keep the process alive.
    Runtime.getRuntime().halt(0);
  }

  /** Libraries keep the streams that they see first, so these stay the same for all runs. */
  private static void replaceProcess() {
    System.setOut(new PrintStream(out, true));
    System.setErr(new PrintStream(err, true));
    System.setIn(new InputStream() {
      @Override
      public int read() throws IOException {
        return input.read();
      }

      @Override
      public int read(byte[] bytes, int from, int length) throws IOException {
        return input.read(bytes, from, length);
      }
    });
    Exit.Procedure exit = (code, message) -> {
      // Some tools catch what ends them, and exit again. A process would have ended with the first status.
      if (status == null) status = code;
      throw new Ended();
    };
    Exit.setExitProcedure(exit);
    Exit.setHaltProcedure(exit);
    Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
  }

  private static int run(String name, String[] arguments) {
    status = null;
    hooks.clear();
    ToolLoader loader = new ToolLoader();
    Thread.currentThread().setContextClassLoader(loader);
    try {
      loader.loadClass(name).getMethod("main", String[].class).invoke(null, (Object) arguments);
    } catch (InvocationTargetException thrown) {
      if (!(thrown.getCause() instanceof Ended)) crashed(thrown.getCause());
    } catch (ReflectiveOperationException missing) {
      crashed(missing);
    }
    for (Runnable hook : hooks) hook.run();
    return status == null ? 0 : status;
  }

  /** What Java does with an exception that leaves `main`. */
  private static void crashed(Throwable error) {
    System.err.print("Exception in thread \"main\" ");
    error.printStackTrace();
    if (status == null) status = 1;
  }

  private static byte[] decoded(String word) {
    return Base64.getDecoder().decode(word);
  }

  private static String encoded(ByteArrayOutputStream bytes) {
    return Base64.getEncoder().encodeToString(bytes.toByteArray());
  }

  /** Loads the classes of the tools anew for each run, because some count in static fields. The libraries below them are loaded once. */
  private static final class ToolLoader extends ClassLoader {
    ToolLoader() {
      super(ToolServer.class.getClassLoader());
    }

    @Override
    protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
      if (!name.startsWith("org.apache.kafka.tools.") && !name.startsWith("kafka.")) return super.loadClass(name, resolve);
      synchronized (getClassLoadingLock(name)) {
        Class<?> loaded = findLoadedClass(name);
        return loaded != null ? loaded : findClass(name);
      }
    }

    @Override
    protected Class<?> findClass(String name) throws ClassNotFoundException {
      try (InputStream file = getResourceAsStream(name.replace('.', '/') + ".class")) {
        if (file == null) throw new ClassNotFoundException(name);
        byte[] bytes = file.readAllBytes();
        return defineClass(name, bytes, 0, bytes.length);
      } catch (IOException error) {
        throw new ClassNotFoundException(name, error);
      }
    }
  }
}
