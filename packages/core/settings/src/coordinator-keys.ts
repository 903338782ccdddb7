import { anyCaseOf, boolean, int, long, short, someOf, type Declared } from './value-rules.ts'

/** Settings of the coordinators of groups and transactions, and of the internal topics in which they write. */
export const COORDINATOR_KEYS: Readonly<Record<string, Declared>> = {
  'changes.topic.enable': [
    boolean,
    'true',
    'Whether the node writes into the topic __changes who has changed what in the cluster: topics, settings, rules, users, quotas, groups and schemas.',
  ],
  'changes.topic.replication.factor': [
    short({ min: 1 }),
    '3',
    'The number of replicas of __changes. If there are fewer brokers when it is created, it has one replica on each.',
  ],
  'changes.topic.retention.ms': [
    long({ min: -1 }),
    '7776000000',
    'The retention.ms of __changes when it is created: 90 days. -1 keeps all changes.',
  ],
  'group.consumer.assignment.interval.ms': [
    int({ min: 0 }),
    '1000',
    'The minimum time between two assignments of a consumer group with the new protocol, so that members that join together are assigned together.',
    'dynamic',
  ],
  'group.consumer.assignors': [
    someOf('uniform', 'range'),
    'uniform,range',
    'The assignors for consumer groups with the new protocol; the first is the default.',
  ],
  'group.consumer.heartbeat.interval.ms': [
    int({ min: 1 }),
    '3000',
    'The heartbeat interval of members of consumer groups with the new protocol.',
  ],
  'group.consumer.max.assignment.interval.ms': [
    int({ min: 0 }),
    '15000',
    'The maximum of consumer.assignment.interval.ms of a group.',
  ],
  'group.consumer.max.heartbeat.interval.ms': [
    int({ min: 1 }),
    '15000',
    'The maximum of consumer.heartbeat.interval.ms of a group.',
  ],
  'group.consumer.max.session.timeout.ms': [
    int({ min: 1 }),
    '60000',
    'The maximum of consumer.session.timeout.ms of a group.',
  ],
  'group.consumer.max.size': [
    int({ min: 1 }),
    '2147483647',
    'The maximum number of members of a consumer group with the new protocol.',
  ],
  'group.consumer.migration.policy': [
    anyCaseOf('bidirectional', 'upgrade', 'downgrade', 'disabled'),
    'bidirectional',
    'Whether a group can have members of both protocols. upgrade: a member of the new protocol converts a classic group. downgrade: the group becomes classic again when its last member of the new protocol leaves. bidirectional: both. disabled: neither, and classic members cannot join groups of the new protocol.',
  ],
  'group.consumer.min.assignment.interval.ms': [
    int({ min: 0 }),
    '0',
    'The minimum of consumer.assignment.interval.ms of a group.',
  ],
  'group.consumer.min.heartbeat.interval.ms': [
    int({ min: 1 }),
    '3000',
    'The minimum of consumer.heartbeat.interval.ms of a group.',
  ],
  'group.consumer.min.session.timeout.ms': [
    int({ min: 1 }),
    '45000',
    'The minimum of consumer.session.timeout.ms of a group.',
  ],
  'group.consumer.session.timeout.ms': [
    int({ min: 1 }),
    '45000',
    'A member of a consumer group (the newer protocol) that is silent for this long loses its partitions.',
  ],
  'group.initial.rebalance.delay.ms': [
    int({ min: 0 }),
    '3000',
    'How long the first rebalance of an empty group waits for more members.',
  ],
  'group.lag.interval.ms': [
    int({ min: 0 }),
    '10000',
    'How often a coordinator computes the lag of its groups; 0 means never.',
  ],
  'group.max.session.timeout.ms': [int({ min: 1 }), '1800000', 'The maximum session timeout of a group member.'],
  'group.max.size': [int({ min: 1 }), '2147483647', 'The maximum number of members of a group.'],
  'group.min.session.timeout.ms': [int({ min: 1 }), '6000', 'The minimum session timeout of a group member.'],
  'offset.metadata.max.bytes': [int({ min: 0 }), '4096', 'The maximum size of the metadata of a committed offset.'],
  'offsets.commit.timeout.ms': [
    int({ min: 1 }),
    '5000',
    'How long group requests wait until their records are on all in-sync replicas.',
  ],
  'offsets.retention.check.interval.ms': [
    long({ min: 1 }),
    '600000',
    'How often the broker checks for expired offsets.',
  ],
  'offsets.retention.minutes': [
    int({ min: 1 }),
    '10080',
    'How long committed offsets are kept after the group stopped using them.',
  ],
  'offsets.topic.num.partitions': [
    int({ min: 1 }),
    '50',
    'The number of partitions of __consumer_offsets. It must not change when there are groups, because it determines the partition of each group.',
  ],
  'offsets.topic.replication.factor': [
    short({ min: 1 }),
    '3',
    'The number of replicas of __consumer_offsets. If there are fewer brokers when it is created, it has one replica on each.',
  ],
  'offsets.topic.segment.bytes': [
    int({ min: 1 }),
    '104857600',
    'The segment size of __consumer_offsets, at least 1 MiB. Small segments are compacted sooner and load faster.',
  ],
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': [
    int({ min: 1 }),
    '10000',
    'How often transaction coordinators abort transactions whose timeout has passed.',
  ],
  'transaction.max.timeout.ms': [
    int({ min: 1 }),
    '900000',
    'The longest transaction.timeout.ms that a producer may ask for. An open transaction holds back readers of committed records for so long.',
  ],
  'transaction.remove.expired.transaction.cleanup.interval.ms': [
    int({ min: 1 }),
    '3600000',
    'How often transaction coordinators remove transactional ids that were not used for transactional.id.expiration.ms.',
  ],
  'transaction.state.log.min.isr': [
    int({ min: 1 }),
    '2',
    'The min.insync.replicas of __transaction_state when it is created, at most its number of replicas.',
  ],
  'transaction.state.log.num.partitions': [
    int({ min: 1 }),
    '50',
    'The number of partitions of __transaction_state. It must not change when there are transactions, because it determines the coordinator of each transactional id.',
  ],
  'transaction.state.log.replication.factor': [
    short({ min: 1 }),
    '3',
    'The number of replicas of __transaction_state. If there are fewer brokers when it is created, it has one replica on each.',
  ],
  'transaction.state.log.segment.bytes': [
    int({ min: 1 }),
    '104857600',
    'The segment size of __transaction_state, at least 1 MiB. Small segments are compacted sooner and load faster.',
  ],
  'transactional.id.expiration.ms': [
    int({ min: 1 }),
    '604800000',
    'How long the state of a transactional id is kept after its last transaction.',
  ],
}
