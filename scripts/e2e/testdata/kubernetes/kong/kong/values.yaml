image: {repository: kong, tag: "3.9"}
replicaCount: 1
