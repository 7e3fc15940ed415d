apiVersion: 1
datasources:
  - name: Prometheus
    uid: vedette-prometheus
    type: prometheus
    access: proxy
    url: http://127.0.0.1:9092
    isDefault: true
    editable: false
    jsonData:
      timeInterval: 5s
