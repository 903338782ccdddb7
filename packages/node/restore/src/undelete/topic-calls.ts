// The calls that a broker makes to partition leaders and group coordinators while it deletes or undeletes a topic.
import { ErrorCode, exponentialBackoff, MillraceError, type Uuid } from '@millrace/base'
import type { Broker, BrokerContext, Replica } from '@millrace/broker'
import { bytes, message, string } from '@millrace/codec'
import type { RestorePositions } from '@millrace/groups'
import { topicIncarnation } from '@millrace/metadata'
import { api } from '@millrace/protocol'
import { encodeGap, encodeMarker } from '@millrace/records'
import type { RestoreContext } from '../restore/restore-tasks.ts'

const COMMON = { key: 10_021, versions: [0, 0], flexible: 0 } as const
/** The API that carries these calls. Arguments and results are encoded as JSON. */
const TopicCallApi = api(
  message({ ...COMMON, name: 'TopicCallRequest', fields: { method: string, argument: bytes } }),
  message({ ...COMMON, name: 'TopicCallResponse', fields: { result: bytes } }),
)
const POLL_MS = { first: 50, max: 400 }
const DEADLINE_MS = 60_000

/** The outcome of a transaction that was open at the restore point. */
export interface TransactionOutcome {
  readonly producerId: number
  readonly producerEpoch: number
  readonly outcome: 'commit' | 'abort' | 'open'
}

interface Drained {
  /** The drained partitions: this broker leads them, and all their accepted writes are committed. */
  readonly partitions: readonly number[]
  /** Whether any transaction is open, or any share group member holds acquired records. */
  readonly isBusy: boolean
  /** Whether members of consumer groups have partitions of the topic, and so may have offsets to commit. */
  readonly hasConsumers: boolean
}

interface Completion {
  readonly topicId: Uuid
  readonly incarnation: number
  readonly transactions: readonly TransactionOutcome[]
  /** The end of each partition. `nextOffset` is the lowest offset that a new record may be assigned. */
  readonly ends: readonly { readonly partition: number; readonly endOffset: number; readonly nextOffset: number }[]
}

const CALLS = { drain, complete, restoreGroup }
type Method = keyof typeof CALLS
type Argument<M extends Method> = Parameters<(typeof CALLS)[M]>[1]
type Result<M extends Method> = Awaited<ReturnType<(typeof CALLS)[M]>>

export function serveTopicCalls({ requests, context }: Broker): void {
  requests.serve(TopicCallApi, ({ method, argument }, respond) => {
    const result = CALLS[method as Method](context, fromJson(argument) as never)
    void Promise.resolve(result).then((value) => respond({ result: toJson(value) }))
  })
}

/** Calls all unfenced brokers, and returns the results of those that respond. */
export async function callBrokers<M extends Method>(
  { node: { broker } }: RestoreContext,
  method: M,
  argument: Argument<M>,
): Promise<Result<M>[]> {
  const request = { method, argument: toJson(argument) }
  const results: Result<M>[] = []
  const call = (id: number): Promise<void> =>
    new Promise((resolve) =>
      broker.requests.send(id, TopicCallApi, request, (response) => {
        if (response !== null) results.push(fromJson(response.result) as Result<M>)
        resolve()
      }),
    )
  await Promise.all([...broker.context.image.brokers.values()].flatMap(({ id, fenced }) => (fenced ? [] : [call(id)])))
  return results
}

/** Repeats an attempt until its result is not null. Rejects with `problem` after a minute. */
export async function repeat<T>(
  { node, bucket }: RestoreContext,
  problem: string,
  attempt: () => Promise<T | null>,
): Promise<T> {
  const { clock } = node.broker.context.world
  const deadlineUs = clock.monotonicUs() + DEADLINE_MS * 1000
  for (let tries = 0; clock.monotonicUs() < deadlineUs; await bucket.sleep(exponentialBackoff(POLL_MS, tries++))) {
    const result = await attempt()
    if (result !== null) return result
  }
  throw new MillraceError('UNREACHABLE', problem)
}

