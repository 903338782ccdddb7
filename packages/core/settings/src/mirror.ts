import { isUuid, LONG_MAX, type Uuid } from '@millrace/base'
import type { Properties } from './config-key.ts'
import { parseBoolean, parseInteger, type ValueRule } from './value-rules.ts'

/** A topic of another cluster. */
export interface MirrorSource {
  readonly topicId: Uuid
  readonly topic: string
}

/** Validates `mirror.source` values, such as `hSsoLmkSRlCYXSPjO1mLDw:orders`. */
export const mirrorSourceRule: ValueRule = {
  type: 'string',
  problem: (value) =>
    value.trim() === '' || parseMirrorSource(value) !== null
      ? null
      : 'must be the id and the name of a topic, as in ID:NAME',
}

/** Returns a mirror topic's source, given its settings. Returns null for a regular or promoted topic. */
export function mirrorSource(settings: Properties): MirrorSource | null {
  return parseBoolean(settings.get('mirror.promoted') ?? '') ? null : mirrorOrigin(settings)
}

/** Like {@link mirrorSource}, but also returns the source of a mirror topic that has been promoted. */
export function mirrorOrigin(settings: Properties): MirrorSource | null {
  return parseMirrorSource(settings.get('mirror.source') ?? '')
}

/** The value of `mirror.source` for a topic. */
export function mirrorSourceText({ topicId, topic }: MirrorSource): string {
  return `${topicId}:${topic}`
}

function parseMirrorSource(text: string): MirrorSource | null {
  const [, topicId = '', topic = ''] = /^([^:]+):([^:]+)$/.exec(text.trim()) ?? []
  return isUuid(topicId) ? { topicId, topic } : null
}

/**
 * Validates a `mirror.promoted.offsets` value, which lists one offset per partition. An unknown offset is left empty,
 * as in `120,,7`.
 */
export const promotedOffsetsRule: ValueRule = {
  type: 'string',
  problem: (value) =>
    /^[\d,]*$/.test(value.trim()) ? null : 'must be the offset of each partition or nothing, as in 120,,7',
}

/** The lowest producer id that the cluster may assign, from its cluster-wide settings. */
export function firstProducerId(clusterWide: Properties): number {
  const first = parseInteger(clusterWide.get('producer.id.first') ?? '0')
  return first >= 0 ? first : 0
}

/** Returns the broker's rate limit for mirroring, or Infinity if it has none. */
export function mirrorBytesPerSecond(broker: Properties): number {
  const rate = parseInteger(broker.get('migration.max.bytes.per.second') ?? '0')
  return rate > 0 && rate < LONG_MAX ? rate : Number.POSITIVE_INFINITY
}
