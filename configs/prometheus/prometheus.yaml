# Scrapes the example cluster of configs/controller1.yaml to configs/broker3.yaml.
global:
  scrape_interval: 15s

rule_files:
  - alerts.yaml

scrape_configs:
  # One job per cluster. The alerts and the dashboard look for names that begin with "flotilla".
  - job_name: flotilla
    # With http_tls and http_token_file:
    # scheme: https
    # tls_config: {ca_file: /etc/prometheus/flotilla-ca.pem}
    # authorization: {credentials_file: /etc/prometheus/flotilla-token}
    static_configs:
      - targets:
          - 127.0.0.1:9291
          - 127.0.0.1:9292
          - 127.0.0.1:9293
          - 127.0.0.1:29291
          - 127.0.0.1:29292
          - 127.0.0.1:29293
