import io.fabric8.kubernetes.client.KubernetesClientBuilder;

/** Lists the pods of the namespace default with Fabric8, which reads KUBECONFIG. */
public class ListPods {
    public static void main(String[] args) {
        try (var client = new KubernetesClientBuilder().build()) {
            for (var pod : client.pods().inNamespace("default").list().getItems()) {
                System.out.println("Fabric8 lists " + pod.getMetadata().getName());
            }
        }
    }
}
