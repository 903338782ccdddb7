import type { Uuid } from '@millrace/base'
import type { ValueOf } from '../records/kinds.ts'
import type { StartOffset } from '../share-requests.ts'

/**
 * A share group's record of which partitions of a topic have delivery state. The delivery state itself is stored in
 * `__share_group_state`.
 */
export interface TopicState {
  readonly name: string
  /** The partitions below this number have state, and may be assigned. */
  readonly ready: number
  /**
   * The number of partitions for which delivery state has been requested. State is still being created for the
   * partitions from `ready` up to this number.
   */
  readonly known: number
  /** Resets that are still to be applied. */
  readonly resets: readonly StartOffset[]
  readonly isDeleting: boolean
}

export interface TopicStates {
  readonly topics: ReadonlyMap<Uuid, TopicState>
  /** If true, the group itself is removed as soon as it has no state left. */
  readonly isDeletingGroup: boolean
}

export const NO_STATES: TopicStates = { topics: new Map(), isDeletingGroup: false }

export function newTopicState(name: string): TopicState {
  return { name, ready: 0, known: 0, resets: [], isDeleting: false }
}

export function markDeleting(topic: TopicState): TopicState {
  return { ...topic, ready: 0, resets: [], isDeleting: true }
}

/** Whether something is still to be done in `__share_group_state`. */
export function isPending({ ready, known, resets, isDeleting }: TopicState): boolean {
  return isDeleting || ready < known || resets.length > 0
}

/** The numbers from `from` up to, but not including, `to`. */
export function partitionRange(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at)
}

export function toRecordValue({ topics, isDeletingGroup }: TopicStates): ValueOf<'shareTopics'> {
  const all = Array.from(topics, ([topicId, topic]) => ({ topicId, topicName: topic.name, ...topic }))
  const listed = (partitionsOf: (topic: TopicState) => number[]): ValueOf<'shareTopics'>['initialized'] =>
    all
      .filter(({ isDeleting }) => !isDeleting)
      .map((topic) => ({ topicId: topic.topicId, topicName: topic.name, partitions: partitionsOf(topic) }))
      .filter(({ partitions }) => partitions.length > 0)
  return {
    initializing: listed(({ ready, known }) => partitionRange(ready, known)),
    initialized: listed(({ ready }) => partitionRange(0, ready)),
    deleting: all
      .filter(({ isDeleting }) => isDeleting)
      .map(({ topicId, topicName, known }) => ({ topicId, topicName, partitionCount: known })),
    resetting: all.flatMap(({ topicId, resets }) => (resets.length === 0 ? [] : [{ topicId, offsets: [...resets] }])),
    isDeletingGroup,
  }
}

/**
 * Decodes the topic states. A record written by Kafka may have gaps in its partition list. Partitions after a gap count
 * as not ready, which is harmless because creating state is idempotent.
 */
export function fromRecordValue(value: ValueOf<'shareTopics'>): TopicStates {
  const topics = new Map<Uuid, TopicState>()
  for (const { topicId, topicName, partitions } of [...value.initialized, ...value.initializing]) {
    const topic = topics.get(topicId) ?? newTopicState(topicName)
    topics.set(topicId, {
      ...topic,
      known: partitions.reduce((known, partition) => Math.max(known, partition + 1), topic.known),
    })
  }
  for (const { topicId, partitions } of value.initialized) {
    const initialized = new Set(partitions)
    let ready = 0
    while (initialized.has(ready)) ready++
    topics.set(topicId, { ...(topics.get(topicId) as TopicState), ready })
  }
  for (const { topicId, offsets } of value.resetting) {
    const topic = topics.get(topicId)
    if (topic !== undefined) topics.set(topicId, { ...topic, resets: offsets })
  }
  for (const { topicId, topicName, partitionCount } of value.deleting)
    topics.set(topicId, markDeleting({ ...newTopicState(topicName), known: partitionCount }))
  return { topics, isDeletingGroup: value.isDeletingGroup }
}
