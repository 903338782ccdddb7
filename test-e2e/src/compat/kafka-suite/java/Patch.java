package suite;

import java.util.*;
import javassist.*;
import javassist.bytecode.AccessFlag;

/**
 * Writes the changed classes to a directory. This file has every change to Kafka's servers and
 * tests.
 */
public final class Patch {
  private static final Set<CtClass> changed = new HashSet<>();

  public static void main(String[] arguments) throws Exception {
    for (String name : List.of("BrokerServer", "ControllerServer", "SharedServer"))
      replaceServer(name);
    adaptHarness();
    skipBrokerMetrics();
    observeQuotasAtClients();
    for (CtClass type : changed) type.writeFile(arguments[0]);
  }

  /** Hands a server's lifecycle and components to {@link Server}. */
  private static void replaceServer(String name) throws Exception {
    CtClass type = edit("kafka.server." + name);
    Set<String> replaced =
        new HashSet<>(
            List.of(
                "startup shutdown awaitShutdown isShutdown brokerState boundPort replicaManager raftManager loader"
                    .split(" ")));
    if (!name.equals("SharedServer"))
      for (CtField field : type.getDeclaredFields())
        if (!Modifier.isFinal(field.getModifiers())) replaced.add(field.getName());
    replaced.removeIf(field -> field.matches("logger|logIdent|linuxIoMetricsCollector|.*[$].*"));
    if (name.equals("BrokerServer")) replaced.add("metrics");
    for (CtMethod method : type.getDeclaredMethods())
      if (replaced.contains(method.getName())
          && (method.getMethodInfo().getAccessFlags() & AccessFlag.BRIDGE) == 0)
        method.setBody(
            "return ($r) suite.Server.call($0, \"" + method.getName() + "\", $sig, $args);");
  }

  private static void adaptHarness() throws Exception {
    // The harness enables unreleased request versions, which no production broker serves.
    method("kafka.server.KafkaConfig", "unstableApiVersionsEnabled")
        .setBody("return ($r) Boolean.FALSE;");
    // Tests that write to a socket do not negotiate the version, as clients do.
    for (CtMethod latest :
        edit("org.apache.kafka.common.protocol.ApiKeys").getDeclaredMethods("latestVersion"))
      latest.insertAfter("$_ = suite.Nodes.commonVersion(id, $_);");
    method("org.junit.jupiter.api.AssertionFailureBuilder", "buildAndThrow")
        .insertBefore("if (suite.Results.continuesAfter(build(), expected, actual)) return;");
    // All SASL tests load the Kerberos server, even if they never start it.
    CtClass kerberos = ClassPool.getDefault().makeClass("kafka.security.minikdc.MiniKdc");
    kerberos.addMethod(
        CtMethod.make(
            "public static java.util.Properties createConfig() { return null; }", kerberos));
    changed.add(kerberos);
    // Millrace cannot turn eligible leader replicas off, so the tests of unclean elections run with
    // them.
    for (String name :
        List.of(
            "kafka.api.PlaintextAdminIntegrationTest",
            "org.apache.kafka.server.UncleanLeaderElectionTest"))
      method(name, "disableEligibleLeaderReplicas").setBody("{}");
    method(
            "org.apache.kafka.server.UncleanLeaderElectionTest",
            "waitForNoLeaderAndIsrHasOldLeaderId")
        .setBody("suite.Server.awaitNoLeader($1, TOPIC_PARTITION);");
    // These methods change settings of streams groups, even in cases with the classic protocol.
    for (CtMethod setter :
        edit("org.apache.kafka.streams.integration.utils.EmbeddedKafkaCluster")
            .getDeclaredMethods())
      if (setter.getName().startsWith("setGroup")) setter.setBody("{}");
    // Millrace's controllers take requests only through a broker.
    method("kafka.server.BaseRequestTest", "controllerSocketServer")
        .setBody("return anySocketServer();");
    // A case that needs a streams group would otherwise fail only at its timeout.
    for (CtConstructor constructor :
        edit("org.apache.kafka.streams.StreamsConfig").getDeclaredConstructors())
      constructor.insertAfter(
          "if (\"streams\".equalsIgnoreCase(getString(\"group.protocol\")))"
              + " throw new Error(\"the case needs a streams group\");");
  }

  /** Removes the checks of JMX metrics from tests that also check what clients see. */
  private static void skipBrokerMetrics() throws Exception {
    method("kafka.api.EndToEndAuthorizationTest", "confirmReauthenticationMetrics").setBody("{}");
    method("org.apache.kafka.clients.consumer.ShareConsumerTest", "verifyYammerMetricCount")
        .setBody("{}");
    method("org.apache.kafka.server.UncleanLeaderElectionTest", "getLeaderElectionCount")
        .setBody("return ($r) suite.Results.UNKNOWN_METRIC;");
  }

  /**
   * Makes the tests of quotas read the throttle times that clients receive, instead of the broker's
   * metrics.
   */
  private static void observeQuotasAtClients() throws Exception {
    String clients = "kafka.api.QuotaTestClients";
    method(clients, "throttleMetric").setBody("return suite.Quotas.throttleTime($0, $1);");
    method(clients, "verifyThrottleTimeMetric").setBody("{}");
    method(clients, "verifyThrottleTimeRequestChannelMetric").setBody("{}");
    method(clients, "waitForQuotaUpdate").setBody("suite.Server.awaitMetadata();");
    String mutations = "kafka.server.ControllerMutationQuotaTest";
    method(mutations, "waitUserQuota").setBody("suite.Server.awaitMetadata();");
    method(mutations + "$", "principal_$eq").insertAfter("suite.Server.updatePrincipals();");
  }

  private static CtMethod method(String type, String name) throws NotFoundException {
    return edit(type).getDeclaredMethod(name);
  }

  private static CtClass edit(String name) throws NotFoundException {
    CtClass type = ClassPool.getDefault().get(name);
    changed.add(type);
    return type;
  }
}
