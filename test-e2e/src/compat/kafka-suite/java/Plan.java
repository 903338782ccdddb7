package suite;

import java.io.File;
import java.lang.reflect.*;
import java.util.*;
import java.util.jar.JarFile;
import java.util.stream.*;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.*;

/** Prints the JUnit selector of each test method that starts a cluster. */
public final class Plan {
  private static final String TEST_JARS =
      ".*/kafka(_2.13|-tools|-server|-(clients|streams)-integration-tests)-[0-9.]+-test.jar";

  public static void main(String[] arguments) throws Exception {
    for (String path : System.getProperty("java.class.path").split(File.pathSeparator)) {
      if (!path.matches(TEST_JARS)) continue;
      try (JarFile jar = new JarFile(path)) {
        for (String file : jar.stream().map(Object::toString).toList())
          if (file.endsWith("Test.class")) print(file.replace(".class", "").replace('/', '.'));
      }
    }
  }

  private static void print(String name) throws ClassNotFoundException {
    try {
      Class<?> type = Class.forName(name, false, Plan.class.getClassLoader());
      if (Modifier.isAbstract(type.getModifiers())) return;
      boolean hasCluster = hasCluster(type);
      for (Method method :
          ReflectionSupport.findMethods(type, any -> true, HierarchyTraversalMode.TOP_DOWN))
        if (hasCluster
            ? AnnotationSupport.isAnnotated(method, Testable.class)
            : requestsCluster(method))
          System.out.println(name + "#" + method.getName() + parameters(method));
    } catch (LinkageError error) {
      // The class fails as a test of its own, so that it is not left out unnoticed.
      System.out.println(name + "#load()");
    }
  }

  private static boolean hasCluster(Class<?> type) {
    if (type == null) return false;
    return type.getSimpleName().equals("QuorumTestHarness")
        || Stream.of(type.getDeclaredFields())
            .anyMatch(field -> field.getType().getSimpleName().equals("EmbeddedKafkaCluster"))
        || hasCluster(type.getSuperclass());
  }

  private static boolean requestsCluster(Method method) {
    return Stream.of(method.getAnnotations())
        .anyMatch(
            mark -> mark.annotationType().getSimpleName().matches("Cluster(Tests?|Template)"));
  }

  private static String parameters(Method method) {
    return Stream.of(method.getParameterTypes())
        .map(Class::getName)
        .collect(Collectors.joining(",", "(", ")"));
  }
}
