import { LONG_MAX, OFFSETS_TOPIC } from '@millrace/base'
import {
  brokerConfigValue,
  effectiveGroupTimes,
  effectiveShareSettings,
  parseList,
  parseInteger,
  type Properties,
} from '@millrace/settings'
import type { GroupsConfig, MigrationPolicy, ShareStateStore } from '@millrace/groups'
import type { InternalTopicSettings } from '../runtime/internal-topic.ts'
import { type GroupSettingsSource, GroupTimingCache } from './group-timing-cache.ts'

const MINUTE_MS = 60_000
const NOTHING: Properties = new Map()
/** The smallest segment size that a topic can have. */
const MIN_SEGMENT_BYTES = 1024 * 1024

/**
 * Reads the group settings from server.properties. Consumer group timeouts can also be changed dynamically,
 * cluster-wide or per group.
 */
export function groupsConfig(source: GroupSettingsSource, states: ShareStateStore): GroupsConfig {
  const { file: properties } = source
  const times = new GroupTimingCache(source, effectiveGroupTimes)
  const shareTimes = new GroupTimingCache(source, effectiveShareSettings)
  const number = (name: string): number => parseInteger(brokerConfigValue(properties, name))
  const minSessionTimeoutMs = number('group.min.session.timeout.ms')
  return {
    minSessionTimeoutMs,
    // Earlier releases accepted a maximum below the minimum. Raise such a maximum, or no member could join a classic
    // group.
    maxSessionTimeoutMs: Math.max(minSessionTimeoutMs, number('group.max.session.timeout.ms')),
    initialRebalanceDelayMs: number('group.initial.rebalance.delay.ms'),
    maxSize: number('group.max.size'),
    maxMetadataBytes: number('offset.metadata.max.bytes'),
    offsetsRetentionMs: Math.min(LONG_MAX, number('offsets.retention.minutes') * MINUTE_MS),
    offsetsCheckMs: number('offsets.retention.check.interval.ms'),
    consumer: {
      ...effectiveGroupTimes(NOTHING, properties),
      timesOf: (groupId) => times.of(groupId),
      maxSize: number('group.consumer.max.size'),
      assignors: assignors(brokerConfigValue(properties, 'group.consumer.assignors')),
      migrationPolicy: migrationPolicy(brokerConfigValue(properties, 'group.consumer.migration.policy')),
    },
    share: { timesOf: (groupId) => shareTimes.of(groupId), maxSize: number('group.share.max.size'), states },
  }
}

export function commitTimeoutMs(properties: Properties): number {
  return parseInteger(brokerConfigValue(properties, 'offsets.commit.timeout.ms'))
}

/** Returns the settings for creating `__consumer_offsets`. */
export function offsetsTopicSettings(properties: Properties): InternalTopicSettings {
  return {
    name: OFFSETS_TOPIC,
    partitions: parseInteger(brokerConfigValue(properties, 'offsets.topic.num.partitions')),
    replicas: parseInteger(brokerConfigValue(properties, 'offsets.topic.replication.factor')),
    segmentBytes: Math.max(
      MIN_SEGMENT_BYTES,
      parseInteger(brokerConfigValue(properties, 'offsets.topic.segment.bytes')),
    ),
  }
}

function assignors(value: string): readonly ('uniform' | 'range')[] {
  const known = parseList(value).filter((name) => name === 'uniform' || name === 'range')
  return known.length > 0 ? known : ['uniform', 'range']
}

function migrationPolicy(text: string): MigrationPolicy {
  const value = text.toLowerCase()
  return value === 'upgrade' || value === 'downgrade' || value === 'disabled' ? value : 'bidirectional'
}