function drain(broker: BrokerContext, { topicId, attempt }: { topicId: Uuid; attempt: Uuid }): Drained {
  const { image, groups, sharePartitions } = broker
  const { name, partitions = [] } = image.topics.get(topicId) ?? {}
  // Report nothing as drained until this broker knows of the current deletion attempt. A lagging broker may still be
  // blocking writes for an earlier attempt. It would briefly accept writes again as its metadata catches up.
  const isCurrent = [...image.table('topicDeletion').values()].some((row) => row.attempt === attempt)
  const led = partitions.flatMap(({ partition }) => findLeader(broker, topicId, partition) ?? [])
  const isDrained = ({ copied, produced }: Replica): boolean =>
    isCurrent && copied.closure === 'deleting' && !produced.hasStaged && copied.committedEnd === copied.endOffset
  const consumers = [...groups.views()].flatMap((group) => (group.type === 'share' ? [] : [...group.describeMembers()]))
  return {
    partitions: led.filter(isDrained).map(({ partition }) => partition),
    isBusy: sharePartitions.hasLocks(topicId) || led.some(({ copied }) => copied.openTransactions().length > 0),
    hasConsumers: consumers.some(({ assigned }) => assigned.some(({ topic }) => topic === name)),
  }
}

/**
 * Completes the restored logs of an undeleted topic. Appends the transaction markers that each log has missed since the
 * restore point, and then a batch without data that advances the log to `nextOffset`. Returns the partitions in which
 * these appends are committed.
 */
function complete(broker: BrokerContext, { topicId, incarnation, transactions, ends }: Completion): number[] {
  const { image, world } = broker
  if (topicIncarnation(image, topicId) !== incarnation) return []
  const byProducer = new Map(transactions.map((transaction) => [transaction.producerId, transaction]))
  return ends.flatMap(({ partition, endOffset, nextOffset }) => {
    const log = findLeader(broker, topicId, partition)?.copied
    if (log === undefined || log.endOffset < endOffset) return []
    const leaderEpoch = image.partition(topicId, partition)?.leaderEpoch ?? 0
    const batches: Uint8Array[] = []
    for (const open of log.openTransactions()) {
      const { outcome: type = 'abort', producerEpoch: epoch = 0 } = byProducer.get(open.producerId) ?? {}
      if (type === 'open') continue
      const producer = { producerId: open.producerId, producerEpoch: Math.max(open.producerEpoch, epoch) }
      const position = {
        offset: log.endOffset + batches.length,
        leaderEpoch,
        timestamp: Math.floor(world.clock.wallMs()),
      }
      batches.push(
        encodeMarker({ ...producer, ...position, type, coordinatorEpoch: Math.max(0, open.coordinatorEpoch) }),
      )
    }
    const baseOffset = log.endOffset + batches.length
    if (baseOffset < nextOffset) batches.push(encodeGap({ baseOffset, lastOffset: nextOffset - 1, leaderEpoch }))
    // The next call finds out whether the append has succeeded.
    if (batches.length > 0) log.load(batches)
    return batches.length === 0 && log.committedEnd === log.endOffset ? [partition] : []
  })
}

function restoreGroup(
  { groups, image }: BrokerContext,
  { incarnation, ...positions }: Omit<RestorePositions, 'kind' | 'reply'> & { readonly incarnation: number },
): Promise<ErrorCode> {
  return new Promise((resolve) => {
    // Refuse the request until this broker's metadata includes the undelete. Otherwise a lagging broker could restore
    // the group's offsets, then apply the topic's earlier deletion and remove them again.
    if (topicIncarnation(image, positions.topicId) !== incarnation) return resolve(ErrorCode.UNKNOWN_TOPIC_ID)
    groups.submit<{ readonly error: ErrorCode }>({
      groupId: positions.groupId,
      request: (reply) => ({ kind: 'restorePositions', ...positions, reply }),
      completed: ({ error }) => resolve(error),
      failed: resolve,
    })
  })
}

function findLeader({ replicas }: BrokerContext, topicId: Uuid, partition: number): Replica | null {
  const replica = replicas.findById(topicId, partition)
  return typeof replica === 'number' || replica.copied.committedEnd === null ? null : replica
}

function toJson(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value))
}

function fromJson(json: Uint8Array): unknown {
  return JSON.parse(Buffer.from(json).toString())
}
