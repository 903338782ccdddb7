// The launcher of OpenSearch looks for modules in folders that Maven Central does not have, so this node gets them as classes.
import java.util.List;
import java.util.Map;
import org.opensearch.analysis.common.CommonAnalysisPlugin;
import org.opensearch.common.settings.Settings;
import org.opensearch.index.reindex.ReindexPlugin;
import org.opensearch.ingest.common.IngestCommonPlugin;
import org.opensearch.node.InternalSettingsPreparer;
import org.opensearch.node.Node;
import org.opensearch.painless.PainlessPlugin;
import org.opensearch.transport.Netty4Plugin;

class SingleNode extends Node {
  SingleNode(Settings settings) {
    super(InternalSettingsPreparer.prepareEnvironment(settings, Map.of(), null, () -> "test"),
      List.of(Netty4Plugin.class, CommonAnalysisPlugin.class, PainlessPlugin.class, ReindexPlugin.class, IngestCommonPlugin.class), true);
  }

  public static void main(String[] settings) throws Exception {
    var builder = Settings.builder();
    for (var setting : settings) builder.put(setting.split("=", 2)[0], setting.split("=", 2)[1]);
    var node = new SingleNode(builder.build());
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      try {
        node.close();
      } catch (Exception error) {
        error.printStackTrace();
      }
    }));
    node.start();
    if (Boolean.getBoolean("trial")) System.exit(0);
    Thread.currentThread().join();
  }
}
