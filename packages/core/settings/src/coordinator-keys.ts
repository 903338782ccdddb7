import { oneOfIgnoreCase, boolean, int, long, short, nonEmptyListOf, type Declared } from './value-rules.ts'

/** The settings of the group and transaction coordinators, and of their internal topics. */
export const COORDINATOR_KEYS: Readonly<Record<string, Declared>> = {
  'changes.topic.enable': [
    boolean,
    'true',
    'Enables the audit log: the node records in the __changes topic who changed topics, settings, ACLs, users, quotas, groups and schemas.',
  ],
  'changes.topic.replication.factor': [
    short({ min: 1 }),
    '3',
    'The replication factor of the audit log topic, __changes. Capped at the number of brokers when the topic is created.',
  ],
  'changes.topic.retention.ms': [
    long({ min: -1 }),
    '7776000000',
    'The retention.ms with which the audit log topic, __changes, is created. The default is 90 days; -1 means unlimited retention.',
  ],
  'group.consumer.assignment.interval.ms': [
    int({ min: 0 }),
    '1000',
    'The minimum interval between partition assignments in a group that uses the consumer protocol (KIP-848), so that members that join together are assigned in one rebalance.',
    'dynamic',
  ],
  'group.consumer.assignors': [
    nonEmptyListOf('uniform', 'range'),
    'uniform,range',
    'The server-side partition assignors available to groups that use the consumer protocol (KIP-848). The first is the default.',
  ],
  'group.consumer.heartbeat.interval.ms': [
    int({ min: 1 }),
    '3000',
    'The heartbeat interval for members of groups that use the consumer protocol (KIP-848).',
  ],
  'group.consumer.max.assignment.interval.ms': [
    int({ min: 0 }),
    '15000',
    'The upper bound for the group setting consumer.assignment.interval.ms.',
  ],
  'group.consumer.max.heartbeat.interval.ms': [
    int({ min: 1 }),
    '15000',
    'The upper bound for the group setting consumer.heartbeat.interval.ms.',
  ],
  'group.consumer.max.session.timeout.ms': [
    int({ min: 1 }),
    '60000',
    'The upper bound for the group setting consumer.session.timeout.ms.',
  ],
  'group.consumer.max.size': [
    int({ min: 1 }),
    '2147483647',
    'The maximum number of members in a group that uses the consumer protocol (KIP-848).',
  ],
  'group.consumer.migration.policy': [
    oneOfIgnoreCase('bidirectional', 'upgrade', 'downgrade', 'disabled'),
    'bidirectional',
    'Controls online migration of groups between the classic protocol and the consumer protocol (KIP-848). upgrade: a classic group is converted when a consumer protocol member joins. downgrade: a group reverts to classic when its last consumer protocol member leaves. bidirectional: both. disabled: neither, and classic members cannot join consumer protocol groups.',
  ],
  'group.consumer.min.assignment.interval.ms': [
    int({ min: 0 }),
    '0',
    'The lower bound for the group setting consumer.assignment.interval.ms.',
  ],
  'group.consumer.min.heartbeat.interval.ms': [
    int({ min: 1 }),
    '3000',
    'The lower bound for the group setting consumer.heartbeat.interval.ms.',
  ],
  'group.consumer.min.session.timeout.ms': [
    int({ min: 1 }),
    '45000',
    'The lower bound for the group setting consumer.session.timeout.ms.',
  ],
  'group.consumer.session.timeout.ms': [
    int({ min: 1 }),
    '45000',
    'The session timeout for groups that use the consumer protocol (KIP-848). A member that sends no heartbeat for this long loses its partitions.',
  ],
  'group.initial.rebalance.delay.ms': [
    int({ min: 0 }),
    '3000',
    'How long the group coordinator delays the first rebalance of an empty group to wait for more members.',
  ],
  'group.lag.interval.ms': [
    int({ min: 0 }),
    '10000',
    'The interval at which the group coordinator computes consumer lag. 0 disables the computation.',
  ],
  'group.max.session.timeout.ms': [
    int({ min: 1 }),
    '1800000',
    'The maximum session timeout that a group member may request.',
  ],
  'group.max.size': [int({ min: 1 }), '2147483647', 'The maximum number of members in a consumer group.'],
  'group.min.session.timeout.ms': [
    int({ min: 0 }),
    '6000',
    'The minimum session timeout that a group member may request.',
  ],
  'offset.metadata.max.bytes': [
    int({ min: 0 }),
    '4096',
    'The maximum size of the metadata attached to an offset commit.',
  ],
  'offsets.commit.timeout.ms': [
    int({ min: 1 }),
    '5000',
    'The timeout for replicating offset commits and other group coordinator writes to all in-sync replicas.',
  ],
  'offsets.retention.check.interval.ms': [
    long({ min: 1 }),
    '600000',
    'The interval at which the broker checks for expired committed offsets.',
  ],
  'offsets.retention.minutes': [
    int({ min: 1 }),
    '2147483647',
    'The retention period of committed offsets, measured from when the group stops using them. By default, they last as long as their topic.',
  ],
  'offsets.topic.num.partitions': [
    int({ min: 1 }),
    '50',
    'The partition count of the offsets topic, __consumer_offsets. Do not change it once groups exist, because it determines the partition that stores each group.',
  ],
  'offsets.topic.replication.factor': [
    short({ min: 1 }),
    '3',
    'The replication factor of the offsets topic, __consumer_offsets. Capped at the number of brokers when the topic is created.',
  ],
  'offsets.topic.segment.bytes': [
    int({ min: 1 }),
    '104857600',
    'The segment size of the offsets topic, __consumer_offsets; at least 1 MiB. Smaller segments are compacted sooner and load faster.',
  ],
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': [
    int({ min: 1 }),
    '10000',
    'The interval at which the transaction coordinator aborts transactions that have timed out.',
  ],
  'transaction.max.timeout.ms': [
    int({ min: 1 }),
    '900000',
    'The maximum transaction.timeout.ms that a producer may request. An open transaction can block read_committed consumers for this long.',
  ],
  'transaction.remove.expired.transaction.cleanup.interval.ms': [
    int({ min: 1 }),
    '3600000',
    'The interval at which the transaction coordinator removes expired transactional IDs (see transactional.id.expiration.ms).',
  ],
  'transaction.state.log.min.isr': [
    int({ min: 1 }),
    '2',
    'The min.insync.replicas with which the transaction log, __transaction_state, is created. Capped at its replication factor.',
  ],
  'transaction.state.log.num.partitions': [
    int({ min: 1 }),
    '50',
    'The partition count of the transaction log, __transaction_state. Do not change it once transactions are in use, because it determines the coordinator of each transactional ID.',
  ],
  'transaction.state.log.replication.factor': [
    short({ min: 1 }),
    '3',
    'The replication factor of the transaction log, __transaction_state. Capped at the number of brokers when the topic is created.',
  ],
  'transaction.state.log.segment.bytes': [
    int({ min: 1 }),
    '104857600',
    'The segment size of the transaction log, __transaction_state; at least 1 MiB. Smaller segments are compacted sooner and load faster.',
  ],
  'transactional.id.expiration.ms': [
    int({ min: 1 }),
    '604800000',
    'The time after its last transaction at which a transactional ID expires.',
  ],
}
