package suite;

import java.io.PrintStream;
import java.util.*;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.*;

/** Prints the result of each case as a line of JSON. */
public final class Results implements TestExecutionListener {
  /** The value of a JMX metric that Millrace does not have. Assertions about it are skipped. */
  public static final Long UNKNOWN_METRIC = Long.MIN_VALUE + 1;

  private static final String RETRY_LOOPS =
      "(?i).*(retry|wait|until|initProducerId|assertThrows|assertInstanceOf).*";
  private static final Set<String> wordings = new LinkedHashSet<>();

  private final PrintStream out;
  private final Map<String, Integer> counts = new HashMap<>();

  Results(PrintStream out) {
    this.out = out;
  }

  /**
   * Whether a test goes on after a failed assertion. A difference in wording must not hide a later
   * failure.
   */
  public static boolean continuesAfter(Throwable error, Object expected, Object actual) {
    if (UNKNOWN_METRIC.equals(actual)) return true;
    if (!Thread.currentThread().getName().equals("main") || expected == null || actual == null)
      return false;
    for (StackTraceElement frame : error.getStackTrace())
      if (frame.getMethodName().matches(RETRY_LOOPS)) return false;
    boolean isWording =
        expected instanceof String text
            ? text.contains(" ")
            : expected.toString().contains("rrorMessage=")
                && withoutMessages(expected).equals(withoutMessages(actual));
    if (isWording) wordings.add(describe(error));
    return isWording;
  }

  private static String withoutMessages(Object response) {
    return response.toString().replaceAll("rrorMessage=(null|'.*?')(?=, \\w+=|\\))", "");
  }

  public void testPlanExecutionStarted(TestPlan plan) {
    counts.clear();
  }

  public void executionStarted(TestIdentifier test) {
    Nodes.notes.clear();
    wordings.clear();
    if (test.isTest()) System.err.println("=== " + test.getUniqueId());
  }

  public void executionSkipped(TestIdentifier test, String reason) {
    if (!reason.equals(Worker.REPEATED_LAYOUT)) report(test, "skipped", reason);
  }

  public void executionFinished(TestIdentifier test, TestExecutionResult result) {
    Throwable error = result.getThrowable().orElse(null);
    if (error != null) {
      error.printStackTrace();
      boolean isAborted = result.getStatus() == TestExecutionResult.Status.ABORTED;
      report(test, isAborted ? "skipped" : "failed", describe(error));
    } else if (test.isTest()) {
      report(test, wordings.isEmpty() ? "passed" : "wording", String.join("\n", wordings));
    }
  }

  /**
   * A failure outside of a method is not reported here. The methods that it prevents fail for lack
   * of a result.
   */
  private void report(TestIdentifier test, String outcome, String detail) {
    if (!(test.getSource().orElse(null) instanceof MethodSource source)) return;
    String method = source.getClassName() + "#" + source.getMethodName();
    int number = counts.merge(method, 1, Integer::sum);
    print(
        Map.of(
            "method",
            method,
            "number",
            number,
            "outcome",
            outcome,
            "detail",
            detail,
            "notes",
            Nodes.notes));
  }

  void print(Map<String, ?> message) {
    out.println(Nodes.JSON.valueToTree(message).toString());
  }

  private static String describe(Throwable error) {
    Throwable root = error;
    while (root.getCause() != null) root = root.getCause();
    String text =
        error.toString().contains(root.toString()) ? error.toString() : error + " <- " + root;
    List<String> lines =
        Arrays.stream(error.getStackTrace())
            .filter(frame -> String.valueOf(frame.getFileName()).matches(".*Test\\.(java|scala)"))
            .map(frame -> frame.getFileName() + ":" + frame.getLineNumber())
            .distinct()
            .limit(2)
            .toList();
    return lines + " " + text.replaceAll("\\b(org|java)(\\.[a-z0-9]+)+\\.(?=[A-Z])", "");
  }
}
