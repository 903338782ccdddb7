import { LONG_MAX, bySimilarity } from '@millrace/base'
import { BROKER_KEYS } from './broker-keys.ts'
import { DROPPED_TOPIC_KEYS, TOPIC_KEYS, UNLIMITED_RECORD_BYTES } from './topic-keys.ts'
import { withoutListener } from './listener-keys.ts'
import { parseBoolean, parseList, parseInteger, writtenValue } from './value-rules.ts'
import type { ConfigKey, Properties } from './config-key.ts'

/** The parsed settings of a topic, in bytes and milliseconds. `LONG_MAX` means no limit, except where Kafka uses -1. */
export interface TopicConfig {
  readonly cleanupPolicy: readonly ('delete' | 'compact')[]
  readonly compressionType: 'producer' | 'uncompressed' | 'gzip' | 'snappy' | 'lz4' | 'zstd'
  readonly deleteRetentionMs: number
  readonly fileDeleteDelayMs: number
  readonly indexIntervalBytes: number
  /**
   * The local retention limit, or -1 for unlimited. A configured value of -2 has already been replaced with the value
   * of `retention.bytes` or `retention.ms`.
   */
  readonly localRetentionBytes: number
  readonly localRetentionMs: number
  readonly maxCompactionLagMs: number
  /** The size limit for each record of a compressed batch, or undefined for no limit. */
  readonly maxDecompressedMessageBytes: number | undefined
  readonly maxMessageBytes: number
  readonly messageTimestampAfterMaxMs: number
  readonly messageTimestampBeforeMaxMs: number
  readonly messageTimestampType: 'CreateTime' | 'LogAppendTime'
  readonly minCleanableDirtyRatio: number
  readonly minCompactionLagMs: number
  /**
   * The configured `min.insync.replicas`. For a partition's effective value, see `minInsyncReplicas` in the metadata
   * package.
   */
  readonly minInsyncReplicas: number
  readonly remoteLogCopyDisable: boolean
  readonly remoteLogDeleteOnDisable: boolean
  readonly remoteStorageEnable: boolean
  /** The size limit per partition, or -1 for unlimited. */
  readonly retentionBytes: number
  /** The retention time, or -1 for unlimited. */
  readonly retentionMs: number
  readonly segmentBytes: number
  readonly segmentIndexBytes: number
  readonly segmentJitterMs: number
  readonly segmentMs: number
  readonly uncleanLeaderElectionEnable: boolean
}

/**
 * Returns why a topic setting's value is invalid, or null if it is valid. Settings that Kafka has removed accept any
 * value.
 */
export function topicConfigProblem(name: string, value: string): string | null {
  const key = TOPIC_KEYS.get(name)
  if (key !== undefined) return valueProblem(key, value)
  return DROPPED_TOPIC_KEYS.has(name) ? null : unknownSetting(name, TOPIC_KEYS.keys(), 'topic')
}

/** The message for an unknown setting. It lists the known ones, the most similar first. */
export function unknownSetting(name: string, known: Iterable<string>, owner: string): string {
  const settings = bySimilarity(name, known).join(', ')
  return `unknown ${owner} setting ${JSON.stringify(name.slice(0, 200))}; the ${owner} settings are ${settings}`
}

/**
 * Returns why a broker setting's value is invalid, or null if it is valid. Unknown settings are accepted, as in Kafka.
 */
export function brokerConfigProblem(name: string, value: string): string | null {
  const key = BROKER_KEYS.get(name)
  const problem = key === undefined ? null : valueProblem(key, value)
  if (problem !== null) return problem
  // The message omits the value, which may be a secret.
  const restriction = restrictionProblem(name, value)
  return restriction === null ? null : `${name}: ${restriction}`
}

/**
 * Returns a broker setting's configured value if that value is valid. Otherwise returns the setting's default, or an
 * empty string if there is no default.
 */
