import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { DeleteTopicsApi, type DeleteTopicsResponse, type MetadataResponse } from '@millrace/protocol'
import { checkTopicResponse } from '../cluster/check-response.ts'
import { ConnectionError, type KafkaError } from '../errors.ts'
import { afterPendingIo } from '../world.ts'
import type { AdminCall, CallOptions } from './calls.ts'
import { toChangeOutcome, type Outcome } from './outcomes.ts'
import { idsUnsupported, matchesTopic, isName, reference, formatTopicRef, type TopicRef, topicsAt } from './topics.ts'

/** The first DeleteTopics version that can delete by ID as well as by name. */
const DELETES_BY_ID = 6
/**
 * When looking up topic IDs on all brokers, how long to wait for the remaining responses after the first has arrived.
 * The wait is short because a healthy broker responds from memory, and a stalled broker must not delay the deletion.
 */
const LATER_RESPONSES_MS = 100

const GONE = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
const UNKNOWN_TOPIC_ERRORS: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
])

/** The known IDs of each topic name. A topic without an ID has `ZERO_UUID`. */
type TopicIds = ReadonlyMap<string, readonly string[]>

/** Options of `admin.deleteTopic`. */
export interface DeleteTopicOptions extends CallOptions {
  /**
   * Deletes without a final restore point, so that an undelete lacks the newest records. Default: false, with which a
   * cluster that backs up the topic keeps it if that restore point fails.
   */
  readonly skipBackup?: boolean
}

export async function deleteTopics(call: AdminCall, topics: readonly TopicRef[]): Promise<readonly Outcome<void>[]> {
  const names = topics.filter(isName)
  const deletion = new TopicDeletion(call, names)
  const attempt = (open: readonly TopicRef[]): Promise<readonly Outcome<void>[]> => deletion.attempt(open)
  const isDone = async ({ code }: KafkaError, ref: TopicRef): Promise<boolean> =>
    UNKNOWN_TOPIC_ERRORS.has(code) && deletion.repeated.has(ref)
  const outcomes = await call.runMutations('deletion of topics', topics, attempt, isDone)
  if (names.length > 0) await awaitPromptResults(call, call.cluster.refresh(names))
  return outcomes
}

/**
 * Deletes topics in such a way that a retry cannot delete a topic that was recreated in the meantime. The topic IDs are
 * looked up in advance. The first request deletes by name. If its response is lost, the retries delete by ID.
 */
class TopicDeletion {
  /** The topics whose deletion has been retried. An earlier request may already have deleted them. */
  readonly repeated = new Set<TopicRef>()
  private readonly requested = new Set<TopicRef>()
  private readonly call: AdminCall
  private readonly names: readonly string[]
  /**
   * The topic IDs that the brokers reported for each name before the first delete request. A name has several IDs if
   * the topic was recreated and some brokers have stale metadata.
   */
  private idsBefore: TopicIds | null = null

  constructor(call: AdminCall, names: readonly string[]) {
    this.call = call
    this.names = names
  }

  async attempt(open: readonly TopicRef[]): Promise<readonly Outcome<void>[]> {
    this.idsBefore ??= await fetchTopicIds(this.call, this.names)
    for (const ref of open) if (this.requested.has(ref)) this.repeated.add(ref)
    const ids = await this.idsToRetry(this.idsBefore)
    const named = new Map(open.map((ref) => [ref, this.repeated.has(ref) ? withIds(ref, ids) : [ref]]))
    const left = open.filter((ref) => named.get(ref)?.length !== 0)
    const { responses } = left.length === 0 ? { responses: [] } : await this.send(left, [...named.values()].flat())
    return open.map((ref) => {
      const results = (named.get(ref) ?? []).map(
        (sent) => responses.find(matchesTopic(sent)) ?? responses.find(matchesTopic(ref)),
      )
      // If several IDs were sent for one name, at most one of them still exists. Use the result for that ID.
      const existing = results.findIndex((result) => result?.errorCode !== ErrorCode.UNKNOWN_TOPIC_ID)
      return toChangeOutcome(
        results.length === 0 ? GONE : results[Math.max(0, existing)],
        formatTopicRef(ref),
        checkTopicResponse,
      )
    })
  }

  private send(open: readonly TopicRef[], refs: readonly TopicRef[]): Promise<DeleteTopicsResponse> {
    const timeoutMs = this.call.requestTimeoutMs
    return this.call.sendToController(DeleteTopicsApi, (version) => {
      for (const ref of open) this.requested.add(ref)
      if (version >= DELETES_BY_ID) return { topics: refs.map(reference), topicNames: [], timeoutMs }
      if (!open.every(isName)) throw idsUnsupported('DeleteTopics')
      return { topics: [], topicNames: open, timeoutMs }
    })
  }

  /**
   * Returns the topic IDs to delete in a retry. If a name had several IDs, only those that brokers still know are kept.
   * An ID that appeared after the first request belongs to a recreated topic, and is ignored.
   */
  private async idsToRetry(before: TopicIds): Promise<TopicIds> {
    const unclear = this.names.filter((name) => this.repeated.has(name) && (before.get(name)?.length ?? 0) > 1)
    if (unclear.length === 0) return before
    const now = await fetchTopicIds(this.call, unclear)
    const known = [...before].map(([name, ids]) => [name, ids.filter((id) => now.get(name)?.includes(id))] as const)
    return new Map([...before, ...known.filter(([, ids]) => ids.length > 0)])
  }
}

/** How a retry identifies the topic. Empty if the topic did not exist before the first request. */
function withIds(ref: TopicRef, ids: TopicIds): readonly TopicRef[] {
  const known = isName(ref) ? (ids.get(ref) ?? []) : [ZERO_UUID]
  const real = known.filter((topicId) => topicId !== ZERO_UUID)
  return real.length > 0 || known.length === 0 ? real.map((topicId) => ({ topicId })) : [ref]
}

/**
 * Returns the topics' current IDs, collected from all brokers that respond promptly. Rejects if no broker responds,
 * because an empty result would wrongly mean that the topics do not exist.
 */
async function fetchTopicIds(call: AdminCall, names: readonly string[]): Promise<TopicIds> {
  const { cluster } = call
  if (names.length === 0) return new Map()
  if (cluster.brokerIds.length === 0) await cluster.refreshBrokers()
  const results: MetadataResponse['topics'][] = []
  const requests = cluster.brokerIds.map(async (id) => {
    const topics = await topicsAt(call, id, names)
    if (!names.every((name) => topics.some(matchesTopic(name))))
      throw new ConnectionError(`broker ${id} omitted topics from its response`)
    results.push(topics)
  })
  await Promise.any(requests).catch(({ errors }: AggregateError) => Promise.reject(errors[0] as Error))
  await awaitPromptResults(call, Promise.allSettled(requests))
  const known = results.flat().filter(({ errorCode }) => errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  const readIds = (name: string): readonly string[] => known.filter(matchesTopic(name)).map(({ topicId }) => topicId)
  return new Map(names.map((name) => [name, [...new Set(readIds(name))]]))
}

/** Waits for the responses for at most `LATER_RESPONSES_MS`, so that a stalled broker does not block the call. */
export function awaitPromptResults({ cluster: { world } }: AdminCall, results: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = afterPendingIo(world, LATER_RESPONSES_MS, resolve)
    const settled = (): void => {
      timer.cancel()
      resolve()
    }
    results.then(settled, settled)
  })
}
