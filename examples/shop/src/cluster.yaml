# What the shop needs in its cluster. `millrace plan` compares a cluster with this file, and `millrace apply` makes the changes.
topics:
  customers:
    partitions: 1
    configs: { cleanup.policy: compact }
  orders:
    partitions: 2
    # One record that is not Avro would stop billing and revenue, so the topic refuses it.
    configs:
      confluent.value.schema.validation: true
      schema.validation.level: payload
  revenue:
    partitions: 1
    configs: { cleanup.policy: compact }
  reminders: { partitions: 1 }
  invoices:
    partitions: 2
    # Invoices stay in the bucket forever. They leave the brokers' disks within seconds, so that a short run shows it.
    configs:
      remote.storage.enable: true
      retention.ms: -1
      local.retention.ms: 10s
      segment.ms: 10s
  payment-reminders: { partitions: 1 }
  emails: { partitions: 1 }
  emails.dead: { partitions: 1 }

groups:
  emails:
    # Billing writes the jobs in transactions, and by default a queue also delivers those of aborted ones.
    configs: { share.isolation.level: read_committed }

# Each gets exactly the ACLs of its kind.
applications:
  checkout: { kind: producer, topics: [orders] }
  customers: { kind: connector, group: customers-worker, outputs: [customers] }
  revenue: { kind: streams, name: revenue, topics: [orders, customers], outputs: [revenue, reminders] }
  reports: { kind: connector, group: reports-worker, name: reports, topics: [revenue] }
  billing:
    kind: consumer
    topics: [orders]
    outputs: [invoices, emails, payment-reminders]
    group: billing
    transactionalId: billing-1
  emails: { kind: queue, topics: [emails], outputs: [payment-reminders], group: emails, deadLetterTopic: emails.dead }
  support: { kind: send-back, topics: [emails], deadLetterTopic: emails.dead }

users:
  checkout: { password: { env: CHECKOUT_PASSWORD }, mechanisms: [SCRAM-SHA-512] }
  customers: { password: { env: CUSTOMERS_PASSWORD }, mechanisms: [SCRAM-SHA-512] }
  revenue: { password: { env: REVENUE_PASSWORD }, mechanisms: [SCRAM-SHA-512] }
  reports: { password: { env: REPORTS_PASSWORD }, mechanisms: [SCRAM-SHA-512] }
  billing: { password: { env: BILLING_PASSWORD }, mechanisms: [SCRAM-SHA-512] }
  emails: { password: { env: EMAILS_PASSWORD }, mechanisms: [SCRAM-SHA-512] }
  support: { password: { env: SUPPORT_PASSWORD }, mechanisms: [SCRAM-SHA-512] }
