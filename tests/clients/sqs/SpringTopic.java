import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import io.awspring.cloud.sns.core.SnsTemplate;
import io.awspring.cloud.sqs.annotation.SnsNotificationMessage;
import io.awspring.cloud.sqs.annotation.SqsListener;
import java.nio.file.Files;
import java.nio.file.Path;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

/**
 * A Spring Cloud AWS application that records each delivery of a topic in a file with the queue's
 * name. With the arguments FIRST COUNT SECONDS, it publishes instead.
 */
@EnableAutoConfiguration
public class SpringTopic {
    static class Worker {
        @SqsListener(value = "finished", messageVisibilitySeconds = "${VISIBILITY_S}")
        void enveloped(@SnsNotificationMessage String number) throws Exception {
            Files.writeString(Path.of("finished"), number + "\n", CREATE, APPEND);
        }

        @SqsListener(value = "copied", messageVisibilitySeconds = "${VISIBILITY_S}")
        void raw(String number) throws Exception {
            Files.writeString(Path.of("copied"), number + "\n", CREATE, APPEND);
        }
    }

    public static void main(String[] args) throws Exception {
        if (args.length == 0) {
            new SpringApplication(SpringTopic.class, Worker.class).run();
            return;
        }
        int first = Integer.parseInt(args[0]), count = Integer.parseInt(args[1]);
        try (var context = SpringApplication.run(SpringTopic.class)) {
            SnsTemplate template = context.getBean(SnsTemplate.class);
            for (int task = first; task < first + count; task++) {
                template.sendNotification("events", String.valueOf(task), "A task");
                Thread.sleep(1000L * Integer.parseInt(args[2]) / count);
            }
        }
    }
}
