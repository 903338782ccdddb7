import { ErrorCode } from '@millrace/base'
import type { Client, CloseOptions, NewOffset, Producer, ProducerRecord, SentRecord, WorkGroup } from '@millrace/client'
import { KafkaError, SendAllError, type SendError } from '@millrace/client'
import { sleep } from '@millrace/client/internal'
import { type SubTopology, taskId, type Topology } from '../../graph/topology.ts'
import type { RecordContent } from '../../task/topic-limits.ts'
import type { World } from '../world.ts'
import { OldResults, type Retention } from './old-results.ts'

export type CommitRecord = Omit<RecordContent, 'headers'> &
  Partial<RecordContent> &
  Pick<ProducerRecord, 'topic' | 'partition'>

/** Everything that a task writes in one commit. */
export interface Commit {
  readonly records: readonly CommitRecord[]
  /** The changelog records, grouped in the order in which they must be written. */
  readonly changes: readonly (readonly CommitRecord[])[]
  /** Where the task resumes after a restart. */
  readonly offsets: readonly NewOffset[]
  /** Set if `records` are results, which can be older than their topics' retention. */
  readonly retention?: Retention | undefined
  /** Called with the acknowledged records. It can throw to stop the commit. */
  readonly check?: (sent: readonly SentRecord[]) => void
  /** Nothing becomes visible before this resolves. A transaction writes its records meanwhile. */
  readonly confirmed?: Promise<void> | undefined
}

/** Writes the results of a task, its changelog and its progress. */
export interface Outputs {
  /** Aborts the transaction that a previous owner of the task has left open, and fences that worker. */
  begin(): Promise<void>
  commit(commit: Commit): Promise<readonly SentRecord[]>
  close(options?: CloseOptions): Promise<void>
}

/** A record that violates the limits of its topic. */
export interface Refused {
  readonly record: RecordContent & Pick<ProducerRecord, 'topic'>
  readonly code: ErrorCode
  readonly message: string
}

/** Thrown when brokers reject records of a commit. */
export class RefusedCommit extends Error {
  override readonly name = 'RefusedCommit'
  readonly fix: string | null
  /**
   * Returns the rejected records. This is a function rather than an array, so that logging the error does not print the
   * records.
   */
  readonly refused: () => readonly Refused[]

  constructor(cause: KafkaError, refused: readonly Refused[]) {
    super(`a commit was rejected: ${cause.message}`, { cause })
    this.fix = cause.fix
    this.refused = () => refused
  }
}

const REJECTION_CODES: ReadonlySet<number> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_TIMESTAMP,
  ErrorCode.INVALID_RECORD,
])

/** Converts a send error to a `RefusedCommit` if brokers rejected specific records. */
function explainError(error: unknown, records: readonly CommitRecord[]): unknown {
  if (!(error instanceof SendAllError)) return error
  const found = records.flatMap((record, at) => {
    const outcome = error.outcomes[at]
    return outcome instanceof KafkaError && REJECTION_CODES.has(outcome.code) ? [{ record, outcome }] : []
  })
  if (found[0] === undefined) return error
  // Do not blame records that are marked `maybeWritten`. After a send attempt without a response, all records of the
  // batch get the same error, so it does not show which record was rejected.
  const blamed = found.filter(({ outcome }) => (outcome as Partial<SendError>).maybeWritten !== true)
  if (blamed.length === 0) return Object.assign(error, { retriable: true })
  const refused = blamed.map(({ record, outcome }) => ({
    record: { headers: [], ...record },
    code: outcome.code,
    message: outcome.message,
  }))
  return new RefusedCommit(found[0].outcome, refused)
}

/** Writes records in a transaction, and aborts it. */
async function writeAborted(producer: Producer, records: readonly CommitRecord[]): Promise<void> {
  const abort = new Error('the transaction only writes a marker')
  await producer
    .transaction((transaction) => transaction.sendAll(records).then(() => Promise.reject(abort)))
    .catch((error: unknown) => (error === abort ? undefined : Promise.reject(explainError(error, records) as Error)))
}

/**
 * The options of a task's producer. The producer must not add trace headers, because the task has already checked the
 * records' sizes, and because this library finds its internal headers by their position.
 */
const PRODUCER = { lingerMs: 0, injectTraceContext: false }

export interface Batching {
  readonly maxBatchBytes?: number
}

/**
 * Commits in transactions. Each task has its own transactional ID, so a zombie worker is fenced as soon as another
 * worker starts the task, and a failing task does not abort other tasks' transactions.
 */
export class ExactlyOnce implements Outputs {
  private readonly group: string
  private readonly producer: Producer
  private readonly oldResults: OldResults<CommitRecord>

