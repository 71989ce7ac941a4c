import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import io.awspring.cloud.sqs.annotation.SqsListener;
import io.awspring.cloud.sqs.operations.SqsTemplate;
import java.nio.file.Files;
import java.nio.file.Path;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

/**
 * A Spring Cloud AWS application that records every run of a task from a FIFO queue. With the
 * arguments FIRST COUNT SECONDS, it submits tasks instead.
 */
@EnableAutoConfiguration
public class SpringTasks {
    static final String QUEUE = "spring.fifo";

    static class Worker {
        @SqsListener(value = QUEUE, messageVisibilitySeconds = "${VISIBILITY_S}")
        void work(String number) throws Exception {
            Thread.sleep(50);
            Files.writeString(Path.of("finished"), number + "\n", CREATE, APPEND);
        }
    }

    public static void main(String[] args) throws Exception {
        if (args.length == 0) {
            new SpringApplication(SpringTasks.class, Worker.class).run();
            return;
        }
        int first = Integer.parseInt(args[0]), count = Integer.parseInt(args[1]);
        int groups = Integer.parseInt(System.getenv("FIFO_GROUPS"));
        try (var context = SpringApplication.run(SpringTasks.class)) {
            SqsTemplate template = context.getBean(SqsTemplate.class);
            for (int task = first; task < first + count; task++) {
                String number = String.valueOf(task), group = String.valueOf(task % groups);
                template.send(to -> to.queue(QUEUE).payload(number).messageGroupId(group)
                                      .messageDeduplicationId(number));
                Thread.sleep(1000L * Integer.parseInt(args[2]) / count);
            }
        }
    }
}
