import { exponentialBackoff, type Uuid } from '@millrace/base'
import type { ShareStateChange, ShareStateRound, ShareStateStore } from '../config.ts'
import type { CallContext } from '../decision.ts'
import type { ShareGroupState } from './group-state.ts'
import { isPending, partitionRange, toRecordValue, type TopicState, type TopicStates } from './topic-states.ts'

const RETRY_MS = { first: 100, max: 10_000 }
/**
 * How long to wait for the result of a round of state changes before retrying. A round is sent to the state store only
 * after its record is committed. If that commit times out, the round is never sent, so no result arrives.
 */
const ROUND_TIMEOUT_MS = 30_000

interface RunningRound {
  readonly round: ShareStateRound
  /** The topics with pending changes when the round began. */
  readonly topics: ReadonlyMap<Uuid, TopicState>
}

/**
 * Creates, resets and deletes the delivery state of a share group. The intended change is logged first, so that a new
 * coordinator can resume it. The change is then sent to the state store in rounds, one round at a time, until the store
 * has confirmed each topic.
 *
 * Every round, including a retry, first writes a record and is sent only once that record is committed. A deposed
 * coordinator cannot commit records, so it cannot delete or reset state that its successor is using.
 */
export class StateChanges {
  /** When the next round begins, unless a result comes first. */
  dueMs = Number.POSITIVE_INFINITY
  private readonly groupId: string
  private readonly replayed: ShareGroupState
  private readonly store: ShareStateStore
  private running: RunningRound | null = null
  private failures = 0

  constructor(groupId: string, replayed: ShareGroupState, store: ShareStateStore) {
    this.groupId = groupId
    this.replayed = replayed
    this.store = store
  }

  loaded(nowMs: number): void {
    if (this.pending().size > 0) this.dueMs = nowMs
  }

  /** Records the intended state of these topics and starts applying it. A null state removes the topic's entry. */
  request(
    intents: Iterable<readonly [Uuid, TopicState | null]>,
    call: CallContext,
    { deletesGroup = false } = {},
  ): void {
    const { states } = this.replayed
    const topics = new Map(states.topics)
    for (const [topicId, topic] of intents) {
      if (topic === null) topics.delete(topicId)
      else topics.set(topicId, topic)
    }
    this.write({ topics, isDeletingGroup: states.isDeletingGroup || deletesGroup }, call)
    if (this.running === null) this.begin(call)
  }

  tick(call: CallContext): void {
    if (call.nowMs < this.dueMs) return
    this.running = null
    if (this.pending().size > 0) this.request([], call)
    else this.dueMs = Number.POSITIVE_INFINITY
  }

  /** Handles the end of a round, which has committed the changes of every topic that is not in `failed`. */
  ended(round: ShareStateRound, failed: ReadonlySet<Uuid>, call: CallContext): void {
    const { running, replayed } = this
    if (running?.round !== round) return
    this.running = null
    const topics = new Map(replayed.states.topics)
    const confirmed = [...running.topics].filter(([topicId]) => topics.has(topicId) && !failed.has(topicId))
    for (const [topicId, done] of confirmed) {
      if (done.isDeleting) topics.delete(topicId)
      else topics.set(topicId, stateAfter(topics.get(topicId) as TopicState, done))
    }
    if (confirmed.length > 0) this.write({ ...replayed.states, topics }, call)
    const hasFailed = [...failed].some((topicId) => topics.has(topicId))
    if (!hasFailed) this.failures = 0
    if (hasFailed) this.dueMs = call.nowMs + exponentialBackoff(RETRY_MS, this.failures++)
    else this.dueMs = this.pending().size > 0 ? call.nowMs : Number.POSITIVE_INFINITY
  }

  private pending(): Map<Uuid, TopicState> {
    return new Map([...this.replayed.states.topics].filter(([, topic]) => isPending(topic)))
  }

  private write(states: TopicStates, { out }: CallContext): void {
    out.record({ name: 'shareTopics', key: { groupId: this.groupId }, value: toRecordValue(states) })
  }

  private begin({ nowMs, out }: CallContext): void {
    const topics = this.pending()
    this.dueMs = topics.size === 0 ? Number.POSITIVE_INFINITY : nowMs + ROUND_TIMEOUT_MS
    if (topics.size === 0) return
    const changes = [...topics].flatMap(([topicId, topic]) => buildChanges(topicId, topic))
    const round = { groupId: this.groupId, changes }
    this.running = { round, topics }
    const send = (): void => {
      if (this.running?.round === round) this.store.change(round)
    }
    out.respond(this.groupId, send, undefined)
  }
}

/**
 * Returns a topic's state after a successful round. `topic` is the current state, and `done` is the state when the
 * round began. Changes requested in between stay pending.
 *
 * A reset cannot be requested while another is pending. So if the round included resets, none are left.
 */
function stateAfter(topic: TopicState, done: TopicState): TopicState {
  if (topic.isDeleting) return topic
  // If `ready` changed during the round, some delivery state was reported missing. This round has not recreated that
  // state, so do not advance `ready`.
  const ready = topic.ready === done.ready ? done.known : topic.ready
  return { ...topic, ready, resets: done.resets.length > 0 ? [] : topic.resets }
}

/** Builds the store changes for a topic. Partitions added later start at offset 0, so the group misses no records. */
function buildChanges(topicId: Uuid, { ready, known, resets, isDeleting }: TopicState): ShareStateChange[] {
  if (isDeleting)
    return partitionRange(0, known).map((partition) => ({ action: 'delete', topicId, partition, startOffset: -1 }))
  const isReset = new Set(resets.map(({ partition }) => partition))
  const created = partitionRange(ready, known).filter((partition) => !isReset.has(partition))
  const startOffset = ready === 0 ? -1 : 0
  return [
    ...created.map((partition): ShareStateChange => ({ action: 'create', topicId, partition, startOffset })),
    ...resets.map((reset): ShareStateChange => ({ action: 'reset', topicId, ...reset })),
  ]
}
