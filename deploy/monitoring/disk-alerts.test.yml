# promtool test rules deploy/monitoring/disk-alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      # A site with one disk for both folders: 1 GB, after five minutes 512 MB, and after twenty 146 MB.
      - series: 'swarmkeep_disk_free_bytes{instance="site", role="validator", folder="data"}'
        values: &filling 1073741824x4 536870912x14 153092096x5
      - { series: 'swarmkeep_disk_free_bytes{instance="site", role="validator", folder="chain"}', values: *filling }
      - {
          series: 'swarmkeep_disk_wanted_bytes{instance="site", role="validator", folder="data"}',
          values: 1073741824x25,
        }
      - {
          series: 'swarmkeep_disk_wanted_bytes{instance="site", role="validator", folder="chain"}',
          values: 1073741824x25,
        }
      # A device with 2 of 4 MB free.
      - { series: 'swarmkeep_disk_free_bytes{instance="meter", role="device", folder="data"}', values: 2097152x25 }
      - { series: 'swarmkeep_disk_wanted_bytes{instance="meter", role="device", folder="data"}', values: 419430x25 }
    alert_rule_test:
      - { alertname: SwarmkeepDiskLow, eval_time: 14m }
      - alertname: SwarmkeepDiskLow
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: site, role: validator }
            exp_annotations:
              summary: The validator at site has only 512MiB of free disk space
              description: &remedy >-
                Enlarge the disk, or free space outside the role's folder, for example with `journalctl --vacuum-size=100M` and
                `apt clean`. Delete nothing in that folder.
      - { alertname: SwarmkeepDiskAlmostFull, eval_time: 20m }
      - alertname: SwarmkeepDiskAlmostFull
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: critical, instance: site, role: validator }
            exp_annotations:
              summary: The validator at site is about to stop, with 146MiB of free disk space
              description: *remedy
