# promtool test rules deploy/monitoring/fleet-alerts.test.yml
# Apart from the other tests, since it covers more than a day in longer steps.
rule_files: [alerts.yml]
evaluation_interval: 15m
tests:
  - interval: 15m
    input_series:
      - { series: 'swarmkeep_fleet_overdue_devices_count{fleet="1"}', values: "0x94 2x5" }
      # Late for some minutes.
      - { series: 'swarmkeep_fleet_overdue_devices_count{fleet="2"}', values: "0x99 1" }
      - { series: 'swarmkeep_fleet_never_enrolled_devices_count{fleet="1"}', values: "200-1x100" }
      - { series: 'swarmkeep_fleet_never_enrolled_devices_count{fleet="2"}', values: "7x100" }
      - { series: 'swarmkeep_fleet_never_enrolled_devices_count{fleet="3"}', values: "0x100" }
      - { series: 'swarmkeep_fleet_read_timestamp_seconds{instance="a"}', values: "0+900x94 84600x5" }
      - { series: 'swarmkeep_fleet_read_timestamp_seconds{instance="b"}', values: "0+900x100" }
      - { series: 'swarmkeep_fleet_missing_channel_keys_count{fleet="1"}', values: "0x94 20x5" }
      - { series: 'swarmkeep_fleet_blocked_batches_count{fleet="1"}', values: "0x94 1x5" }
      - { series: 'swarmkeep_fleet_key_check_errors_count{instance="a"}', values: "0x94 1x5" }
      - { series: 'swarmkeep_fleet_cloned_devices_count{fleet="1"}', values: "0x94 1x5" }
      # Replaced meanwhile.
      - { series: 'swarmkeep_fleet_cloned_devices_count{fleet="2"}', values: "0x94 1x2 0x2" }
      - { series: 'swarmkeep_fleet_audit_timestamp_seconds{fleet="1"}', values: "0+900x90 81000x9" }
      - { series: 'swarmkeep_fleet_audit_timestamp_seconds{fleet="2"}', values: "0+900x100" }
      # Just after a rotation.
      - { series: 'swarmkeep_fleet_missing_channel_keys_count{fleet="2"}', values: "0x99 20" }
    promql_expr_test:
      - expr: count by (alertname, fleet, instance) (ALERTS{alertstate="firing"})
        eval_time: 23h
        exp_samples: []
      - expr: count by (alertname, fleet, instance) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - { labels: '{alertname="SwarmkeepDevicesOverdue", fleet="1"}', value: 1 }
          - { labels: '{alertname="SwarmkeepDevicesNeverEnrolled", fleet="2"}', value: 1 }
          - { labels: '{alertname="SwarmkeepDevicesCloned", fleet="1"}', value: 1 }
          - { labels: '{alertname="SwarmkeepChannelKeysMissing", fleet="1"}', value: 1 }
          - { labels: '{alertname="SwarmkeepChannelKeysUnchecked", instance="a"}', value: 1 }
          - { labels: '{alertname="SwarmkeepEnrolmentBlocked", fleet="1"}', value: 1 }
          - { labels: '{alertname="SwarmkeepAuditBehind", fleet="1"}', value: 1 }
          - { labels: '{alertname="SwarmkeepFleetsUnread", instance="a"}', value: 1 }
