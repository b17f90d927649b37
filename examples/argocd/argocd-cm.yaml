# Merge this into the ConfigMap argocd-cm, so that Argo CD shows the health of Proxies, ProxyPools and ProxySources.
# It has not been tested with Argo CD.
data:
  resource.customizations: |
    crawl.example.com/Proxy*:
      health.lua: |
        local status = obj.status or {}
        if status.observedGeneration ~= obj.metadata.generation then
          return {status = "Progressing", message = "waiting for the fleet"}
        end
        local health = {status = "Progressing"}
        for _, c in ipairs(status.conditions or {}) do
          if c.status == "True" and c.type == "Stalled" then
            return {status = "Degraded", message = c.message}
          elseif c.status == "True" and c.type == "Reconciling" then
            return {status = "Progressing", message = c.message}
          elseif c.status == "True" and c.type == "Ready" then
            health = {status = "Healthy"}
          end
        end
        return health
