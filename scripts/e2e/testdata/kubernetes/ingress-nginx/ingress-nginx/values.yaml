controller:
  replicaCount: 2
  admissionWebhooks: {enabled: true}
