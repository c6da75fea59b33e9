# For the profile monitoring of docker-compose.yml. Elsewhere, replace the targets.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: dkv
    static_configs:
      - targets: ["n1-peer:9500", "n2-peer:9500", "n3-peer:9500", "n4-peer:9500"]
