import com.github.dockerjava.api.command.InspectContainerResponse;
import java.io.IOException;
import java.time.Duration;
import org.testcontainers.containers.ContainerLaunchException;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;

/** Runs Flotilla's image, in place of Testcontainers' KafkaContainer. */
public class FlotillaContainer extends GenericContainer<FlotillaContainer> {
    private static final int KAFKA_PORT = 9092;
    private static final String ADDRESS_FILE = "/dev/shm/address";

    public FlotillaContainer(String image) {
        super(image);
        withExposedPorts(KAFKA_PORT);
        withEnv("FLOTILLA_DEV_OPTIONS", "--advertise-file " + ADDRESS_FILE);
        // The port opens before the init commands have run, and this line follows them.
        waitingFor(Wait.forLogMessage("Flotilla is ready.*\\n", 1).withStartupTimeout(Duration.ofMinutes(2)));
    }

    /** Shell commands that run before start() returns. */
    public FlotillaContainer withInit(String commands) {
        return withEnv("FLOTILLA_DEV_INIT", commands);
    }

    public String getBootstrapServers() {
        return getHost() + ":" + getMappedPort(KAFKA_PORT);
    }

    /** The host's port is known only now. copyFileToContainer cannot write to /dev/shm. */
    @Override
    protected void containerIsStarting(InspectContainerResponse container) {
        try {
            execInContainer("sh", "-c", "echo " + getBootstrapServers() + " > " + ADDRESS_FILE);
        } catch (IOException | InterruptedException e) {
            throw new ContainerLaunchException("cannot write " + ADDRESS_FILE, e);
        }
    }
}
