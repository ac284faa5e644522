"""Lists the pods of the namespace default with kr8s, which reads KUBECONFIG."""
import kr8s

for pod in kr8s.get("pods", namespace="default"):
    print("kr8s lists", pod.name)
