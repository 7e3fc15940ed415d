{{- define "vedette.defaults" }}
{
  "images": {
    "redis": "redis:7.4.12",
    "valkey": "valkey/valkey:8.0.14",
    "exporter": "oliver006/redis_exporter:v1.67.0-alpine"
  },
  "nodeImage": "node:24.22.3-bookworm-slim",
  "storage": "8Gi",
  "supervisorStorage": "8Gi",
  "redis": {
    "replicas": 3,
    "port": 6379
  },
  "sentinel": {
    "count": 3,
    "port": 26379
  },
  "resources": {
    "dev": {
      "requests": {
        "cpu": "100m",
        "memory": "268435456"
      },
      "limits": {
        "memory": "671088640"
      }
    },
    "small": {
      "requests": {
        "cpu": "100m",
        "memory": "1073741824"
      },
      "limits": {
        "memory": "2281701376"
      }
    },
    "medium": {
      "requests": {
        "cpu": "100m",
        "memory": "4294967296"
      },
      "limits": {
        "memory": "8724152320"
      }
    },
    "large": {
      "requests": {
        "cpu": "100m",
        "memory": "17179869184"
      },
      "limits": {
        "memory": "34493956096"
      }
    }
  },
  "passwords": [
    "operator",
    "replication",
    "sentinel",
    "exporter",
    "backup"
  ]
}
{{- end }}
