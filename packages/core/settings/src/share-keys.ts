import { boolean, int, short, text, type Declared } from './value-rules.ts'

/** Broker settings of share groups, of their state topic and of their dead letters. */
export const SHARE_KEYS: Readonly<Record<string, Declared>> = {
  'errors.deadletterqueue.auto.create.topics.enable': [
    boolean,
    'false',
    'Whether the broker creates the dead letter topic of a share group if it does not exist.',
    'dynamic',
  ],
  'errors.deadletterqueue.topic.name.prefix': [
    text,
    'dlq.',
    'The prefix that the names of the dead letter topics of share groups must have. An empty prefix allows any name.',
    'dynamic',
  ],
  'group.share.delivery.count.limit': [
    int({ min: 2, max: 10 }),
    '5',
    'How many delivery attempts a share group makes for a record. After the last one the record is archived, or written to the dead letter topic.',
  ],
  'group.share.heartbeat.interval.ms': [int({ min: 1 }), '5000', 'The heartbeat interval for members of share groups.'],
  'group.share.max.delivery.count.limit': [
    int({ min: 5, max: 25 }),
    '10',
    'The upper bound for the group setting share.delivery.count.limit.',
  ],
  'group.share.max.heartbeat.interval.ms': [
    int({ min: 1 }),
    '15000',
    'The upper bound for the group setting share.heartbeat.interval.ms.',
  ],
  'group.share.max.partition.max.record.locks': [
    int({ min: 2000, max: 10000 }),
    '4000',
    'The upper bound for the group setting share.partition.max.record.locks.',
  ],
  'group.share.max.record.lock.duration.ms': [
    int({ min: 30000, max: 3600000 }),
    '60000',
    'The upper bound for the group setting share.record.lock.duration.ms.',
  ],
  'group.share.max.session.timeout.ms': [
    int({ min: 1 }),
    '60000',
    'The upper bound for the group setting share.session.timeout.ms.',
  ],
  'group.share.max.share.sessions': [
    int({ min: 1 }),
    '2000',
    'The maximum number of share sessions on a broker. A member of a share group has one session on each broker that it fetches from.',
  ],
  'group.share.max.size': [int({ min: 1, max: 1000 }), '200', 'The maximum number of members in a share group.'],
  'group.share.min.delivery.count.limit': [
    int({ min: 2, max: 5 }),
    '2',
    'The lower bound for the group setting share.delivery.count.limit.',
  ],
  'group.share.min.heartbeat.interval.ms': [
    int({ min: 1 }),
    '5000',
    'The lower bound for the group setting share.heartbeat.interval.ms.',
  ],
  'group.share.min.partition.max.record.locks': [
    int({ min: 100, max: 2000 }),
    '100',
    'The lower bound for the group setting share.partition.max.record.locks.',
  ],
  'group.share.min.record.lock.duration.ms': [
    int({ min: 1000, max: 30000 }),
    '15000',
    'The lower bound for the group setting share.record.lock.duration.ms.',
  ],
  'group.share.min.session.timeout.ms': [
    int({ min: 1 }),
    '45000',
    'The lower bound for the group setting share.session.timeout.ms.',
  ],
  'group.share.partition.max.record.locks': [
    int({ min: 100, max: 10000 }),
    '2000',
    'The maximum number of in-flight records of a share group in one partition.',
  ],
  'group.share.record.lock.duration.ms': [
    int({ min: 1000, max: 3600000 }),
    '30000',
    'How long a member of a share group holds the lock on an acquired record. Unless it acknowledges the record or renews the lock in this time, the record is delivered again.',
  ],
  'group.share.session.timeout.ms': [
    int({ min: 1 }),
    '45000',
    'The session timeout for share groups. A member that sends no heartbeat for this long is removed from its group.',
  ],
  'share.coordinator.state.topic.min.isr': [
    short({ min: 1 }),
    '2',
    'The min.insync.replicas with which the share group state topic, __share_group_state, is created. Capped at its replication factor.',
  ],
  'share.coordinator.state.topic.num.partitions': [
    int({ min: 1 }),
    '50',
    'The partition count with which the share group state topic, __share_group_state, is created.',
  ],
  'share.coordinator.state.topic.replication.factor': [
    short({ min: 1 }),
    '3',
    'The replication factor of the share group state topic, __share_group_state. Capped at the number of brokers when the topic is created.',
  ],
  'share.coordinator.state.topic.segment.bytes': [
    int({ min: 1 }),
    '104857600',
    'The segment size of the share group state topic, __share_group_state; at least 1 MiB. Smaller segments are compacted sooner and load faster.',
  ],
  'share.coordinator.write.timeout.ms': [
    int({ min: 1 }),
    '5000',
    'The timeout for replicating share group state to all in-sync replicas.',
  ],
}
