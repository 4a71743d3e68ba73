import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.FileOutputStream;
import java.io.FileReader;
import java.io.PrintStream;
import java.util.Properties;

/** Engine PROPERTIES EVENTS MARKER: appends Debezium's events to a file, and crashes just before one that contains the marker. */
public class Engine {
  public static void main(String[] arguments) throws Exception {
    var properties = new Properties();
    properties.load(new FileReader(arguments[0]));
    var events = new PrintStream(new FileOutputStream(arguments[1], true), true, "UTF-8");

    DebeziumEngine.create(Json.class).using(properties).notifying((batch, committer) -> {
      for (var event : batch) {
        if (event.value().contains(arguments[2])) {
          Runtime.getRuntime().halt(9);
        }
        events.println(event.value());
        committer.markProcessed(event);
      }
      committer.markBatchFinished();
    }).build().run();
    System.exit(1);
  }
}
