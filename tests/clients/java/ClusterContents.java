import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConfigEntry.ConfigSource;
import org.apache.kafka.clients.admin.ListConfigResourcesOptions;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.ClientQuotaFilter;

/** Prints a line for each thing that a cluster file declares, as Kafka's admin client reads it from the given broker. */
public final class ClusterContents {
    private static final List<ConfigSource> OWN = List.of(
        ConfigSource.DYNAMIC_TOPIC_CONFIG, ConfigSource.DYNAMIC_GROUP_CONFIG);

    private static void printSettings(Admin admin, ConfigResource resource) throws Exception {
        boolean isCluster = resource.type() == ConfigResource.Type.BROKER;
        String object = isCluster ? "cluster" : resource.type().name().toLowerCase() + " " + resource.name();
        for (var entry : admin.describeConfigs(List.of(resource)).all().get().get(resource).entries())
            if (isCluster || OWN.contains(entry.source()))
                System.out.println(object + " " + entry.name() + "=" + entry.value());
    }

    public static void main(String[] args) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", args[0]))) {
            for (var topic : admin.describeTopics(admin.listTopics().names().get()).allTopicNames().get().values()) {
                System.out.println("topic " + topic.name() + " partitions=" + topic.partitions().size());
                printSettings(admin, new ConfigResource(ConfigResource.Type.TOPIC, topic.name()));
            }
            var groups = java.util.Set.of(ConfigResource.Type.GROUP);
            for (var group : admin.listConfigResources(groups, new ListConfigResourcesOptions()).all().get())
                printSettings(admin, group);
            printSettings(admin, new ConfigResource(ConfigResource.Type.BROKER, ""));
            for (var user : admin.describeUserScramCredentials().users().get()) System.out.println("user " + user);
            for (var acl : admin.describeAcls(AclBindingFilter.ANY).values().get())
                System.out.println(String.join(" ", "acl", acl.entry().permissionType().name(), acl.entry().principal(),
                    acl.entry().operation().name(), acl.pattern().resourceType().name(),
                    acl.pattern().patternType().name(), acl.pattern().name(), acl.entry().host()));
            admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().forEach((clients, limits) ->
                limits.forEach((key, value) -> System.out.println(
                    "quota " + new java.util.TreeMap<>(clients.entries()) + " " + key + "=" + value)));
        }
    }
}
