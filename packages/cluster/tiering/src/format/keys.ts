import { isUuid, type Random } from '@millrace/base'
import type { TieredPartition } from './types.ts'

/** The key prefix of all topics. */
export const TOPICS_PREFIX = 'topics/'

/** The kinds of objects under a partition's prefix. Each has its own nested prefix. */
export type ObjectKind = 'segment' | 'manifest' | 'page'

/**
 * The leader epoch in which an object was written, and the version of the partition's remote state (`TierHead.version`)
 * that it was written for.
 */
export interface ObjectOrigin {
  readonly leaderEpoch: number
  readonly version: number
}

/** The fields encoded in an object's name. */
export interface ParsedName extends ObjectOrigin {
  readonly kind: ObjectKind
}

/** Identifies a topic's prefix. */
export type TieredTopic = Pick<TieredPartition, 'topic' | 'topicId'>

const EXTENSIONS: Readonly<Record<ObjectKind, string>> = { segment: 'seg', manifest: 'json', page: 'json' }
const NAME = /^(segment|manifest|page)s\/(\d{10})-(\d{12})-[0-9a-f]{16}\.(seg|json)$/
const TOPIC_KEY = /^topics\/([^/~]*)~([^/]{22})\/(?:(\d+)\/(.*))?/
/** Topic names in keys are cut to this length, so that name and ID together fit the 255-byte file name limit. */
const MAX_TOPIC_CHARACTERS = 200

/** `topics/<topic>~<topic ID>/`. A very long name is shortened; only the ID identifies the topic. */
export function topicPrefix({ topic, topicId }: TieredTopic): string {
  return `${TOPICS_PREFIX}${topic.slice(0, MAX_TOPIC_CHARACTERS)}~${topicId}/`
}

/** `topics/<topic>~<topic ID>/<partition>/`. */
export function partitionPrefix(partition: TieredPartition): string {
  return `${topicPrefix(partition)}${partition.partition}/`
}

/**
 * Returns an object's full key. `name` is relative to the partition's prefix, as stored in a `TierHead`, manifest or
 * manifest page.
 */
export function objectKey(partition: TieredPartition, name: string): string {
  return partitionPrefix(partition) + name
}

/** A unique name under a partition's prefix, such as `segments/0000000003-000000000017-9f3c5a0e71b2d468.seg`. */
export function newObjectName(kind: ObjectKind, origin: ObjectOrigin, random: Pick<Random, 'uint32'>): string {
  const epoch = String(origin.leaderEpoch).padStart(10, '0')
  const version = String(origin.version).padStart(12, '0')
  const unique = [random.uint32(), random.uint32()].map((word) => word.toString(16).padStart(8, '0')).join('')
  return `${kind}s/${epoch}-${version}-${unique}.${EXTENSIONS[kind]}`
}

/** Parses a name from `newObjectName`. Returns null for any other name. */
export function parseObjectName(name: string): ParsedName | null {
  const [, kind, leaderEpoch, version, extension] = NAME.exec(name) ?? []
  if (kind === undefined || EXTENSIONS[kind as ObjectKind] !== extension) return null
  return { kind: kind as ObjectKind, leaderEpoch: Number(leaderEpoch), version: Number(version) }
}

/**
 * Extracts the topic from a topic prefix or any key below it, or returns null for other keys. The topic name may be
 * shortened.
 */
export function parseTopicPrefix(key: string): TieredTopic | null {
  const [, topic, topicId] = TOPIC_KEY.exec(key) ?? []
  return topic === undefined || topicId === undefined || !isUuid(topicId) ? null : { topic, topicId }
}

/**
 * The inverse of `objectKey`. Returns null for a key outside all partition prefixes, and an empty name for the prefix
 * itself.
 */
export function parseObjectKey(key: string): (TieredPartition & { readonly name: string }) | null {
  const topic = parseTopicPrefix(key)
  const [, , , partition, name] = TOPIC_KEY.exec(key) ?? []
  return topic === null || name === undefined ? null : { ...topic, partition: Number(partition), name }
}