export function brokerConfigValue(properties: Properties, name: string): string {
  const key = BROKER_KEYS.get(name)
  const value = properties.get(name)
  if (value === undefined || brokerConfigProblem(name, value) !== null) return key?.default ?? ''
  return key === undefined ? value.trim() : writtenValue(key, value)
}

/** Whether a vanished machine is given up before its session ends. An explicit session timeout changes the default. */
export function hasFastFencing(properties: Properties): boolean {
  const value = brokerConfigValue(properties, 'broker.fast.fencing.enable')
  return value === '' ? !properties.has('broker.session.timeout.ms') : parseBoolean(value)
}

/** Returns a conflict between a topic's individually valid settings, or null if there is none. */
export function topicConfigsProblem(overrides: Properties, brokerProperties: Properties): string | null {
  const config = effectiveTopicConfig(overrides, brokerProperties)
  if (config.minCompactionLagMs > config.maxCompactionLagMs)
    return `min.compaction.lag.ms (${config.minCompactionLagMs}) is more than max.compaction.lag.ms (${config.maxCompactionLagMs})`
  return config.remoteStorageEnable ? tieringProblem(config) : null
}

/** Checks a tiered topic's settings against Kafka's rules. */
function tieringProblem(config: TopicConfig): string | null {
  if (config.cleanupPolicy.includes('compact'))
    return 'remote.storage.enable=true cannot be combined with cleanup.policy=compact: tiered storage does not support compacted topics'
  const limits = [
    ['retention.bytes', config.localRetentionBytes, config.retentionBytes],
    ['retention.ms', config.localRetentionMs, config.retentionMs],
  ] as const
  for (const [name, local, total] of limits) {
    if (total !== -1 && (local === -1 || local > total))
      return `local.${name} (${local === -1 ? '-1, no limit' : local}) must not be more than ${name} (${total})`
    if (config.remoteLogCopyDisable && local !== total)
      return `remote.log.copy.disable=true requires local.${name} (${local}) to be -2 or equal to ${name} (${total}), because new records stay on the local disk`
  }
  return null
}

/**
 * Returns a topic setting's effective value and its source. The topic's override takes precedence. Next comes the first
 * configured broker setting in `brokerKeys`, converted to the topic's unit, and finally the default.
 */
export function topicConfigValue(
  key: ConfigKey,
  overrides: Properties,
  brokerProperties: Properties,
): { readonly value: string; readonly source: 'topic' | 'broker' | 'default' } {
  const own = overrides.get(key.name)
  if (own !== undefined && key.problem(own) === null) return { value: writtenValue(key, own), source: 'topic' }
  for (const { name, factor } of key.brokerKeys) {
    const value = brokerProperties.get(name)
    if (value !== undefined && brokerConfigProblem(name, value) === null)
      return { value: writtenValue(key, convertUnit(value, factor)), source: 'broker' }
  }
  return { value: key.default ?? '', source: 'default' }
}

/** Converts a value to another unit. Every negative number means "no limit" and becomes -1. */
export function convertUnit(value: string, factor: number): string {
  if (factor === 1) return value
  const whole = parseInteger(value)
  return whole < 0 ? '-1' : String(whole * factor)
}

/**
 * Returns the effective settings of a topic from its `overrides` and the broker's settings. `brokerProperties` must
 * combine dynamic and static settings (see {@link mergeLayers}). Invalid values are ignored, because earlier releases
 * stored some that are now rejected.
 */
