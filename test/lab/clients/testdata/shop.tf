variable "namespace" {}

resource "kubernetes_config_map_v1" "before" {
  count = 60
  metadata {
    name      = "before-${count.index}"
    namespace = var.namespace
  }
}

# The provider polls this pod until it runs.
resource "kubernetes_pod_v1" "database" {
  depends_on = [kubernetes_config_map_v1.before]
  metadata {
    name      = "database"
    namespace = var.namespace
  }
  spec {
    container {
      name  = "main"
      image = "lab"
    }
  }
}

resource "kubernetes_config_map_v1" "after" {
  depends_on = [kubernetes_pod_v1.database]
  count      = 60
  metadata {
    name      = "after-${count.index}"
    namespace = var.namespace
  }
}