  constructor(client: Client, group: string, task: string, batching: Batching = {}) {
    this.group = group
    this.producer = client.producer({ transactionalId: `${group}-${task}`, ...PRODUCER, ...batching })
    this.oldResults = new OldResults(client, (records) => writeAborted(this.producer, records))
  }

  begin(): Promise<void> {
    return this.producer.transaction(() => undefined)
  }

  async commit({ records, changes, offsets, retention, check, confirmed }: Commit): Promise<readonly SentRecord[]> {
    if (retention) await this.oldResults.protect(records, retention)
    const all = records.concat(...changes)
    try {
      return await this.producer.transaction(async (transaction) => {
        transaction.commitOffsets({ group: this.group, offsets })
        const sent = await transaction.sendAll(all)
        check?.(sent)
        await confirmed
        return sent
      })
    } catch (error) {
      throw explainError(error, all)
    }
  }

  close(options?: CloseOptions): Promise<void> {
    return this.producer.close(options)
  }
}

/** Errors that mean the group is rebalancing, so the commit must wait for the next generation. */
const REBALANCE_ERRORS: ReadonlySet<number> = new Set([ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION])
const PAUSE_MS = 50
/**
 * The timeout for delivering a commit's records, and for committing its offsets. On expiry the task restarts, or stops
 * if the worker is closing.
 */
const DELIVERY_MS = 30_000

interface AtLeastOnceDeps {
  readonly world: World
  readonly client: Client
  readonly group: WorkGroup
  readonly topology: Topology
  readonly subTopology: SubTopology
  readonly partition: number
  /** Aborted when another worker may be about to take over the task. */
  readonly dropped: AbortSignal
}

export class AtLeastOnce implements Outputs {
  private readonly world: World
  private readonly group: WorkGroup
  private readonly mayWrite: () => boolean
  private readonly producer: Producer
  private readonly oldResults: OldResults<CommitRecord>

  constructor(deps: AtLeastOnceDeps, batching: Batching = {}) {
    const { world, client, group, dropped, topology, subTopology, partition } = deps
    const transactionalId = `${topology.name}-${taskId(subTopology, partition)}`
    this.oldResults = new OldResults(client, async (records) => {
      await using producer = client.producer({ transactionalId, ...PRODUCER, ...batching })
      await writeAborted(producer, records)
      // The coordinator responds to this only once it has written the markers.
      await client.admin.transactions.fenceProducers([transactionalId], { signal: dropped })
    })
    this.world = world
    this.group = group
    this.mayWrite = group.lease()
    // A producer without transactions cannot be fenced, so it must stop by itself when this worker loses the task. Its
    // late writes could otherwise overwrite the results and changelog records of the task's next owner.
    this.producer = client.producer({
      ...PRODUCER,
      deliveryTimeoutMs: DELIVERY_MS,
      mayWrite: this.mayWrite,
      ...batching,
    })
    // Closing the producer also cancels requests that are stuck behind a network partition.
    dropped.addEventListener('abort', () => void this.producer.close({ timeoutMs: 0 }), { once: true })
  }

  async begin(): Promise<void> {
    // There is no open transaction to abort.
  }

  /**
   * Writes the results, then the changelog records, then the offsets, and waits for each to be acknowledged. Sending
   * them together could lose a result:
   *
   * 1. A window closes. The changelog record that marks it as closed is written, but the worker crashes before the
   *    window's result is written.
   * 2. The task's next owner restores the window as closed, and reprocesses the input. The window's records now count
   *    as late, so its result is never emitted.
   */
  async commit({ records, changes, offsets, retention, check, confirmed }: Commit): Promise<readonly SentRecord[]> {
    await confirmed
    if (retention) await this.oldResults.protect(records, retention)
    let sent: readonly SentRecord[] = []
    for (const group of [records, ...changes])
      try {
        if (group.length > 0) sent = sent.concat(await this.producer.sendAll(group))
        check?.(sent)
      } catch (error) {
        throw explainError(error, group)
      }
    for (const deadline = this.world.now() + DELIVERY_MS; ;)
      try {
        if (!this.mayWrite()) throw new KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, 'commit of a task that was lost')
        await this.group.commitOffsets(offsets)
        return sent
      } catch (error) {
        const isRebalancing = error instanceof KafkaError && REBALANCE_ERRORS.has(error.code)
        if (!isRebalancing || this.world.now() >= deadline) throw error
        await sleep(this.world, PAUSE_MS)
      }
  }

  close(options?: CloseOptions): Promise<void> {
    return this.producer.close(options)
  }
}
