import type { BrokerDefault, ConfigKey } from './config-key.ts'
import { mirrorSourceRule, promotedOffsetsRule } from './mirror.ts'
import { boolean, double, except, int, listOf, long, oneOf, text } from './value-rules.ts'
import type { ValueRule } from './value-rules.ts'

const LONG_MAX_TEXT = '9223372036854775807'
const HOURS = 3_600_000
const MINUTES = 60_000

type Declared = readonly [rule: ValueRule, fallback: string, documentation: string, ...brokerKeys: readonly Synonym[]]
type Synonym = string | readonly [name: string, factor: number]

const throttled: ValueRule = {
  type: 'list',
  problem: (text) =>
    /^(\*|none|)$/.test(text.trim()) || text.split(',').every((pair) => /^\d+:\d+$/.test(pair.trim()))
      ? null
      : 'must be * or a list of partition:broker, e.g. 0:1,1:2',
}

const DECLARED: Readonly<Record<string, Declared>> = {
  'cleanup.policy': [
    listOf('compact', 'delete'),
    'delete',
    'What happens to old records: "delete" removes segments above the retention limits, "compact" keeps the last record of every key. Both can be combined.',
    'log.cleanup.policy',
  ],
  'compression.gzip.level': [
    except(int({ min: -1, max: 9 }), 0, 'from 1 to 9, or -1 for the default of the codec'),
    '-1',
    'The level for batches that the broker compresses with gzip; -1 is the codec default.',
    'compression.gzip.level',
  ],
  'compression.lz4.level': [
    int({ min: 1, max: 17 }),
    '9',
    'The level for batches that the broker compresses with lz4.',
    'compression.lz4.level',
  ],
  'compression.type': [
    oneOf('uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'),
    'producer',
    'The codec of stored batches; "producer" keeps the codec of the producer.',
    'compression.type',
  ],
  'compression.zstd.level': [
    int({ min: -131072, max: 22 }),
    '3',
    'The level for batches that the broker compresses with zstd.',
    'compression.zstd.level',
  ],
  'delete.retention.ms': [
    long({ min: 0 }),
    '86400000',
    'How long compaction keeps tombstones. A consumer that reads from the beginning must reach the end within this time to see them.',
    'log.cleaner.delete.retention.ms',
  ],
  'file.delete.delay.ms': [
    long({ min: 0 }),
    '60000',
    'How long a deleted segment stays on disk, so that active reads can finish.',
    'log.segment.delete.delay.ms',
  ],
  'flush.messages': [
    long({ min: 1 }),
    LONG_MAX_TEXT,
    'Sync after this many records. Brokers with flush.mode=fsync sync before they acknowledge and need no such limit.',
    'log.flush.interval.messages',
  ],
  'flush.ms': [
    long({ min: 0 }),
    LONG_MAX_TEXT,
    'Sync at least this often. Brokers with flush.mode=fsync sync before they acknowledge and need no such limit.',
    'log.flush.interval.ms',
    'log.flush.scheduler.interval.ms',
  ],
  'follower.replication.throttled.replicas': [
    throttled,
    '',
    'The replicas to which follower.replication.throttled.rate applies.',
  ],
  'index.interval.bytes': [
    int({ min: 0 }),
    '4096',
    'The distance in bytes between two entries of the offset index.',
    'log.index.interval.bytes',
  ],
  'leader.replication.throttled.replicas': [
    throttled,
    '',
    'The replicas to which leader.replication.throttled.rate applies.',
  ],
  'local.retention.bytes': [
    long({ min: -2 }),
    '-2',
    'The bytes of a tiered partition that are kept locally; -2 means retention.bytes.',
    'log.local.retention.bytes',
  ],
  'local.retention.ms': [
    long({ min: -2 }),
    '-2',
    'How long the records of a tiered partition are kept locally; -2 means retention.ms.',
    'log.local.retention.ms',
  ],
  'max.compaction.lag.ms': [
    long({ min: 1 }),
    LONG_MAX_TEXT,
    'The maximum time until a record is compacted.',
    'log.cleaner.max.compaction.lag.ms',
  ],
  'max.message.bytes': [
    int({ min: 0 }),
    '1048588',
    'The maximum size of a record batch, after compression.',
    'message.max.bytes',
  ],
  'message.timestamp.after.max.ms': [
    long({ min: 0 }),
    '3600000',
    'How far in the future a record timestamp may be.',
    'log.message.timestamp.after.max.ms',
  ],
  'message.timestamp.before.max.ms': [
    long({ min: 0 }),
    LONG_MAX_TEXT,
    'How far in the past a record timestamp may be.',
    'log.message.timestamp.before.max.ms',
  ],
  'message.timestamp.type': [
    oneOf('CreateTime', 'LogAppendTime'),
    'CreateTime',
    'Whether the timestamp of a record is set by its producer or when the leader appends it.',
    'log.message.timestamp.type',
  ],
  'min.cleanable.dirty.ratio': [
    double({ min: 0, max: 1 }),
    '0.5',
    'The fraction of a log that must be uncompacted before the log is compacted.',
    'log.cleaner.min.cleanable.ratio',
  ],
  'min.compaction.lag.ms': [
    long({ min: 0 }),
    '0',
    'The minimum time before a record can be compacted.',
    'log.cleaner.min.compaction.lag.ms',
  ],
  'min.insync.replicas': [
    int({ min: 1 }),
    '1',
    'The number of in-sync replicas that is required for writes with acks=all, and before consumers can read new records.',
    'min.insync.replicas',
  ],
  'mirror.promoted': [
    boolean,
    'false',
    'Whether the copy of the topic in mirror.source has ended, so that clients can write. "millrace migrate promote" sets it.',
  ],
  'mirror.promoted.offsets': [
    promotedOffsetsRule,
    '',
    'Where each partition of a copy ended at its promotion, in the order of the partitions. "millrace migrate promote" sets it.',
  ],
  'mirror.source': [
    mirrorSourceRule,
    '',
    'The topic of another cluster that this one copies, as ID:NAME. Only users who may alter the cluster can set it; "millrace migrate start" does.',
  ],
  'mirror.source.cluster.id': [
    text,
    '',
    'The id of the cluster that has the topic in mirror.source. "millrace migrate start" sets it.',
  ],
  preallocate: [boolean, 'false', 'Whether segment files are created with their full size.', 'log.preallocate'],
  'remote.log.copy.disable': [boolean, 'false', 'Whether copying of a tiered topic to remote storage is stopped.'],
  'remote.log.delete.on.disable': [
    boolean,
    'false',
    'Whether remote data is deleted when tiering of a topic is disabled.',
  ],
  'remote.storage.enable': [
    boolean,
    'false',
    'Whether the topic uses tiered storage, which this version does not support.',
  ],
  'retention.bytes': [
    long(),
    '-1',
    'The size of a partition above which its oldest segments are deleted; -1 means no limit.',
    'log.retention.bytes',
  ],
  'retention.ms': [
    long({ min: -1 }),
    '604800000',
    'How long records are kept before their segments are deleted; -1 means no limit.',
    'log.retention.ms',
    ['log.retention.minutes', MINUTES],
    ['log.retention.hours', HOURS],
  ],
  'segment.bytes': [int({ min: 1048576 }), '1073741824', 'The maximum size of a segment file.', 'log.segment.bytes'],
  'segment.index.bytes': [
    int({ min: 4 }),
    '10485760',
    'The maximum size of the offset index of a segment.',
    'log.index.size.max.bytes',
  ],
  'segment.jitter.ms': [
    long({ min: 0 }),
    '0',
    'A random time up to this is subtracted from segment.ms, so that segments are not all closed at once.',
    'log.roll.jitter.ms',
    ['log.roll.jitter.hours', HOURS],
  ],
  'segment.ms': [
    long({ min: 1 }),
    '604800000',
    'The age at which a segment is closed even if it is not full.',
    'log.roll.ms',
    ['log.roll.hours', HOURS],
  ],
  'unclean.leader.election.enable': [
    boolean,
    'false',
    'Whether a replica outside of the ISR can become leader if there is no other one. Acknowledged records can be lost.',
    'unclean.leader.election.enable',
  ],
}

