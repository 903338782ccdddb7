import { ErrorCode } from '@millrace/base'
import type { Client, NewOffset, Producer, ProducerRecord, SentRecord, WorkGroup } from '@millrace/client'
import { KafkaError, SendAllError, type SendError } from '@millrace/client'
import type { RecordContent } from '../../task/topic-limits.ts'
import { sleep, type World } from '../world.ts'

/** A record of a commit. */
export type CommitRecord = Omit<RecordContent, 'headers'> &
  Partial<RecordContent> &
  Pick<ProducerRecord, 'topic' | 'partition'>

/** What a task commits at a time. */
export interface Commit {
  readonly records: readonly CommitRecord[]
  /** For the changelogs, in the order in which they must be written. */
  readonly changes: readonly (readonly CommitRecord[])[]
  /** Where the task resumes after a restart. */
  readonly offsets: readonly NewOffset[]
  /** It is called with acknowledged records before the commit continues, and throws to prevent that. */
  readonly check?: (sent: readonly SentRecord[]) => void
}

/** Writes the results of a task, its changelog and its progress. */
export interface Outputs {
  /** Aborts the transaction that a previous owner of the task has left open, and fences that worker. */
  begin(): Promise<void>
  commit(commit: Commit): Promise<readonly SentRecord[]>
  close(): Promise<void>
}

/** A record that violates the limits of its topic. */
export interface Refused {
  readonly record: RecordContent & Pick<ProducerRecord, 'topic'>
  readonly code: ErrorCode
}

/** Brokers have rejected records of a commit. */
export class RefusedCommit extends Error {
  override readonly name = 'RefusedCommit'
  readonly fix: string | null
  /** A function, so that the records are not logged. */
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

/** The error of sending these records, as a `RefusedCommit` if it is one. */
function explainError(error: unknown, records: readonly CommitRecord[]): unknown {
  if (!(error instanceof SendAllError)) return error
  const found = records.flatMap((record, at) => {
    const outcome = error.outcomes[at]
    return outcome instanceof KafkaError && REJECTION_CODES.has(outcome.code) ? [{ record, outcome }] : []
  })
  if (found[0] === undefined) return error
  // After an attempt without a response, all records of a batch have the error of one of them.
  const blamed = found.filter(({ outcome }) => (outcome as Partial<SendError>).maybeWritten !== true)
  if (blamed.length === 0) return Object.assign(error, { retriable: true })
  const refused = blamed.map(({ record, outcome }) => ({ record: { headers: [], ...record }, code: outcome.code }))
  return new RefusedCommit(found[0].outcome, refused)
}

/** A task has checked the size of its records, and recognizes its own headers by their position, so the producer must add none. */
const PRODUCER = { lingerMs: 0, injectTraceContext: false }

/** The batch size of the producer. */
export interface Batching {
  readonly maxBatchBytes?: number
}

/**
 * Each task has its own transactional ID. So a zombie worker is fenced as soon as another one starts the task, and a task
 * that fails does not abort the transactions of others.
 */
export class ExactlyOnce implements Outputs {
  private readonly group: string
  private readonly producer: Producer

  constructor(client: Client, group: string, task: string, batching: Batching = {}) {
    this.group = group
    this.producer = client.producer({ transactionalId: `${group}-${task}`, ...PRODUCER, ...batching })
  }

  begin(): Promise<void> {
    return this.producer.transaction(() => undefined)
  }

  async commit({ records, changes, offsets, check }: Commit): Promise<readonly SentRecord[]> {
    const all = [...records, ...changes.flat()]
    try {
      return await this.producer.transaction(async (transaction) => {
        transaction.commitOffsets({ group: this.group, offsets })
        const sent = await transaction.sendAll(all)
        check?.(sent)
        return sent
      })
    } catch (error) {
      throw explainError(error, all)
    }
  }

  close(): Promise<void> {
    return this.producer.close()
  }
}

/** The group is rebalancing, so the commit must wait for the next generation. */
const REBALANCE_ERRORS: ReadonlySet<number> = new Set([ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION])
const PAUSE_MS = 50
/** For the records of a commit, and for its offsets. Afterwards the task restarts, or stops if the worker is closing. */
const DELIVERY_MS = 30_000

interface AtLeastOnceDeps {
  readonly world: World
  readonly client: Client
  readonly group: WorkGroup
  /** It is aborted when another worker may be about to own the task. */
  readonly dropped: AbortSignal
}

export class AtLeastOnce implements Outputs {
  private readonly world: World
  private readonly group: WorkGroup
  private readonly mayWrite: () => boolean
  private readonly producer: Producer

  constructor({ world, client, group, dropped }: AtLeastOnceDeps, batching: Batching = {}) {
    this.world = world
    this.group = group
    this.mayWrite = group.lease()
    // Nothing fences this producer. Its results and changes would overwrite the newer ones of the next owner.
    this.producer = client.producer({
      ...PRODUCER,
      deliveryTimeoutMs: DELIVERY_MS,
      mayWrite: this.mayWrite,
      ...batching,
    })
    // This also withdraws the requests that a network partition holds up.
    dropped.addEventListener('abort', () => void this.producer.close({ timeoutMs: 0 }), { once: true })
  }

  async begin(): Promise<void> {
    // Nothing is left open without transactions.
  }

  /**
   * Results are acknowledged before the changes are sent, and those before the offsets. If they were sent together:
   *
   * 1. A window closes. The change that marks it as closed reaches the changelog, and the worker crashes before the result is written.
   * 2. The next owner restores that mark and processes the records again. They are late now, so the result is never emitted.
   */
  async commit({ records, changes, offsets, check }: Commit): Promise<readonly SentRecord[]> {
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

  close(): Promise<void> {
    return this.producer.close()
  }
}
