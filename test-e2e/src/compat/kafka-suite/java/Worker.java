package suite;

import java.io.*;
import java.util.*;
import java.util.regex.*;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.*;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.*;
import org.junit.platform.launcher.core.*;

/**
 * Runs the test methods on each line of standard input. The arguments are the command that hosts
 * the nodes.
 */
public final class Worker
    implements ExecutionCondition, BeforeEachCallback, AfterTestExecutionCallback {
  static final String REPEATED_LAYOUT = "the case has run with the other cluster layout";
  private static final Pattern LAYOUT = Pattern.compile("Raft-(Isolated|Combined)");
  private static final String CLIENT_THREADS =
      "(kafka-(producer|admin|coord)|consumer_|daemon-|.*StreamThread).*";

  /** Whether the test's body has ended, after which nodes need no controlled shutdown. */
  static volatile boolean isTearingDown;

  private final Map<Object, String> layouts = new HashMap<>();

  public static void main(String[] command) throws Exception {
    Results results = new Results(System.out);
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    System.setOut(System.err);
    System.setIn(InputStream.nullInputStream());
    if (command.length > 0) Nodes.open(command);
    Launcher launcher =
        LauncherFactory.create(
            LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build());
    for (String line; (line = input.readLine()) != null; ) {
      var selectors = Stream.of(line.split(" ")).map(DiscoverySelectors::selectMethod).toList();
      launcher.execute(
          LauncherDiscoveryRequestBuilder.request()
              .selectors(selectors)
              .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
              .build(),
          results);
      Thread.interrupted();
      // Clients that a test has left open would disturb later tests.
      boolean isReusable =
          Thread.getAllStackTraces().keySet().stream()
              .noneMatch(thread -> thread.getName().matches(CLIENT_THREADS));
      results.print(Map.of("isReusable", isReusable));
    }
    Runtime.getRuntime().halt(0);
  }

  /**
   * Controllers always get their own node, so only one of a method's two cluster layouts is run.
   */
  public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
    Matcher layout = LAYOUT.matcher(context.getDisplayName());
    boolean isRepeat =
        layout.find()
            && !layouts
                .computeIfAbsent(context.getTestMethod(), key -> layout.group())
                .equals(layout.group());
    return isRepeat
        ? ConditionEvaluationResult.disabled(REPEATED_LAYOUT)
        : ConditionEvaluationResult.enabled("");
  }

  public void beforeEach(ExtensionContext context) {
    isTearingDown = false;
  }

  public void afterTestExecution(ExtensionContext context) {
    isTearingDown = true;
  }
}
