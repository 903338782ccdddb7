import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode } from '@millrace/base'
import type { Client, NewOffset, Producer, ProducerRecord, SentRecord, WorkGroup } from '@millrace/client'
import { KafkaError } from '@millrace/client'

/** What a task commits at a time. */
export interface Commit {
  readonly records: readonly ProducerRecord[]
  /** For the changelogs, in the order in which they must be written. */
  readonly changes: readonly (readonly ProducerRecord[])[]
  /** Where the task continues after a restart. */
  readonly offsets: readonly NewOffset[]
}

/** Writes the results of a task, its changelog and its progress. */
export interface Outputs {
  /** Ends what an earlier worker of the task has left open. It can write nothing more. */
  begin(): Promise<void>
  commit(commit: Commit): Promise<readonly SentRecord[]>
  close(): Promise<void>
}

/**
 * Each task has a transactional id of its own. So a worker that has lost a task without knowing it is fenced as soon as another one begins it, and a task
 * that fails does not abort the transactions of others.
 */
export class ExactlyOnce implements Outputs {
  private readonly group: string
  private readonly producer: Producer

  constructor(client: Client, group: string, task: string) {
    this.group = group
    this.producer = client.producer({ transactionalId: `${group}-${task}`, lingerMs: 0 })
  }

  begin(): Promise<void> {
    return this.producer.transaction(() => undefined)
  }

  commit({ records, changes, offsets }: Commit): Promise<readonly SentRecord[]> {
    return this.producer.transaction((transaction) => {
      transaction.commitOffsets({ group: this.group, offsets })
      return transaction.sendAll([...records, ...changes.flat()])
    })
  }

  close(): Promise<void> {
    return this.producer.close()
  }
}

/** The group is about to divide its work, so the commit must wait for the next generation. */
const IS_DIVIDING: ReadonlySet<number> = new Set([ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION])
const TRIES = 20
const PAUSE_MS = 50
/** Afterwards the task starts again, or ends if the worker is being closed. */
const DELIVERY_MS = 30_000

export class AtLeastOnce implements Outputs {
  private readonly group: WorkGroup
  private readonly mayWrite: () => boolean
  private readonly producer: Producer

  constructor(client: Client, group: WorkGroup) {
    this.group = group
    this.mayWrite = group.lease()
    // Nothing fences this producer. Its results and changes would replace the newer ones of the next worker.
    this.producer = client.producer({ lingerMs: 0, deliveryTimeoutMs: DELIVERY_MS, mayWrite: this.mayWrite })
  }

  async begin(): Promise<void> {
    // Nothing is left open without transactions.
  }

  async commit({ records, changes, offsets }: Commit): Promise<readonly SentRecord[]> {
    // A state that says that a window was closed must not come before its result, which would be lost after a crash.
    const sent: SentRecord[] = []
    for (const group of [records, ...changes]) if (group.length > 0) sent.push(...(await this.producer.sendAll(group)))
    for (let tries = 1; ; tries++)
      try {
        if (!this.mayWrite()) throw new KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, 'commit of a task that was lost')
        await this.group.commitOffsets(offsets)
        return sent
      } catch (error) {
        if (!(error instanceof KafkaError && IS_DIVIDING.has(error.code)) || tries === TRIES) throw error
        await sleep(PAUSE_MS)
      }
  }

  close(): Promise<void> {
    return this.producer.close()
  }
}