export function effectiveTopicConfig(overrides: Properties, brokerProperties: Properties): TopicConfig {
  const of = (name: string): string => {
    const key = TOPIC_KEYS.get(name) as ConfigKey
    return topicConfigValue(key, overrides, brokerProperties).value
  }
  const whole = (name: string): number => parseInteger(of(name))
  const local = (name: string): number => {
    const limit = whole(`local.${name}`)
    return limit === -2 ? Math.max(-1, whole(name)) : limit
  }
  return {
    cleanupPolicy: parseList(of('cleanup.policy')) as TopicConfig['cleanupPolicy'],
    compressionType: of('compression.type').trim() as TopicConfig['compressionType'],
    deleteRetentionMs: whole('delete.retention.ms'),
    fileDeleteDelayMs: whole('file.delete.delay.ms'),
    indexIntervalBytes: whole('index.interval.bytes'),
    localRetentionBytes: local('retention.bytes'),
    localRetentionMs: local('retention.ms'),
    maxCompactionLagMs: whole('max.compaction.lag.ms'),
    maxDecompressedMessageBytes: recordLimit(whole('max.decompressed.message.bytes')),
    maxMessageBytes: whole('max.message.bytes'),
    messageTimestampAfterMaxMs: whole('message.timestamp.after.max.ms'),
    messageTimestampBeforeMaxMs: whole('message.timestamp.before.max.ms'),
    messageTimestampType: of('message.timestamp.type').trim() as TopicConfig['messageTimestampType'],
    minCleanableDirtyRatio: Number(of('min.cleanable.dirty.ratio')),
    minCompactionLagMs: whole('min.compaction.lag.ms'),
    minInsyncReplicas: whole('min.insync.replicas'),
    remoteLogCopyDisable: parseBoolean(of('remote.log.copy.disable')),
    remoteLogDeleteOnDisable: parseBoolean(of('remote.log.delete.on.disable')),
    remoteStorageEnable: parseBoolean(of('remote.storage.enable')),
    retentionBytes: Math.max(-1, whole('retention.bytes')),
    retentionMs: Math.max(-1, whole('retention.ms')),
    segmentBytes: whole('segment.bytes'),
    segmentIndexBytes: whole('segment.index.bytes'),
    segmentJitterMs: whole('segment.jitter.ms'),
    segmentMs: Math.min(LONG_MAX, whole('segment.ms')),
    uncleanLeaderElectionEnable: parseBoolean(of('unclean.leader.election.enable')),
  }
}

/** Combines several layers of broker settings. For each setting the first valid value applies. */
export function mergeLayers(...layers: readonly Properties[]): Properties {
  const all = new Map<string, string>()
  for (const layer of [...layers].reverse())
    for (const [name, value] of layer) if (brokerConfigProblem(name, value) === null) all.set(name, value)
  return all
}

function valueProblem(key: ConfigKey, value: string): string | null {
  const problem = key.problem(value)
  // Do not quote an invalid URL, because it may contain credentials.
  if (problem !== null && key.name === 'remote.log.storage.url') return `${key.name}: ${problem}`
  return problem === null ? null : `${key.name}=${value.length > 200 ? `${value.slice(0, 200)}…` : value}: ${problem}`
}

function recordLimit(bytes: number): number | undefined {
  return bytes < UNLIMITED_RECORD_BYTES ? bytes : undefined
}

const POLICY = 'must be removed: policies are Java classes, which Millrace cannot run, so nothing would be checked'
const CALLBACK =
  'must be removed: it is a Java class, which Millrace cannot run, so it would not verify any credentials'

/**
 * Unsupported Kafka settings that restrict clients. Ignoring them would make a node less secure than configured, so
 * they are rejected both at startup and in dynamic updates.
 */
const RESTRICTIONS: ReadonlyMap<string, string> = new Map([
  ['alter.config.policy.class.name', POLICY],
  ['create.topic.policy.class.name', POLICY],
  ['sasl.server.callback.handler.class', CALLBACK],
])

function restrictionProblem(name: string, value: string): string | null {
  return value.trim() === '' ? null : (RESTRICTIONS.get(withoutListener(name)) ?? null)
}

/**
 * Returns the size with which a broker asks for a topic that it creates automatically. As in Kafka, a setting in the
 * broker's own file applies. Without one the value is -1, which stands for the controller's default.
 */
export function autoCreatedSize(file: Properties): { numPartitions: number; replicationFactor: number } {
  const size = (name: string): number => parseInteger(file.get(name) ?? '-1')
  return { numPartitions: size('num.partitions'), replicationFactor: size('default.replication.factor') }
}