/** Settings without an effect, because the feature does not exist here or is not supported yet. */
const INERT = new Set([
  'compression.gzip.level',
  'compression.lz4.level',
  'compression.zstd.level',
  'flush.messages',
  'flush.ms',
  'local.retention.bytes',
  'local.retention.ms',
  'preallocate',
  'remote.log.copy.disable',
  'remote.log.delete.on.disable',
  'remote.storage.enable',
])

/** All settings of a topic, by name, in alphabetical order. */
export const TOPIC_KEYS: ReadonlyMap<string, ConfigKey> = new Map(
  Object.entries(DECLARED).map(([name, [rule, fallback, documentation, ...synonyms]]) => [
    name,
    {
      name,
      type: rule.type,
      default: fallback,
      documentation,
      scope: 'topic',
      effect: INERT.has(name) ? 'none' : 'yes',
      dynamic: true,
      brokerKeys: synonyms.map(brokerDefault),
      problem: rule.problem,
    },
  ]),
)

/** Settings of earlier Kafka versions that old tools still use. They are accepted and ignored. */
export const DROPPED_TOPIC_KEYS: ReadonlySet<string> = new Set([
  'message.downconversion.enable',
  'message.format.version',
])

function brokerDefault(synonym: Synonym): BrokerDefault {
  return typeof synonym === 'string' ? { name: synonym, factor: 1 } : { name: synonym[0], factor: synonym[1] }
}

/** The settings that only copies of topics of another cluster have. */
export const MIRROR_SETTINGS: readonly string[] = [...TOPIC_KEYS.keys()].filter((name) => name.startsWith('mirror.'))

const KAFKA_TOPIC_KEYS = new Map([...TOPIC_KEYS].filter(([name]) => !MIRROR_SETTINGS.includes(name)))

/** The settings that clients are told of a topic with these own ones. Tools pass them on to Apache Kafka, which refuses those that it does not know. */
export function listedTopicKeys(own: ReadonlyMap<string, string>): ReadonlyMap<string, ConfigKey> {
  return MIRROR_SETTINGS.some((name) => own.has(name)) ? TOPIC_KEYS : KAFKA_TOPIC_KEYS
}
