import { INTERNAL_TOPICS } from '@millrace/base'
import {
  brokerConfigValue,
  effectiveTopicConfig,
  mergeLayers,
  mirrorOrigin,
  type MirrorSource,
  mirrorSource,
  parseInteger,
  type Properties,
  type TopicConfig,
} from '@millrace/settings'
import {
  type ClusterImage,
  isLoading,
  wasRestored,
  isBeingCopied,
  topicClosure,
  type TopicClosure,
} from '@millrace/metadata'
import type { LogConfig } from '@millrace/storage'
import { ThrottledReplicas } from './throttled-replicas.ts'

/** The settings of a topic that its replicas use. */
export interface TopicSettings {
  readonly config: TopicConfig
  readonly log: LogConfig
  readonly logAppendTime: boolean
  /** The topic of another cluster that this one mirrors, so that clients cannot write; null for others. */
  readonly mirror: MirrorSource | null
  /** A restore is writing its logs, so nothing else may. */
  readonly isLoading: boolean
  readonly closure: TopicClosure | null
  /** Why the topic accepts no records from producers for now; null if it does. */
  readonly writeRefusal: string | null
  /** `leader.replication.throttled.replicas` and `follower.replication.throttled.replicas`; null if there are none. */
  readonly throttledLeaders: ThrottledReplicas | null
  readonly throttledFollowers: ThrottledReplicas | null
}

/** The settings of this broker as text. Its own dynamic settings come first, then those of all brokers, then its file. */
export function brokerProperties(image: Pick<ClusterImage, 'configs'>, nodeId: number, file: Properties): Properties {
  const own = image.configs({ kind: 'broker', name: String(nodeId) })
  const everywhere = image.configs({ kind: 'broker', name: '' })
  return own.size === 0 && everywhere.size === 0 ? file : mergeLayers(own, everywhere, file)
}

export function topicSettings(image: ClusterImage, topic: string, properties: Properties): TopicSettings {
  const configs = image.configs({ kind: 'topic', name: topic })
  const effective = effectiveTopicConfig(configs, properties)
  // Earlier releases accepted other policies for internal topics, which delete state that is still in use.
  const config = INTERNAL_TOPICS.has(topic) ? { ...effective, cleanupPolicy: ['compact'] as const } : effective
  const mirror = mirrorSource(configs)
  const loading = isLoading(image, topic)
  const compacted = config.cleanupPolicy.includes('compact')
  const { segmentBytes, segmentMs, segmentJitterMs, indexIntervalBytes, segmentIndexBytes } = config
  const { maxMessageBytes, retentionMs, retentionBytes, cleanupPolicy, fileDeleteDelayMs } = config
  const { deleteRetentionMs, minCompactionLagMs, maxCompactionLagMs, minCleanableDirtyRatio } = config
  return {
    config,
    mirror: loading ? null : mirror,
    isLoading: loading,
    closure: topicClosure(image, topic),
    writeRefusal: writeRefusal(image, topic),
    logAppendTime: config.messageTimestampType === 'LogAppendTime',
    throttledLeaders: ThrottledReplicas.of(configs, 'leader'),
    throttledFollowers: ThrottledReplicas.of(configs, 'follower'),
    log: {
      segmentBytes,
      // The active segment is never compacted, so it must be rolled in time.
      segmentMs: compacted ? Math.min(segmentMs, maxCompactionLagMs) : segmentMs,
      segmentJitterMs,
      indexIntervalBytes,
      segmentIndexBytes,
      maxMessageBytes,
      retentionMs,
      retentionBytes,
      cleanupPolicy,
      fileDeleteDelayMs,
      deleteRetentionMs,
      minCompactionLagMs,
      maxCompactionLagMs,
      minCleanableDirtyRatio,
      // A mirrored or restored log may be far larger than its source until it is compacted.
      compactsFirst: mirrorOrigin(configs) !== null || wasRestored(image, topic),
      ...(mirror === null && !loading ? {} : NO_CLEANUP),
      ...(config.remoteStorageEnable ? tieredLog(config, properties) : {}),
    },
  }
}

function writeRefusal(image: ClusterImage, topic: string): string | null {
  const closure = topicClosure(image, topic)
  if (closure === 'deleting') return `topic ${topic} is being deleted`
  if (closure === 'undeleting')
    return `topic ${topic} is being undeleted: wait, or run "millrace topic undelete" again if it was interrupted`
  if (!isBeingCopied(image, topic)) return null
  return isLoading(image, topic)
    ? `topic ${topic} is being restored: wait, or run "millrace restore" again if it was interrupted`
    : `topic ${topic} is still being copied from another cluster: retry after it has been promoted`
}

/** A tiered log is never compacted, whatever the default of this broker is. */
function tieredLog(config: TopicConfig, properties: Properties): Partial<LogConfig> {
  const setting = (name: string): number => parseInteger(brokerConfigValue(properties, name))
  return {
    cleanupPolicy: ['delete'],
    local: {
      retentionMs: stricterLimit(config.localRetentionMs, totalRetention(config).retentionMs),
      retentionBytes: stricterLimit(config.localRetentionBytes, totalRetention(config).retentionBytes),
      rollMs: config.remoteLogCopyDisable ? Infinity : Math.min(config.segmentMs, setting('remote.log.roll.ms')),
      minRollMs: setting('remote.log.manager.task.interval.ms'),
    },
  }
}

/** The limits for both tiers of a topic together. Without the delete policy there are none. */
export function totalRetention(config: TopicConfig): Pick<LogConfig, 'retentionMs' | 'retentionBytes'> {
  const { retentionMs, retentionBytes } = config.cleanupPolicy.includes('delete') ? config : NO_CLEANUP
  return { retentionMs, retentionBytes }
}

function stricterLimit(limit: number, other: number): number {
  return limit < 0 || other < 0 ? Math.max(limit, other) : Math.min(limit, other)
}

/** A mirror topic has the same records as its source: it follows the source's log start, and is not compacted locally. */
export const NO_CLEANUP = { retentionMs: -1, retentionBytes: -1, cleanupPolicy: ['delete'] } as const
