import { INTERNAL_TOPICS, type Uuid } from '@millrace/base'
import type { TopicIncarnation } from '@millrace/history-checker'
import { decodeBatch, type RecordValue } from '@millrace/metadata'
import { assertInvariant } from './assert-invariant.ts'

/**
 * The config key that tags each CreateTopics request with a unique value, so that a topic can be traced to the request
 * that created it. The setting has no other effect.
 */
export const MARK = 'flush.ms'

/** All topics that ever existed, from the committed metadata. */
export class TopicIncarnations {
  readonly incarnations: TopicIncarnation[] = []
  private readonly byId = new Map<Uuid, TopicIncarnation>()
  private readonly nowUs: () => number

  constructor(nowUs: () => number) {
    this.nowUs = nowUs
  }

  isDeleted(topicId: Uuid): boolean {
    return (this.byId.get(topicId)?.deletedUs ?? Infinity) < Infinity
  }

  /** Applies an entry record by record, because one entry can both create and delete a topic. */
  entryCommitted(payload: Uint8Array): void {
    const created = new Set<Uuid>()
    for (const { name, value } of decodeBatch(payload)) {
      if (name === 'topic') {
        created.add(value.topicId)
        this.created(value)
      } else if (name === 'removeTopic') {
        const incarnation = this.byId.get(value.topicId)
        if (incarnation !== undefined) incarnation.deletedUs = this.nowUs()
      } else if (name === 'config') this.configured(value)
      else if (name === 'partition' && !created.has(value.topicId)) this.added(value)
    }
  }

  private created({ topicId: id, name }: RecordValue<'topic'>): void {
    const incarnation = { name, id, createdUs: this.nowUs(), deletedUs: Infinity }
    this.incarnations.push(incarnation)
    this.byId.set(id, incarnation)
  }

  private configured({ resourceName, name, value }: RecordValue<'config'>): void {
    const incarnation =
      name === MARK ? this.incarnations.findLast((candidate) => candidate.name === resourceName) : undefined
    if (incarnation !== undefined && value !== null) incarnation.mark = value
  }

  private added({ topicId, partition }: RecordValue<'partition'>): void {
    const { name = '' } = this.byId.get(topicId) ?? {}
    assertInvariant(
      !INTERNAL_TOPICS.has(name),
      'CoordinatorsStay',
      () =>
        `${name} got partition ${partition} later, so that groups or transactional ids have another coordinator now`,
    )
  }
}
